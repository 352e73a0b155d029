#include "postgres/log/log_file.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "base/file.h"
#include "base/str.h"

off_t log_file_read_end(const char *path, off_t begin, char *ret_text, size_t size) {
    ssize_t length = 0;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0) {
        off_t end = lseek(fd, 0, SEEK_END), earliest = end - (off_t)(size - 1);
        begin = begin <= end ? begin : 0; /* it was rotated */
        begin = earliest > begin ? earliest : begin;
        length = pread(fd, ret_text, size - 1, begin);
        length = length > 0 ? length : 0;
        close(fd);
    }
    for (ssize_t i = 0; i < length; i++)
        if (ret_text[i] == '\0')
            ret_text[i] = '\n';
    ret_text[length] = '\0';
    return begin + length;
}

bool log_file_find(const char *path, const char *words, char *ret_rest, size_t size) {
    auto_free char *line = NULL;
    size_t capacity = 0;
    bool found = false;
    auto_fclose FILE *log = fopen(path, "re");
    while (log != NULL && getline(&line, &capacity, log) > 0) {
        const char *at = strstr(line, words);
        if (at == NULL)
            continue;
        at += strlen(words);
        str_print(ret_rest, size, "%.*s", (int)strcspn(at, "\n"), at);
        found = true;
    }
    return found;
}
