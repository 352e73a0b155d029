#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/named.h"
#include "cli/adopt/host.h"
#include "cli/common/cli.h"
#include "cli/setup/key_rotation.h"
#include "config/variables.h"
#include "net/keys.h"

static const char default_file[] = "/etc/ttorch/cluster.key";

static status write_keys(const struct keys *keys, const char *path, struct error *error) {
    char text[KEYS_TEXT_MAX];
    /* Who may read it: whoever could read the one that it replaces; else the user that runs ttorchd. */
    struct file_options options = file_exists(path) ? file_options_of(path) : host_file_options(0600);
    options.mode = 0600;
    keys_print(keys, text);
    status result = file_replace(path, &options, text, error);
    explicit_bzero(text, sizeof text);
    return result == OK ? OK : error_prefix(error, "could not write the key");
}

/* ---- what can be asked for ---- */

static int make(const char *path) {
    struct keys keys = {.count = 1};
    struct error error;
    if (file_exists(path))
        return cli_fail("To change the key, run \"ttorch key rotate\".", "\"%s\" already exists", path);
    if (key_make(&keys.list[0], &error) != OK || write_keys(&keys, path, &error) != OK)
        return cli_failed(&error);
    printf("Created %s. Copy it to every other voting host, with the same owner and mode.\n", path);
    return EXIT_DONE;
}

static int print_observer(const struct keys *keys, const char *name) {
    char line[KEY_LINE_MAX + 1];
    struct key key = key_of_observer(&keys->list[0], name);
    key_line(&key, line);
    fputs(line, stdout);
    return EXIT_DONE;
}

static int print_password(const struct keys *keys) {
    char password[KEY_PASSWORD_MAX + 1];
    key_password(&keys->list[0], password);
    puts(password);
    return EXIT_DONE;
}

enum change { CHANGE_ADD, CHANGE_SWAP, CHANGE_DROP };

static status change_keys(struct keys *keys, enum change change, struct error *error) {
    if (change == CHANGE_ADD && keys->count == KEYS_MAX)
        return error_set_hint(error, "Continue with \"ttorch key --swap\", or remove the second one with --drop.",
                              "the file already has two keys");
    if (change != CHANGE_ADD && keys->count < KEYS_MAX)
        return error_set_hint(error, "To add a second one, run \"ttorch key --add\".", "the file has only one key");
    if (change == CHANGE_ADD)
        return key_make(&keys->list[keys->count++], error);
    if (change == CHANGE_DROP) {
        keys->count--;
        return OK;
    }
    struct key first = keys->list[0];
    keys->list[0] = keys->list[1];
    keys->list[1] = first;
    return OK;
}

static int change(struct keys *keys, enum change what, const char *path) {
    static const char *const next[] = {
        [CHANGE_ADD] = ("Added a second key. Copy the file to every other voting host and reload ttorchd on all "
                        "hosts.\nThen run: ttorch key --swap"),
        [CHANGE_SWAP] = "The new key is in use; the old one is still accepted. Copy the file and reload as "
                        "before.\nGive each observer the outputs of \"ttorch key --observer NAME\" and \"ttorch key "
                        "--password\".\nThen run: ttorch key --drop",
        [CHANGE_DROP] =
            "Removed the old key. Copy the file and reload as before; after that, no host accepts the old key."};
    struct error error;
    if (change_keys(keys, what, &error) != OK || write_keys(keys, path, &error) != OK)
        return cli_failed(&error);
    printf("%s: %s\n", path, next[what]);
    return EXIT_DONE;
}

static struct {
    const char *action, *file, *observer;
    bool password, add, swap, drop, yes;
} given = {.file = default_file};

static const char *const actions[] = {"rotate", NULL};

static const struct option options[] = {
    {"ACTION", OPTION_CHOICE, NULL, "rotate: change the key on all members", &given.action, .choices = actions},
    {"--yes", OPTION_FLAG, NULL, "do not ask for confirmation", &given.yes, .letter = 'y', .actions = "rotate"},
    {"--file", OPTION_TEXT, "PATH", "the key file", &given.file, .likely = true},
    {"--observer", OPTION_TEXT, "NAME", "print the key of this observer, for its key file", &given.observer,
     .excludes = 1, .once = true},
    {"--password", OPTION_FLAG, NULL, "print the replication password, for an observer's host", &given.password,
     .excludes = 1},
    {"--add", OPTION_FLAG, NULL, "first step of a key change: add a second key", &given.add, .excludes = 1},
    {"--swap", OPTION_FLAG, NULL, "second step: use the new key", &given.swap, .excludes = 1},
    {"--drop", OPTION_FLAG, NULL, "third step: remove the old key", &given.drop, .excludes = 1},
    {0}};

static int run(void) {
    struct keys keys;
    struct error error;
    bool changes_file = given.add || given.swap || given.drop, prints = given.password || given.observer != NULL;
    if (given.action != NULL && (changes_file || prints || given.file != default_file))
        return program_complain(&verb_key, "ttorch key rotate changes the key files that the members' settings name; "
                                           "it takes only --yes and --config");
    if (given.action != NULL)
        return key_rotate(given.yes);
    const char *variable = variables_find(cli_settings_file(), "key_file");
    if (variable != NULL && given.file == default_file)
        return cli_fail("Name the file with --file.", "%s sets the key of this host, so ttorchd may not use %s",
                        variable, default_file);
    AS_NAMED(given.file);
    if (!changes_file && !prints)
        return make(given.file);
    if (access(given.file, F_OK) != 0 && errno == ENOENT)
        return cli_fail("To create one, run \"ttorch key\". To use another file, use --file.", "\"%s\" contains no key",
                        given.file);
    if (keys_load(&keys, given.file, &error) != OK) {
        error_prefix(&error, "%s", given.file);
        return cli_failed(&error);
    }
    if (given.password)
        return print_password(&keys);
    if (given.observer != NULL)
        return print_observer(&keys, given.observer);
    return change(&keys, given.add ? CHANGE_ADD : given.swap ? CHANGE_SWAP : CHANGE_DROP, given.file);
}

const struct program verb_key = {
    .name = "ttorch key",
    .summary = "Create or change the cluster's key, which identifies its members.",
    .details = "ttorch key\nttorch key rotate\n\n"
               "Without an option it creates the key file if there is none. All voting hosts have the same file; an "
               "observer has its own key, which is valid only for its name.\n\n"
               "`rotate` changes the key and the replication password of a running cluster. If ttorchd must not write "
               "the key files, run --add, --swap and --drop instead. After each, copy the file to all voting hosts, "
               "and reload ttorchd everywhere.",
    .options = options,
    ASKS_DAEMON,
    .run = run,
};
