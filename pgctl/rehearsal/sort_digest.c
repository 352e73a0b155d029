/* Implements RFC 1321, because PostgreSQL and the cryptographic libraries refuse MD5 in FIPS mode. */
#include "pgctl/rehearsal/sort_digest.h"

#include <stdint.h>
#include <stdio.h>
#include <string.h>

#define BLOCK_BYTES  64
#define LENGTH_BYTES 8

static const uint32_t sines[64] = {
    0xd76aa478, 0xe8c7b756, 0x242070db, 0xc1bdceee, 0xf57c0faf, 0x4787c62a, 0xa8304613, 0xfd469501,
    0x698098d8, 0x8b44f7af, 0xffff5bb1, 0x895cd7be, 0x6b901122, 0xfd987193, 0xa679438e, 0x49b40821,
    0xf61e2562, 0xc040b340, 0x265e5a51, 0xe9b6c7aa, 0xd62f105d, 0x02441453, 0xd8a1e681, 0xe7d3fbc8,
    0x21e1cde6, 0xc33707d6, 0xf4d50d87, 0x455a14ed, 0xa9e3e905, 0xfcefa3f8, 0x676f02d9, 0x8d2a4c8a,
    0xfffa3942, 0x8771f681, 0x6d9d6122, 0xfde5380c, 0xa4beea44, 0x4bdecfa9, 0xf6bb4b60, 0xbebfbc70,
    0x289b7ec6, 0xeaa127fa, 0xd4ef3085, 0x04881d05, 0xd9d4d039, 0xe6db99e5, 0x1fa27cf8, 0xc4ac5665,
    0xf4292244, 0x432aff97, 0xab9423a7, 0xfc93a039, 0x655b59c3, 0x8f0ccc92, 0xffeff47d, 0x85845dd1,
    0x6fa87e4f, 0xfe2ce6e0, 0xa3014314, 0x4e0811a1, 0xf7537e82, 0xbd3af235, 0x2ad7d2bb, 0xeb86d391};
static const unsigned rotations[4][4] = {{7, 12, 17, 22}, {5, 9, 14, 20}, {4, 11, 16, 23}, {6, 10, 15, 21}};

static void add_block(uint32_t state[static 4], const uint32_t block[static 16]) {
    uint32_t a = state[0], b = state[1], c = state[2], d = state[3];
    for (unsigned step = 0; step < 64; step++) {
        const uint32_t mixes[] = {(b & c) | (~b & d), (d & b) | (~d & c), b ^ c ^ d, c ^ (b | ~d)};
        const unsigned indexes[] = {step, 5 * step + 1, 3 * step + 5, 7 * step};
        unsigned round = step / 16, rotation = rotations[round][step % 4];
        uint32_t sum = a + mixes[round] + sines[step] + block[indexes[round] % 16];
        a = d;
        d = c;
        c = b;
        b += sum << rotation | sum >> (32 - rotation);
    }
    state[0] += a;
    state[1] += b;
    state[2] += c;
    state[3] += d;
}

struct sort_digest sort_digest_compute(const char *words) {
    uint32_t state[] = {0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476};
    uint64_t length = strlen(words);
    for (uint64_t start = 0; start <= length + LENGTH_BYTES; start += BLOCK_BYTES) {
        uint32_t block[16] = {0};
        for (unsigned i = 0; i < BLOCK_BYTES && start + i <= length; i++)
            block[i / 4] |= (start + i < length ? (uint32_t)(unsigned char)words[start + i] : 0x80U) << (i % 4 * 8);
        if (start + BLOCK_BYTES > length + LENGTH_BYTES) { /* the last block ends with the length in bits */
            block[14] = (uint32_t)(length * 8);
            block[15] = (uint32_t)(length * 8 >> 32);
        }
        add_block(state, block);
    }
    struct sort_digest digest;
    snprintf(digest.text, sizeof digest.text, "%08x%08x", __builtin_bswap32(state[0]), __builtin_bswap32(state[1]));
    return digest;
}
