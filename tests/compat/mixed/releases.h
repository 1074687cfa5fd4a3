/* tests/compat/mixed/releases.h - a fleet whose hosts run this build or the
 * library that $RELEASED_LIBRARY names. A set of hosts has one bit for each. One thread. */
#ifndef TESTS_COMPAT_MIXED_RELEASES_H
#define TESTS_COMPAT_MIXED_RELEASES_H

#include <stdint.h>

#define HOST(number) (1U << (number))
#define HOSTS(first, last) ((2U << (last)) - (1U << (first)))
#define SECOND UINT64_C(1000)
#define MINUTE (60 * SECOND)

/* The hosts of `upgraded` run this build. Every host has a data_dir. */
void mixed_begin(unsigned upgraded, uint64_t seed);
void mixed_end(void);
/* Sets an option for every later start. The strings must stay valid. */
void mixed_set(const char *key, const char *value);
/* Every host that starts later runs a quorum store without data, which the first initializes. */
void mixed_use_stores(void);
/* The fetches of exactly these hosts do not arrive. Those that have begun never do. */
void mixed_stall_fetches(unsigned set);
/* These hosts run this build from their next start. */
void mixed_upgrade(unsigned set);
void mixed_run(uint64_t ms);

/* Starts each host, and lets it join through `seed`. */
void mixed_start(unsigned set, int seed);
void mixed_join(int host, int seed);
void mixed_crash(unsigned set);
/* Hosts reach each other only on the same side. All start on side 0. */
void mixed_move(unsigned set, int side);

unsigned mixed_with_majority(void);
/* The hosts on which any range is settled. */
unsigned mixed_with_settled_range(void);
/* The members of this host's current ring. */
unsigned mixed_ring_on(int host);
unsigned mixed_next_ring_on(int host);
/* Every host of the set misses exactly these owners. */
void mixed_expect_missing(unsigned set, unsigned missing);

#endif
