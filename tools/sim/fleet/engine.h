/* tools/sim/fleet/engine.h - the model storage engine on one machine of a fleet. It moves data as
 * docs/storage-engines.md prescribes, and has no anti-entropy that could hide a mistake.
 *
 * Each write adds a record to its key's row, as one bit, and copies merge by union. So a later
 * write never hides the loss of an earlier one. A delete replaces records with tombstones. Every
 * write is durable once it is accepted. The engine judges nothing. One thread. */
#ifndef TOOLS_SIM_FLEET_ENGINE_H
#define TOOLS_SIM_FLEET_ENGINE_H

#include "base/random.h"
#include "henge/fetch.h"
#include "tools/sim/fleet/fleet.h"

enum { ENGINE_FETCHES_MAX = 8 /* the default of fetches_max */, ROW_RECORDS_MAX = 64 };

struct row {
    uint64_t records, tombstones;
};

static inline void row_merge(struct row *row, struct row other) {
    row->tombstones |= other.tombstones;
    row->records = (row->records | other.records) & ~row->tombstones;
}

struct keyspace {
    uint32_t count, replicas;
    const uint64_t *hashes; /* ascending */
};

/* The keys of a range, which may wrap around after the last key. */
struct key_run {
    uint32_t first, count;
};

/* Fills `hashes` with evenly spaced keys. */
struct keyspace keyspace_spread(uint64_t *hashes, uint32_t count, uint32_t replicas);
struct key_run keyspace_run(const struct keyspace *keys, const struct henge_transfer_event *event);

struct engine;

struct engine_options {
    const struct keyspace *keys;
    struct row *rows; /* the disk, with one for each key */
    uint64_t seed;

    /* The rest is optional. The numbers may change at any time. */
    uint32_t fetch_ms;        /* the longest wait for a fetch to begin, and for each source */
    uint32_t timeout_percent; /* of its attempts to read a source fail */
    uint32_t erase_ms;        /* for each key of a DELETE, while the engine keeps working */
    bool is_naive;            /* it reads all sources, and ignores sources_down */
    bool skips_verification;  /* of the transfers' invariants after each poll */
    /* Whether a source that the network reaches accepts the request. */
    bool (*may_read)(const struct engine *engine, const struct engine *source);
    /* These let a judge watch. The first is called before the event is carried out. */
    void (*on_event)(struct engine *engine, const struct henge_transfer_event *event);
    void (*on_read)(struct engine *engine, const struct engine *source,
                    const struct henge_transfer_event *event);
};

struct fetch {
    struct henge_fetch sources;
    uint64_t due_ns;
    struct row *page; /* what a source has sent, which arrives at due_ns; or null */
    bool is_paused;   /* it starts over with the current sources then */
};

struct engine {
    struct machine *machine; /* its `application` is this engine */
    struct engine_options options;
    struct row *rows;
    struct random random;
    struct henge_transfers *transfers; /* null while it is closed */
    uint64_t due_ns;                   /* of the transfers */
    uint64_t version;                  /* of the data, for henge_transfers_committed */
    uint32_t fetches_count;
    struct fetch fetches[ENGINE_FETCHES_MAX];
    bool *is_doomed; /* by key: a DELETE has yet to erase it */
    uint32_t doomed_count;
    uint64_t erase_ns; /* when the next of those is due */
    uint64_t fetches_begun, arrivals, deleted_rows;
    uint64_t not_found_id; /* the last fetch that henge no longer knew; CANCELLED may follow */
    bool is_drained, is_refused;

    /* Faults, which the driver injects. */
    bool is_silent; /* it answers no request */
    bool is_hung;   /* it neither polls nor writes, but its workers still answer reads */
    bool is_stuck;  /* its fetches make no progress */
    /* Counts down with each row that is deleted. The engine hangs when that makes it 0. */
    uint32_t fatal_delete;
};

/* Starts a closed engine in the machine's process. */
void engine_init(struct engine *engine, struct machine *machine,
                 const struct engine_options *options);
/* Creates the transfers, and returns that status. It fills in the size and the replicas. */
enum henge_status engine_open(struct engine *engine, struct henge_transfers_options options);
/* Does nothing unless it is open. */
void engine_close(struct engine *engine);

/* Advances the fetches and deletes that are due. Returns when the next is. */
uint64_t engine_advance(struct engine *engine);
/* Polls the transfers, and carries out their events. */
void engine_poll(struct engine *engine);
/* Does both, but polls only when the API requires it, so that a lost wake-up shows. Returns when it
 * is due again. */
uint64_t engine_step(struct engine *engine);

/* Stores a change, which no earlier DELETE erases. */
void engine_merge(struct engine *engine, uint32_t key, struct row change);
/* Returns the engine that answers `from` for the member in this slot of its view, or null. */
struct engine *engine_reach(const struct engine *from, const struct henge_view *view,
                            uint32_t slot);

static inline bool engine_answers(const struct engine *engine) {
    return engine != nullptr && engine->transfers != nullptr && !engine->is_silent &&
           !engine->is_refused;
}

/* Whether it lets other members fetch. */
static inline bool engine_is_accepted(const struct engine *engine) {
    return engine_answers(engine) &&
           henge_transfers_get_state(engine->transfers) >= HENGE_TRANSFERS_INCOMPLETE;
}

static inline bool engine_serves(const struct engine *engine) {
    return engine_is_accepted(engine) && henge_transfers_sees_majority(engine->transfers);
}

static inline bool engine_has(const struct engine *engine, uint32_t key) {
    const uint64_t hash = engine->options.keys->hashes[key];
    return henge_transfers_has(engine->transfers, hash - 1, hash);
}

#endif
