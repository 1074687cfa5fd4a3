/* services/replica/check/history.h - the operations on one key, and whether they are linearizable.
 *
 * The model is a register that executes updates with the application's own function. */
#ifndef SERVICES_REPLICA_CHECK_HISTORY_H
#define SERVICES_REPLICA_CHECK_HISTORY_H

#include "services/replica/check/world.h"

enum { HISTORY_ENTRIES_MAX = 64 };

struct entry {
    struct history *history;
    struct henge_operation operation;
    struct henge_result result;
    uint32_t member;
    uint64_t hash; /* of the key, if a page reads it */
    uint64_t submitted_ms;
    uint32_t began, ended; /* positions among the key's events; `ended` is 0 while in flight */
};

struct history {
    struct history *next;
    struct world *world;
    char key[16];
    uint32_t count, events, in_flight, in_doubt;
    bool has_final_read;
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
