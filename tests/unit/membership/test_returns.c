/* tests/unit/membership/test_returns.c - return notices, resumption and times of death, message by
 * message. tests/sim/stories/test_absences.c tests their effect on whole clusters. */
#include "membership/membership_internal.h"
#include "tests/support/cluster.h"
#include <criterion/criterion.h>

#define DELAY_NS (86400 * NS_PER_S)

static struct cluster *cluster;
static uint32_t notices_seen, notices_to_drop;

static bool drop_notices(struct cluster *unused, uint32_t from, uint32_t to, uint8_t *message,
                         size_t bytes) {
    (void)unused;
    (void)from;
    (void)to;
    struct bytes_reader reader = bytes_reader_of(message, bytes);
    struct message_header head;
    struct update update;
    const bool is_notice = message_header_get(&reader, &head) &&
                           head.type == MESSAGE_GOSSIP_REPLY && bytes_get_u16(&reader) == 1 &&
                           wire_update_check(&reader, NULL, &update) &&
                           update.notice.kind == NOTICE_RETURNED;
    notices_seen += is_notice;
    return !is_notice || notices_seen > notices_to_drop;
}

static void begin(void) {
    cluster = cluster_create(1);
    cluster->settings.removal_delay_ns = DELAY_NS;
    cluster->settings.dead_shown_ns = cluster->settings.dead_owner_ns = DELAY_NS + 60 * NS_PER_S;
    cluster_form(cluster, 3);
    cluster->filter = drop_notices;
}

static void end(void) {
    cluster_destroy(cluster);
}

TestSuite(returns, .init = begin, .fini = end);

static struct membership *node(uint32_t number) {
    return cluster->nodes[number].membership;
}

/* Node 0 receives the update from node 1, in a GOSSIP_REPLY or in its table. */
static void inject(uint8_t type, const struct update *update) {
    uint8_t message[MESSAGE_BYTES_MAX];
    struct bytes_writer writer = bytes_writer_of(message, sizeof(message));
    const struct message_header head = message_own_header(&node(1)->state, type);
    message_header_put(&writer, &head);
    if (type == MESSAGE_RECORDS) {
        wire_records_put(&writer, &(struct wire_records){.flags = RECORDS_LAST, .count = 1});
    } else {
        bytes_put_u16(&writer, 1);
    }
    wire_update_put(&writer, update);
    cluster_inject(cluster, 0, 1, message, bytes_written(&writer));
}

/* Node 0 alone considers node 2 dead, which overtakes the verdict without hearing of it. */
static void overtake(void) {
    struct update update = merge_update_of(&node(2)->state, 0, false);
    update.liveness.status = HENGE_DEAD;
    (void)membership_merge(node(0), &update, MERGE_GOSSIP);
    own_record_set_version(node(2), update.liveness.generation, update.liveness.version + 1);
    update = merge_update_of(&node(2)->state, 0, true);
    inject(MESSAGE_GOSSIP_REPLY, &update);
}

Test(returns, a_notice_is_retransmitted_until_it_is_acknowledged) {
    notices_to_drop = 5;
    overtake();
    cluster_run(cluster, 3 * NS_PER_S);
    cr_assert_eq(membership_absences(node(2)), 0);
    cluster_run(cluster, 100 * NS_PER_S);
    cr_assert_eq(membership_absences(node(2)), 1);
    cr_assert_eq(notices_seen, 6);
}

Test(returns, a_member_that_never_acknowledges_gets_a_notice_every_eight_periods) {
    notices_to_drop = UINT32_MAX;
    overtake();
    cluster_run(cluster, 100 * NS_PER_S);
    notices_seen = 0;
    cluster_run(cluster, 80 * NS_PER_S);
    cr_assert_eq(notices_seen, 10);
}

Test(returns, a_draining_member_counts_an_absence) {
    cr_assert_eq(membership_set_ring_state(node(2), HENGE_RING_DRAINING, cluster->now_ns),
                 HENGE_OK);
    overtake();
    cluster_run(cluster, NS_PER_S);
    cr_assert_eq(membership_absences(node(2)), 1);
    cr_assert_eq(cluster_look(cluster, 0, 2)->record->ring_state, HENGE_RING_DRAINING);
}

/* After a reboot the monotonic clock starts again, so a death can lie before its origin. */
Test(returns, a_death_before_the_clock_started_keeps_the_rest_of_its_delay) {
    cluster_start(cluster, 3, 0, 1000);
    struct update death = merge_update_of(&node(3)->state, 0, true);
    death.liveness.status = HENGE_DEAD;
    death.has_age = true;
    death.age_ms = update_age_ms(DELAY_NS - 10 * NS_PER_S);
    cr_assert_gt(death.age_ms * NS_PER_MS, cluster->now_ns);
    inject(MESSAGE_RECORDS, &death);
    cluster_kill(cluster, 3);
    const uint32_t slot = membership_find(node(0), death.name_hash);
    cr_assert_neq(slot, NO_SLOT);
    cluster_run(cluster, 9 * NS_PER_S);
    node(0)->state.now_ns = cluster->now_ns;
    cr_assert(node_state_is_owner(&node(0)->state, slot));
    cluster_run(cluster, 2 * NS_PER_S);
    node(0)->state.now_ns = cluster->now_ns;
    cr_assert_not(node_state_is_owner(&node(0)->state, slot));
    cluster_run(cluster, 70 * NS_PER_S);
    cr_assert_eq(membership_find(node(0), death.name_hash), NO_SLOT);
}

static void restart_with_choices(void) {
    cluster_kill(cluster, 2);
    cluster->settings.has_token_choices = true;
    cluster_start(cluster, 2, member_generation(cluster_look(cluster, 0, 2)) + 1, 1000);
}

/* Transfers may still act on a view in which the node was JOINING. */
Test(returns, a_resumed_member_does_not_go_back_to_awaiting_data) {
    restart_with_choices();
    membership_await_data(node(2), true);
    cluster_run(cluster, NS_PER_MS);
    cluster_join(cluster, 2, 0);
    cluster_run(cluster, NS_PER_S);
    membership_await_data(node(2), true);
    cluster_run(cluster, NS_PER_S);
    cr_assert(cluster_agrees(cluster));
    cr_assert_eq(cluster_look(cluster, 0, 2)->record->ring_state, HENGE_RING_ACTIVE);
}

Test(returns, a_member_that_restarts_as_joining_is_accepted_as_such) {
    restart_with_choices();
    cr_assert_eq(membership_set_ring_state(node(2), HENGE_RING_JOINING, cluster->now_ns), HENGE_OK);
    cluster_join(cluster, 2, 0);
    cluster_run(cluster, 2 * NS_PER_S);
    cr_assert(cluster_agrees(cluster));
    cr_assert_eq(cluster_look(cluster, 1, 2)->record->ring_state, HENGE_RING_JOINING);
}
