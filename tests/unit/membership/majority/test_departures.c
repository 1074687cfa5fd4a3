/* test_departures.c - corrections of a peer's list of missing members, and their eviction. */
#include "membership/owners/corrections.h"
#include "tests/unit/membership/majority/scripted_peers.h"

TestSuite(departures, .fini = stop);

/* A peer lists these members as missing. Returns the number of replies. */
static uint32_t ask(uint32_t sender, uint32_t first, uint32_t last) {
    static uint8_t bytes[PEERS_MAX * UINT8_MAX];
    struct bytes_writer items = bytes_writer_of(bytes, sizeof(bytes));
    for (uint32_t i = first; i <= last; i++) {
        const struct wire_owner item = item_of(i, OWNER_DEAD);
        cr_assert(wire_owner_put(&items, &item));
    }
    const struct packet_source source = {.address = address_of(sender)};
    const struct incoming_message incoming = {
        .header = {MESSAGE_OWNERS, hash_of(sender), peers[sender].generation}, .source = &source};
    clear_sent();
    corrections_send(self, &incoming, bytes_reader_of(bytes, bytes_written(&items)));
    return sent[MESSAGE_GOSSIP_REPLY].count + sent[MESSAGE_OWNERS].count;
}

static void replace(uint32_t number) {
    const struct wire_owner item = item_of(number, OWNER_REPLACED);
    restore(number, MISSING_DEAD);
    deliver_owners(1, (struct wire_owners){.kind = OWNERS_REPLACEMENTS}, &item, 1);
}

static enum henge_status evict_forgotten(uint32_t number) {
    return membership_evict_forgotten(node, hash_of(number), self->now_ns);
}

Test(departures, nothing_is_sent_while_the_outbox_is_full) {
    form(2);
    evict(2);
    replace(3);
    environment.is_outbox_full = true;
    cr_assert_eq(ask(1, 2, 3), 0);
}

Test(departures, a_death_or_the_departure_of_an_earlier_generation_gets_no_reply) {
    form(5);
    declare_dead(2);
    evict(3);
    cr_assert_eq(ask(1, 2, 9), 1);
    cr_assert_eq(bytes_get_u16(&sent[MESSAGE_GOSSIP_REPLY].body), 1);
    peers[3].generation++;
    cr_assert_eq(ask(1, 2, 9), 0);
}

Test(departures, replies_are_bounded) {
    form(2);
    for_each(10, 29, evict);
    for_each(30, 49, replace);
    cr_assert_eq(ask(1, 10, 25), 1);
    cr_assert_eq(bytes_get_u16(&sent[MESSAGE_GOSSIP_REPLY].body), CORRECTED_MEMBERS_MAX);
    cr_assert_eq(ask(1, 10, 29), 2);
    cr_assert_eq(ask(1, 30, 45), 1);
    struct bytes_reader *body = &sent[MESSAGE_OWNERS].body;
    struct wire_owner item;
    cr_assert(wire_owners_get(body, &(struct wire_owners){0}));
    for (uint32_t i = 0; i < CORRECTED_MEMBERS_MAX; i++) {
        cr_assert(wire_owner_get(body, &item));
        cr_assert_eq(item.name_hash, hash_of(30 + i));
    }
    cr_assert_eq(bytes_left(body), 0);
    self->settings.payload_bytes_max = 300;
    cr_assert_eq(ask(1, 10, 25), 1);
}

Test(departures, an_active_node_can_evict_a_missing_member_that_is_not_in_its_table) {
    form(3);
    leave(2);
    forget(2);
    restore(4, MISSING_DEAD);
    restore(5, MISSING_DEAD);
    peers[6].generation = UINT64_MAX / 2; /* implausible */
    restore(6, MISSING_DEAD);
    for (uint32_t i = 1; i <= 3; i++) {
        cr_assert_eq(evict_forgotten(i), HENGE_NOT_FOUND, "member %u", i);
    }
    cr_assert_eq(evict_forgotten(6), HENGE_NOT_FOUND);
    cr_assert_eq(evict_forgotten(4), HENGE_OK);
    cr_assert_null(entry_of(4));
    evict(0);
    cr_assert_eq(evict_forgotten(5), HENGE_NOT_FOUND);
}
