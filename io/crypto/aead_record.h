/* io/crypto/aead_record.h - the input of an authenticated cipher, for any implementation. */
#ifndef IO_CRYPTO_AEAD_RECORD_H
#define IO_CRYPTO_AEAD_RECORD_H

#include <stddef.h>
#include <stdint.h>

enum { AEAD_KEY_BYTES = 32, AEAD_NONCE_BYTES = 12, AEAD_TAG_BYTES = 16 };

enum aead_cipher { AEAD_CHACHA20_POLY1305 = 0, AEAD_AES_256_GCM, AEAD_CIPHERS };

struct aead_record {
    enum aead_cipher cipher;
    const uint8_t *key;
    uint8_t nonce[AEAD_NONCE_BYTES];
    const uint8_t *header; /* associated data */
    size_t header_bytes;
    uint8_t *text; /* followed by the tag */
    size_t text_bytes;
};

/* Part of a plaintext. It is either already at its place in the record, or does not overlap it. */
struct aead_piece {
    const uint8_t *data;
    size_t bytes;
};

#endif
