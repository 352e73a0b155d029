#include "model/backup_remedy.h"

#include <stddef.h>
#include <string.h>

#define PASSPHRASE     "Run \"ttorch backup enable\" with the repo1-cipher-pass of these backups in --settings FILE."
#define LOST_CATALOGUE "Put backup.info back, or run \"ttorch backup enable\" with a new --stanza or --repository."

static const struct {
    const char *words, *remedy;
} remedies[] = {
    {"is not later than latest backup label",
     "Check the clocks of all members. After \"pgbackrest expire --set\", run: ttorch backup now --full"},
    {"is not currently accepting connections",
     "pgBackRest needs that database. Run in another one: ALTER DATABASE postgres ALLOW_CONNECTIONS true"},
    {"database \"postgres\" does not exist", "pgBackRest needs that database. Run: CREATE DATABASE postgres"},
    {"too many clients", "Close some connections to that member, or raise max_connections."},
    {"for greeting key 'version'", "Install the same version of pgBackRest on every member."},
    {"unexpected control version", "Install a pgBackRest that supports this PostgreSQL on every member."},
    {"stop file exists", "Somebody has run \"pgbackrest stop\" on that host. Undo it with \"pgbackrest start\"."},
    {"requires option: repo", "Add that setting to the file of --settings."},
    {"was not archived before",
     "Look for archive_command in the primary's log. All members must use one repository. Then: ttorch backup now"},
    {"DbConnectError", "Wait until PostgreSQL runs on that member again: ttorch status"},
    {"Permission denied", "Give the repository to the user postgres: chown -R postgres DIRECTORY"},
    {"No space left", "Free space in the repository, or keep backups for a shorter time: --keep 7d"},
    {"quota exceeded", "Free space in the repository, or keep backups for a shorter time: --keep 7d"},
    {"Read-only file system", "Mount the repository so that it can be written."},
    {"do not match the database", "These backups are of an earlier cluster. To restore them: ttorch backup restore "
                                  "--latest. To keep them apart, use "
                                  "a new --stanza."},
    {"CryptoError", PASSPHRASE},
    {"[FormatError] unable to load info file", PASSPHRASE},
    {"unable to load info file",
     "Mount the repository, or put the file back. Else enable backups with a new --stanza or --repository."},
    {"missing stanza data", LOST_CATALOGUE},
    {"backup.info is missing", LOST_CATALOGUE},
    {"missing stanza", "Mount the repository. If it is lost, run \"ttorch backup enable\" again."},
    {"InvalidAccessKeyId", "Correct repo1-s3-key, and run \"ttorch backup enable\" again."},
    {"SignatureDoesNotMatch", "Correct repo1-s3-key-secret, and run \"ttorch backup enable\" again."},
    {"AuthenticationFailed", "Correct repo1-azure-account or repo1-azure-key, and run \"ttorch backup enable\" again."},
    {"ContainerNotFound", "Create the container, or correct --repository azure://CONTAINER/PATH."},
    {"NoSuchBucket", "Create the bucket, or correct --repository s3://BUCKET/PATH."},
    {"AuthorizationHeaderMalformed", "Correct repo1-s3-region, and run \"ttorch backup enable\" again."},
    {"PermanentRedirect", "Correct repo1-s3-region, and run \"ttorch backup enable\" again."},
    {"RequestTimeTooSkewed", "Correct the clock of this host: timedatectl set-ntp true"},
    {"AccessDenied", "Allow this key to read, write and delete objects in the bucket."},
    {"unable to get address", "Correct the host name, such as repo1-s3-endpoint, or this host's DNS."},
    {"unable to verify certificate", "Name the CA of the repository's server: repo1-storage-ca-file=FILE"},
    {"unable to connect", "Check that the repository's server runs, and that no firewall is in the way."},
    {"timeout connecting", "Check that the repository's server runs, and that no firewall is in the way."},
    {"unable to acquire lock", "Another pgBackRest is running on this host: wait for its end."},
};

const char *backup_remedy(const char *failure) {
    for (size_t i = 0; i < sizeof remedies / sizeof *remedies; i++)
        if (strstr(failure, remedies[i].words) != NULL)
            return remedies[i].remedy;
    return NULL;
}

const char *backup_run_remedy(const BackupRun *run, const char *otherwise) {
    const char *remedy = run->remedy[0] != '\0' ? run->remedy : backup_remedy(run->failure);
    return remedy != NULL ? remedy : otherwise;
}
