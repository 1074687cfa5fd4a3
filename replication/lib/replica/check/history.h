/* replication/lib/replica/check/history.h - the operations on one key, and whether they are
 * linearizable.
 *
 * The model is a register that executes updates with the application's own function. Its time and
 * versions cannot be computed, so the model takes them from a real execution of the same update. */
#ifndef REPLICATION_LIB_REPLICA_CHECK_HISTORY_H
#define REPLICATION_LIB_REPLICA_CHECK_HISTORY_H

#include "replication/lib/replica/check/world.h"

enum { HISTORY_ENTRIES_MAX = 64 };

struct execution {
    struct execution *next; /* an earlier one */
    struct henge_update input;
    struct henge_key_info info;
    struct henge_record_version next_version;
};

struct entry {
    struct history *history;
    struct henge_operation operation;
    struct henge_terms terms;
    const struct entry *basis; /* whose version a conditional operation expects */
    struct henge_result result;
    struct henge_key_info info;
    struct henge_record_version floor; /* the newest in any result before it began */
    uint32_t member;
    uint64_t hash; /* of the key, if a page reads it */
    uint64_t submitted_ms;
    uint32_t began, ended; /* positions among the key's events; `ended` is 0 while in flight */
};

static inline bool entry_is_page(const struct entry *entry) {
    return entry->terms.size_bytes == 0;
}

struct history {
    struct history *next;
    struct world *world;
    char key[16];
    uint32_t count, events, in_flight, in_doubt;
    bool has_final_read;
    struct henge_record_version newest; /* in any result */
    const struct entry *last_get;       /* that is done */
    struct execution *executions;
    struct entry entries[HISTORY_ENTRIES_MAX];
};

struct entry_text {
    char chars[256];
};

/* Describes a completed operation. */
struct entry_text entry_text(const struct entry *entry);
/* All operations must have completed. A violation is recorded as the world's problem. */
void history_check(const struct history *history);

#endif
