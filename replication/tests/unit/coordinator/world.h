/* replication/tests/unit/coordinator/world.h - real coordinators among model members, with a model
 * store.
 *
 * Members are named "a", "b" and so on, and tests refer to them by that letter. Gossip is instant
 * within a side of a partition. Every epoch that the store commits is checked (invariants.c). */
#ifndef REPLICATION_TESTS_UNIT_COORDINATOR_WORLD_H
#define REPLICATION_TESTS_UNIT_COORDINATOR_WORLD_H

#include "base/random.h"
#include "core/managed/record/fault_report.h"
#include "core/managed/record/space_report.h"
#include "replication/lib/simulation/store.h"
#include "replication/lib/topology/coordinator/interface.h"
#include <criterion/criterion.h>

enum { NODES_MAX = 10, EPOCHS_MAX = 2048, VNODES = 4, OUT_AFTER_MS = 20000 };

struct epoch {
    uint8_t *bytes;
    size_t size;
    struct topology_record record;
};

struct node {
    char name[2];
    /* Tests may change these at any time. */
    const char *zone;
    uint16_t weight;
    enum henge_ring_state ring_state;
    uint8_t side;
    bool is_stalled; /* answers gossip, but its application does not poll */
    bool is_deaf;    /* receives no records by gossip */
    bool is_unaware; /* its failure detector has not noticed any failure yet */
    bool is_slow;    /* finishes no fetch for a change */
    bool is_behind;  /* does not finish catching up */
    bool is_suspect, is_confirmed;
    char faults[FAULT_REPORT_BYTES];
    char space[SPACE_REPORT_BYTES]; /* "": none */
    char sees_dead; /* a member that it considers dead, even if it is reachable; or 0 */
    enum henge_status store_error; /* the result of its every store operation, unless HENGE_OK */

    bool is_listed, is_running;
    struct coordinator *coordinator;
    const struct epoch *held;
    struct topology_report report;
    char report_text[TOPOLOGY_REPORT_BYTES];
    uint64_t arrived_ever; /* the last change_epoch that it has reported in any run */
    const struct henge_store_request *request;
    uint64_t result_ms;
    char store_reason[HENGE_REASON_BYTES];
};

struct store_faults {
    enum henge_status swap_error; /* the result of every swap, unless HENGE_OK */
    /* Percentages of swaps that time out after landing, and before landing later. */
    uint32_t lands_unconfirmed, lands_late;
};

struct world {
    struct memory memory;
    struct random random;
    uint64_t now_ms, peers_hash, peers_version;
    uint32_t init_members, replicas;
    bool reuses_names;
    const char *label;
    struct henge_ring *ring; /* of gossip mode */
    const void *installed;
    size_t installed_bytes;
    uint64_t installed_version;
    struct node nodes[NODES_MAX];
    struct simstore simstore;
    struct store_faults store;
    uint64_t store_requests;
    struct epoch epochs[EPOCHS_MAX]; /* in the order of their commits */
    uint32_t epochs_count;

    bool has_change_ended;
    enum henge_status change_status;
    char reason[HENGE_REASON_BYTES];
};

extern struct world world;

/* Starts the first `count` members in gossip mode. */
void world_begin(uint32_t count, uint64_t seed);
/* The same, and runs until they have initialized themselves. */
void world_begin_managed(uint32_t count, uint64_t seed);
/* The same, with the members in three zones in turn. */
void world_begin_zoned(uint32_t count, uint64_t seed, uint32_t replicas);
/* Checks that no memory has leaked. */
void world_end(void);
void world_run(uint64_t duration_ms);
/* Runs until the running members are up and hold the last epoch, and no change is pending. */
void world_settle(void);

struct node *node_of(char letter);
void node_start(char letter); /* as a new run, even if it is running */
void node_kill(char letter);
void node_wipe(char letter); /* kills it too */
void set_slow(const char *letters, bool is_slow);
void report_space(const char *letters, uint64_t spare_gib, uint64_t stored_gib);

/* The last committed record, and an entry of its roster or NULL. */
const struct topology_record *latest(void);
const struct topology_member *entry(char letter);

/* Each word of `text` is a change: "drain:b", "weight:b:2", "replace:b:f", "abort" and so on. */
enum henge_status change_begin(char letter, const char *text, uint64_t if_epoch);
enum henge_status change_wait(void);
enum henge_status change(char letter, const char *text);
enum henge_status plan(char letter, const char *text, struct henge_topology_plan *plan_out);

#define expect_text(text, part) cr_assert(strstr(text, part) != NULL, "the text is \"%s\"", text)

/* model_store.c */
void store_serve(const struct henge_store_request *request, struct henge_store_result *result_out);
void store_land_late(void);
/* The revision stays the same. */
void store_restore_first_epoch(void);
/* Stores the edits that a test has made to latest(). Every member must then be restarted. */
void store_rewrite_last_epoch(void);

/* invariants.c; `before` is the record that `after` has replaced, or NULL. */
void invariants_check(const struct topology_record *before, const struct topology_record *after);

#endif
