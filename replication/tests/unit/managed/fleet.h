/* replication/tests/unit/managed/fleet.h - a cluster under a managed topology, with real nodes and
 * data_dirs in simulated time.
 *
 * Each member stores the versions of some keys, and uses only the public API to write them and to
 * move them. */
#ifndef REPLICATION_TESTS_UNIT_MANAGED_FLEET_H
#define REPLICATION_TESTS_UNIT_MANAGED_FLEET_H

#include "henge/henge.h"
#include "replication/lib/simulation/store.h"

enum { FLEET_MEMBERS = 6, FLEET_KEYS = 96, FLEET_FETCHES = 16, FLEET_KEEP_MS = 3000 };
enum { FLEET_LOG_BYTES = 1 << 18, FLEET_RECORD_BYTES = 1 << 16, FLEET_PATH_BYTES = 128 };

struct fleet_counts {
    uint32_t full_fetches, missed_fetches, cancelled, drained;
    uint32_t keys_copied, keys_deleted;
};

struct fleet_member {
    struct fleet *fleet;
    char name[8];
    char data_dir[FLEET_PATH_BYTES];
    struct henge_node *node; /* NULL: it is not running */
    struct henge_reader *reader;
    struct henge_topology *topology;
    uint64_t next_ns;
    bool has_other_store; /* its topology.store names a key that does not exist */
    bool has_no_store;    /* for the next start */

    uint64_t versions[FLEET_KEYS]; /* epoch << 32 | counter; 0: not stored */
    uint64_t tokens[FLEET_KEYS];   /* according to GAINED and LOST; 0: it is not the primary */
    struct henge_topology_event fetches[FLEET_FETCHES]; /* id 0: unused */
    struct henge_topology_event change_ended;
    struct fleet_counts counts;
    uint32_t fetches_left; /* before it stops fetching */
};

struct fleet {
    struct henge_config config;
    struct henge_topology_options options; /* for the next start */
    struct henge_runtime *runtime;
    char directory[FLEET_PATH_BYTES / 2];
    uint64_t now_ns;
    uint32_t counter;
    uint32_t no_memory_results;
    uint64_t hashes[FLEET_KEYS], acknowledged[FLEET_KEYS];
    struct fleet_member members[FLEET_MEMBERS];

    bool is_store_down;
    struct simstore store;

    size_t log_bytes;
    char log[FLEET_LOG_BYTES];
};

/* No member runs yet. `allocator` may be NULL. */
struct fleet *fleet_create(uint64_t seed, const struct henge_allocator *allocator);
/* Starts `count` members, initializes the topology, and writes every key. */
struct fleet *fleet_settled(uint32_t count);
/* The same for a fleet that has been created and configured. Returns it. */
struct fleet *fleet_form(struct fleet *fleet, uint32_t count);
void fleet_destroy(struct fleet *fleet);

/* The two halves of fleet_start. */
void fleet_start_node(struct fleet *fleet, uint32_t index, bool joins);
enum henge_status fleet_start_topology(struct fleet *fleet, uint32_t index,
                                       char reason[HENGE_REASON_BYTES]);
void fleet_start(struct fleet *fleet, uint32_t index);
void fleet_join(struct fleet *fleet, uint32_t index);
/* The others see a crash. */
void fleet_kill(struct fleet *fleet, uint32_t index);
/* Erases the keys and the data_dir of a member that is not running. */
void fleet_wipe(struct fleet *fleet, uint32_t index);
const char *fleet_file(const struct fleet *fleet, uint32_t index);

/* Polls a member only when its descriptor or its deadline says so. */
void fleet_run(struct fleet *fleet, uint32_t ms);
#define FLEET_AWAIT(fleet, condition)                                                              \
    for (uint32_t waited = 0; !(condition); waited++) {                                            \
        cr_assert(waited < 3000, "still false: %s\n%s", #condition, fleet_log_tail(fleet));        \
        fleet_run(fleet, 50);                                                                      \
    }
/* Runs until all running members are ready in one settled epoch with this many members. */
void fleet_settle(struct fleet *fleet, uint32_t members);
/* Requests a change on a member, and returns its result. */
enum henge_status fleet_change(struct fleet *fleet, uint32_t index, enum henge_change_kind kind,
                               const char *name, const char *new_name);

struct henge_topology_status fleet_status(struct fleet *fleet, uint32_t index);
/* What member `index` knows about member `other`. The name is NULL if it is not in the roster. */
struct henge_roster_member fleet_roster(struct fleet *fleet, uint32_t index, uint32_t other);
/* The sum over all members, which are then reset. */
struct fleet_counts fleet_take_counts(struct fleet *fleet);
/* The swap that wrote the stored record. Its record_bytes is 0 if the store is empty. */
struct simstore_swap fleet_stored(const struct fleet *fleet);
const char *fleet_log_tail(const struct fleet *fleet);

/* Writes every `step`th key through its primary. Returns how many writes were acknowledged. */
uint32_t fleet_write(struct fleet *fleet, uint32_t step);
/* Returns for how many of its keys the member would admit a request of their primary. */
uint32_t fleet_admitted(struct fleet *fleet, uint32_t index);
/* Waits for the deletions. Each key must then be on exactly its owners, in the acknowledged
 * version, and the GAINED and LOST events must add up to the view. */
void fleet_expect_in_place(struct fleet *fleet);

#endif
