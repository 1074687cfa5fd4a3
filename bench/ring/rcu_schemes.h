/* bench/ring/rcu_schemes.h - the ways that rcu.c compares to look up keys in a ring that another
 * thread replaces.
 *
 * henge's writer is a real node that changes its weight. The others are what an engine would write
 * instead: a binary search over the same tokens, under liburcu, ck_epoch or a read-write lock.
 * Their writer only copies the tokens, which is the least that a join would cost. */
#ifndef BENCH_RING_RCU_SCHEMES_H
#define BENCH_RING_RCU_SCHEMES_H

#include "bench/ring/route_node.h"
#include <ck_epoch.h>

/* The state of one reading thread. It must outlive the schemes. */
struct rcu_reader {
    ck_epoch_record_t record;
    struct henge_reader *reader;
};

struct rcu_scheme {
    const char *name;
    /* Enters a critical section, finds an owner that is up, and copies its address. */
    void (*resolve)(struct rcu_reader *reader, uint64_t hash, struct henge_address *address_out);
    /* Publishes a new ring, and reclaims the old one. One thread only. */
    void (*replace)(void);
};

enum { RCU_SCHEMES_MAX = 4 };
/* henge comes first. liburcu is included if it was installed. */
extern const struct rcu_scheme rcu_schemes[];
extern const size_t rcu_schemes_count;

/* Returns false on failure. Close them in either case. */
bool rcu_schemes_open(size_t members);
void rcu_schemes_close(void);

/* The reading thread calls these. They abort on failure. */
void rcu_reader_register(struct rcu_reader *reader);
void rcu_reader_unregister(struct rcu_reader *reader);

#endif
