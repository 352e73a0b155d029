/* Any text as a time, as a pasted value, as a file for `ttorch config apply`, and as a router's settings file. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/panic.h"
#include "cli/config/config_compare.h"
#include "cli/config/config_foreign.h"
#include "cli/router_host/variables.h"
#include "client/moment.h"

#define NOW_S INT64_C(1798540200)

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length);

static void read_as_time(const char *text) {
    char moment[MOMENT_MAX];
    uint64_t ms;
    struct error error;
    if (moment_read_past(text, NOW_S, moment, &error) == OK)
        require(moment_seconds(moment) <= NOW_S);
    if (moment_read_future(text, NOW_S * 1000, &ms, &error) == OK)
        require(ms == 0 || ms > NOW_S * 1000);
}

static void read_as_file(const char *text) {
    static FILE *notes;
    char *change;
    struct error error;
    notes = notes != NULL ? notes : fopen("/dev/null", "we");
    json_t *config = json_pack("{s:[{s:s, s:s, s:s}]}", "settings", "scope", "all", "name", "a", "value", "b");
    if (config_file_compare(text, config, OMITTED_STAYS, notes, &change, &error) == OK)
        free(change);
    json_decref(config);
}

static void read_as_variables(const char *text) {
    struct variables variables = {0};
    char port[8];
    if (variables_parse(&variables, text, NULL) == OK && variables_set(&variables, "PORT", "1", NULL) == OK) {
        require(variables_get(&variables, "PORT", port, sizeof port) && strcmp(port, "1") == 0);
        (void)variables_get(&variables, "TOKEN", port, sizeof port);
    }
    variables_free(&variables);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length) {
    char *text = strndup((const char *)bytes, length);
    require(text != NULL);
    read_as_time(text);
    read_as_file(text);
    read_as_variables(text);
    free(config_pasted_value(text, true));
    free(text);
    return 0;
}
