/* test_owners_wire.c - the format of the OWNERS message. */
#include "tests/unit/membership/majority/scripted_peers.h"

TestSuite(owners_wire, .fini = stop);

static const struct wire_owners only_page = {.kind = OWNERS_PAGE, .has_list = true};

Test(owners_wire, a_truncated_message_is_rejected_as_a_whole) {
    start(3);
    run(0);
    const struct wire_owner eviction = item_of(2, OWNER_EVICTED), death = item_of(3, OWNER_DEAD);
    struct bytes_writer message = message_from(1, MESSAGE_OWNERS);
    const struct bytes_writer header = message;
    wire_owners_put(&message, &only_page);
    cr_assert(wire_owner_put(&message, &eviction));
    cr_assert(wire_owner_put(&message, &death));
    wire_owners_finish(header, &message, &only_page);
    wire_summary_put(&message, &(struct list_summary){
                                   .version = {.lineage = START_MS, .kind = LIST_UNCONFIRMED}});
    const struct packet_source source = {.address = address_of(1)};
    for (size_t bytes = 0; bytes < bytes_written(&message); bytes++) {
        membership_receive(node, message.start, bytes, &source, self->now_ns, self->outbox);
    }
    cr_assert_eq(self->counters.malformed, bytes_written(&message));
    assert_group(GROUP_VOTERS, 3, 0, 0);
    bytes_put_u8(&message, 0); /* from a later version */
    deliver(1, &message);
    assert_group(GROUP_VOTERS, 2, 0, 1);
}

Test(owners_wire, an_invalid_item_is_rejected) {
    start(2);
    run(0);
    struct wire_owner items[] = {item_of(2, OWNER_DEAD), item_of(2, OWNER_LEFT),
                                 item_of(2, OWNER_EVICTED)};
    items[0].name_hash++;
    items[1].zone[0] = '\n';
    items[2].generation = 0;
    for (size_t i = 0; i < ROWS(items); i++) {
        deliver_owners(1, only_page, &items[i], 1);
        cr_assert_eq(self->counters.malformed, i + 1, "item %zu", i);
    }
}

Test(owners_wire, an_item_may_have_trailing_bytes_but_no_oversized_text) {
    static const struct {
        uint8_t zone_bytes, extra_bytes;
        bool is_valid;
    } rows[] = {
        {1, 0, true}, {1, 9, true}, {2, 0, false}, {HENGE_LABEL_BYTES, HENGE_LABEL_BYTES, false}};
    start(1);
    for (size_t i = 0; i < ROWS(rows); i++) {
        uint8_t bytes[UINT8_MAX] = {0};
        struct bytes_writer writer = bytes_writer_of(bytes, sizeof(bytes));
        struct wire_owner item = item_of(1, OWNER_DEAD);
        cr_assert(wire_owner_put(&writer, &item));
        bytes[1] += rows[i].extra_bytes;
        bytes[bytes_written(&writer) - 2] = rows[i].zone_bytes;
        struct bytes_reader reader = bytes_reader_of(bytes, sizeof(bytes));
        cr_assert_eq(wire_owner_get(&reader, &item), rows[i].is_valid, "row %zu", i);
    }
}
