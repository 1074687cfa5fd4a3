/* A member that lies about others. */
#include "base/hash.h"
#include "membership/membership_internal.h"
#include "tests/support/cluster.h"
#include "tests/support/reports.h"
#include "tests/support/tier.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

enum { MEMBERS = 100, LIAR = MEMBERS - 1, VICTIMS = 5 };

static void lie(struct cluster *cluster, uint32_t victim, uint32_t way) {
    const uint32_t other = VICTIMS + (uint32_t)random_below(&cluster->random, LIAR - VICTIMS);
    const uint32_t to = way % 2 == 0 ? other : victim;
    const struct member *held = cluster_look(cluster, other, victim);
    const uint64_t generation = member_generation(held);
    const struct update lies[] = {
        {.liveness = {generation, held->version, .status = HENGE_DEAD}},
        {.liveness = {generation, held->version + 1000, .status = HENGE_DEAD}},
        {.liveness = {generation + 1, 0, .status = HENGE_DEAD}},
        {.liveness = {generation, VERSION_MAX, .status = HENGE_LEFT},
         .proof = {.kind = PROOF_EVICTED}},
        {.liveness = {generation, held->version, .status = HENGE_SUSPECT},
         .reporters_count = REPORTERS_MAX}};
    struct update update = lies[way % (sizeof(lies) / sizeof(lies[0]))];
    update.name_hash = held->record->name_hash;
    for (uint32_t i = 0; i < update.reporters_count; i++) { /* it names honest members */
        update.reporters[i] = hash64_text(cluster->nodes[VICTIMS + (way + i) % 90].name);
    }
    uint8_t message[MESSAGE_BYTES_MAX];
    struct bytes_writer writer = bytes_writer_of(message, sizeof(message));
    const struct cluster_node *liar = &cluster->nodes[LIAR];
    message_header_put(&writer, &(struct message_header){MESSAGE_GOSSIP, hash64_text(liar->name),
                                                         liar->generation});
    bytes_put_u16(&writer, 1);
    wire_update_put(&writer, &update);
    cluster_inject(cluster, to, LIAR, message, bytes_written(&writer));
    if (to == victim) { /* a probe of it is under way */
        cluster_run(cluster, NS_PER_US);
        if (cluster->nodes[victim].generation != generation) {
            report_not_me(cluster->nodes[other].membership, cluster_slot(cluster, other, victim),
                          generation, cluster->now_ns);
        }
    }
}

/* Returns how often a node has taken a member for gone. */
static uint64_t lie_in_all_ways(struct cluster *cluster) {
    uint64_t gone = 0;
    cluster->settings.rejoins_after_eviction = true;
    cluster->probes = true;
    cluster_form(cluster, MEMBERS);
    cluster_reset_counts(cluster);
    for (uint32_t step = 0; step < 50; step++) {
        lie(cluster, step % VICTIMS, step / VICTIMS);
        cluster_run(cluster, 500 * NS_PER_MS);
    }
    cr_assert(cluster_run_until(cluster, 60 * NS_PER_S, cluster_agrees));
    for (uint32_t i = 0; i < MEMBERS; i++) {
        gone += cluster->nodes[i].statuses_seen[HENGE_DEAD] +
                cluster->nodes[i].statuses_seen[HENGE_LEFT];
    }
    return gone;
}

Test(liar, one_among_100_ends_members_for_moments_only, TIER_CI_SANITIZED_LONG) {
    struct cluster *cluster = cluster_create(1);
    cr_expect_gt(lie_in_all_ways(cluster), 0);
    cluster_destroy(cluster);
}

Test(liar, one_among_100_ends_nobody_and_takes_no_keys_where_verdicts_are_verified,
     TIER_CI_SANITIZED_LONG) {
    struct cluster *cluster = cluster_create(1);
    cluster->settings.verifies_deaths = true;
    cr_expect_eq(lie_in_all_ways(cluster), 0);
    for (uint32_t victim = 0; victim < VICTIMS; victim++) {
        cr_expect_eq(cluster_look(cluster, 50, victim)->record->payload_version, 0);
    }
    cluster_destroy(cluster);
}

Test(liar, a_crash_a_leave_and_an_eviction_of_the_dead_are_known_where_verdicts_are_verified) {
    struct cluster *cluster = cluster_create(2);
    cluster->settings.verifies_deaths = true;
    cluster->probes = true;
    cluster_form(cluster, 20);
    membership_leave(cluster->nodes[1].membership, cluster->now_ns, cluster->now_ns + NS_PER_S);
    cluster->nodes[1].is_dirty = true;
    cluster_run(cluster, NS_PER_S);
    cr_expect_eq(cluster_look(cluster, 9, 1)->status, HENGE_LEFT);
    cluster_kill(cluster, 1);
    cluster_kill(cluster, 2);
    cr_assert(cluster_run_until(cluster, 30 * NS_PER_S, cluster_agrees));
    cr_assert_eq(membership_evict(cluster->nodes[0].membership, cluster_slot(cluster, 0, 2),
                                  cluster->now_ns),
                 HENGE_OK);
    cluster->nodes[0].is_dirty = true;
    cluster_run(cluster, NS_PER_S);
    cr_expect_eq(cluster_look(cluster, 9, 2)->status, HENGE_LEFT);
    cluster_destroy(cluster);
}
