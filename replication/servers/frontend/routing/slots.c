/* slots.c - maps a key to one of Redis Cluster's slots, as its specification defines them. */
#include "replication/servers/frontend/routing/slots.h"

#include <henge/ring.h>
#include <string.h>

enum { STRIDE = 4 };

/* tables[n][byte] is the CRC of that byte followed by n zeros. */
static uint16_t tables[STRIDE][256];

/* CRC-16/XMODEM, whose polynomial is x^16 + x^12 + x^5 + 1. */
static uint16_t crc16_add(uint16_t crc, unsigned char byte) {
    unsigned quotient = (unsigned)crc >> 8 ^ byte;
    quotient ^= quotient >> 4;
    return (uint16_t)((unsigned)crc << 8 ^ quotient << 12 ^ quotient << 5 ^ quotient);
}

__attribute__((constructor)) static void fill_tables(void) {
    for (unsigned byte = 0; byte < 256; byte++) {
        tables[0][byte] = crc16_add(0, (unsigned char)byte);
        for (size_t n = 1; n < STRIDE; n++) {
            tables[n][byte] = crc16_add(tables[n - 1][byte], 0);
        }
    }
}

static uint16_t crc16(struct slice text) {
    const unsigned char *bytes = (const unsigned char *)text.bytes;
    uint16_t crc = 0;
    size_t i = 0;
    for (; i + STRIDE <= text.size; i += STRIDE) {
        crc = tables[3][bytes[i] ^ crc >> 8] ^ tables[2][bytes[i + 1] ^ (crc & 0xff)] ^
              tables[1][bytes[i + 2]] ^ tables[0][bytes[i + 3]];
    }
    for (; i < text.size; i++) {
        crc = crc16_add(crc, bytes[i]);
    }
    return crc;
}

/* Returns the text between the first '{' and the next '}' or, if there is none, the whole key. */
static struct slice tag_of(struct slice key) {
    const char *open = key.size > 0 ? memchr(key.bytes, '{', key.size) : NULL;
    const char *close =
        open != NULL ? memchr(open, '}', key.size - (size_t)(open - key.bytes)) : NULL;
    return close != NULL && close > open + 1 ? (struct slice){open + 1, (size_t)(close - open - 1)}
                                             : key;
}

uint32_t slot_of(struct slice key) {
    return crc16(tag_of(key)) % SLOTS;
}

uint64_t slot_hash(const void *key, size_t key_bytes) {
    return (uint64_t)slot_of((struct slice){key, key_bytes}) << (64 - SLOT_BITS) |
           (henge_ring_hash(key, key_bytes) & UINT64_MAX >> SLOT_BITS);
}
