/* tests/unit/hosts/operator.h - maintains and breaks a cluster of tests/support/hosts.h, and checks
 * its lists of owners through the public API. A set of hosts has one bit for each. */
#ifndef TESTS_UNIT_HOSTS_OPERATOR_H
#define TESTS_UNIT_HOSTS_OPERATOR_H

#include "tests/support/hosts.h"

#define HOST(number) (1U << (number))
#define HOSTS(first, last) ((2U << (last)) - (1U << (first)))
#define SECOND UINT64_C(1000)
#define MINUTE (60 * SECOND)

void operator_begin(void);
void operator_end(void);
/* Sets an option for the next start of these hosts. */
void configure(unsigned set, const char *key, const char *value);
void use_data_dirs(void);
/* The path of a host's file in its data_dir. It is valid until the next call. */
const char *path_of(int host, const char *suffix);

void run(uint64_t ms);
/* Long enough to detect a failure, to confirm a list and to compare it. */
void settle(void);

/* Starts each host, and lets it join through `seed`. */
void start(unsigned set, int seed);
/* Like start, but each host first restores the members that it knew when it stopped, as henged
 * does. */
void restart(unsigned set, int seed);
/* Starts a new cluster, and waits until it has confirmed its list. */
void form(unsigned set);
void join(int host, int seed);
void crash(unsigned set);
void leave(unsigned set);
/* Replaces h1 to h3 with h4 to h6, and those with h7 to h9, one at a time. */
void deploy_twice(void);
/* Separates these hosts from all others. 0 heals the partition. */
void partition(unsigned far_side);
void suspend(int host);
void resume(int host);

unsigned running(void);
unsigned with_majority(void);
/* The dead members that this host lists, and those of them that count as owners. */
unsigned down_on(int host);
unsigned missing_on(int host);
/* Every host of the set misses exactly these owners. */
void expect_missing(unsigned set, unsigned missing);
bool has_logged(int host, const char *text);

#endif
