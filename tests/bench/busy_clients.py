"""The clients of `./dev bench busy`, as a program: busy_clients.py CONNINFO CONNECTIONS RATE ROWS FIRST_NUMBER.

Each connection updates a random row at a fixed pace, and logs in again at once after an error. It does not make up for missed
turns. For each acknowledged commit the program prints `TIME NUMBER`, with the time of CLOCK_MONOTONIC.
"""
import contextlib
import itertools
import os
import random
import sys
import threading
import time

import psycopg2

UPDATE = "WITH changed AS (UPDATE account SET balance = balance + 1 WHERE id = %s) INSERT INTO receipt VALUES (%s)"
RETRY_PAUSE = 0.1  # seconds after a failed login


def log_in(conninfo):
    while True:
        try:
            connection = psycopg2.connect(conninfo)
        except psycopg2.Error:
            time.sleep(RETRY_PAUSE)
        else:
            connection.autocommit = True
            return connection


def work(conninfo, period, phase, rows, numbers):
    time.sleep(phase)
    while True:
        with contextlib.suppress(psycopg2.Error), contextlib.closing(log_in(conninfo)) as connection:
            while True:
                number = next(numbers)
                connection.cursor().execute(UPDATE, (random.randint(1, rows), number))
                os.write(1, f"{time.monotonic():.4f} {number}\n".encode())
                time.sleep(period - (time.monotonic() - phase) % period)


def main(conninfo, connections, rate, rows, first_number):
    # The clients get the last half of the processors, so that their part of SCRAM cannot take all of them from the servers.
    processors = sorted(os.sched_getaffinity(0))
    os.sched_setaffinity(0, processors[len(processors) // 2:])
    numbers = itertools.count(first_number)
    for turn in range(connections):
        threading.Thread(target=work, args=(conninfo, connections / rate, turn / rate, rows, numbers)).start()


if __name__ == "__main__":
    main(sys.argv[1], *map(int, sys.argv[2:]))
