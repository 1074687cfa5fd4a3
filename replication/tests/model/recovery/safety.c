/* safety.c - the checks. They see the state of all members, which the design cannot.
 *
 * Two keys have the same one to five owners, but separate primaries and tokens. A member has one or
 * two shards, which learn of epochs separately, and one spare member can join. events.c has the
 * faults. A third kind of run, besides random and scripted ones, puts random events between the
 * actions of a script.
 *
 * These are the violations:
 *
 * - History: The operations on a key are not linearizable.
 * - Trust: A primary reads, builds on or collects an uncommitted record without a round.
 * - Forks: An owner stores a fork of the last committed version.
 * - Lists and floors: An orphan is neither listed nor in the gap, or is below a stored floor; a
 *   complete list lacks a missed write. A restored copy is exempt until it is detected or verified.
 * - Serials: An intact storage is taken for a restored copy.
 * - Progress, after the faults: A list or a gap remains; a graceful stop needs a rescan; a hot key
 *   holds the floor down; a read needs a round after a failover, or after an overflow with the old
 *   primary down.
 *
 * The search is not exhaustive, and measures no costs. The model leaves out damaged ranges,
 * forwarding, batches, clock drift, the repetition of a write under a new token, and the library's
 * shortcut for deleting an absent key. It assumes that:
 *
 * - A joiner drops its leftovers before it answers any request for the key.
 * - An older release's first save is not interrupted between the write and the sync.
 * - A storage does not silently lose a record while it runs. The primary would take the key for
 *   absent, also as the base of an update.
 *
 * Tier: long. */
#include "replication/tests/model/recovery/model.h"

enum { DEAD_ENDS = 1 << 12 };

void violate(const char *violation) {
    if (world.violation == NULL) {
        TRACE("violation: %s\n", violation);
        world.violation = violation;
    }
}

static bool is_committed(int key, struct record record) {
    /* NOLINTNEXTLINE(*ArrayBound): a record with a version has a write */
    return record.version == 0 || world.histories[key].writes[record.write].is_committed;
}

void note_committed(int key, struct record record) {
    struct history *history = &world.histories[key];
    history->writes[record.write].is_committed = true;
    if (record.version > history->writes[history->newest_committed].record.version) {
        history->newest_committed = record.write;
    }
}

void expect_committed(int key, struct record record) {
    if (!is_committed(key, record)) {
        violate("a primary relied on an uncommitted record");
    }
}

/* --- Invariants --- */

/* Returns whether the record is newer than the last committed one, but was computed from an earlier
 * value. It would undo the committed write if a read found it. */
static bool is_fork(int key, struct record record) {
    const struct history *history = &world.histories[key];
    const struct record committed = history->writes[history->newest_committed].record;
    int ancestor = record.write;
    while (ancestor > 0 && history->writes[ancestor].record.version > committed.version) {
        ancestor = history->writes[ancestor].base;
    }
    return record.version > committed.version && ancestor >= 0 &&
           history->writes[ancestor].record.value != committed.value;
}

/* Returns whether it is a committed value that some owner would not have after a power failure. */
static bool is_missing_somewhere(int key, struct record record) {
    const struct history *history = &world.histories[key];
    bool is_missing = false;
    for (int m = 0; m < members_count(); m++) {
        is_missing |=
            has(latest()->owners & ~latest()->empty & ~world.restored & ~world.rolled_back, m) &&
            shard_for(m, key)->storage.durable.records[key].version < record.version;
    }
    return is_missing && is_committed(key, record) && record.version > history->collected;
}

static bool hides_orphan(const struct storage *storage, struct stored_state state, int key) {
    const struct record visible = storage->visible.records[key];
    const struct record durable = storage->durable.records[key];
    return state.is_stamped && ((visible.version < state.floor && !is_committed(key, visible)) ||
                                (durable.version < state.floor && !is_committed(key, durable)));
}

static void check_list(const struct shard *shard, int key) {
    const struct storage *storage = &shard->storage;
    const struct record record = storage->visible.records[key];
    if (hides_orphan(storage, storage->visible.state, key) ||
        hides_orphan(storage, storage->durable.state, key)) {
        violate("an uncommitted record is below a stored floor");
    }
    if (member_of(shard)->is_legacy || shard->keys[key].entry.newest != 0) {
        return;
    }
    if (!is_committed(key, record) && !is_in_gap(shard, record.version)) {
        violate("an uncommitted record is neither listed nor in the gap");
    }
    if (shard->is_complete && !has(latest()->empty, shard->member) &&
        record.write == world.histories[key].newest_committed &&
        is_missing_somewhere(key, record)) {
        violate("a complete list lacks a write that some owner has missed");
    }
}

void check_invariants(void) {
    for (int m = 0; m < members_count(); m++) {
        for (int key = 0; key < KEYS && has(all_owners(latest()), m); key++) {
            const struct shard *shard = shard_for(m, key);
            if (shard->epoch < latest()->gained[m]) {
                continue; /* it has yet to drop its leftovers */
            }
            if (is_fork(key, shard->storage.visible.records[key])) {
                violate("an owner has a record that would undo a committed write");
            }
            /* A restored copy has lost writes that it acknowledged, so a late SETTLED can delist
             * its orphan. Rules 9 and 10 must keep it from being trusted, which the other checks
 * cover. */
            if (!settings.ignores_invariants && !has(world.restored | world.rolled_back, m)) {
                check_list(shard, key);
            }
        }
    }
}

/* --- Linearizability: a search for a valid order of one key's calls (Wing and Gong, 1993) --- */

static struct dead_end {
    uint64_t done, search;
    uint32_t value;
} dead_ends[DEAD_ENDS];
static uint64_t search;

/* Returns the time by which the next call must have begun, or 0 if only doubts remain. */
static int first_end(const struct history *history, uint64_t done) {
    int first = 0;
    for (int i = 0; i < history->calls_count; i++) {
        const int ended = history->calls[i].ended;
        if ((done >> i & 1) == 0 && ended != 0 && (first == 0 || ended < first)) {
            first = ended;
        }
    }
    return first;
}

/* A call in doubt is placed only if it yields a value that was ever sent. Otherwise it can be left
 * out of the order. */
static bool fits(const struct history *history, const struct call *call, uint32_t before,
                 uint32_t after) {
    bool was_sent = false;
    for (int i = 1; call->ended == 0 && after != before && i <= history->writes_count; i++) {
        was_sent |= history->writes[i].record.value == after;
    }
    return call->ended != 0 ? call->result == after : was_sent;
}

/* The recursion places one call per level, so CALLS_MAX bounds it. */
static bool can_order(const struct history *history, uint64_t done, uint32_t value,
                      bool follows_doubt) {
    struct dead_end *known = &dead_ends[mix(done ^ mix(value)) % DEAD_ENDS];
    const int deadline = first_end(history, done);
    if (deadline == 0) {
        return true;
    }
    if (known->search == search && known->done == done && known->value == value) {
        return false;
    }
    for (int i = 0; i < history->calls_count && history->calls[i].began < deadline; i++) {
        const struct call *call = &history->calls[i];
        const uint32_t next = call->kind == PUT      ? call->argument
                              : call->kind == UPDATE ? updated(value, call->argument)
                              : call->kind == DELETE ? 0
                                                     : value;
        /* A call in doubt is placed only where the next one depends on it. */
        const bool hides_doubt = follows_doubt && (call->kind == PUT || call->kind == DELETE);
        if ((done >> i & 1) == 0 && !hides_doubt && fits(history, call, value, next) &&
            can_order(history, done | UINT64_C(1) << i, next, call->ended == 0)) {
            return true;
        }
    }
    if (!follows_doubt) {
        *known = (struct dead_end){done, search, value};
    }
    return false;
}

void check_histories(void) {
    for (int key = 0; key < KEYS && world.violation == NULL; key++) {
        search++;
        if (!can_order(&world.histories[key], 0, 0, false)) {
            violate("the history is not linearizable");
        }
    }
}
