/* Patroni, when ttorch takes its cluster over: found on this host, paused, and stopped in the moment in which ttorchd
 * starts. PostgreSQL goes on all the while. */
#pragma once
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "base/limits.h"

struct patroni {
    char file[PATH_MAX_LENGTH + 1]; /* its settings */
    char data_directory[PATH_MAX_LENGTH + 1];
    char name[64], scope[64];                                        /* of this member, and of its cluster */
    char listen[HOST_MAX_LENGTH + 16];                               /* restapi.listen */
    char certificate[PATH_MAX_LENGTH + 1], key[PATH_MAX_LENGTH + 1]; /* of restapi; "" = HTTP, and in the certificate */
    char client_ca[PATH_MAX_LENGTH + 1];                             /* "" = clients need no certificate */
    bool has_key_password;
    bool is_roots;  /* root has named `file`, and no other user can change it */
    char unit[128]; /* of systemd, which runs it; "" = none does */
};

/* `file` may be a directory of files, as Patroni takes it, too. */
status patroni_read(struct patroni *ret_patroni, const char *file, struct error *error) must_check;
/* Reads a value such as "watchdog.mode" from the files that patroni_read has read. False if they have none. */
bool patroni_look(const struct patroni *patroni, const char *path, char *ret_value, size_t size);
/* The Patroni that runs on this host and looks after that data directory. FAILED: none was found. */
status patroni_find(struct patroni *ret_patroni, const char *data_directory) must_check;
/* Whether a Patroni has left its file in that data directory. */
bool patroni_has_managed(const char *data_directory);
/* Fails, and says what to type, if a Patroni manages that data directory or has managed it. */
status patroni_check_absent(const char *data_directory, struct error *error) must_check;

/* What ttorch has no equal for, a line each, or has otherwise. Changes nothing. */
status patroni_say_differences(const struct patroni *patroni, struct error *error) must_check;
/* Other members than this one: calls `visit` with a name that ttorch takes, and the priority that its tags ask for. */
typedef int patroni_visitor(void *user, const char *name, unsigned priority);
status patroni_visit_others(const struct patroni *patroni, const char *own_name, patroni_visitor *visit, void *user,
                            struct error *error) must_check;
/* As names of members and clusters can be; `prefix` comes before one that begins with no letter. */
#define PATRONI_CLUSTER "pg"
#define PATRONI_MEMBER  "m"
void patroni_plain_name(char ret_name[static NAME_MAX_LENGTH + 1], const char *name, const char *prefix);

/* Writes into the text of a settings file that ttorchd answers where Patroni does, and with its certificate. If others
 * can read its private key, a copy goes beside `key_file`, the key of the cluster. */
status patroni_describe_http(char **text, const struct patroni *patroni, const char *key_file,
                             struct error *error) must_check;

/* The hint for each failure after the pause. A resumed Patroni promotes a standby if the primary has no Patroni. */
#define PATRONI_STAYS_PAUSED                                                                                       \
    "Patroni stays paused. If two servers are or become primaries, compare their data, and stop one with pg_ctl. " \
    "Then start Patroni on all hosts, and run this command on its leader. Do not resume Patroni before that."
/* No Patroni of its cluster does anything any more. May be asked again. */
status patroni_pause(const struct patroni *patroni, struct error *error) must_check;
status patroni_check_paused(const struct patroni *patroni, struct error *error) must_check;
/* Whether another member has replaced this host's server, which writes on `timeline`. A replaced server can still run
 * as a primary, if its Patroni has died. It fails if Patroni lists no leader, unless this host `has_led` in this pause.
 */
status patroni_find_other_leader(const struct patroni *patroni, int64_t timeline, bool has_led, bool *ret_found,
                                 struct error *error) must_check;
/* From now on the start of ttorchd's unit stops Patroni, whatever becomes of who asks for it, and Patroni starts at no
 * boot. */
status patroni_give_way(const struct patroni *patroni, const char *unit, struct error *error) must_check;
