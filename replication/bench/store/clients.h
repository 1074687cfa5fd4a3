/* replication/bench/store/clients.h - the load, and the check of every result.
 *
 * Large keys provide the volume of data. Each partition also has a small key, which takes most of
 * the writes, so that the load is as light compared with the budget for copying as in a real
 * cluster.
 *
 * A key has one operation at a time, which is retried until it succeeds. So a read must return the
 * last acknowledged write, or one whose outcome was in doubt. */
#ifndef REPLICATION_BENCH_STORE_CLIENTS_H
#define REPLICATION_BENCH_STORE_CLIENTS_H

#include "base/list.h"
#include "replication/bench/store/cluster.h"

/* A key counts as unavailable after this long, which is the default timeout of an operation. */
#define UNAVAILABLE_NS (10 * NS_PER_S)

struct key {
    struct clients *clients;
    struct list_link link; /* in a list of struct clients, while it has an operation */
    uint64_t id, hash;
    uint32_t value_bytes;
    uint32_t writes;       /* attempted so far. A value holds the number of its write; 0: absent */
    uint32_t acknowledged; /* the number of the last such write */
    uint32_t *doubts, doubts_count;
    enum henge_operation_kind kind, probe_kind;
    bool needs_probe, is_probing, is_deleted, is_unavailable;
    struct member *gateway; /* of the attempt in flight */
    uint64_t retry_ns;
    uint64_t since_ns; /* when the operation began, or two owners were last down; 0: not begun */
};

/* The scenarios reset these. */
struct client_counts {
    uint64_t done, latency_ns; /* the sum */
    uint64_t failed, last_failure_ns;
    uint64_t unavailable;       /* operations that exceeded UNAVAILABLE_NS with a quorum */
    uint64_t longest_outage_ns; /* of an operation, not counting the time without a quorum */
};

struct clients {
    struct cluster *cluster;
    struct key *keys;
    uint32_t keys_count, large_count; /* the large keys come first */
    uint64_t rate;                    /* operations per second */
    uint32_t gateways;
    uint32_t in_flight_max;
    uint32_t probes; /* that have not succeeded yet */
    struct client_counts counts;
    uint64_t writes_acknowledged, wrong_reads;

    struct list_link waiting, retrying, in_flight;
    uint32_t in_flight_count;
    uint64_t credit, exits_seen, audit_ns;
    uint8_t *value;
};

/* It has no keys at first. */
void clients_init(struct clients *clients, struct cluster *cluster);
/* `partitions` is a power of two. */
void clients_create_keys(struct clients *clients, uint32_t partitions);
/* Destroy the cluster first. */
void clients_deinit(struct clients *clients);
/* Call it before each tick. */
void clients_step(struct clients *clients);
/* Requests an operation on the key, after the one in flight. A deleted key stays deleted, so a put
 * becomes a get. */
void clients_probe(struct clients *clients, struct key *key, enum henge_operation_kind kind);
/* Probes the keys from index `first` on. */
void clients_probe_from(struct clients *clients, uint32_t first, enum henge_operation_kind kind);

#endif
