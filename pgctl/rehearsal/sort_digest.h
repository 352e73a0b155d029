/* The digest by which members compare a sort order: the first half of the MD5 of some sorted words. Data directories
 * store it, and older releases compute it too, so the algorithm cannot change. It has no role in security. */
#pragma once

struct sort_digest {
    char text[17]; /* hexadecimal digits */
};

struct sort_digest sort_digest_compute(const char *words);
