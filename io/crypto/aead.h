/* io/crypto/aead.h - encrypts records with the fastest available implementation of a cipher.
 *
 * That is libgcrypt if it can be loaded, and libsodium otherwise. Both produce the same bytes. One
 * `struct aead` serves all connections of a thread and caches the last key of each direction, so a
 * connection needs no cipher state besides its keys. Only aead_init allocates memory. */
#ifndef IO_CRYPTO_AEAD_H
#define IO_CRYPTO_AEAD_H

#include "io/crypto/aead_record.h"

struct aead_context {
    struct gcry_cipher_handle *handle; /* NULL selects libsodium */
    bool has_key;
    uint8_t key[AEAD_KEY_BYTES];
};

struct aead {
    bool has_aes_gcm; /* with CPU support; it must not be used otherwise */
    struct aead_context encrypting[AEAD_CIPHERS], decrypting[AEAD_CIPHERS];
};

/* libsodium must be initialized. Cannot fail, but the first call may block to load libgcrypt. */
void aead_init(struct aead *aead, bool may_load_libgcrypt);
void aead_deinit(struct aead *aead);
/* Erases the cached copies of a key. */
void aead_forget(struct aead *aead, const uint8_t key[AEAD_KEY_BYTES]);

/* Concatenates the pieces without encrypting them. */
void aead_gather(uint8_t *to, const struct aead_piece *pieces, size_t count);
/* Encrypts the pieces, which total record->text_bytes, into the record and appends the tag. If the
 * library fails, the record is zeroed, so the receiver rejects it. */
void aead_encrypt(struct aead *aead, const struct aead_record *record,
                  const struct aead_piece *pieces, size_t count);
/* Decrypts in place. Returns false if the record is not authentic, in which case its text must not
 * be used. */
bool aead_decrypt(struct aead *aead, const struct aead_record *record);

#endif
