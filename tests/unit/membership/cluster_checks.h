/* tests/unit/membership/cluster_checks.h - helpers for the nodes of tests/support/cluster.h.
 * `at` is the index of the observing node, and `subject` that of the member in question. */
#ifndef TESTS_UNIT_MEMBERSHIP_CLUSTER_CHECKS_H
#define TESTS_UNIT_MEMBERSHIP_CLUSTER_CHECKS_H

#include "membership/membership_internal.h"
#include "membership/state/suspicion.h"
#include "tests/support/cluster.h"
#include "tests/support/reports.h"
#include <criterion/criterion.h>

static inline void fail_probe(struct cluster *cluster, uint32_t at, uint32_t subject) {
    struct membership *membership = cluster->nodes[at].membership;
    const struct member *member = cluster_look(cluster, at, subject);
    report_probe_failed(membership, cluster_slot(cluster, at, subject), member_generation(member),
                        member->version, cluster->now_ns);
    cluster->nodes[at].is_dirty = true;
}

static inline uint8_t status_at(const struct cluster *cluster, uint32_t at, uint32_t subject) {
    const struct member *member = cluster_look(cluster, at, subject);
    cr_assert_not_null(member);
    return member->status;
}

static inline uint32_t accusers_at(const struct cluster *cluster, uint32_t at, uint32_t subject) {
    const struct membership *membership = cluster->nodes[at].membership;
    uint32_t id = suspicion_of(&membership->state.suspicions, cluster_slot(cluster, at, subject));
    return id == NO_SLOT ? 0 : membership->state.suspicions.entries[id].reporters_count;
}

/* Counts the nodes, among the first `count`, that have the subject's record with this weight. */
static inline uint32_t reached(const struct cluster *cluster, uint32_t count, uint32_t subject,
                               uint16_t weight) {
    uint32_t nodes = 0;
    for (uint32_t i = 0; i < count; i++) {
        nodes += cluster_look(cluster, i, subject)->record->weight == weight;
    }
    return nodes;
}

#endif
