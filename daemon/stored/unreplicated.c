#include "daemon/stored/unreplicated.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/file.h"
#include "base/log.h"
#include "base/str.h"
#include "daemon/stored/late_file.h"

#define MARK_FILE "%s/unreplicated"

void unreplicated_write(const struct config *config, uint64_t raft_id, struct primary_mark mark) {
    static struct late_file file = LATE_FILE("could not store the primary's WAL position, so after a restart of "
                                             "ttorchd a failover can show too small a loss");
    late_file_write(&file, STR_FORMAT(MARK_FILE, config->data_directory),
                    STR_FORMAT("%" PRIx64 " %" PRIx32 " %" PRIx64 "\n", raft_id, mark.epoch, mark.lsn));
}

struct primary_mark unreplicated_read(const struct config *config, uint64_t raft_id) {
    char *text = NULL, *rest;
    struct primary_mark mark = {0};
    struct error error;
    if (file_read_checked(&text, STR_FORMAT(MARK_FILE, config->data_directory), &error) != OK)
        log_warning("ignoring the stored WAL position of the primary: %s", error.text);
    else if (text != NULL && strtoull(text, &rest, 16) == raft_id) {
        mark.epoch = (uint32_t)strtoul(rest, &rest, 16);
        mark.lsn = strtoull(rest, NULL, 16);
    }
    free(text);
    return mark;
}
