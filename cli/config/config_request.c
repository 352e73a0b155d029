#include "cli/config/config_request.h"

#include <sys/random.h>

#include "base/str.h"
#include "cli/config/config_sections.h"
#include "client/config_draft.h"

#define RACES_MAX 40

int config_change_by(const struct config_request *request, const char *text, const char *reason) {
    auto_free char *changes = NULL;
    char name[64];
    FILE *out = STR_STREAM_REQUIRED(&changes);
    for (const char *at = text; *at != '\0'; at += strcspn(at, "\n") + 1) {
        bool removes = strncmp(at, "-all ", 5) == 0;
        STR_SET(name, "%.*s", removes ? (int)strcspn(at + 5, " \n") : 0, removes ? at + 5 : "");
        const char *instead = config_default_limit(request->config, name);
        if (instead != NULL && config_lines_have(text, "+all %s ", name))
            instead = NULL; /* the change has another value for it, as an undo does */
        const char *known = config_value(request->config, "all", name);
        if (instead == NULL)
            fprintf(out, "%.*s\n", (int)strcspn(at, "\n"), at);
        else if (known == NULL || strcmp(known, instead) != 0)
            fprintf(out, "+all %s %s\n", name, instead);
    }
    fclose(out);
    return config_change_run(request, changes, reason);
}

int config_change_written(const struct config_request *request, const char *reason) {
    fflush(request->out);
    return config_change_by(request, *request->written, reason);
}

struct config *config_own(void) {
    struct error error;
    if (cli_check_same_cluster(&error) != OK) {
        cli_failed(&error);
        return NULL;
    }
    return config_new_for_client(cli_settings_file(), cli_print_complaint);
}

void config_wait_aside(void) {
    uint16_t random = 0;
    (void)!getrandom(&random, sizeof random, 0);
    waiter_pause(msec(100) + (nsec)random * 12000); /* 0.1 to 0.9 s */
}

int config_run(struct config_request request, int (*action)(const struct config_request *)) {
    struct client client;
    if (cli_connect(&client) != OK)
        return EXIT_FAILED;
    request.client = &client;
    for (unsigned tries = 0; tries < RACES_MAX; tries++) {
        json_auto_t *config = ask_json(&client, "/v1/config");
        auto_free char *text = NULL;
        if (config == NULL)
            return EXIT_FAILED;
        request.config = config;
        request.written = &text;
        request.out = STR_STREAM_REQUIRED(&text);
        int code = action(&request);
        fclose(request.out);
        if (code != EXIT_RACED)
            return code;
        config_wait_aside();
    }
    return cli_fail("", "other users keep changing the settings; run the command again later");
}
