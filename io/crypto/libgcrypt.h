/* io/crypto/libgcrypt.h - authenticated encryption with libgcrypt, which is optional.
 *
 * The library is loaded on first use and never unloaded, so it is not a link-time dependency, and
 * it cannot conflict with an application's TLS library. henge leaves its configuration to the
 * application. Any thread may call these functions; a handle belongs to one thread at a time. */
#ifndef IO_CRYPTO_LIBGCRYPT_H
#define IO_CRYPTO_LIBGCRYPT_H

#include "io/crypto/aead_record.h"

/* Returns NULL if henge was built without libgcrypt, the library cannot be loaded or refuses the
 * cipher (as in FIPS mode), memory is short, or the cipher is AES-GCM and would run without CPU
 * support (slowly, and not in constant time). */
struct gcry_cipher_handle *libgcrypt_open(enum aead_cipher cipher);
/* The following take a handle from libgcrypt_open, and do not allocate. */
void libgcrypt_close(struct gcry_cipher_handle *handle);
bool libgcrypt_set_key(struct gcry_cipher_handle *handle, const uint8_t key[AEAD_KEY_BYTES]);
bool libgcrypt_encrypt(struct gcry_cipher_handle *handle, const struct aead_record *record,
                       const struct aead_piece *pieces, size_t count);
bool libgcrypt_decrypt(struct gcry_cipher_handle *handle, const struct aead_record *record);

#endif
