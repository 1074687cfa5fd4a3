/* ledger.h - finds the earliest serial at which a shard had all of its tombstones up to some time.
 *
 * A later serial would be safe too, but would refuse copies of the disk that lack no collected
 * deletion. The merges are divided into numbered *periods*, each of which is closed with a serial.
 * Times are those in the tombstones' versions, and a wrong clock only makes the serial later. Only
 * the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_RULES_LEDGER_H
#define REPLICATION_LIB_REPLICA_RULES_LEDGER_H

#include "base/clock.h"

enum { LEDGER_PERIODS = 1024 };

/* A zeroed struct assumes that the open period has any tombstone, as it may after a start. */
struct ledger {
    uint64_t open_ns, closing_ns; /* the oldest tombstones of these periods, or TIME_NEVER */
    bool is_closing;
    uint64_t closed; /* the number of periods */
    uint32_t count;
    struct {
        uint64_t oldest_ns, serial;
    } periods[LEDGER_PERIODS]; /* both fields ascend */
};

/* Call this before the tombstone is merged. */
static inline void ledger_note_tombstone(struct ledger *ledger, uint64_t written_ns) {
    ledger->open_ns = time_earlier(ledger->open_ns, written_ns);
}

void ledger_begin_close(struct ledger *ledger);
/* Every copy of the disk that has this serial must have the merges of the period. */
void ledger_end_close(struct ledger *ledger, uint64_t serial);
void ledger_abort_close(struct ledger *ledger);

/* Returns what `closed` has to reach before ledger_serial covers the merges so far. */
uint64_t ledger_awaited(const struct ledger *ledger, uint64_t written_ns);
uint64_t ledger_serial(const struct ledger *ledger, uint64_t written_ns);

#endif
