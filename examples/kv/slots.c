/* slots.c - maps a key to one of Redis Cluster's slots, as its specification defines them. */
#include "examples/kv/routing.h"

#include <string.h>

/* CRC-16/XMODEM, whose polynomial is x^16 + x^12 + x^5 + 1, a byte at a time without a table. */
static uint16_t crc16(struct slice text) {
    uint16_t crc = 0;
    for (size_t i = 0; i < text.size; i++) {
        unsigned quotient = (unsigned)crc >> 8 ^ (unsigned char)text.bytes[i];
        quotient ^= quotient >> 4;
        crc = (uint16_t)((unsigned)crc << 8 ^ quotient << 12 ^ quotient << 5 ^ quotient);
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
