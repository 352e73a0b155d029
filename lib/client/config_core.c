#include "client/config_core.h"

#include <strings.h>

#include "base/amount.h"
#include "base/limits.h"
#include "base/panic.h"
#include "base/str.h"
#include "client/text.h"

#define LEASE_MS_MIN 500 /* as config/settings.c has it */

static const struct core_setting {
    const char *name, *key;    /* in a settings file, and in JSON */
    const struct unit *units;  /* NULL: it is a word */
    uint64_t minimum, maximum; /* 0 = any */
    const char *words;         /* what to write */
    const char *choices[4];    /* of a word; the first one is what an older ttorchd without this setting does */
} core_settings[] = {
    {"durability", "durability", NULL, 0, 0, "quorum, strict or async", {"quorum", "strict", "async"}},
    {"lease", "lease_ms", duration_units, LEASE_MS_MIN, LEASE_MS_MAX, "a duration from 500ms to 1min", {NULL}},
    {"max_loss", "max_loss_bytes", size_units, 0, INT64_MAX, "a size such as 16MB", {NULL}},
    {"failover", "failover", NULL, 0, 0, "after_lease or quick", {"after_lease", "quick"}},
};

static const struct core_setting *find(const char *name) {
    for (size_t i = 0; i < sizeof core_settings / sizeof *core_settings; i++)
        if (strcmp(core_settings[i].name, name) == 0)
            return &core_settings[i];
    return NULL;
}

bool config_is_core(const char *name) { return find(name) != NULL; }

/* In the largest unit that leaves no rest, which settings files understand. */
static const char *amount_text(uint64_t number, const struct unit *units, char *buffer) {
    const struct unit *unit = units;
    while (number > 0 && unit[1].name != NULL && number % unit[1].factor == 0)
        unit++;
    return str_print(buffer, TEXT_MAX, "%llu%s", (unsigned long long)(number / unit->factor), unit->name);
}

const char *config_core_value(const json_t *config, const char *name, char *buffer) {
    const struct core_setting *core = find(name);
    if (core == NULL)
        return NULL;
    if (core->units == NULL)
        return *text_of(config, core->key) != '\0' ? text_of(config, core->key) : core->choices[0];
    return amount_text((uint64_t)number_of(config, core->key), core->units, buffer);
}

status config_core_read(const char *name, const char *value, json_t *body, struct error *error) {
    const struct core_setting *core = find(name);
    uint64_t number;
    require(core != NULL);
    for (const char *const *choice = core->choices; *choice != NULL; choice++)
        if (strcasecmp(*choice, value) == 0) {
            json_object_set_new(body, core->key, json_string(*choice));
            return OK;
        }
    if (core->units == NULL || amount_read(&number, value, core->units) != AMOUNT_READ || number < core->minimum ||
        number > core->maximum)
        return error_set(error, "%s: \"%.40s\" is not possible; write %s", name, value, core->words);
    json_object_set_new(body, core->key, json_integer((json_int_t)number));
    return OK;
}

bool config_core_is(const json_t *config, const char *name, const char *value) {
    json_auto_t *body = json_object();
    const struct core_setting *core = find(name);
    if (core != NULL && core->units == NULL)
        return strcasecmp(config_core_value(config, name, NULL), value) == 0;
    return core != NULL && config_core_read(name, value, body, NULL) == OK &&
           json_equal(json_object_get(body, core->key), json_object_get(config, core->key)) != 0;
}
