/* Parameters that somebody set by ALTER SYSTEM. They count on one host only, and a failover leaves them behind. */
#include <stdio.h>

#include "base/str.h"
#include "cli/config/config_request.h"
#include "client/config_draft.h"
#include "client/text.h"

static const json_t *altered(const struct config_request *request) {
    return json_object_get(request->config, "altered");
}

static bool is_wanted(const struct config_request *request, const json_t *entry) {
    if (request->member != NULL && strcmp(request->member, text_of(entry, "member")) != 0)
        return false;
    return request->words[0] == NULL || str_is_among(text_of(entry, "name"), request->words);
}

/* The same parameter of an earlier entry. */
static const json_t *earlier(const struct config_request *request, size_t before) {
    const json_t *entry = json_array_get(altered(request), before);
    for (size_t i = 0; i < before; i++) {
        const json_t *other = json_array_get(altered(request), i);
        if (is_wanted(request, other) && strcmp(text_of(other, "name"), text_of(entry, "name")) == 0)
            return other;
    }
    return NULL;
}

static int complain_nothing(const struct config_request *request) {
    if (json_array_size(altered(request)) == 0) {
        printf("ALTER SYSTEM has set nothing on any host.\n");
        return EXIT_DONE;
    }
    if (request->words[0] != NULL && row_where(altered(request), "member", request->words[0]) != NULL)
        return cli_fail("", "%s is a member: --member %s", request->words[0], request->words[0]);
    return cli_fail("\"ttorch config show\" lists what it has set.", "ALTER SYSTEM has not set this parameter%s%s",
                    request->member != NULL ? " on " : "", request->member != NULL ? request->member : "");
}

/* Two hosts may have different values: then an operator has to choose one. */
int config_adopt(const struct config_request *request) {
    size_t i;
    const json_t *entry;
    struct error error = {""};
    json_array_foreach(altered(request), i, entry) {
        const char *name = text_of(entry, "name"), *value = text_of(entry, "value");
        const json_t *other = earlier(request, i);
        if (!is_wanted(request, entry))
            continue;
        if (other == NULL)
            fprintf(request->out, "+all %s %s\n", name, value);
        else if (strcmp(text_of(other, "value"), value) != 0)
            (void)error_set(&error, "%s is %.80s on %s and %.80s on %s; choose one with --member %s or --member %s",
                            name, text_of(other, "value"), text_of(other, "member"), value, text_of(entry, "member"),
                            text_of(other, "member"), text_of(entry, "member"));
    }
    if (error.text[0] != '\0')
        return cli_failed(&error);
    return ftell(request->out) == 0 ? complain_nothing(request)
                                    : config_change_written(request, "adopted from ALTER SYSTEM");
}

int config_revert(const struct config_request *request) {
    EACH_ROW(entry, altered(request))
        if (is_wanted(request, entry))
            fprintf(request->out, "~@%s %s\n", text_of(entry, "member"), text_of(entry, "name"));
    return ftell(request->out) == 0 ? complain_nothing(request)
                                    : config_change_written(request, "ALTER SYSTEM reverted");
}

void config_print_altered(const json_t *config) {
    size_t i;
    const json_t *entry;
    json_array_foreach(json_object_get(config, "altered"), i, entry) {
        const char *common = config_value(config, "all", text_of(entry, "name"));
        printf("%s%s: ALTER SYSTEM has set %s = %s%s%s\n", i == 0 ? "\n" : "", text_of(entry, "member"),
               text_of(entry, "name"), text_of(entry, "value"), common != NULL ? ", the cluster has " : "",
               common != NULL ? common : "");
    }
    if (json_array_size(json_object_get(config, "altered")) > 0)
        printf("To keep that for the whole cluster: ttorch config adopt. To undo it: ttorch config revert\n");
}
