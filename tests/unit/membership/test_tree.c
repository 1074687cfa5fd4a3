/* tests/unit/membership/test_tree.c - the tree: its shape, its bound, when it is used, and what it
 * rejects. tests/sim/stories/test_updating.c has the network faults. */
#include "membership/membership.h"
#include "membership/state/dissemination_bound.h"
#include "membership/state/record_marks.h"
#include "tests/unit/membership/cluster_checks.h"

static struct cluster *tree_cluster(uint32_t count) {
    struct cluster *cluster = cluster_create(900 + count);
    cluster->features = HENGE_FEATURE_UPDATE_TREE;
    cluster_form(cluster, count);
    cluster_run(cluster, 5 * NS_PER_S);
    cluster_reset_counts(cluster);
    return cluster;
}

static uint64_t packets_of(const struct cluster *cluster, enum message_type type) {
    uint64_t packets = 0;
    for (uint32_t i = 0; i < CLUSTER_NODES_MAX; i++) {
        packets += cluster->nodes[i].packets_by_type[type];
    }
    return packets;
}

Test(tree, the_presets_keep_the_bound_of_gossip) {
    static const uint64_t presets_ms[][2] = {{200, 50}, {500, 100}, {50, 10}}; /* tick and hop */
    for (size_t i = 0; i < 3; i++) {
        const struct gossip_pace pace = {5 * NS_PER_MS, presets_ms[i][0] * NS_PER_MS,
                                         presets_ms[i][1] * NS_PER_MS, 4, true};
        for (uint32_t size = 2; size < TABLE_SLOTS_MAX; size++) {
            cr_assert_leq(tree_bound(size, pace.hop_ns), dissemination_bound(size, &pace),
                          "preset %zu, %u members", i, size);
        }
    }
}

/* The pieces leave no gaps, except for this node's own. Returns the depth below the range. */
static uint32_t check_split(struct node_state *state, struct hash_range range, uint32_t members) {
    struct tree_split split;
    cr_assert(tree_split(state, range, &split));
    cr_assert_eq(split.members, members);
    if (members == 1) {
        return 0;
    }
    uint64_t next = range.first;
    uint32_t covered = 0, depth = 0;
    for (uint32_t i = 0; i < split.count; i++) {
        const struct tree_piece *piece = &split.pieces[i];
        if (piece->range.first != next) {
            cr_assert_eq(next, state->name_hash);
            covered++;
        }
        next = piece->range.first + piece->range.span + 1;
        covered += piece->members;
        const uint32_t below = 1 + check_split(state, piece->range, piece->members);
        depth = below > depth ? below : depth;
    }
    if (next != range.first + range.span + 1) {
        cr_assert_eq(next, state->name_hash);
        covered++;
    }
    cr_assert_eq(covered, members);
    return depth;
}

Test(tree, the_pieces_cover_a_range_at_the_least_depth) {
    struct cluster *cluster = tree_cluster(60);
    struct node_state *state = &cluster->nodes[0].membership->state;
    const uint32_t near = state->table.near_count;
    cr_assert_gt(near, TREE_FANOUT_MAX);
    for (uint32_t i = 0; i <= near; i++) {
        const uint64_t root =
            member_at(state, i < near ? state->table.live[i] : 0)->record->name_hash;
        cr_assert_eq(check_split(state, (struct hash_range){root, UINT64_MAX}, near + 1), 2);
    }
    cluster_destroy(cluster);
}

Test(tree, records_are_gossiped_while_any_member_lacks_the_feature) {
    struct cluster *cluster = tree_cluster(10);
    cluster->features = 0;
    cluster_start(cluster, 10, 0, 1000);
    cluster_join(cluster, 10, 0);
    cluster_run(cluster, 2 * NS_PER_S);
    cluster_set_weight(cluster, 2, 7);
    cluster_run(cluster, 100 * NS_PER_MS);
    cr_assert_eq(reached(cluster, 11, 2, 7), 11);
    cr_assert_eq(packets_of(cluster, MESSAGE_TREE), 0);

    cluster_kill(cluster, 10);
    fail_probe(cluster, 0, 10);
    cluster_run(cluster, 30 * NS_PER_S);
    cr_assert_eq(status_at(cluster, 2, 10), HENGE_DEAD);
    cluster_reset_counts(cluster);
    cluster_set_weight(cluster, 2, 8);
    cluster_run(cluster, 100 * NS_PER_MS);
    cr_assert_eq(reached(cluster, 10, 2, 8), 10);
    cr_assert_eq(packets_of(cluster, MESSAGE_GOSSIP), 0);
    cluster_destroy(cluster);
}

/* One zone is behind a tunnel, so its members cannot pass on a full batch of the other. */
Test(tree, a_zone_with_smaller_datagrams_gets_a_burst_within_the_bound) {
    enum { MEMBERS = 60, SMALL_PAYLOAD_BYTES = 1000 };
    struct cluster *cluster = tree_cluster(MEMBERS);
    for (uint32_t i = 0; i < MEMBERS; i += 2) {
        cluster->nodes[i + 1].membership->state.settings.payload_bytes_max = SMALL_PAYLOAD_BYTES;
        cluster_set_weight(cluster, i, 7);
    }
    cluster_run(cluster, membership_dissemination_bound_ns(cluster->nodes[0].membership));
    for (uint32_t i = 0; i < MEMBERS; i += 2) {
        cr_assert_eq(reached(cluster, MEMBERS, i, 7), MEMBERS, "%u members have the record of %u",
                     reached(cluster, MEMBERS, i, 7), i);
    }
    cluster_destroy(cluster);
}

/* NOLINTNEXTLINE(readability-non-const-parameter): the signature of a filter */
static bool drop_tree(struct cluster *, uint32_t, uint32_t, uint8_t *message, size_t) {
    return message[0] != MESSAGE_TREE;
}

Test(tree, requests_that_are_never_answered_end) {
    struct cluster *cluster = tree_cluster(10);
    cluster->filter = drop_tree;
    cluster_set_weight(cluster, 2, 7);
    cluster_run(cluster, 3 * NS_PER_S);
    const struct tree *tree = &cluster->nodes[2].membership->tree;
    cr_assert_eq(tree->due_ns, TIME_NEVER);
    cr_assert_eq(tree->jobs.count + tree->head.count, 0);
    cr_assert_lt(packets_of(cluster, MESSAGE_TREE), 100);
    cluster_destroy(cluster);
}

/* Node 1 asks node 0 to deliver its view of node 2 to the whole zone, with this status. */
static size_t write_request(struct cluster *cluster, uint8_t status, uint8_t flags,
                            uint8_t message[static MESSAGE_BYTES_MAX]) {
    struct node_state *state = &cluster->nodes[1].membership->state;
    uint8_t bytes[MESSAGE_BYTES_MAX];
    struct bytes_writer updates = bytes_writer_of(bytes, sizeof(bytes));
    struct update update = merge_update_of(state, cluster_slot(cluster, 1, 2), true);
    update.liveness.status = status;
    wire_update_put(&updates, &update);
    struct bytes_writer writer = bytes_writer_of(message, MESSAGE_BYTES_MAX);
    const struct message_header header = message_own_header(state, MESSAGE_TREE);
    message_header_put(&writer, &header);
    wire_tree_put(&writer, &(struct wire_tree){.kind = TREE_DELIVER,
                                               .flags = flags,
                                               .id = 1,
                                               .range = {1, UINT64_MAX},
                                               .count = 1,
                                               .updates = bytes,
                                               .updates_bytes = bytes_written(&updates)});
    return bytes_written(&writer);
}

Test(tree, a_malformed_request_is_neither_merged_nor_passed_on) {
    struct cluster *cluster = tree_cluster(6);
    uint8_t message[MESSAGE_BYTES_MAX];
    cluster_inject(cluster, 0, 1, message, write_request(cluster, HENGE_DEAD, 0, message));
    cluster_inject(cluster, 0, 1, message,
                   write_request(cluster, HENGE_ALIVE, TREE_TO_RELAY | TREE_RELAYED, message));
    const size_t bytes = write_request(cluster, HENGE_ALIVE, 0, message);
    for (size_t size = 0; size < bytes; size++) {
        cluster_inject(cluster, 0, 1, message, size);
    }
    cluster_run(cluster, 100 * NS_PER_MS);
    cr_assert_eq(cluster_counters(cluster, 0).malformed, 2 + bytes);
    cr_assert_eq(status_at(cluster, 0, 2), HENGE_ALIVE);
    cr_assert_eq(packets_of(cluster, MESSAGE_TREE), 0);
    cluster_inject(cluster, 0, 1, message, bytes);
    cluster_run(cluster, 100 * NS_PER_MS);
    cr_assert_gt(packets_of(cluster, MESSAGE_TREE), 0, "the whole one is valid");
    cluster_destroy(cluster);
}
