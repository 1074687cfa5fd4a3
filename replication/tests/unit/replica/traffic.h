/* replication/tests/unit/replica/traffic.h - open-loop clients for the members of
 * replication/tests/support/replicas.h.
 *
 * A client submits at a fixed rate, whatever the cluster does. Every test that uses one also checks
 * that each operation completes once and within its timeout, that a rejection has the documented
 * meaning, and that no member exceeds its memory limit. */
#ifndef REPLICATION_TESTS_UNIT_REPLICA_TRAFFIC_H
#define REPLICATION_TESTS_UNIT_REPLICA_TRAFFIC_H

#include "replication/tests/support/replicas.h"

enum { KIB = 1 << 10, MIB = 1 << 20, LEAST_MEMORY_BYTES = 16 * MIB, LATENCY_BUCKETS = 1024 };

struct counts {
    uint32_t offered; /* a retry is not offered again */
    uint32_t done, not_executed, in_doubt;
    uint32_t cancelled;  /* whatever their outcome, because the client has stopped waiting */
    uint32_t full, busy; /* rejected by henge_shard_submit */
    uint64_t result_bytes;
    uint32_t latencies[LATENCY_BUCKETS]; /* of those that are done, in steps of 10 ms */
};

struct client {
    uint32_t member;          /* it submits to this member's first shard */
    uint32_t primary;         /* of its keys, when the cluster was formed */
    uint32_t keys;            /* how many of them it uses in turn; 0: all */
    const uint32_t *key_list; /* if not NULL, it uses `keys` of these instead */
    enum henge_operation_kind kind;
    uint32_t value_bytes;
    uint32_t per_s;
    uint32_t timeouts_ms[4]; /* used in turn, up to the first 0 */
    uint32_t delay_ms_max;
    uint32_t patience_ms; /* if not 0, it cancels an operation after this long */
    uint32_t retries;     /* of an operation that has failed or was cancelled */

    struct counts counts;
    uint32_t submitted, in_flight;
};

/* Forms a cluster in which member i is in zone i % 3, and has one shard. */
void traffic_form(uint32_t members);
/* The same, with these numbers of shards. 0 stands for 1. */
void traffic_form_with_shards(uint32_t members, const uint32_t shards[REPLICAS_MEMBERS]);
/* Use it as the suite's `fini`. */
void traffic_end(void);
/* Returns the index-th key that had this primary when the cluster was formed. */
const uint32_t *traffic_key(uint32_t primary, uint32_t index);
/* Stores values of this size under the primary's first keys. */
void traffic_fill(uint32_t primary, uint32_t keys, uint32_t value_bytes);
/* Sets the speed of every member's disk. See struct table. */
void traffic_set_disks(uint32_t sync_ms, uint32_t bytes_per_ms);

/* The client runs from now on. The result is valid until the test ends. */
struct client *traffic_add(struct client client);
/* Submits this many of the client's operations immediately. */
void traffic_burst(struct client *client, uint32_t count);
void traffic_run(uint32_t ms);
/* Clears the counts of all clients, and runs. Returns the sum of their counts. */
struct counts traffic_measure(uint32_t ms);
#define TRAFFIC_AWAIT(condition)                                                                   \
    for (uint32_t waited = 0; !(condition); waited++) {                                            \
        replicas_require(waited < 12000, #condition);                                              \
        traffic_run(10);                                                                           \
    }
/* Runs until the client has no operation in flight. */
void traffic_await(const struct client *client);

uint32_t counts_failed(const struct counts *counts);
uint32_t counts_p99_ms(const struct counts *counts);
/* Describes them for an assertion's message. The result is valid until the next call. */
const char *counts_text(const struct counts *counts);

#endif
