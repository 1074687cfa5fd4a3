/* tests/unit/membership/test_transition.c - the transitions that merge_update reports, and what
 * transition.h derives from them. */
#include "membership/membership_internal.h"
#include "tests/support/cluster.h"
#include <criterion/criterion.h>

enum {
    ADMITS = 1 << 0,
    CONFIRMS_SUSPICION = 1 << 1,
    CLEARS_SUSPICION = 1 << 2,
    REVIVES_SLOT = 1 << 3,
    ENDS_DEATH = 1 << 4,
    REFUTES_DEATH = 1 << 5
};

static struct cluster *cluster;
static struct node_state *observer, *subject;

/* The two nodes exchange no messages. */
static void begin(void) {
    cluster = cluster_create(1);
    cluster_start(cluster, 0, 0, 1000);
    cluster_start(cluster, 1, 0, 1000);
    observer = &cluster->nodes[0].membership->state;
    subject = &cluster->nodes[1].membership->state;
}

static void end(void) {
    cluster_destroy(cluster);
}

TestSuite(transition, .init = begin, .fini = end);

static int derive(struct member_transition transition) {
    return ADMITS * transition_admits(&transition) +
           CONFIRMS_SUSPICION * transition_confirms_suspicion(&transition) +
           CLEARS_SUSPICION * transition_clears_suspicion(&transition) +
           REVIVES_SLOT * transition_revives_slot(&transition) +
           ENDS_DEATH * transition_ends_death(&transition) +
           REFUTES_DEATH * transition_refutes_death(&transition);
}

/* Each suspicion has a new reporter. */
static struct member_transition merge(uint8_t status, uint32_t version, enum merge_origin origin) {
    static uint64_t reporter;
    struct record_fields fields;
    record_fields_of(member_own(subject)->record, &fields);
    struct update update = merge_update_of(subject, 0, true);
    update.liveness.status = status;
    update.liveness.version = version;
    if (status == HENGE_SUSPECT) {
        update.reporters[update.reporters_count++] = ++reporter;
    }
    return merge_update(observer, &update, &fields, origin, 0).transition;
}

Test(transition, follows_a_member_through_one_generation) {
    cr_assert_eq(derive(merge(HENGE_ALIVE, 1, MERGE_GOSSIP)), ADMITS);
    cr_assert_eq(derive(merge(HENGE_ALIVE, 1, MERGE_GOSSIP)), 0);
    cr_assert_eq(derive(merge(HENGE_SUSPECT, 1, MERGE_GOSSIP)), 0);
    cr_assert_eq(derive(merge(HENGE_SUSPECT, 1, MERGE_GOSSIP)), CONFIRMS_SUSPICION);
    cr_assert_eq(derive(merge(HENGE_SUSPECT, 2, MERGE_GOSSIP)), 0);
    cr_assert_eq(derive(merge(HENGE_ALIVE, 3, MERGE_GOSSIP)), CLEARS_SUSPICION);
    cr_assert_eq(derive(merge(HENGE_DEAD, 3, MERGE_GOSSIP)), 0);
    cr_assert_eq(derive(merge(HENGE_DEAD, 4, MERGE_GOSSIP)), 0);
    cr_assert_eq(derive(merge(HENGE_ALIVE, 5, MERGE_GOSSIP)),
                 REVIVES_SLOT | ENDS_DEATH | REFUTES_DEATH);
}

Test(transition, a_tombstone_supplies_the_previous_state) {
    cr_assert_eq(derive(merge(HENGE_DEAD, 3, MERGE_SYNC)), 0);
    observer->now_ns += NS_PER_S;
    const struct member_transition transition = merge(HENGE_ALIVE, 4, MERGE_GOSSIP);
    cr_assert_eq(derive(transition), ADMITS | ENDS_DEATH | REFUTES_DEATH);
    cr_assert_eq(transition.before.version, 3);
    cr_assert_eq(transition.before_age_ns, NS_PER_S);
    cr_assert(transition.is_before_unconfirmed);
}

static int restart_from(enum held_in from, uint8_t status) {
    return derive((struct member_transition){.from = from,
                                             .to = HELD_IN_TABLE,
                                             .before = {.generation = 1, .status = status},
                                             .after = {.generation = 2, .status = HENGE_ALIVE},
                                             .has_new_payload = true});
}

Test(transition, a_restart_refutes_no_death) {
    cr_assert_eq(restart_from(HELD_IN_TOMBSTONE, HENGE_LEFT), ADMITS);
    cr_assert_eq(restart_from(HELD_IN_TOMBSTONE, HENGE_DEAD), ADMITS | ENDS_DEATH);
    cr_assert_eq(restart_from(HELD_IN_TABLE, HENGE_LEFT), REVIVES_SLOT);
    cr_assert_eq(restart_from(HELD_IN_TABLE, HENGE_DEAD), REVIVES_SLOT | ENDS_DEATH);
}
