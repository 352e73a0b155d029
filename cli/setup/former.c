#include "cli/setup/former.h"

#include <stdio.h>

#include "base/file.h"
#include "base/path.h"
#include "base/str.h"
#include "cli/adopt/host.h"
#include "cli/adopt/running.h"
#include "config/marks.h"

/* ttorchd writes the member's name into the label of its data directory. */
static void read_name(const char *label, char name[static NAME_MAX_LENGTH + 1]) {
    auto_free char *text = file_read(label);
    str_print(name, NAME_MAX_LENGTH + 1, "NAME");
    _Static_assert(NAME_MAX_LENGTH == 31, "as in the format");
    if (text != NULL)
        (void)sscanf(text, "member %31s", name);
}

static status refuse(const char *path, const char *name, struct error *error) {
    (void)error_set(error, "this host was member %s of another cluster: \"%s\" still exists", name, path);
    return error_hint(error,
                      "Run \"ttorch member replace %s\" on another member, and the printed command here. If that "
                      "cluster no longer exists, remove \"%s\" and repeat this command.",
                      name, path);
}

/* ttorchd notes from which file it has its settings, and keeps running without that file. */
static status check_settings_exist(const char *state_directory, const char *name, struct error *error) {
    auto_free char *file = file_read(STR_FORMAT("%s/last_good/of", state_directory));
    if (file == NULL || file_exists(file))
        return OK;
    (void)error_set(error, "ttorchd runs a member on this host, but its settings file \"%s\" is missing", file);
    return error_hint(error,
                      "Restore the file and the key. Or stop ttorchd, run \"ttorch member replace %s\" on "
                      "another member, and the printed command here.",
                      name);
}

status former_check(const char *data_directory, const char *state_directory, pid_t postmaster, struct error *error) {
    char name[NAME_MAX_LENGTH + 1];
    const char *label = STR_FORMAT("%s/ttorch.label", data_directory);
    if (state_directory == NULL)
        state_directory = HOST_STATE_DIRECTORY;
    const char *raft = STR_FORMAT("%s/raft", state_directory);
    read_name(label, name);
    bool is_member = file_exists(label);
    bool runs = is_member && running_guard_of(postmaster) != 0; /* one that was released is not */
    /* ttorchd keeps its Raft directory locked while it runs. */
    if (runs || file_is_locked(raft)) {
        if (check_settings_exist(state_directory, name, error) == FAILED)
            return FAILED;
        (void)error_set(error, "ttorchd already runs a member on this host, with %s", runs ? data_directory : raft);
        return error_hint(error,
                          "Run \"ttorch status\" to see it. A second cluster on this host needs --new, and its own "
                          "--port, --peer-port, --file, --key-file and --state-directory.");
    }
    if (is_member)
        return refuse(label, name, error);
    return file_exists(raft) ? refuse(raft, name, error) : OK;
}

status former_check_unfinished(const char *state_directory, struct error *error) {
    if (state_directory == NULL)
        state_directory = HOST_STATE_DIRECTORY;
    const char *mark = STR_FORMAT("%s/" MARK_WAS_PRIMARY, state_directory);
    if (!file_exists(mark))
        return OK;
    if (!file_exists(STR_FORMAT("%s/raft", state_directory)))
        return path_remove(mark, error);
    return error_set_hint(error, "Stop ttorchd, remove that directory, and repeat this command.",
                          "\"%s/raft\" has the state of an unfinished \"ttorch init\"", state_directory);
}
