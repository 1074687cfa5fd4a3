/* tests/unit/transfers/cache.h - a cache with is_expendable, on whole nodes in simulated time.
 *
 * Clients set, delete and read keys through the members that have stayed on side 0 of the network.
 * Two things are judged throughout:
 *
 * - A read returns a miss, or a value that no acknowledged set or delete has replaced.
 * - Only a member that the test has named is emptied. */
#ifndef TESTS_UNIT_TRANSFERS_CACHE_H
#define TESTS_UNIT_TRANSFERS_CACHE_H

#include "tools/sim/fleet/engine.h"

enum { CACHE_MEMBERS = 24, CACHE_KEYS = 200, CACHE_KEEP_S = 10 };

struct cache_shape {
    uint64_t seed;
    uint32_t members, replicas;
    bool has_storage_policy, has_disks;
    uint32_t plain; /* a bit for each member that lacks the option */
};

struct cache_member {
    struct machine machine;
    struct engine engine;
    struct row rows[CACHE_KEYS];
    bool may_be_emptied; /* the test sets it, and cache_settle clears it */
    uint32_t emptied;    /* how often it has been */
};

struct cache {
    struct cache_shape shape; /* `plain` may change */
    struct fleet fleet;
    struct random random;
    struct cache_member members[CACHE_MEMBERS];
    uint32_t members_count;
    bool are_clients_paused;
    uint32_t hits;     /* reads that have returned a value */
    char log[1 << 16]; /* until it is full; $CACHE_LOG prints it */
};

extern struct cache cache;

/* Starts the members, and stores every key. */
void cache_begin(struct cache_shape shape);
void cache_end();
void cache_run(uint32_t ms);

/* Starts a new member on the side of the seed. */
struct cache_member *cache_add(const struct cache_member *seed);
/* `seed` may be null. The keys survive only on a disk. */
void cache_restart(struct cache_member *member, const struct cache_member *seed);
void cache_crash(struct cache_member *member);
void cache_drain(struct cache_member *member);
void cache_lose_disk(struct cache_member *member);

/* Runs until the members of side 0 are its only owners, and have their ranges. */
void cache_await_owners();
/* Also waits for the handoffs, drops the tombstones, and reads every copy. Any member that is still
 * away then has keys that nothing would delete. */
void cache_settle();
void cache_set_all();
/* Returns how many keys have a value. */
uint32_t cache_count_values();

static inline bool cache_is_running(const struct cache_member *member) {
    return member->machine.state == MACHINE_RUNNING;
}

#endif
