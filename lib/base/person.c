#include "base/person.h"

#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/str.h"

#define NAME_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.@\\"

static bool is_forgotten;

/* "sudo su -" clears the variables, but the kernel remembers who has logged in. */
static const char *find_login(void) {
    unsigned login = 0;
    auto_free char *text = is_forgotten ? NULL : file_read("/proc/self/loginuid");
    bool is_other = text != NULL && sscanf(text, "%u", &login) == 1 && login != 0 && login != getuid();
    const struct passwd *user = is_other ? getpwuid(login) : NULL;
    return user != NULL ? user->pw_name : NULL;
}

struct person person_find(void) {
    const char *claimed = getenv(getenv("SUDO_USER") != NULL ? "SUDO_USER" : "DOAS_USER");
    return person_read(claimed != NULL ? claimed : find_login());
}

void person_forget(void) {
    is_forgotten = true;
    unsetenv("SUDO_USER");
    unsetenv("DOAS_USER");
}

struct person person_read(const char *claimed) {
    struct person person;
    STR_SET(person.name, "%s", claimed != NULL ? claimed : "");
    for (char *at = person.name; *(at += strspn(at, NAME_BYTES)) != '\0'; at++)
        *at = '?';
    return person;
}
