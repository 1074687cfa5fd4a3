/* extensions.h - what the replica layer needs beyond henge/topology.h. Call these
 * on the thread that polls the topology. */
#ifndef REPLICATION_LIB_TOPOLOGY_MEMBER_EXTENSIONS_H
#define REPLICATION_LIB_TOPOLOGY_MEMBER_EXTENSIONS_H

#include "henge/members.h"
#include "henge/topology.h"
#include "replication/lib/topology/coordinator/expiry_stance.h"

/* replication/lib/replica/network/peers.c describes the value. */
#define REPLICA_METADATA_KEY "henge.replica"
#define REPLICA_ALLOWS_EXPIRY "e"
#define REPLICA_WANTS_EXPIRY "E"
#define REPLICA_IS_OPEN "r"

/* Any thread. */
enum expiry_stance member_expiry_stance(const struct henge_member *member);

/* The value is "ID PARTITIONS_MAX". A member that uses henge_ring_hash has no such pair. */
#define KEY_HASH_METADATA_KEY "henge.hash"

struct key_hash {
    uint32_t id, partitions_max; /* as in struct henge_replica_options */
};

/* henge_topology_create, for a replica that hashes its keys this way. The member takes no part in a
 * topology that has no ranges for it before topology_describe_records. If the runtime has threads,
 * the poll neither plans nor waits for the disk. */
enum henge_status topology_create_with_hash(struct henge_node *node,
                                            const struct henge_topology_options *options,
                                            struct key_hash hash,
                                            struct henge_topology **topology_out, char *reason_out,
                                            size_t reason_bytes);
/* Returns true, with an explanation, if the last poll found a record with another key hash. */
bool topology_has_other_hash(const struct henge_topology *topology,
                             char reason_out[HENGE_REASON_BYTES]);

/* The records that the storages had before they were replicated. See existing.c. */
struct existing_records {
    uint64_t ring; /* the fingerprint of the ring to which `balance` refers */
    uint32_t replicas;
    uint64_t contents; /* a digest of the keys, versions and values; 0: none */
    uint64_t balance;  /* adds up to 0 over all members if each record is on exactly its owners */
    uint64_t asked_ns, recheck_ns; /* for the topology's use */
    bool is_empty;                 /* a scan has found no record */
    bool has_strays;               /* it has found one that the member does not own */
    bool is_in_use;                /* the application serves in gossip mode */
    /* It has a gossip mode, so a joiner's records are copies that were left over from that. */
    bool may_be_leftovers;
};

/* Returns true, and sets `ring` and `replicas`, if the topology is waiting for a description. */
bool topology_asks_for_records(const struct henge_topology *topology,
                               struct existing_records *question_out);
void topology_describe_records(struct henge_topology *topology, struct existing_records records);
/* Returns true, with an explanation, if the member must not join because it would lose them. */
bool topology_rejects_records(const struct henge_topology *topology,
                              char reason_out[HENGE_REASON_BYTES]);

/* Returns whether that member of the roster is in the current ring, as a joiner can be. */
bool topology_is_owner_at(struct henge_topology *topology, size_t index);

struct topology_disk {
    uint64_t disk_id, refill_epoch; /* as in the status */
    uint64_t epoch;                 /* of the last poll; the status and roster may be newer */
    bool is_accepted;               /* the topology has nothing more to ask about its records */
};

/* Unlike henge_topology_status, this is O(1). */
struct topology_disk topology_disk_of(const struct henge_topology *topology);
/* Returns true while data_dir does not have that disk_id yet. Act on neither it nor any event until
 * a later poll. */
bool topology_is_saving_identity(const struct henge_topology *topology);

/* Each process that uses a data_dir records a new run there before it admits a request. */
struct topology_runs {
    uint64_t current;
    uint64_t previous; /* 0: the disk is new, or is an imported backup */
};

struct topology_runs topology_runs_of(const struct henge_topology *topology);

/* Sets how many bytes a running fetch has received. It affects only the reported progress. */
void topology_count_bytes(struct henge_topology *topology, uint64_t id, uint64_t bytes);

/* Withdraws the member's report permanently, so that a coordinator marks it down immediately. The
 * member keeps following the epochs and voting. */
void topology_withdraw(struct henge_topology *topology);

#endif
