/* No PostgreSQL of the cluster runs here yet, so this process looks by itself. ICU, dictionaries, time zones and
 * settings such as lc_time are left to the member's first rehearsal. */
#include "config/server/join_needs.h"

#include <ctype.h>
#include <gnu/libc-version.h>
#include <locale.h>

#include "base/platform/packages.h"
#include "base/str.h"
#include "config/libraries.h"
#include "config/named_files.h"
#include "config/needs.h"

static bool has_locale(const char *name) {
    locale_t locale = newlocale(LC_COLLATE_MASK | LC_CTYPE_MASK, name, NULL);
    if (locale != NULL)
        freelocale(locale);
    return locale != NULL;
}

static status check_need(const struct need *need, const char *bin_directory, struct error *error) {
    bool is_library = need->kind == NEED_LIBRARY || need->kind == NEED_PRELOAD;
    if ((need->kind == NEED_LIBC || need->kind == NEED_LOCALE) && !has_locale(need->name))
        return error_set(error, "the locale %s for %s (%s)", need->name, need->user,
                         packages_install_locale(need->name).text);
    if (need_is_other_processor(need))
        return error_set(error, "a processor of the architecture %.20s (this one is %.20s; see INSTALL.md)",
                         need->state, need_own_architecture());
    if (is_library && bin_directory != NULL && !library_is_installed(bin_directory, need->state, need->name) &&
        library_is_installed(bin_directory, NULL, "pgoutput")) /* otherwise the libraries are in an unknown place */
        return error_set(error, "the library %s for %s", need->name, need->user);
    return need->kind == NEED_FILE ? named_file_check(need->user, need->name, error) : OK;
}

void join_find_lacks(struct host_lacks *ret_lacks, const char *needs, const char *bin_directory,
                     bool has_own_settings) {
    struct host_lacks lacks = {"", ""};
    struct need need;
    struct error lack;
    for (const char *at = needs; (at = need_read(at, &need)) != NULL;) {
        bool is_of_settings = need.kind == NEED_FILE || need.kind == NEED_PRELOAD;
        if (!(is_of_settings && has_own_settings) && check_need(&need, bin_directory, &lack) == FAILED &&
            strstr(lacks.missing, lack.text) == NULL)
            STR_ADD(lacks.missing, "%s%s", *lacks.missing != '\0' ? "; " : "", lack.text);
        if (need.kind == NEED_LIBC && isdigit((unsigned char)*need.state) &&
            !str_starts_with(need.state, STR_FORMAT("%s ", gnu_get_libc_version())))
            STR_SET(lacks.other_glibc, "%.*s", (int)strcspn(need.state, " "), need.state);
    }
    *ret_lacks = lacks;
}

status join_check_needs(const char *needs, const char *bin_directory, bool has_own_settings, struct error *error) {
    struct host_lacks lacks;
    join_find_lacks(&lacks, needs, bin_directory, has_own_settings);
    if (*lacks.other_glibc != '\0')
        fprintf(stderr,
                "warning: this host has glibc %s, and the primary has %s, so it may sort text in another order. It "
                "will not take over automatically; see OS_UPGRADE.md.\n",
                gnu_get_libc_version(), lacks.other_glibc);
    if (*lacks.missing == '\0')
        return OK;
    return error_set_hint(error, "Provide that, and run this command again. To join anyway, add --accept-problems.",
                          "this host lacks what the primary has: %s", lacks.missing);
}
