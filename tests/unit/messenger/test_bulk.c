/* The bulk queue: what may overtake a large message, and the limits of each queue. */
#include "base/clock.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "services/messenger/messenger_internal.h"
#include "tests/unit/messenger/messenger_world.h"
#include <criterion/criterion.h>
#include <string.h>

enum { CLIENT = 0, SERVER = 1, BOTH = 3 };
/* More than one call writes, so such a message is still queued when that call returns. */
enum { LARGE_BYTES = 3 << 20, SMALL_BYTES = 8, QUEUE_BYTES = 8 << 20, TIMEOUT_MS = 100000 };
enum call_kind { PUBLIC, ORDERED, UNORDERED, CALL_KINDS };

static struct world world;
static struct memory memory;
static struct shared_bytes *filler;

/* Odd tags are sent without a copy. */
static struct message_parts parts_of(const uint64_t *tag) {
    return (struct message_parts){tag, sizeof(*tag), *tag % 2 == 1 ? filler : NULL};
}

/* The payload is `tag`, and then `bytes` of the filler. */
static enum henge_status request(enum call_kind kind, uint64_t tag, size_t bytes,
                                 uint64_t *id_out) {
    struct henge_messenger *client = world.messengers[CLIENT];
    const struct henge_message message = {.size_bytes = sizeof(message),
                                          .target = HENGE_TO_MEMBER,
                                          .slot = world_slot(&world, CLIENT, SERVER),
                                          .timeout_ms = TIMEOUT_MS,
                                          .payload = filler->bytes,
                                          .payload_bytes = bytes};
    if (kind == PUBLIC) {
        return henge_request_with_header(client, &message, &tag, sizeof(tag), id_out);
    }
    const struct message_parts parts = parts_of(&tag);
    return messenger_request_parts(client, kind == ORDERED, &message, &parts, id_out);
}

static enum henge_status reply(uint64_t id, uint64_t tag, size_t bytes, uint64_t deadline_ns) {
    const struct message_parts parts = parts_of(&tag);
    return messenger_reply_until(world.messengers[SERVER], id, &parts, filler->bytes, bytes,
                                 deadline_ns);
}

static uint64_t tag_of(struct henge_message_event event) {
    uint64_t tag;
    cr_assert_geq(event.payload_bytes, sizeof(tag), "event %d, status %d", event.type,
                  event.status);
    memcpy(&tag, event.payload, sizeof(tag));
    cr_assert_eq(memcmp((const char *)event.payload + sizeof(tag), filler->bytes,
                        event.payload_bytes - sizeof(tag)),
                 0);
    return tag;
}

static uint64_t next_tag(uint32_t node) {
    return tag_of(world_await(&world, node, BOTH));
}

/* Returns the server's ID of a new request. */
static uint64_t deliver(void) {
    cr_assert_eq(request(UNORDERED, 0, SMALL_BYTES, NULL), HENGE_OK);
    uint64_t next_ns;
    struct henge_message_event event;
    while (henge_messenger_next(world.messengers[SERVER], &event) != HENGE_OK) {
        cr_assert_eq(henge_messenger_poll(world.messengers[CLIENT], clock_monotonic_ns(), &next_ns),
                     HENGE_OK);
        cr_assert_eq(henge_messenger_wait(world.messengers[SERVER], 1), HENGE_OK);
    }
    cr_assert_eq(event.type, HENGE_REQUEST_RECEIVED);
    return event.id;
}

static void begin(void) {
    const struct world_options options = {.is_encrypted = true,
                                          .messenger.queue_bytes_max = QUEUE_BYTES};
    memory_init(&memory, NULL);
    filler = shared_bytes_create(&memory, LARGE_BYTES, HENGE_MEMORY_CORE);
    cr_assert_not_null(filler);
    for (size_t i = 0; i < LARGE_BYTES; i++) {
        filler->bytes[i] = (uint8_t)(i % 251);
    }
    world_begin(&world, 2, &options);
    cr_assert_eq(reply(deliver(), 0, 0, TIME_NEVER), HENGE_OK);
    cr_assert_eq(next_tag(CLIENT), 0);
}

static void end(void) {
    world_end(&world);
    cr_assert_eq(filler->holders, 1);
    shared_bytes_release(&memory, filler, HENGE_MEMORY_CORE);
}

TestSuite(bulk, .init = begin, .fini = end, .timeout = WORLD_CASE_S);

Test(bulk, only_an_unordered_request_overtakes_a_large_one) {
    cr_assert_eq(request(UNORDERED, 1, LARGE_BYTES, NULL), HENGE_OK);
    cr_assert_eq(request(ORDERED, 2, SMALL_BYTES, NULL), HENGE_OK);
    cr_assert_eq(request(UNORDERED, 3, SMALL_BYTES, NULL), HENGE_OK);
    cr_assert_eq(next_tag(SERVER), 3);
    cr_assert_eq(next_tag(SERVER), 1);
    cr_assert_eq(next_tag(SERVER), 2);
}

Test(bulk, a_full_queue_rejects_only_its_own_size) {
    uint64_t large_count = 0;
    while (request(UNORDERED, 1, LARGE_BYTES, NULL) == HENGE_OK) {
        cr_assert_lt(++large_count, 20);
    }
    cr_assert_eq(request(UNORDERED, 2, SMALL_BYTES, NULL), HENGE_OK);
    cr_assert_eq(request(ORDERED, 3, SMALL_BYTES, NULL), HENGE_OK);
    while (world_await(&world, CLIENT, BOTH).type != HENGE_MESSAGE_WRITABLE) {
    }
    cr_assert_eq(request(UNORDERED, 1, LARGE_BYTES, NULL), HENGE_OK);
}

Test(bulk, a_large_request_advances_while_small_ones_fill_the_link) {
    enum { EACH_BYTES = 30000 };
    cr_assert_eq(request(UNORDERED, 1, LARGE_BYTES, NULL), HENGE_OK);
    uint64_t small_bytes = 0;
    do {
        while (request(UNORDERED, 2, EACH_BYTES, NULL) == HENGE_OK) {
        }
        small_bytes += EACH_BYTES;
        cr_assert_lt(small_bytes, UINT64_C(2) * LARGE_BYTES);
    } while (next_tag(SERVER) != 1);
    cr_assert_gt(small_bytes, EACH_BYTES);
}

Test(bulk, a_small_reply_overtakes_a_full_queue_of_large_ones) {
    enum { IDS = 12 };
    uint64_t ids[IDS], large_count = 0;
    for (int i = 0; i < IDS; i++) {
        ids[i] = deliver();
    }
    while (reply(ids[large_count], 1, LARGE_BYTES, TIME_NEVER) == HENGE_OK) {
        cr_assert_lt(++large_count, IDS);
    }
    cr_assert_eq(reply(deliver(), 2, SMALL_BYTES, TIME_NEVER), HENGE_OK);
    cr_assert_eq(next_tag(CLIENT), 2);
    cr_assert_eq(world_await(&world, SERVER, BOTH).type, HENGE_MESSAGE_WRITABLE);
    cr_assert_eq(reply(ids[large_count], 1, LARGE_BYTES, TIME_NEVER), HENGE_OK);
}

Test(bulk, expired_replies_to_a_client_that_does_not_read_are_freed) {
    struct henge_messenger *server = world.messengers[SERVER];
    const uint64_t ids[] = {deliver(), deliver(), deliver(), deliver()};
    const uint64_t deadline_ns = clock_monotonic_ns() + 50 * NS_PER_MS;
    cr_assert_eq(reply(ids[0], 0, LARGE_BYTES, deadline_ns), HENGE_OK); /* partly sent */
    cr_assert_eq(reply(ids[1], 2, LARGE_BYTES / 4, deadline_ns), HENGE_OK);
    cr_assert_eq(reply(ids[2], 3, LARGE_BYTES / 4, deadline_ns), HENGE_OK);
    cr_assert_eq(reply(ids[3], 4, LARGE_BYTES, TIME_NEVER), HENGE_OK);
    while (filler->holders > 1) {
        cr_assert_eq(henge_messenger_wait(server, 10), HENGE_OK);
    }
    for (int i = 0; i < 2; i++) {
        const struct henge_message_event emptied = world_await(&world, CLIENT, BOTH);
        cr_assert_eq(emptied.status, HENGE_OK);
        cr_assert_eq(emptied.payload_bytes, 0);
    }
    cr_assert_eq(next_tag(CLIENT), 0);
    cr_assert_eq(next_tag(CLIENT), 4);
    cr_assert_eq(server->used_blocks_count, 0);
}

Test(bulk, a_payload_passes_through_both_ends_in_shared_buffers) {
    cr_assert_eq(request(UNORDERED, 1, LARGE_BYTES, NULL), HENGE_OK);
    cr_assert_eq(world.messengers[CLIENT]->used_blocks_count, 1);
    const struct henge_message_event event = world_await(&world, SERVER, BOTH);
    struct shared_bytes *kept = shared_bytes_hold(
        &memory, messenger_event_buffer(world.messengers[SERVER]), HENGE_MEMORY_CORE);
    cr_assert_eq(filler->holders, 1);
    (void)deliver();
    cr_assert_null(messenger_event_buffer(world.messengers[SERVER]));
    cr_assert_eq(tag_of(event), 1);
    shared_bytes_release(&memory, kept, HENGE_MEMORY_CORE);
}

struct sent {
    uint64_t id;
    enum call_kind kind;
    bool is_large, is_withdrawn, has_arrived;
};

static void check_arrival(struct sent *sent, uint64_t tag) {
    const struct sent *own = &sent[tag];
    cr_assert(!own->is_withdrawn && !own->has_arrived);
    for (const struct sent *earlier = sent; earlier < own; earlier++) {
        const bool is_in_bulk =
            earlier->kind == ORDERED || (earlier->kind == UNORDERED && earlier->is_large);
        const bool may_overtake = own->kind != ORDERED && !own->is_large && is_in_bulk;
        cr_assert(earlier->has_arrived || earlier->is_withdrawn || may_overtake,
                  "%td has overtaken %td", own - sent, earlier - sent);
    }
    sent[tag].has_arrived = true;
}

Test(bulk, a_random_mix_keeps_its_order_and_withdrawn_requests_never_arrive) {
    enum { REQUESTS = 1500 };
    static const size_t sizes[] = {
        0, 9, 100, 5000, 40000, MESSENGER_BULK_BYTES - 8, MESSENGER_BULK_BYTES - 7, 300000};
    static struct sent sent[REQUESTS];
    uint64_t count = 0, open_count = 0, withdrawn_count = 0;
    for (uint64_t step = 0; count < REQUESTS || open_count > 0; step++) {
        const uint64_t draw = hash64_pair(1, step);
        const size_t bytes = sizes[(draw >> 8) % (sizeof(sizes) / sizeof(sizes[0]))];
        const enum call_kind kind = (enum call_kind)((draw >> 16) % CALL_KINDS);
        struct sent *recent = &sent[count - min_of(count, (draw >> 24) % 8 + 1)];
        if (draw % 8 == 0 && messenger_withdraw(world.messengers[CLIENT], recent->id)) {
            recent->is_withdrawn = true;
            withdrawn_count++;
            open_count--;
        } else if (draw % 8 < 5 && count < REQUESTS &&
                   request(kind, count, bytes, &sent[count].id) == HENGE_OK) {
            sent[count].kind = kind;
            sent[count++].is_large = bytes + sizeof(count) > MESSENGER_BULK_BYTES;
            open_count++;
        } else if (open_count > 0) {
            check_arrival(sent, next_tag(SERVER));
            open_count--;
        }
    }
    cr_assert_gt(withdrawn_count, 0);
    cr_assert_not(messenger_withdraw(world.messengers[CLIENT], sent[0].id));
    cr_assert_eq(request(ORDERED, REQUESTS, 0, NULL), HENGE_OK);
    cr_assert_eq(next_tag(SERVER), REQUESTS);
}
