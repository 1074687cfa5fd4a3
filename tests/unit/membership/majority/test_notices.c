/* test_notices.c - the notices that a node sends to members that return, and the RESUME notice. */
#include "tests/unit/membership/majority/scripted_peers.h"

TestSuite(notices, .fini = stop);

static struct sent_messages *const replies = &sent[MESSAGE_GOSSIP_REPLY];

static void die_and_return(uint32_t number) {
    declare_dead(number);
    announce(number);
}

static struct update next_notice(void) {
    struct update update;
    clear_sent();
    run(SECOND);
    cr_assert_eq(bytes_get_u16(&replies->body), 1);
    cr_assert(wire_update_check(&replies->body, NULL, &update));
    return update;
}

static void acknowledge(uint32_t sender, uint8_t kind, uint32_t id) {
    deliver_update(sender, &(struct update){.name_hash = hash_of(1),
                                            .liveness = {START_MS, 0, .status = HENGE_ALIVE},
                                            .notice = {.kind = kind, .id = id}});
}

Test(notices, only_a_voter_with_a_majority_claims_one) {
    form(5);
    die_and_return(1);
    cr_assert(next_notice().notice.had_majority);
    form(2);
    die_and_return(1);
    cr_assert_not(next_notice().notice.had_majority);
    form(5);
    set_weight(0, 0);
    die_and_return(1);
    cr_assert_not(next_notice().notice.had_majority);
}

Test(notices, a_restart_a_long_suspicion_or_a_death_just_restored_causes_none) {
    form(5);
    declare_dead(1);
    suspect(2);
    skip(10 * SECOND);
    boot(1);
    announce(2);
    restore(5, MISSING_DEAD);
    announce(5);
    run(SECOND);
    cr_assert_eq(replies->count, 0);
}

Test(notices, an_owner_from_the_saved_list_does_not_return_from_a_partition) {
    form(3);
    self->settings.keeps_dead_owners = true;
    discover_dead(3);
    struct missing_member awaited = *entry_of(3);
    awaited.kind = MISSING_AWAITED;
    owner_list_update(&node->owners->list, self, entry_of(3), &awaited, "");
    announce(3);
    cr_assert_eq(node->recent_returns.last_ns, 0);
}

Test(notices, a_process_that_has_only_just_started_gets_one_too) {
    start(3);
    die_and_return(1);
    cr_assert_eq(next_notice().notice.kind, NOTICE_RETURNED);
}

Test(notices, a_notice_covers_an_unacknowledged_one_for_the_same_generation) {
    form(3);
    declare_dead(1);
    skip(10 * SECOND);
    announce(1);
    declare_dead(2);
    die_and_return(1);
    const struct update combined = next_notice();
    cr_assert_gt(combined.age_ms, 9 * SECOND);
    cr_assert(combined.notice.had_majority);

    declare_dead(1);
    peers[1].generation++; /* restarted long ago */
    announce(1);
    const struct update found = next_notice();
    cr_assert_eq(found.notice.kind, NOTICE_FOUND);
    cr_assert_lt(found.age_ms, SECOND);
    die_and_return(1);
    cr_assert_not(next_notice().notice.had_majority);
}

Test(notices, a_notice_names_the_version_that_was_dead) {
    form(3);
    announce(1);
    const uint32_t version = peers[1].version;
    die_and_return(1);
    cr_assert_gt(version, 0);
    cr_assert_eq(next_notice().liveness.version, version);
}

Test(notices, two_notices_without_a_majority_do_not_add_up_to_one) {
    form(2);
    die_and_return(1);
    die_and_return(1);
    cr_assert_not(next_notice().notice.had_majority);
}

Test(notices, the_majority_that_missed_a_restart_is_not_claimed_for_a_later_death) {
    form(3);
    declare_dead(1);
    skip(10 * SECOND);
    peers[1].generation++; /* restarted long ago */
    announce(1);
    const struct update found = next_notice();
    cr_assert(found.notice.kind == NOTICE_FOUND && found.notice.had_majority);

    declare_dead(2);
    die_and_return(1);
    const struct update combined = next_notice();
    cr_assert_gt(combined.age_ms, 9 * SECOND);
    cr_assert_not(combined.notice.had_majority);
}

Test(notices, a_member_was_kept_if_no_ring_was_built_during_a_short_death) {
    enum { NEVER, BEFORE, DURING };
    static const struct {
        uint8_t ring_state, ring_built;
        uint32_t dead_ms;
        bool was_kept;
    } rows[] = {
        {HENGE_RING_ACTIVE, BEFORE, SECOND, true}, {HENGE_RING_JOINING, BEFORE, SECOND, false},
        {HENGE_RING_ACTIVE, BEFORE, HOUR, false},  {HENGE_RING_ACTIVE, DURING, SECOND, false},
        {HENGE_RING_ACTIVE, NEVER, SECOND, false},
    };
    for (size_t i = 0; i < ROWS(rows); i++) {
        form(3);
        const uint64_t built_ns[] = {0, self->now_ns - NS_PER_S, self->now_ns + NS_PER_S / 2};
        declare_dead(1);
        skip(rows[i].dead_ms);
        node->comparison.ring_ns = built_ns[rows[i].ring_built];
        peers[1].ring_state = rows[i].ring_state;
        announce(1);
        cr_assert_eq(next_notice().notice.was_kept, rows[i].was_kept, "row %zu", i);
    }
}

Test(notices, only_the_members_own_acknowledgement_ends_the_retransmissions) {
    form(3);
    die_and_return(1);
    const uint32_t id = next_notice().notice.id;
    acknowledge(2, NOTICE_ACK, id);
    acknowledge(1, NOTICE_ACK, id + 1);
    acknowledge(1, NOTICE_FOUND, id);
    run(100 * SECOND);
    cr_assert_gt(replies->count, 10);
    acknowledge(1, NOTICE_ACK, id);
    acknowledge(1, NOTICE_ACK, id);
    cr_assert_null(node->return_notices.all);
}

Test(notices, a_notice_is_dropped_when_either_process_is_gone) {
    form(5);
    for_each(1, 3, die_and_return);
    for_each(1, 2, leave);
    forget(2);
    boot(3);
    run(SECOND);
    cr_assert_eq(node->return_notices.count, 0);
    die_and_return(4);
    evict(0);
    run(SECOND);
    cr_assert_eq(node->return_notices.count, 0);
    cr_assert_eq(replies->count, 0);
}

Test(notices, a_datagram_from_another_address_gets_the_notice_as_a_rate_limited_reply) {
    form(3);
    die_and_return(1);
    struct bytes_writer message = message_from(1, MESSAGE_GOSSIP_REPLY);
    bytes_put_u16(&message, 0);
    deliver(1, &message);
    environment.stream = 1;
    deliver(9, &message);
    cr_assert_eq(replies->count, 0);
    environment.stream = 0;
    for (int i = 0; i < 2 * NOTICES_BURST; i++) {
        deliver(9, &message);
    }
    cr_assert_eq(replies->count, NOTICES_BURST);
    cr_assert_eq(replies->to, 9);
}

Test(notices, a_member_that_keeps_returning_without_acknowledging_is_not_flooded) {
    form(3);
    die_and_return(1);
    run(20 * SECOND);
    clear_sent();
    die_and_return(1);
    run(7 * SECOND);
    cr_assert_eq(replies->count, 1);
}

Test(notices, one_that_has_waited_for_the_budget_is_not_postponed_for_long) {
    form(13);
    for_each(1, 12, die_and_return);
    for (int i = 0; i < 30; i++) {
        run(SECOND);
        for (uint32_t n = 0; n < node->return_notices.count; n++) {
            cr_assert_leq(node->return_notices.all[n].due_ns, self->now_ns + 9 * NS_PER_S);
        }
    }
    cr_assert_eq(node->return_notices.count, 12);
}

Test(notices, each_notice_has_its_own_timer) {
    form(5);
    for (uint32_t i = 1; i <= 4; i++) {
        die_and_return(i);
        run(50);
    }
    cr_assert_eq(replies->count, 4);
}

Test(notices, a_mass_return_is_paced_and_brings_the_next_sync_forward) {
    form(100);
    node->anti_entropy.random_due_ns = self->now_ns + 100 * NS_PER_S;
    for_each(1, 99, die_and_return);
    cr_assert_lt(node->anti_entropy.random_due_ns, self->now_ns + 10 * NS_PER_S);
    run(SECOND);
    cr_assert_leq(replies->count, NOTICES_BURST + NOTICES_PER_S);
    cr_assert_eq(return_notices_deadline(&node->return_notices),
                 token_bucket_ready(&self->notices));
}

Test(notices, a_notice_is_skipped_without_memory) {
    form(2);
    memory_fail_after(self->memory, 0);
    return_notices_add(&node->return_notices, self,
                       &(struct return_notice){.name_hash = hash_of(1)});
    cr_assert_eq(node->return_notices.count, 0);
}

Test(notices, a_returning_member_is_offered_the_topology) {
    form(2);
    cr_assert_eq(membership_install_topology(node, 1, 1, "x", 1, self->now_ns), HENGE_OK);
    suspect(1);
    cr_assert_eq(node->topology->returned_slot, NO_SLOT);
    die_and_return(1);
    cr_assert_eq(node->topology->returned_slot, slot_of(1));
}

/* Returns true if the node answers a notice that carries its own record of that generation. */
static bool answers(uint8_t kind, uint64_t generation) {
    struct record_fields fields;
    membership_own_fields(node, &fields);
    fields.generation = generation;
    uint8_t encoded[RECORD_ENCODED_BYTES_MAX];
    struct bytes_writer writer = bytes_writer_of(encoded, sizeof(encoded));
    record_encode(&writer, &fields);
    clear_sent();
    deliver_update(1, &(struct update){.name_hash = hash_of(0),
                                       .liveness = {generation, 0, .status = HENGE_ALIVE},
                                       .encoded = encoded,
                                       .encoded_bytes = (uint16_t)bytes_written(&writer),
                                       .notice.kind = kind});
    return replies->count > 0;
}

Test(notices, an_active_node_answers_a_resume_for_its_predecessor) {
    form(2);
    cr_assert(answers(NOTICE_RESUME, START_MS - 1));
    cr_assert_not(answers(NOTICE_RESUME, START_MS));
    cr_assert_not(answers(NOTICE_FOUND, START_MS - 1));
    self->replies.full_ns = self->now_ns + self->replies.burst_ns; /* the rate limit is reached */
    cr_assert_not(answers(NOTICE_RESUME, START_MS - 1));
    skip(SECOND);
    evict(0);
    cr_assert_not(answers(NOTICE_RESUME, START_MS - 1));
}
