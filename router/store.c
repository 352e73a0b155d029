#include "router/store.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/file.h"
#include "base/log.h"
#include "base/str.h"
#include "config/router/files.h"

status store_open(struct store *store, uv_loop_t *loop, const char *directory, struct error *error) {
    *store = (struct store){.loop = loop, .directory = directory, .work.data = store};
    if (directory[0] == '\0')
        return OK;
    /* The mark stays open for as long as the process runs. */
    if ((mkdir(directory, 0755) != 0 && errno != EEXIST) || router_state_mark_running(directory) < 0)
        return error_set_hint(error, "Set TTORCH_ROUTER_DIRECTORY to a directory that this user can write to.",
                              "could not use the directory %s: %s", directory, strerror(errno));
    return OK;
}

/* The files for applications come first, so whoever has waited for the state finds them too. */
static void write_file(uv_work_t *work) {
    struct store *store = work->data;
    struct router_state state;
    status published = router_state_parse(&state, store->writing, &store->error) == OK
                           ? router_files_write(store->directory, &state, &store->error)
                           : FAILED;
    status stored =
        file_write(STR_FORMAT("%s/" ROUTER_STATE_FILE, store->directory), 0644, store->writing, &store->error);
    store->result = published == OK ? stored : FAILED;
}

static void begin_write(struct store *store);

static void on_written(uv_work_t *work, int cancelled) {
    (void)cancelled;
    struct store *store = work->data;
    if (store->result != OK && !store->is_failing)
        log_warning("could not store the routes: %s", store->error.text);
    store->is_failing = store->result != OK;
    free(store->writing);
    store->writing = NULL;
    begin_write(store);
}

static void begin_write(struct store *store) {
    if (!store->is_due || store->writing != NULL || (store->writing = strdup(store->newest)) == NULL)
        return;
    store->is_due = false;
    uv_queue_work(store->loop, &store->work, write_file, on_written);
}

void store_save(struct store *store, const struct router_state *state) {
    char *text = store->directory[0] != '\0' ? router_state_format(state) : NULL;
    if (text == NULL)
        return;
    store->is_due |= store->is_failing || store->newest == NULL || strcmp(text, store->newest) != 0;
    free(store->newest);
    store->newest = text;
    begin_write(store);
}
