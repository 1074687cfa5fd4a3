/* tests/unit/copier/engines.h - small engines with a copier, on the hosts of tests/support/hosts.h.
 *
 * An engine is an array with the version of each key. The keys are in the order of their hashes,
 * and a cursor is an index. */
#ifndef TESTS_UNIT_COPIER_ENGINES_H
#define TESTS_UNIT_COPIER_ENGINES_H

#include "base/random.h"
#include "tests/support/hosts.h"

enum { KEYS = 2000, KEYS_PER_PAGE = 50, RECORD_BYTES = 1024 };

struct engine {
    struct henge_transfers *transfers; /* nullptr: it does not run */
    struct henge_copier *copier;
    struct henge_reader *reader;
    uint32_t versions[KEYS];    /* 0: it has no record */
    struct henge_task *pending; /* taken, but not carried out yet */
    bool is_hung, is_drained, is_dropping;
    uint32_t scans, drops, merges; /* scans and drops that have begun, and pages */
    uint32_t foreign_records;      /* that were outside the ranges of their MERGE */
};

extern struct engine engines[HOSTS_MAX];
extern struct henge_transfers_options engines_transfers;
extern struct henge_copier_options engines_options;
/* The chances that a task is delayed, and that it fails. */
extern uint32_t engines_delay_percent, engines_failure_percent;
extern struct random engines_random;

void engines_begin(uint64_t seed, uint32_t replicas);
void engines_end(void);
/* Starts the host, and joins it to the first other one that runs. */
void engine_start(int host);
void engine_stop(int host);
/* Starts hosts 0 to count - 1, writes every key, and resets the counts. */
void engines_fill(int count);
void engines_set_rate(int host, const char *rate);

/* Stores the next version on all owners and pending owners. */
void engines_write(uint32_t key);
/* Erases the key on its owners, as when they evict it or drop its tombstone. */
void engines_forget(uint32_t key);
void engines_run(uint64_t ms);
/* Runs until each key is on exactly its owners, complete, and with its latest version. */
void engines_settle(void);
bool engines_are_settled(void);

#endif
