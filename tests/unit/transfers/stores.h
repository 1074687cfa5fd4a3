/* tests/unit/transfers/stores.h - stores without data on the hosts of tests/support/hosts.h. Their
 * fetches arrive immediately, and the tests look at the events. */
#ifndef TESTS_UNIT_TRANSFERS_STORES_H
#define TESTS_UNIT_TRANSFERS_STORES_H

#include "tests/support/hosts.h"

enum { STORES_PER_HOST = 2, STORES_KEEP_MS = 2000, STORES_LIMIT_S = 300 };

struct model_store {
    struct henge_transfers *transfers; /* NULL: not open */
    uint64_t due_ns;
    bool is_stuck; /* its fetches never arrive */
    bool is_hung;  /* it does not poll */
    bool is_drained;
    bool awaits_dead_sources;  /* fetches with a source that is down never arrive */
    bool follows_contract;     /* the same, unless enough other sources are complete */
    bool avoids_host_0;        /* fetches that list only h0 never arrive */
    bool serves_only_complete; /* other fetches that list only this store never arrive */
    uint32_t fetches, deletes, sources_down_max;
    uint32_t discards, fetches_before_discard; /* a discard is a DELETE of all keys */
    uint64_t sources_seen;                     /* a bit for each host that a FETCH has listed */
};

extern struct model_store stores[HOSTS_MAX][STORES_PER_HOST];
extern struct henge_transfers_options stores_options; /* for the next stores_open */

/* Whether stores_open initializes the store with this index, which it does the first time. */
extern bool stores_initializes[STORES_PER_HOST];

/* Configures the hosts, each with a data_dir. None is started. */
void stores_begin(uint32_t replicas);
void stores_end(void);
/* Starts the host, joins it to `seed` unless that is negative, and opens its first store. */
void stores_start(int host, int seed);
/* Starts hosts 0 to count - 1, and runs until they have settled and deleted. */
void stores_start_all(int count);
void stores_open(int host, int index, const char *name);
void stores_stop(int host);
void stores_run(uint64_t ms);
/* Runs until no store waits, and then long enough for the deletes. */
void stores_settle(void);
void stores_reset_counts(void);
/* Returns the share of the host's ranges that are complete, by sampling. */
double stores_complete_share(int host);
/* Returns the path of the host's only state file. */
const char *stores_state_file(int host);
/* Removes the files of a stopped host. */
void stores_wipe(int host);
/* Copies them between sets, such as "old-". The host uses the set "". */
void stores_copy_files(int host, const char *from, const char *to);

#endif
