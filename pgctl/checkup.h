/* A checkup repeats at once the checks that otherwise come every few seconds or minutes. A command waits for it. */
#pragma once
#include <stdbool.h>
#include <uv.h>

#include "base/time.h"

struct pgctl;

struct server_checkup {
    uv_timer_t tick;
    uint64_t serial;
    nsec began_at;
    bool has_asked_certificate;
};

/* The facts get `serial` together with the findings. If no server answers, there is nothing to wait for. */
void server_checkup_begin(struct pgctl *pgctl, uint64_t serial);

void server_checkup_open(struct pgctl *pgctl);
void server_checkup_close(struct pgctl *pgctl);
