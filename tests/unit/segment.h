/* Makes a file that has the page headers of a WAL segment of 16 MB. Include it after cmocka.h. */
#pragma once
#include <stdio.h>
#include <string.h>

/* Its first `pages` pages are full of `content`, and all bytes behind them are `rest`. */
static inline void segment_write(const char *path, uint64_t number, unsigned pages, char content, char rest) {
    const uint32_t sizes[] = {1 << 24, 8192};
    char page[8192];
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    for (unsigned i = 0; i < sizes[0] / sizeof page; i++) {
        uint64_t position = (number << 24) + i * sizeof page;
        memset(page, i < pages ? content : rest, sizeof page);
        if (i < pages) {
            memcpy(page + 8, &position, sizeof position);
            memcpy(page + 32, sizes, sizeof sizes);
        }
        assert_int_equal(fwrite(page, sizeof page, 1, file), 1);
    }
    assert_int_equal(fclose(file), 0);
}
