/* What only a command on the member's own host can see: firewalld answers root alone, and ttorchd is not root. */
#pragma once
#include "config/config.h"

#define HOST_FINDINGS_MAX 8

struct host_findings {
    char member[NAME_MAX_LENGTH + 1];
    struct {
        char text[320], remedy[320];
    } list[HOST_FINDINGS_MAX];
    unsigned count;
    char notes[2 * ERROR_TEXT_MAX]; /* lines that name no fault, such as what could not be checked */
};

/* Finds nothing if the settings file cannot be read. */
void host_findings_collect(struct host_findings *ret_findings, const char *settings_file);
/* Collects them, and prints them as warnings. */
void host_findings_warn(const char *settings_file);
