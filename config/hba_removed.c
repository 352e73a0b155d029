#include "config/hba_removed.h"

#include <errno.h>

#include "base/file.h"
#include "base/str.h"
#include "postgres/files/names.h"

status hba_keep_removed(const char *data_directory, struct error *error) {
    const char *path = STR_FORMAT("%s/" PG_HBA_CONF, data_directory);
    auto_free char *text = file_read(path);
    if (text == NULL)
        return errno == ENOENT ? OK : error_set(error, "%s: %s", path, strerror(errno));
    bool has_marks = strstr(text, HBA_REMOVED_MARK) != NULL;
    for (char *at = text; (at = strstr(at, HBA_REMOVED_MARK)) != NULL;)
        at[1] = '#';
    const struct file_options options = file_options_of(path);
    return has_marks ? file_replace(path, &options, text, error) : OK;
}
