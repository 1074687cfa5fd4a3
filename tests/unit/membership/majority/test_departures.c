/* test_departures.c - queries about missing members, and their eviction. */
#include "membership/owners/corrections.h"
#include "tests/unit/membership/majority/scripted_peers.h"

TestSuite(departures, .fini = stop);

static struct sent_messages *const queries = &sent[MESSAGE_DEPARTURE_QUERY];

static struct bytes_writer query_about(uint32_t sender, uint32_t first, uint32_t last) {
    struct bytes_writer query = message_from(sender, MESSAGE_DEPARTURE_QUERY);
    bytes_put_u8(&query, (uint8_t)(last - first + 1));
    for (uint32_t i = first; i <= last; i++) {
        bytes_put_u64(&query, hash_of(i));
        bytes_put_u64(&query, peers[i].generation);
    }
    return query;
}

/* Returns the number of replies. */
static uint32_t ask(uint32_t sender, uint32_t first, uint32_t last) {
    const struct bytes_writer query = query_about(sender, first, last);
    clear_sent();
    deliver(sender, &query);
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

Test(departures, an_older_peer_is_asked_in_batches) {
    form(23);
    for_each(2, 21, declare_dead);
    for_each(15, 21, forget);
    leave(22);
    static const uint32_t batches[] = {16, 4, 16, 4};
    for (uint32_t i = 0; i < ROWS(batches); i++) {
        for (uint32_t waited = 0; waited < 200 && queries->count == i; waited++) {
            run(100);
        }
        cr_assert_eq(queries->count, i + 1, "row %u", i);
        cr_assert_eq(queries->to, 1, "row %u", i);
        cr_assert_eq(bytes_get_u8(&queries->body), batches[i], "row %u", i);
    }
}

Test(departures, nothing_is_sent_while_the_outbox_is_full) {
    form(2);
    evict(2);
    replace(3);
    environment.is_outbox_full = true;
    run(0);
    cr_assert_eq(queries->count, 0);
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
    cr_assert_eq(ask(1, 10, 49), 1);
    cr_assert_eq(bytes_get_u16(&sent[MESSAGE_GOSSIP_REPLY].body), CORRECTED_MEMBERS_MAX);
    cr_assert_eq(ask(1, 30, 49), 1);
    struct bytes_reader *body = &sent[MESSAGE_OWNERS].body;
    struct wire_owner item;
    cr_assert(wire_owners_get(body, &(struct wire_owners){0}));
    for (uint32_t i = 0; i < CORRECTED_MEMBERS_MAX; i++) {
        cr_assert(wire_owner_get(body, &item));
        cr_assert_eq(item.name_hash, hash_of(30 + i));
    }
    cr_assert_eq(bytes_left(body), 0);
    self->settings.payload_bytes_max = 300;
    cr_assert_eq(ask(1, 10, 29), 1);
}

Test(departures, replacements_go_only_to_peers_known_to_understand_them) {
    form(2);
    peers[2].features = 0;
    announce(2);
    replace(5);
    cr_assert_eq(ask(1, 5, 5), 1);
    cr_assert_eq(ask(2, 5, 5), 0);
    cr_assert_eq(ask(3, 5, 5), 0);
}

Test(departures, a_truncated_query_or_one_on_a_stream_gets_no_reply) {
    form(2);
    evict(5);
    const struct bytes_writer query = query_about(1, 5, 5);
    query.start[MESSAGE_HEADER_BYTES]++;
    deliver(1, &query);
    cr_assert_eq(sent[MESSAGE_GOSSIP_REPLY].count, 0);
    cr_assert_eq(self->counters.malformed, 1);
    environment.stream = 1;
    cr_assert_eq(ask(1, 5, 5), 0);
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
