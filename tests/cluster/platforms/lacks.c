/* A preloaded library that imitates other hosts. Each file in the directory LACKS names something that the host lacks.
 */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/seccomp.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#ifndef LACKS
#define LACKS "lacks"
#endif
#define IS_LACKING(name) (stat(LACKS "/" name, &(struct stat){0}) == 0)
#define SCOPE_OF_SIGNALS 2

int EVP_DigestInit_ex(void *context, const void *digest, void *engine);

static int fail(int number) {
    errno = number;
    return -1;
}

/* NFS knows no flags. */
int renameat2(int from_fd, const char *from, int to_fd, const char *to, unsigned flags) {
    return flags != 0 ? fail(EINVAL) : renameat(from_fd, from, to_fd, to);
}

/* Each of the two files kills the process once, after that rename of a swap. */
int rename(const char *from, const char *to) {
    const char *suffix = strrchr(from, '.');
    struct stat info;
    char parked[4096];
    snprintf(parked, sizeof parked, "%s.ttorch-swap", from);
    if ((stat(parked, &info) == 0 && remove(LACKS "/power_after_first") == 0) ||
        (suffix != NULL && strcmp(suffix, ".ttorch-swap") == 0 && remove(LACKS "/power_after_second") == 0))
        raise(SIGKILL);
    return renameat(AT_FDCWD, from, AT_FDCWD, to);
}

int EVP_DigestInit_ex(void *context, const void *digest, void *engine) {
    const void *(*find_md5)(void) = dlsym(RTLD_NEXT, "EVP_md5");
    int (*real)(void *, const void *, void *) = dlsym(RTLD_NEXT, "EVP_DigestInit_ex");
    return digest == find_md5() && IS_LACKING("md5") ? 0 : real(context, digest, engine);
}

/* The C library declares this function with variable arguments. */
long filter_call(long number, long a, long b, long c, long d, long e, long f) __asm__("syscall");
long filter_call(long number, long a, long b, long c, long d, long e, long f) {
    long (*real)(long, ...) = dlsym(RTLD_NEXT, "syscall");
    if (number == SYS_landlock_create_ruleset && IS_LACKING("landlock"))
        return fail(ENOSYS);
    if (number == SYS_landlock_create_ruleset && a != 0 && (((uint64_t *)a)[2] & SCOPE_OF_SIGNALS) &&
        IS_LACKING("scopes"))
        return fail(EINVAL);
    if (number == SYS_landlock_restrict_self && IS_LACKING("permission"))
        return fail(EPERM);
    if (number == SYS_seccomp && c != 0 && (b & SECCOMP_FILTER_FLAG_NEW_LISTENER) && IS_LACKING("listener"))
        return fail(EBUSY);
    return real(number, a, b, c, d, e, f);
}
