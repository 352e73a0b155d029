/* Any bytes as an environment, with "|" between its variables: settings or complaints, each in one line. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "base/panic.h"
#include "config/loader.h"

#define ENTRIES 64

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length);

static const char *name_file(void) { return "/nowhere/F"; }

static void check_line(void *user, const char *line, const char *hint) {
    for (const char *c = line; *c != '\0'; c++)
        require(!iscntrl((unsigned char)*c));
    for (const char *c = hint; *c != '\0'; c++)
        require(!iscntrl((unsigned char)*c));
    ++*(unsigned *)user;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length) {
    struct config *config = calloc(1, sizeof *config);
    char *text = strndup((const char *)bytes, length), *rest = text, *environment[ENTRIES + 1] = {NULL};
    unsigned complaints = 0;
    require(config != NULL && text != NULL);
    for (unsigned i = 0; i < ENTRIES; i++)
        environment[i] = strsep(&rest, "|");
    variables_read(environment, name_file);
    status loaded = config_load_for_client(config, name_file(), check_line, &complaints);
    require((loaded == OK) == (complaints == 0));
    free(variables_own_text(name_file(), NULL));
    variables_read((char *[]){NULL}, name_file);
    free(text);
    free(config);
    return 0;
}
