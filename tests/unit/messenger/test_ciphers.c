/* Cipher negotiation, rekeying, and how payloads are packed into records. */
#include "services/messenger/messenger_internal.h"
#include "tests/unit/messenger/messenger_world.h"
#include <criterion/criterion.h>
#include <string.h>

enum { CLIENT = 0, SERVER = 1, BOTH = 3, LARGEST = 3 * BLOCK_BYTES, FEATURES_OFFSET = 4 };
enum { WITH_LIBGCRYPT = 1, WITHOUT_AES = 2, SETUPS = 4 };

static struct world world;
static uint8_t pattern[LARGEST + 1];

static void begin(bool is_encrypted) {
    const struct world_options options = {.is_encrypted = is_encrypted,
                                          .messenger.message_bytes_max = LARGEST};
    for (size_t i = 0; i < sizeof(pattern); i++) {
        pattern[i] = (uint8_t)(i % 251);
    }
    world_begin(&world, 2, &options);
}

static void end(void) {
    world_end(&world);
}

TestSuite(ciphers, .fini = end, .timeout = WORLD_CASE_S);

static struct henge_message message_of(const void *payload, size_t bytes) {
    return (struct henge_message){.size_bytes = sizeof(struct henge_message),
                                  .target = HENGE_TO_MEMBER,
                                  .slot = world_slot(&world, CLIENT, SERVER),
                                  .timeout_ms = 100000,
                                  .payload = payload,
                                  .payload_bytes = bytes};
}

static struct henge_message_event expect_pattern(uint32_t node, size_t bytes) {
    const struct henge_message_event event = world_await(&world, node, BOTH);
    cr_assert_eq(event.status, HENGE_OK, "%s", henge_status_text(event.status));
    cr_assert_eq(event.payload_bytes, bytes);
    cr_assert_eq(memcmp(event.payload, pattern, bytes), 0, "%zu bytes", bytes);
    return event;
}

static void echo(size_t bytes) {
    const struct henge_message message = message_of(pattern, bytes);
    cr_assert_eq(henge_request(world.messengers[CLIENT], &message, NULL), HENGE_OK);
    expect_pattern(CLIENT, bytes);
}

static struct connection *connection_of(uint32_t node) {
    cr_assert_eq(world.messengers[node]->live_count, 1u);
    return LIST_ITEM(world.messengers[node]->live.next, struct connection, live);
}

/* Returns whether the new messenger offers AES-GCM, which also depends on the CPU. */
static bool messenger_replace(uint32_t node, int setup) {
    henge_messenger_destroy(world.messengers[node]);
    cr_assert_eq(henge_messenger_create(world.nodes[node], NULL, &world.messengers[node]),
                 HENGE_OK);
    struct aead *aead = &world.messengers[node]->aead;
    aead_deinit(aead);
    aead_init(aead, (setup & WITH_LIBGCRYPT) != 0);
    aead->has_aes_gcm &= (setup & WITHOUT_AES) == 0;
    return aead->has_aes_gcm;
}

Test(ciphers, aes_gcm_is_used_only_if_both_offer_it_and_all_implementations_agree) {
    begin(true);
    for (int setups = 0; setups < SETUPS * SETUPS; setups++) {
        const bool client_offers = messenger_replace(CLIENT, setups % SETUPS);
        const bool server_offers = messenger_replace(SERVER, setups / SETUPS);
        const enum aead_cipher expected =
            client_offers && server_offers ? AEAD_AES_256_GCM : AEAD_CHACHA20_POLY1305;
        echo(5);
        echo(LARGEST);
        cr_expect_eq(connection_of(CLIENT)->session.cipher, expected, "setups %d", setups);
        cr_expect_eq(connection_of(SERVER)->session.cipher, expected, "setups %d", setups);
    }
}

/* How the client responds to the server's greeting, with these feature bits flipped in transit. */
static enum handshake_result handshake_with(uint8_t flipped) {
    struct connection client = {.generation = world.messengers[SERVER]->generation};
    struct connection server = {.is_server = true,
                                .generation = world.messengers[CLIENT]->generation};
    seal_offer_make(&client.offer);
    handshake_begin(world.messengers[SERVER], &server);
    server.hello_out[sizeof(uint16_t) + SEAL_HEADER_BYTES + FEATURES_OFFSET] ^= flipped;
    client.in = server.hello_out;
    client.in_end = server.hello_bytes;
    return handshake_receive(world.messengers[CLIENT], &client);
}

Test(ciphers, a_tampered_cipher_offer_fails_the_handshake) {
    begin(true);
    echo(5);
    cr_expect_eq(handshake_with(0), HANDSHAKE_DONE);
    cr_expect_eq(handshake_with(FEATURE_AES_GCM), HANDSHAKE_FAILED);
}

Test(ciphers, only_aes_gcm_is_rekeyed_and_the_connection_survives) {
    begin(true);
    for (int setup = WITH_LIBGCRYPT; setup < SETUPS; setup += WITHOUT_AES) {
        const bool is_aes = messenger_replace(CLIENT, setup);
        messenger_replace(SERVER, setup);
        echo(5);
        struct seal_session *client = &connection_of(CLIENT)->session;
        struct seal_session *server = &connection_of(SERVER)->session;
        client->sent_bytes = server->received_bytes = SEAL_REKEY_BYTES - BLOCK_BYTES;
        server->sent_bytes = client->received_bytes = SEAL_REKEY_BYTES - 1;
        const struct seal_session before = *client;
        echo(LARGEST);
        cr_assert_eq(&connection_of(CLIENT)->session, client);
        cr_expect_eq(memcmp(before.send_key, client->send_key, 32) != 0, is_aes);
        cr_expect_eq(memcmp(before.receive_key, client->receive_key, 32) != 0, is_aes);
        cr_expect_eq(client->sent_bytes < SEAL_REKEY_BYTES, is_aes);
    }
}

Test(ciphers, a_closed_connection_leaves_no_key_in_the_cache) {
    begin(true);
    echo(5);
    struct henge_messenger *messenger = world.messengers[CLIENT];
    struct seal_session *session = &connection_of(CLIENT)->session;
    const struct seal_session before = *session;
    seal_session_wipe(session);
    cr_expect_null(memmem(&messenger->aead, sizeof(messenger->aead), before.send_key, 32));
    cr_expect_null(memmem(&messenger->aead, sizeof(messenger->aead), before.receive_key, 32));
}

/* The buffers are not adjacent, and are overwritten as soon as each call returns. */
static void exchange_split(size_t header_bytes, size_t value_bytes) {
    static uint8_t header[LARGEST], value[LARGEST];
    const struct henge_message message = message_of(value_bytes > 0 ? value : NULL, value_bytes);
    const void *prefix = header_bytes > 0 ? header : NULL;
    uint64_t id = 0;
    for (int step = 0; step < 3; step++) {
        struct henge_messenger *messenger = world.messengers[step < 2 ? CLIENT : SERVER];
        memcpy(header, pattern, header_bytes);
        memcpy(value, pattern + header_bytes, value_bytes);
        const enum henge_status status =
            step == 0   ? henge_send_with_header(messenger, &message, prefix, header_bytes)
            : step == 1 ? henge_request_with_header(messenger, &message, prefix, header_bytes, NULL)
                        : henge_reply_with_header(messenger, id, prefix, header_bytes,
                                                  message.payload, value_bytes);
        cr_assert_eq(status, HENGE_OK);
        memset(header, 0xff, header_bytes);
        memset(value, 0xff, value_bytes);
        id = expect_pattern(step < 2 ? SERVER : CLIENT, header_bytes + value_bytes).id;
    }
}

static void exchange_all_splits(void) {
    static const size_t sizes[] = {0,
                                   1,
                                   13,
                                   4096,
                                   RECORD_FULL_BYTES,
                                   RECORD_TEXT_MAX - MESSENGER_HEADER_BYTES,
                                   LARGEST / 2 - 1};
    enum { SIZES = sizeof(sizes) / sizeof(sizes[0]) };
    for (size_t i = 0; i < (size_t)SIZES * SIZES; i++) {
        exchange_split(sizes[i / SIZES], sizes[i % SIZES]);
    }
}

Test(ciphers, a_header_and_a_value_arrive_as_one_payload) {
    begin(true);
    for (int setup = 0; setup < SETUPS; setup++) {
        messenger_replace(CLIENT, setup);
        messenger_replace(SERVER, setup ^ WITH_LIBGCRYPT);
        exchange_all_splits();
    }
}

Test(ciphers, a_header_and_a_value_arrive_as_one_payload_in_plaintext) {
    begin(false);
    exchange_all_splits();
}

Test(ciphers, small_split_messages_share_a_record) {
    begin(true);
    const struct henge_message message = message_of(pattern + 3, 10);
    for (int i = 0; i < 3; i++) {
        cr_assert_eq(henge_send_with_header(world.messengers[CLIENT], &message, pattern, 3),
                     HENGE_OK);
    }
    for (int i = 0; i < 3; i++) {
        expect_pattern(SERVER, 13);
    }
    cr_expect_eq(connection_of(CLIENT)->session.sent, 1u);
}

Test(ciphers, the_header_counts_towards_the_size_limit) {
    begin(true);
    struct henge_messenger *messenger = world.messengers[CLIENT];
    const struct henge_message message = message_of(pattern, LARGEST - 1);
    const struct aead_piece invalid[] = {{pattern, 2}, {pattern, SIZE_MAX}, {NULL, 1}};
    for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++) {
        const void *header = invalid[i].data;
        const size_t bytes = invalid[i].bytes;
        cr_expect_eq(henge_send_with_header(messenger, &message, header, bytes), HENGE_INVALID);
        cr_expect_eq(henge_request_with_header(messenger, &message, header, bytes, NULL),
                     HENGE_INVALID);
        cr_expect_eq(henge_reply_with_header(messenger, 1, header, bytes, pattern, LARGEST - 1),
                     HENGE_INVALID);
    }
    exchange_split(1, LARGEST - 1);
}

Test(ciphers, a_request_that_is_written_directly_is_in_doubt_when_it_times_out) {
    begin(true);
    echo(5);
    struct henge_message message = message_of(pattern, RECORD_FULL_BYTES);
    message.timeout_ms = 1;
    cr_assert_eq(henge_request(world.messengers[CLIENT], &message, NULL), HENGE_OK);
    cr_expect_eq(connection_of(CLIENT)->session.sent, 2u);
    const struct henge_message_event event = world_await(&world, CLIENT, 1u << CLIENT);
    cr_expect_eq(event.status, HENGE_TIMEOUT);
    cr_expect(event.in_doubt);
}

Test(ciphers, early_flush_bytes_holds_back_a_small_batch_of_requests) {
    enum { REQUEST_BYTES = MESSENGER_HEADER_BYTES + 8, BATCH = 40 };
    const struct world_options options = {.messenger.early_flush_bytes =
                                              (uint64_t)BATCH * REQUEST_BYTES};
    world_begin(&world, 2, &options);
    const struct henge_message message = message_of("early", 5);
    echo(1);
    const struct connection *connection = connection_of(CLIENT);
    for (int i = 1; i <= BATCH; i++) {
        cr_assert_eq(henge_request(world.messengers[CLIENT], &message, NULL), HENGE_OK);
        cr_assert_eq(connection->queues[QUEUE_MAIN].begun == connection->blocks_made, i == BATCH,
                     "request %d", i);
    }
}
