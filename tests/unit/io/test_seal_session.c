/* The keys of a connection, and what the sealing does when libsodium fails. */
#include "io/crypto/seal.h"
#include "io/crypto/seal_session.h"
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

enum { TEXT_BYTES = 8 };

static const uint8_t key[32] = {1}, other_key[32] = {2}, head[] = "head";
static struct seal_session client, server;
static struct aead aead;

/* Two functions of libsodium, whose n-th call fails. */
static int calls, failing_call;
int __real_sodium_init(void), __wrap_sodium_init(void);
int __real_crypto_generichash_update(void *state, const uint8_t *bytes, unsigned long long count);
int __wrap_crypto_generichash_update(void *state, const uint8_t *bytes, unsigned long long count);

int __wrap_sodium_init(void) {
    return ++calls == failing_call ? -1 : __real_sodium_init();
}

int __wrap_crypto_generichash_update(void *state, const uint8_t *bytes, unsigned long long count) {
    return ++calls == failing_call ? -1 : __real_crypto_generichash_update(state, bytes, count);
}

static void connect_both(bool is_plain) {
    struct seal_offer offers[2], shown[2];
    struct seal_keyring keyring;
    cr_assert_eq(seal_keyring_init(&keyring, key, ""), HENGE_OK);
    seal_offer_make(&offers[0]);
    seal_offer_make(&offers[1]);
    memcpy(shown, offers, sizeof(shown));
    cr_assert(seal_session_begin(&client, &aead, &offers[0], shown[1].public_key, false, is_plain));
    cr_assert(seal_session_begin(&server, &aead, &offers[1], shown[0].public_key, true, is_plain));
}

struct record {
    uint8_t bytes[TEXT_BYTES + SEAL_RECORD_TAG_BYTES];
};

static struct record sent_by(struct seal_session *session) {
    struct record record = {"a secret"};
    seal_session_close(session, head, sizeof(head), record.bytes, TEXT_BYTES);
    return record;
}

static bool is_read_by(struct seal_session *session, struct record record) {
    return seal_session_open(session, head, sizeof(head), record.bytes, TEXT_BYTES) &&
           memcmp(record.bytes, "a secret", TEXT_BYTES) == 0;
}

Test(seal_session, a_record_is_read_once_and_by_the_other_side_only) {
    connect_both(false);
    const struct record record = sent_by(&client);
    struct seal_session mirror = client;
    cr_expect_arr_neq(record.bytes, "a secret", TEXT_BYTES);
    cr_expect_not(is_read_by(&mirror, record));
    cr_expect(is_read_by(&server, record));
    cr_expect_not(is_read_by(&server, record));
    cr_expect(is_read_by(&client, sent_by(&server)));
}

Test(seal_session, without_a_key_records_are_sent_as_they_are) {
    connect_both(true);
    const struct record record = sent_by(&client);
    cr_expect_arr_eq(record.bytes, "a secret", TEXT_BYTES);
    cr_expect(is_read_by(&server, record));
}

Test(seal_session, a_keyring_has_a_key_only_with_its_secret) {
    struct seal_keyring keyring;
    struct seal_key own, relabelled, other;
    cr_assert_eq(seal_keyring_init(&keyring, key, "a"), HENGE_OK);
    cr_assert(seal_key_derive(key, "a", &own) && seal_key_derive(key, "b", &relabelled) &&
              seal_key_derive(other_key, "a", &other));
    cr_expect(seal_keyring_has(&keyring, &own));
    cr_expect_not(seal_keyring_has(&keyring, &relabelled));
    cr_expect_not(seal_keyring_has(&keyring, &other));
}

Test(seal_session, no_key_is_made_when_libsodium_fails) {
    struct seal_keyring keyring;
    uint8_t bytes[32];
    cr_assert_eq(seal_keyring_init(&keyring, key, "a"), HENGE_OK);
    const int all = calls;
    cr_assert_geq(all, 3);
    for (failing_call = 1; failing_call <= all; failing_call++) {
        calls = 0;
        cr_expect_eq(seal_keyring_init(&keyring, key, "a"), HENGE_SYSTEM, "call %d", failing_call);
    }
    failing_call = calls + 1;
    cr_expect_eq(seal_random(bytes, sizeof(bytes)), HENGE_SYSTEM);
    cr_expect_eq(seal_random(bytes, sizeof(bytes)), HENGE_OK);
}

Test(seal_session, the_tag_of_an_address_depends_on_its_port) {
    const struct henge_address one = {.family = 4, .port = 1}, other = {.family = 4, .port = 2};
    cr_expect_neq(seal_address_tag(&one), seal_address_tag(&other));
}

Test(seal_session, every_cipher_and_implementation_rejects_every_flipped_bit) {
    for (int variant = 0; variant < 4; variant++) {
        connect_both(false);
        aead_init(&aead, variant % 2 != 0);
        if (variant >= 2 && aead.has_aes_gcm) {
            seal_session_select_aes_gcm(&client);
            seal_session_select_aes_gcm(&server);
        }
        const struct record record = sent_by(&client);
        for (size_t bit = 0; bit < sizeof(record.bytes) * 8; bit++) {
            struct seal_session receiver = server;
            struct record forged = record;
            forged.bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
            cr_assert_not(
                seal_session_open(&receiver, head, sizeof(head), forged.bytes, TEXT_BYTES));
        }
        struct seal_session receiver = server;
        struct record copy = record;
        cr_expect_not(seal_session_open(&receiver, (const uint8_t *)"heat", sizeof(head),
                                        copy.bytes, TEXT_BYTES));
        cr_expect(is_read_by(&server, record));
        cr_expect_not(is_read_by(&server, record));
        aead_deinit(&aead);
    }
}

Test(seal_session, records_are_readable_when_libgcrypt_is_in_fips_mode) {
    cr_assert_eq(setenv("LIBGCRYPT_FORCE_FIPS_MODE", "1", 1), 0);
    connect_both(false);
    aead_init(&aead, true);
    for (int cipher = 0; cipher < (aead.has_aes_gcm ? AEAD_CIPHERS : 1); cipher++) {
        uint8_t text[sizeof(head) + AEAD_TAG_BYTES];
        const struct aead_record record = {.cipher = (enum aead_cipher)cipher,
                                           .key = key,
                                           .header = head,
                                           .text = text,
                                           .text_bytes = sizeof(head)};
        aead_encrypt(&aead, &record, &(struct aead_piece){head, sizeof(head)}, 1);
        cr_expect(aead_decrypt(&aead, &record), "cipher %d", cipher);
        cr_expect_arr_eq(text, head, sizeof(head));
    }
    aead_deinit(&aead);
}

#ifdef HENGE_GCRYPT
/* Otherwise a loading error would go unnoticed, because libsodium takes over. */
Test(seal_session, libgcrypt_is_used_if_the_build_has_it) {
    connect_both(false);
    aead_init(&aead, true);
    cr_expect_not_null(aead.encrypting[AEAD_CHACHA20_POLY1305].handle);
    cr_expect_eq(aead.encrypting[AEAD_AES_256_GCM].handle != NULL, aead.has_aes_gcm);
    aead_deinit(&aead);
}
#endif
