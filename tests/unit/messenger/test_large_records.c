/* Members of other versions collect more messages in a record than this one: up to 128 KiB. */
#include "base/clock.h"
#include "services/messenger/messenger_internal.h"
#include "tests/unit/messenger/messenger_world.h"
#include <criterion/criterion.h>
#include <endian.h>
#include <string.h>

enum { SENDER = 0, RECEIVER = 1, BOTH = 3, MESSAGES = 128, RECORD_BYTES = 128 * 1024 };
enum { TEXT_BYTES = RECORD_BYTES - RECORD_HEADER_BYTES - SEAL_RECORD_TAG_BYTES };

static struct world world;

/* The first request opens it. */
static struct connection *connection_begin(void) {
    const struct henge_message message = {.size_bytes = sizeof(message),
                                          .target = HENGE_TO_MEMBER,
                                          .slot = world_slot(&world, SENDER, RECEIVER),
                                          .timeout_ms = 30000};
    cr_assert_eq(henge_request(world.messengers[SENDER], &message, NULL), HENGE_OK);
    cr_assert_eq(world_await(&world, SENDER, BOTH).status, HENGE_OK);
    const uint32_t *stream = map_find(&world.messengers[SENDER]->by_member, message.slot);
    cr_assert_not_null(stream);
    return connection_find(world.messengers[SENDER], *stream);
}

/* Equal messages that fill the whole text. */
static void record_fill(uint8_t *record) {
    const uint32_t head[2] = {htole32(TEXT_BYTES), htole32(RECORD_WHOLE)};
    const uint32_t each = TEXT_BYTES / MESSAGES / 8 * 8;
    uint32_t at = RECORD_HEADER_BYTES;
    memcpy(record, head, sizeof(head));
    for (uint32_t i = 0; i < MESSAGES; i++) {
        const uint32_t bytes = i < MESSAGES - 1 ? each : TEXT_BYTES - (MESSAGES - 1) * each;
        const struct messenger_header message = {.kind = MESSAGE_PLAIN,
                                                 .payload_bytes = bytes - MESSENGER_HEADER_BYTES};
        messenger_header_write(&message, record + at);
        at += bytes;
    }
}

Test(messenger, the_largest_record_of_any_version_is_read, .timeout = WORLD_CASE_S) {
    static uint8_t record[RECORD_BYTES];
    const struct world_options options = {.is_encrypted = true};
    world_begin(&world, 2, &options);
    struct connection *connection = connection_begin();
    record_fill(record);
    seal_session_close(&connection->session, record, RECORD_HEADER_BYTES,
                       record + RECORD_HEADER_BYTES, TEXT_BYTES);
    uint32_t written = 0;
    uint32_t received = 0;
    const uint64_t until_ns = clock_monotonic_ns() + 60 * NS_PER_S;
    while (received < MESSAGES) {
        struct henge_message_event event;
        uint64_t next_ns;
        cr_assert_lt(clock_monotonic_ns(), until_ns, "%u of %u messages", received, MESSAGES);
        if (written < RECORD_BYTES) {
            written += stream_write_now(world.messengers[SENDER]->transport, connection->stream,
                                        record + written, RECORD_BYTES - written);
        }
        cr_assert_eq(
            henge_messenger_poll(world.messengers[RECEIVER], clock_monotonic_ns(), &next_ns),
            HENGE_OK);
        while (henge_messenger_next(world.messengers[RECEIVER], &event) == HENGE_OK) {
            cr_assert_eq(event.type, HENGE_MESSAGE_RECEIVED);
            received++;
        }
    }
    world_end(&world);
}
