/* io/crypto/seal_session.h - encrypts a connection between two members.
 *
 * Each side sends an X25519 public key in a packet sealed with the cluster key (io/crypto/seal.h),
 * which proves that it belongs to the cluster. The session keys derived from the exchange, one per
 * direction, encrypt only this connection's records. The nonce is the record number, so a repeated,
 * dropped or reordered record fails authentication. Recorded traffic stays secret even if the
 * cluster key is compromised later.
 *
 * The cipher is ChaCha20-Poly1305 unless both sides select AES-256-GCM. An AES key is replaced
 * after SEAL_REKEY_BYTES; both sides count, so this needs no message.
 *
 * In an insecure cluster, records are sent in plaintext and have no tag. */
#ifndef IO_CRYPTO_SEAL_SESSION_H
#define IO_CRYPTO_SEAL_SESSION_H

#include "io/crypto/aead.h"
#include <stddef.h>
#include <stdint.h>

enum { SEAL_PUBLIC_KEY_BYTES = 32, SEAL_RECORD_TAG_BYTES = AEAD_TAG_BYTES };

/* Counts text and tags. RFC 8446, section 5.5, allows about 90 times as much under one key. */
#define SEAL_REKEY_BYTES (UINT64_C(1) << 32)

struct seal_offer {
    uint8_t public_key[SEAL_PUBLIC_KEY_BYTES];
    uint8_t secret_key[32];
};

struct seal_session {
    bool is_plain;
    enum aead_cipher cipher;
    struct aead *aead; /* must outlive the session */
    uint8_t send_key[32];
    uint8_t receive_key[32];
    uint64_t sent; /* records */
    uint64_t received;
    uint64_t sent_bytes; /* since the last rekeying */
    uint64_t received_bytes;
};

void seal_offer_make(struct seal_offer *offer);
/* Wipes the offer. Returns false if the peer's public key is invalid. */
bool seal_session_begin(struct seal_session *session, struct aead *aead, struct seal_offer *offer,
                        const uint8_t peer_key[SEAL_PUBLIC_KEY_BYTES], bool is_server,
                        bool is_plain);
/* Switches to AES-256-GCM, before the first record. Requires aead.has_aes_gcm. */
void seal_session_select_aes_gcm(struct seal_session *session);
void seal_session_wipe(struct seal_session *session);

/* The number of bytes that follow a record's text. */
static inline size_t seal_session_tag_bytes(const struct seal_session *session) {
    return session->is_plain ? 0 : SEAL_RECORD_TAG_BYTES;
}
/* Encrypts in place and appends the tag. The header is authenticated but not encrypted. */
void seal_session_close(struct seal_session *session, const uint8_t *header, size_t header_bytes,
                        uint8_t *text, size_t text_bytes);
/* Like seal_session_close, but reads the plaintext from `pieces`, which total text_bytes. */
void seal_session_close_from(struct seal_session *session, const uint8_t *header,
                             size_t header_bytes, uint8_t *text, size_t text_bytes,
                             const struct aead_piece *pieces, size_t count);
/* Decrypts in place, with the tag following the text. Returns false if the record is not
 * authentic. */
bool seal_session_open(struct seal_session *session, const uint8_t *header, size_t header_bytes,
                       uint8_t *text, size_t text_bytes);

/* Mixes a cluster key into send_key or receive_key. */
void seal_session_mix(uint8_t session_key[32], const uint8_t cluster_key[32]);

/* A message that only the owner of an offer can decrypt (libsodium's sealed box). */
enum { SEAL_BOX_OVERHEAD_BYTES = 48 };
bool seal_box_close(const uint8_t public_key[SEAL_PUBLIC_KEY_BYTES], const uint8_t *text,
                    size_t text_bytes, uint8_t *box_out);
bool seal_box_open(const struct seal_offer *offer, const uint8_t *box, uint8_t *text_out,
                   size_t text_bytes);

#endif
