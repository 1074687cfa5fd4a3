/* Both sides of a connection send authentic records that make no sense: lengths, kinds, owners and
 * numbers at random, and parts of large messages in any order. The other side may end the
 * connection. Each request must still end, once. */
#include "base/clock.h"
#include "services/messenger/messenger_internal.h"
#include "tests/support/cases.h"
#include "tests/support/tier.h"
#include "tests/unit/messenger/messenger_world.h"
#include <criterion/criterion.h>
#include <string.h>

enum { RECORDS = 5000, CLIENT = 0, SERVER = 1, IDS = 8 };

static const char answer[] = "answer";

static struct world world;
static uint32_t begun, ended, answered; /* requests of the client */
static uint64_t ids[IDS];               /* of its last ones */
static uint64_t sum;                    /* of all payload bytes, so that each of them is read */

static uint32_t draw(uint32_t below) {
    static uint64_t random = 1;
    random = random * 6364136223846793005u + 1442695040888963407u;
    return (uint32_t)((random >> 33) % below);
}

static void turn(void) {
    struct henge_message_event event;
    uint64_t next_ns;
    for (uint32_t i = CLIENT; i <= SERVER; i++) {
        cr_assert_eq(henge_messenger_poll(world.messengers[i], clock_monotonic_ns(), &next_ns),
                     HENGE_OK);
        while (henge_messenger_next(world.messengers[i], &event) == HENGE_OK) {
            for (size_t at = 0; at < event.payload_bytes; at++) {
                sum += ((const uint8_t *)event.payload)[at];
            }
            if (i == CLIENT && event.type == HENGE_REQUEST_ENDED) {
                ended++;
                answered += event.payload_bytes == sizeof(answer) &&
                            memcmp(event.payload, answer, sizeof(answer)) == 0;
            }
            if (event.type == HENGE_REQUEST_RECEIVED && draw(2) == 0) {
                (void)!henge_reply(world.messengers[i], event.id, answer, sizeof(answer));
            }
        }
    }
}

static void request(void) {
    const struct henge_message message = {.size_bytes = sizeof(message),
                                          .target = HENGE_TO_MEMBER,
                                          .slot = world_slot(&world, CLIENT, SERVER),
                                          .timeout_ms = 1000};
    begun += henge_request(world.messengers[CLIENT], &message, &ids[begun % IDS]) == HENGE_OK;
}

/* Most are well formed. Returns the bytes written, which may be fewer than the head says. */
static uint32_t message_draw(uint8_t *to) {
    static const char owners[][HENGE_NAME_BYTES] = {"n0", "n1", "nobody", ""};
    struct messenger_header head = {.payload_bytes = draw(300),
                                    .kind = (uint8_t)draw(8),
                                    .flags = (uint8_t)draw(4),
                                    .owner = (uint8_t)draw(3),
                                    .owners = (uint8_t)(draw(2) * draw(10)),
                                    .number =
                                        draw(4) == 0 ? draw(UINT32_MAX) : (uint32_t)ids[draw(IDS)],
                                    .hash = draw(UINT32_MAX)};
    const uint32_t bytes =
        messenger_header_bytes(&head) + (uint32_t)message_padded(head.payload_bytes);
    if (draw(20) == 0) {
        head.payload_bytes = draw(2) == 0 ? draw(UINT32_MAX) : draw(1 << 18);
    }
    messenger_header_write(&head, to);
    memcpy(to + messenger_header_bytes(&head), owners[draw(4)], HENGE_NAME_BYTES);
    return bytes;
}

static void record_add(struct henge_messenger *messenger, struct connection *connection) {
    struct block *block =
        memory_alloc_zeroed(messenger->memory, sizeof(*block) + BLOCK_BYTES, HENGE_MEMORY_NET);
    cr_assert_not_null(block);
    block->text_capacity = RECORD_TEXT_MAX;
    messenger->used_blocks_count++;
    for (uint32_t messages = 1 + draw(5); messages > 0; messages--) {
        block->text_bytes += message_draw(block->record + RECORD_HEADER_BYTES + block->text_bytes);
    }
    if (draw(20) == 0) {
        block->text_bytes = draw(RECORD_TEXT_MAX);
    }
    block->part = draw(3) == 0 ? draw(4) : RECORD_WHOLE;
    block->number = ++connection->blocks_made;
    struct send_queue *queue = &connection->queues[QUEUE_MAIN];
    *(queue->last != NULL ? &queue->last->next : &queue->first) = block;
    queue->last = block;
    queue->unsent_bytes += block->text_bytes;
    list_remove(&connection->sending);
    list_insert_last(&messenger->sending, &connection->sending);
}

/* Of one side; NULL: none is open. */
static struct connection *connection_draw(const struct henge_messenger *messenger) {
    for (uint32_t slot = 0; slot < messenger->connections_capacity; slot++) {
        struct connection *connection = messenger->connections[slot];
        if (connection != NULL && connection->state == CONNECTION_OPEN) {
            return connection;
        }
    }
    return NULL;
}

static void play(bool is_encrypted) {
    const struct world_options options = {.is_encrypted = is_encrypted};
    const uint64_t until_ns = clock_monotonic_ns() + 100 * NS_PER_S;
    begun = ended = 0;
    world_begin(&world, 2, &options);
    for (uint32_t record = 0; record < CASES(RECORDS) && clock_monotonic_ns() < until_ns;) {
        struct henge_messenger *messenger = world.messengers[draw(2)];
        struct connection *connection = connection_draw(messenger);
        request();
        if (connection != NULL) {
            record_add(messenger, connection);
            record++;
        }
        turn();
        cr_assert_leq(ended, begun);
    }
    while (ended < begun) {
        cr_assert_lt(clock_monotonic_ns(), until_ns + 60 * NS_PER_S, "%u of %u", ended, begun);
        turn();
    }
    /* They still talk to each other. */
    for (answered = 0; answered == 0; turn()) {
        cr_assert_lt(clock_monotonic_ns(), until_ns + 60 * NS_PER_S);
        request();
    }
    world_end(&world);
}

Test(messenger, records_without_sense_do_no_harm, .timeout = 2 * WORLD_CASE_S, TIER_CI) {
    play(false);
}

Test(messenger, encrypted_records_without_sense_do_no_harm, .timeout = 2 * WORLD_CASE_S, TIER_CI) {
    play(true);
}
