#include "base/person.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NAME_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.@\\"

struct person person_find(void) {
    return person_read(getenv(getenv("SUDO_USER") != NULL ? "SUDO_USER" : "DOAS_USER"));
}

void person_forget(void) {
    unsetenv("SUDO_USER");
    unsetenv("DOAS_USER");
}

struct person person_read(const char *claimed) {
    struct person person;
    snprintf(person.name, sizeof person.name, "%s", claimed != NULL ? claimed : "");
    for (char *at = person.name; *(at += strspn(at, NAME_BYTES)) != '\0'; at++)
        *at = '?';
    return person;
}
