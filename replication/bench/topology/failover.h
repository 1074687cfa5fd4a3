/* replication/bench/topology/failover.h - the parts of `henge bench failover`.
 *
 *     failover.c         the command line, the faults and the measurements
 *     failover_member.c  a member that replicates writes as henge/primary.h describes
 *
 * The victim is a separate process. The other members share the measuring process, whose main
 * thread polls them. */
#ifndef REPLICATION_BENCH_TOPOLOGY_FAILOVER_H
#define REPLICATION_BENCH_TOPOLOGY_FAILOVER_H

#include "henge/henge.h"

/* The payload of every request. */
struct write {
    uint64_t hash;
    uint64_t token; /* the fencing token from a primary to a replica; 0 from a client */
};

struct member {
    struct henge_reader *reader;
    struct henge_messenger *messenger;
    struct henge_topology *topology; /* NULL in gossip mode, where it acknowledges every write */

    /* As a primary, of the latest write. */
    struct henge_quorum quorum;
    uint64_t first_replica_id; /* requests with a lower ID belong to earlier writes */
    uint64_t client_id;        /* 0: none is in progress */

    /* As a client. */
    uint64_t write_id; /* 0: none is in flight */
    uint32_t write_slot;
    uint64_t acknowledged;
};

[[noreturn]] void failover_abort(const char *message);

/* Exits with this message unless the condition holds. */
static inline void require(bool holds, const char *message) {
    if (!holds) {
        failover_abort(message);
    }
}

/* Without a `store_path`, the member has no topology. */
void member_open(struct member *member, struct henge_node *node, const char *store_path,
                 uint32_t members);
void member_poll(struct member *member);
/* Sends a write to this slot, unless one is in flight there. One to another slot is cancelled. */
void member_write(struct member *member, uint32_t slot, uint64_t hash);
void member_cancel_write(struct member *member);

#endif
