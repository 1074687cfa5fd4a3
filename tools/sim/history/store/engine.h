/* tools/sim/history/store/engine.h - the storage engine in one simulated process. It moves data as
 * docs/storage-engines.md prescribes, and has no anti-entropy that could hide a mistake.
 *
 * Each write adds a record to its key's row, as one bit, and copies merge by union. So a later
 * write never hides the loss of an earlier one. A delete replaces records with tombstones. The rows
 * are a file in the data directory, and every write is durable once it is accepted. The transfers
 * have their default options. One thread. */
#ifndef TOOLS_SIM_HISTORY_STORE_ENGINE_H
#define TOOLS_SIM_HISTORY_STORE_ENGINE_H

#include "base/random.h"
#include "henge/transfers.h"
#include "tools/sim/history/fleet/fleet.h"

enum { STORE_KEYS = 64, STORE_REPLICAS = 3, STORE_QUORUM = 2, ENGINE_FETCHES_MAX = 8 };

struct row {
    uint64_t records, tombstones;
};

static inline void row_merge(struct row *row, struct row other) {
    row->tombstones |= other.tombstones;
    row->records = (row->records | other.records) & ~row->tombstones;
}

struct engine_options {
    uint64_t seed;
    uint32_t fetch_ms;        /* the longest that one fetch takes */
    uint32_t timeout_percent; /* of its attempts to read a source fail */
    bool declares_quorum;
    bool awaits_majority; /* before it creates its transfers */
    bool opens_early;     /* it creates them before its node joins */
};

/* The engine's only file. */
struct database {
    uint64_t id, version; /* data_id and data_version */
    struct row rows[STORE_KEYS];
};

struct fetch {
    uint64_t id, due_ns;
    bool is_read; /* `rows` are in transit, and arrive at due_ns */
    struct row rows[STORE_KEYS];
};

struct engine {
    struct machine *machine;
    struct engine_options options;
    struct random random;
    struct henge_events *events;
    struct henge_transfers *transfers; /* NULL until it has loaded its data */
    uint64_t due_ns;                   /* of the transfers, or of their creation */
    uint32_t fetches_count;
    struct fetch fetches[ENGINE_FETCHES_MAX];
    uint64_t data_id, version;
    struct row rows[STORE_KEYS];
    uint64_t doomed;   /* the keys that a DELETE has yet to erase, as bits */
    uint64_t erase_ns; /* when the next of them is due */
    uint64_t arrivals, deleted_rows;
    bool is_new; /* it has found no file */
    bool has_joined, is_drained, has_lost_name, is_refused;
    /* Counts down with each row that is deleted. The process hangs when that makes it 0. */
    uint32_t fatal_delete;
    bool is_hung; /* it neither polls nor writes, but its workers still answer reads */
};

/* The callbacks of struct fleet_application. */
struct engine *engine_start(struct machine *machine, const struct engine_options *options);
uint64_t engine_poll(struct machine *machine);
void engine_stop(struct machine *machine);
/* Brings the file up to date, for a snapshot. */
void engine_save(const struct engine *engine);
/* Replaces that file of a stopped machine, and leaves henge's files alone. */
void engine_restore_database(const struct machine *machine, const struct database *database);
struct database engine_database(const struct engine *engine);
/* Stores a change, which no earlier DELETE erases. */
void engine_merge(struct engine *engine, uint32_t key, struct row change);

/* What an operator does to a stopped machine whose disk is a snapshot, or was refused. The first
 * erases the rows, but not henge's files. The second makes the next store start with
 * is_restored. */
void engine_erase_disk(const struct machine *machine);
void engine_vouch_for_disk(const struct machine *machine);

/* Returns the engine that answers `from` for the member in this slot of its view, or NULL. */
struct engine *engine_reach(const struct engine *from, const struct henge_view *view,
                            uint32_t slot);

static inline bool engine_answers(const struct engine *engine) {
    return engine != NULL && engine->transfers != NULL && !engine->has_lost_name &&
           !engine->is_refused;
}

static inline bool engine_is_open(const struct engine *engine) {
    return engine_answers(engine) && engine->has_joined && !engine->is_hung;
}

/* Whether it lets other members fetch. */
static inline bool engine_is_accepted(const struct engine *engine) {
    return engine_answers(engine) &&
           henge_transfers_get_state(engine->transfers) >= HENGE_TRANSFERS_INCOMPLETE;
}

static inline bool engine_serves(const struct engine *engine) {
    return engine_is_accepted(engine) && henge_transfers_sees_majority(engine->transfers);
}

/* The keys are evenly spaced. */
static inline uint64_t key_hash(uint32_t key) {
    return UINT64_MAX / STORE_KEYS * key + 1;
}

static inline bool engine_has(const struct engine *engine, uint32_t key) {
    return henge_transfers_has(engine->transfers, key_hash(key) - 1, key_hash(key));
}

#endif
