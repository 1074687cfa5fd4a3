/* io/crypto/seal_session.c - see seal_session.h. */
#include "io/crypto/seal_session.h"
#include <endian.h>
#include <sodium.h>
#include <string.h>

/* Inputs of seal_session_mix, padded with zeros. */
static const uint8_t aes_gcm_label[32] = "henge aes-256-gcm", rekey_label[32] = "henge rekey";

static_assert(SEAL_PUBLIC_KEY_BYTES == crypto_kx_PUBLICKEYBYTES, "public key bytes");
static_assert(SEAL_RECORD_TAG_BYTES == crypto_aead_chacha20poly1305_ietf_ABYTES, "tag bytes");
static_assert(crypto_kx_SESSIONKEYBYTES == crypto_aead_chacha20poly1305_ietf_KEYBYTES,
              "session keys are cipher keys");

void seal_offer_make(struct seal_offer *offer) {
    (void)crypto_kx_keypair(offer->public_key, offer->secret_key);
}

bool seal_session_begin(struct seal_session *session, struct aead *aead, struct seal_offer *offer,
                        const uint8_t peer_key[SEAL_PUBLIC_KEY_BYTES], bool is_server,
                        bool is_plain) {
    *session = (struct seal_session){.is_plain = is_plain, .aead = aead};
    int result = 0;
    if (!is_plain) {
        result =
            is_server
                ? crypto_kx_server_session_keys(session->receive_key, session->send_key,
                                                offer->public_key, offer->secret_key, peer_key)
                : crypto_kx_client_session_keys(session->receive_key, session->send_key,
                                                offer->public_key, offer->secret_key, peer_key);
    }
    sodium_memzero(offer, sizeof(*offer));
    return result == 0;
}

/* The label ensures that no key is ever used with two ciphers. */
void seal_session_select_aes_gcm(struct seal_session *session) {
    session->cipher = AEAD_AES_256_GCM;
    seal_session_mix(session->send_key, aes_gcm_label);
    seal_session_mix(session->receive_key, aes_gcm_label);
}

void seal_session_wipe(struct seal_session *session) {
    if (session->aead != NULL) {
        aead_forget(session->aead, session->send_key);
        aead_forget(session->aead, session->receive_key);
    }
    sodium_memzero(session, sizeof(*session));
}

/* Assigns the next nonce and key of one direction. ChaCha20-Poly1305 has no practical usage limit,
 * and released versions do not rekey it. */
static void record_prepare(struct aead_record *record, uint8_t key[32], uint64_t *records,
                           uint64_t *bytes) {
    const uint64_t number = htole64((*records)++);
    if (record->cipher == AEAD_AES_256_GCM && *bytes >= SEAL_REKEY_BYTES) {
        seal_session_mix(key, rekey_label);
        *bytes = 0;
    }
    *bytes += record->text_bytes + SEAL_RECORD_TAG_BYTES;
    memcpy(record->nonce, &number, sizeof(number));
    record->key = key;
}

static struct aead_record record_of(const struct seal_session *session, const uint8_t *header,
                                    size_t header_bytes, uint8_t *text, size_t text_bytes) {
    return (struct aead_record){.cipher = session->cipher,
                                .header = header,
                                .header_bytes = header_bytes,
                                .text = text,
                                .text_bytes = text_bytes};
}

void seal_session_close_from(struct seal_session *session, const uint8_t *header,
                             size_t header_bytes, uint8_t *text, size_t text_bytes,
                             const struct aead_piece *pieces, size_t count) {
    if (session->is_plain) {
        aead_gather(text, pieces, count);
        return;
    }
    struct aead_record record = record_of(session, header, header_bytes, text, text_bytes);
    record_prepare(&record, session->send_key, &session->sent, &session->sent_bytes);
    aead_encrypt(session->aead, &record, pieces, count);
}

void seal_session_close(struct seal_session *session, const uint8_t *header, size_t header_bytes,
                        uint8_t *text, size_t text_bytes) {
    const struct aead_piece whole = {text, text_bytes};
    seal_session_close_from(session, header, header_bytes, text, text_bytes, &whole, 1);
}

bool seal_session_open(struct seal_session *session, const uint8_t *header, size_t header_bytes,
                       uint8_t *text, size_t text_bytes) {
    if (session->is_plain) {
        return true;
    }
    struct aead_record record = record_of(session, header, header_bytes, text, text_bytes);
    record_prepare(&record, session->receive_key, &session->received, &session->received_bytes);
    return aead_decrypt(session->aead, &record);
}

void seal_session_mix(uint8_t session_key[32], const uint8_t cluster_key[32]) {
    uint8_t mixed[32];
    (void)crypto_generichash(mixed, sizeof(mixed), cluster_key, 32, session_key, 32);
    memcpy(session_key, mixed, sizeof(mixed));
    sodium_memzero(mixed, sizeof(mixed));
}

static_assert(SEAL_BOX_OVERHEAD_BYTES == crypto_box_SEALBYTES, "sealed box overhead");

bool seal_box_close(const uint8_t public_key[SEAL_PUBLIC_KEY_BYTES], const uint8_t *text,
                    size_t text_bytes, uint8_t *box_out) {
    return crypto_box_seal(box_out, text, text_bytes, public_key) == 0;
}

bool seal_box_open(const struct seal_offer *offer, const uint8_t *box, uint8_t *text_out,
                   size_t text_bytes) {
    return crypto_box_seal_open(text_out, box, text_bytes + SEAL_BOX_OVERHEAD_BYTES,
                                offer->public_key, offer->secret_key) == 0;
}
