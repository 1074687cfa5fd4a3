/* Updates that the merge must not take for those of a member that it knows. */
#include "base/hash.h"
#include "membership/membership_internal.h"
#include "membership/state/merge.h"
#include "tests/support/cluster.h"
#include <criterion/criterion.h>
#include <string.h>

static struct cluster *cluster;
static struct node_state *state;

static void begin(void) {
    cluster = cluster_create(1);
    cluster_start(cluster, 0, 0, 1000);
    state = &cluster->nodes[0].membership->state;
}

static void end(void) {
    cluster_destroy(cluster);
}

TestSuite(merge_refusals, .init = begin, .fini = end);

/* The record has this name. The update has the hash of "first", as if the two collided. */
static struct merge_result merge_as_first(const char *name, uint64_t generation, uint8_t status) {
    const struct record_fields fields = {.name = name,
                                         .name_bytes = (uint8_t)strlen(name),
                                         .role = "",
                                         .region = "",
                                         .zone = "",
                                         .generation = generation,
                                         .address = cluster_address((uint32_t)generation),
                                         .vnodes = 1};
    uint8_t encoded[RECORD_ENCODED_BYTES_MAX];
    struct bytes_writer writer = bytes_writer_of(encoded, sizeof(encoded));
    record_encode(&writer, &fields);
    const struct update update = {.name_hash = hash64_text("first"),
                                  .liveness = {.generation = generation, .status = status},
                                  .encoded = encoded,
                                  .encoded_bytes = (uint16_t)bytes_written(&writer)};
    return merge_update(state, &update, &fields, MERGE_GOSSIP, 0);
}

Test(merge_refusals, a_name_with_the_same_hash_does_not_take_a_members_place) {
    const uint32_t slot = merge_as_first("first", 5, HENGE_ALIVE).slot;
    cr_assert_neq(slot, NO_SLOT);
    cr_expect_eq(merge_as_first("other", 6, HENGE_ALIVE).outcome, MERGE_REFUSED);
    cr_expect_eq(merge_as_first("first2", 6, HENGE_ALIVE).outcome, MERGE_REFUSED);
    cr_expect_eq(merge_as_first("other", 6, HENGE_DEAD).outcome, MERGE_REFUSED);
    cr_expect_eq(state->counters.updates_refused, 3);
    cr_expect_eq(member_at(state, slot)->status, HENGE_ALIVE);
    cr_expect_eq(member_generation(member_at(state, slot)), 5);
    cr_expect_eq(merge_as_first("first", 6, HENGE_ALIVE).outcome, MERGE_CHANGED);
}

Test(merge_refusals, nothing_is_held_about_an_unknown_name_until_it_has_a_tombstone) {
    cr_expect_eq(merge_held_update(state, hash64_text("first"), true).liveness.generation, 0);
    cr_assert_eq(merge_as_first("first", 5, HENGE_DEAD).transition.to, HELD_IN_TOMBSTONE);
    cr_expect_eq(merge_held_update(state, hash64_text("first"), true).liveness.generation, 5);
}
