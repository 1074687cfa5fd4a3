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
/* Runs a scenario whose outcome depends on a race in a new cluster for each of several seeds. */
void repeat(void (*scenario)(void), unsigned seeds);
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
/* Notes the members for `restart`. A crash and a leave do that too. */
void remember_members(int host);
void crash(unsigned set);
void leave(unsigned set);
/* Replaces h1 to h3 with h4 to h6, and those with h7 to h9, one at a time. */
void deploy_twice(void);
/* Separates these hosts from all others. 0 heals the partition. */
void partition(unsigned far_side);
/* Cuts the links between two sets of hosts, in place of any earlier cut. */
void cut(unsigned left, unsigned right);
void suspend(int host);
void resume(int host);

unsigned running(void);
unsigned with_majority(void);
/* The members of the current ring of this host. */
unsigned ring_on(int host);
/* The dead members that this host lists, and those of them that count as owners. */
unsigned down_on(int host);
unsigned missing_on(int host);
/* Every host of the set misses exactly these owners. */
void expect_missing(unsigned set, unsigned missing);
/* Exactly these hosts have a majority, at every moment of the next `ms`. */
void expect_majority_for(uint64_t ms, unsigned set);
bool has_logged(int host, const char *text);

#endif
