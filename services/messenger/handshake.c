/* services/messenger/handshake.c - the exchange of hellos that opens a connection (message.h), and
 * the derivation of the session keys. */
#include "services/messenger/links.h"
#include "services/messenger/messenger_internal.h"
#include <endian.h>
#include <string.h>

enum { HELLO_LENGTH_BYTES = 2 };

static uint8_t inbox_field(const struct henge_messenger *messenger,
                           const struct connection *connection) {
    if (connection->is_server) {
        return (uint8_t)(messenger->inbox->owner_id % INBOX_OWNER_STRIDE + 1);
    }
    const uint32_t *previous = map_find(&messenger->inbox_of_member, connection_key(connection));
    return previous != NULL ? (uint8_t)*previous : 0;
}

static uint8_t features_of(const struct henge_messenger *messenger) {
    return FEATURE_GOODBYE | (messenger->aead.has_aes_gcm ? FEATURE_AES_GCM : 0);
}

static uint16_t service_of(const struct henge_messenger *messenger,
                           const struct connection *connection) {
    return link_is_trial(messenger, connection) ? connection->tried_service : connection->service;
}

static uint16_t id_of(const struct henge_messenger *messenger,
                      const struct connection *connection) {
    const uint16_t id = messenger->inbox->owner_id;
    return link_is_trial(messenger, connection) ? (uint16_t)(id ^ LINKS_TRIAL_ID_BIT) : id;
}

/* Writes a u16 length and a sealed packet. */
void handshake_begin(struct henge_messenger *messenger, struct connection *connection) {
    const struct seal_keyring *keyring = messenger_keyring(messenger);
    struct hello hello = {.service = service_of(messenger, connection),
                          .features = features_of(messenger),
                          .inbox = inbox_field(messenger, connection),
                          .messenger_id = id_of(messenger, connection),
                          .generation = messenger->generation};
    uint8_t *packet = connection->hello_out + HELLO_LENGTH_BYTES;
    connection->own_key = keyring->keys[0].fingerprint;
    seal_offer_make(&connection->offer);
    memcpy(hello.public_key, connection->offer.public_key, sizeof(hello.public_key));
    memcpy(hello.name, messenger->env->config->name, sizeof(hello.name));
    const uint32_t receiver = connection->is_server ? 0 : seal_address_tag(&connection->address);
    const struct seal_envelope envelope = {.channel = CHANNEL_MESSENGER,
                                           .receiver = receiver,
                                           .generation = connection->generation,
                                           .run = connection->run};
    const uint64_t now_ns = clock_monotonic_ns();
    if (seal_sender_is_due(&messenger->sender, now_ns)) {
        seal_sender_renew(&messenger->sender, now_ns, env_wall_ms(messenger->env));
    }
    const size_t bytes = seal_close(keyring, &messenger->sender, &envelope, packet,
                                    hello_write(&hello, packet + SEAL_HEADER_BYTES));
    const uint16_t header = htole16((uint16_t)bytes);
    memcpy(connection->hello_out, &header, sizeof(header));
    connection->hello_bytes = HELLO_LENGTH_BYTES + (uint32_t)bytes;
}

bool handshake_finish(struct henge_messenger *messenger, struct connection *connection,
                      const struct hello *hello, uint8_t key_id) {
    const struct seal_key *key = seal_key_find(messenger_keyring(messenger), key_id);
    const bool is_plain = key_id == 0;
    connection->peer_key = key != NULL ? key->fingerprint : 0;
    connection->inbox = hello->inbox;
    connection->features = hello->features;
    connection->messenger_id = hello->messenger_id;
    if (key == NULL || hello->service != service_of(messenger, connection) ||
        !seal_session_begin(&connection->session, &messenger->aead, &connection->offer,
                            hello->public_key, connection->is_server, is_plain)) {
        return false;
    }
    /* Each offer is authenticated together with its public key, so it cannot be downgraded. */
    if ((features_of(messenger) & hello->features & FEATURE_AES_GCM) != 0) {
        seal_session_select_aes_gcm(&connection->session);
    }
    return true;
}

/* A refusal is an empty frame, which fails like any other invalid hello. */
enum handshake_result handshake_receive(struct henge_messenger *messenger,
                                        struct connection *connection) {
    const struct seal_keyring *keyring = messenger_keyring(messenger);
    uint8_t *packet = connection->in + HELLO_LENGTH_BYTES;
    struct seal_opened opened;
    struct hello hello;
    uint16_t header;
    if (connection->in_end < HELLO_LENGTH_BYTES) {
        return HANDSHAKE_INCOMPLETE;
    }
    memcpy(&header, connection->in, sizeof(header));
    const uint32_t bytes = le16toh(header);
    if (bytes > HELLO_FRAME_BYTES_MAX - HELLO_LENGTH_BYTES) {
        return HANDSHAKE_FAILED;
    }
    if (connection->in_end < HELLO_LENGTH_BYTES + bytes) {
        return HANDSHAKE_INCOMPLETE;
    }
    if (!seal_open(keyring, packet, bytes, &opened) ||
        opened.envelope.channel != CHANNEL_MESSENGER ||
        opened.envelope.generation != messenger->generation ||
        !hello_read(packet + SEAL_HEADER_BYTES, opened.payload_bytes, &hello) ||
        hello.generation != connection->generation ||
        !handshake_finish(messenger, connection, &hello, opened.envelope.key_id)) {
        return HANDSHAKE_FAILED;
    }
    connection->in_start = HELLO_LENGTH_BYTES + bytes;
    return HANDSHAKE_DONE;
}
