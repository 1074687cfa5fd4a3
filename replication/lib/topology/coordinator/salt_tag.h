/* replication/lib/topology/coordinator/salt_tag.h - records the ring salt in a cluster's ID. Any
 * thread.
 *
 * A record's rings are built with each node's own salt, so another salt gives every key other
 * owners. The ID is the one field that coordinators of every release preserve:
 *
 *     16 bits label | 28 bits random | 16 bits hash of the salt | 0xe
 *
 * The IDs of 0.2.0 are odd and have no such hash. replication/lib/topology/member/placement.c
 * covers those. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_SALT_TAG_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_SALT_TAG_H

#include "base/hash.h"
#include "ring/ring.h"

enum { SALT_TAG_MASK = 0xfffff, SALT_TAG_MARKER_MASK = 0xf, SALT_TAG_MARKER = 0xe };

static inline uint64_t salt_tag_apply(uint64_t cluster_id, const uint8_t salt[16]) {
    const uint64_t rest = cluster_id & ~(uint64_t)SALT_TAG_MASK;
    const uint64_t hash = hash64_pair(rest, ring_rules_hash(salt, RING_ALGORITHM));
    return rest | (hash & (SALT_TAG_MASK - SALT_TAG_MARKER_MASK)) | SALT_TAG_MARKER;
}

static inline bool salt_tag_exists(uint64_t cluster_id) {
    return (cluster_id & SALT_TAG_MARKER_MASK) == SALT_TAG_MARKER;
}

static inline bool salt_tag_contradicts(uint64_t cluster_id, const uint8_t salt[16]) {
    return salt_tag_exists(cluster_id) && salt_tag_apply(cluster_id, salt) != cluster_id;
}

#endif
