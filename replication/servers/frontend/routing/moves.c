/* moves.c - see moves.h. */
#include "replication/servers/frontend/routing/moves.h"

#include "replication/servers/frontend/routing/slots.h"

#include <henge/replica.h>
#include <pthread.h>
#include <stdatomic.h>

enum { FIRST_EPOCH = 1 }; /* no table precedes it, so it moves nothing */

/* Writers hold the lock, and store observed_epoch last. A reader that finds its epoch there
 * therefore also sees the other two. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static _Atomic uint64_t observed_epoch, move_epoch = FIRST_EPOCH, recent_until_ms;

static uint64_t last_move_in(const struct henge_view *view) {
    uint64_t last = 0;
    for (uint32_t slot = 0; slot < SLOTS; slot++) {
        uint64_t since_epoch = 0;
        (void)henge_view_primary(view, (uint64_t)slot << (64 - SLOT_BITS), &since_epoch);
        last = since_epoch > last ? since_epoch : last;
    }
    return last;
}

uint64_t moves_observe(const struct henge_view *view, uint64_t now_ms) {
    const uint64_t epoch = henge_view_epoch(view);
    if (epoch <= observed_epoch) {
        return move_epoch;
    }
    pthread_mutex_lock(&lock);
    if (epoch > observed_epoch) {
        const uint64_t last = last_move_in(view);
        if (last > move_epoch) {
            recent_until_ms = now_ms + MOVES_RECENT_MS;
            move_epoch = last;
        }
        observed_epoch = epoch;
    }
    pthread_mutex_unlock(&lock);
    return move_epoch;
}

void moves_note_incomplete_table(uint64_t now_ms) {
    pthread_mutex_lock(&lock);
    recent_until_ms = now_ms + MOVES_RECENT_MS;
    pthread_mutex_unlock(&lock);
}

bool moves_are_recent(uint64_t now_ms) {
    return now_ms < recent_until_ms;
}
