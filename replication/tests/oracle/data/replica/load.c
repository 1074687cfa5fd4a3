/* replication/tests/oracle/data/replica/load.c - see load.h. */
#include "replication/tests/oracle/data/replica/load.h"
#include "tests/oracle/data/network.h"
#include "replication/tests/oracle/data/replica/application.h"
#include "replication/tests/oracle/data/replica/clients.h"
#include "replication/tests/oracle/data/replica/shape.h"
#include "replication/tests/oracle/data/replica/storage.h"
#include "tests/oracle/data/tally.h"
#include <malloc.h>

enum { TICKS_PER_S = 1000 / TICK_MS, WINDOW_S = 2, WINDOW_TICKS = WINDOW_S * TICKS_PER_S };
enum { RETURN_MS = 15000, RETURN_PERCENT = 70 };
enum { WATCHED_MAX = 1 << 16, RETRY_PERCENT = 75 };
/* The capacity is the throughput with this many operations in flight. */
enum { SATURATING_CLIENTS = 96, WARM_UP_MS = 1000, DRAIN_MS = 20000 };
/* After a failover, an operation waits for a disk this many times: to load, ask, write and sync. */
enum { RECOVERY_STEPS = 4 };

static enum { LOAD_LIGHT = 0, LOAD_SATURATING, LOAD_RAISED } level;
static uint32_t capacity_per_s, latency_ms; /* at that throughput */

static struct watched {
    const struct client_operation *operation; /* in flight */
    uint64_t cancel_ms;
} watched[WATCHED_MAX];
static uint32_t watched_count;
static struct counts {
    uint32_t offered, done; /* a retry is not offered again */
} window[WINDOW_TICKS];

static uint64_t reads_from_ms[KEYS_MAX], writes_from_ms[KEYS_MAX];

static uint32_t roll(uint32_t limit) {
    return draw(DICE_WRITES, limit);
}

static struct counts *counts_now(void) {
    return &window[world.now_ms / TICK_MS % WINDOW_TICKS];
}

static struct counts window_total(void) {
    struct counts total = {0};
    for (uint32_t i = 0; i < WINDOW_TICKS; i++) {
        total.offered += window[i].offered;
        total.done += window[i].done;
    }
    return total;
}

/* --- Submitting --- */

void load_reserve(uint32_t key, uint64_t reads_ms, uint64_t writes_ms) {
    reads_from_ms[key] = reads_ms;
    writes_from_ms[key] = writes_ms;
}

static uint32_t choose_key(void) {
    return roll(roll(100) < shape.hot_percent ? HOT_KEYS : model.keys);
}

static uint32_t delay_ms_max(void) {
    return latency_ms * shape.delay_percent / 100;
}

/* Clients under load wait long enough for a busy cluster to recover a key. */
static uint32_t wait_ms(uint32_t wanted_ms) {
    const uint32_t least_ms = level == LOAD_RAISED ? RECOVERY_STEPS * latency_ms : 0;
    return wanted_ms != 0 && wanted_ms < least_ms ? least_ms : wanted_ms;
}

static uint64_t choose_cancel_ms(void) {
    return level != LOAD_SATURATING && shape.cancel_percent > 0 && roll(100) < shape.cancel_percent
               ? world.now_ms + wait_ms(shape.patience_ms / 2 + roll(shape.patience_ms))
               : NEVER;
}

/* Returns how many operations it has submitted, which are pipelined on one shard. */
static uint32_t submit(uint32_t key, uint32_t count) {
    struct member *member = &world.members[roll(world.stores_used)];
    const uint32_t shard = roll(shape.shards[member->index]);
    struct client_limits limits = {0};
    if (level != LOAD_SATURATING) {
        limits.timeout_ms = wait_ms(shape.timeouts_ms[roll(TIMEOUT_CHOICES)]);
    }
    if (level == LOAD_RAISED && roll(100) < shape.limited_percent) {
        limits.delay_ms_max = delay_ms_max();
    }
    /* Keys that are mostly read keep their old versions and their tombstones. */
    const uint32_t write_percent = key < HOT_KEYS || key % 2 == 0 ? 55 : 20;
    uint32_t submitted = 0;
    for (; submitted < count && watched_count < WATCHED_MAX && world.now_ms >= reads_from_ms[key] &&
           process_is_polling(member, shard) &&
           (level != LOAD_LIGHT || clients_have_few(member, key));
         submitted++) {
        const bool is_write = roll(100) < write_percent && world.now_ms >= writes_from_ms[key];
        const struct client_operation *operation =
            clients_submit_random(member, shard, key, is_write, limits);
        if (operation != NULL) {
            watched[watched_count++] = (struct watched){operation, choose_cancel_ms()};
        }
    }
    return submitted;
}

/* Counts the results. If the clients do that, cancels late operations and retries most failures. */
static void collect(void) {
    for (uint32_t i = watched_count; i-- > 0;) {
        const struct client_operation *operation = watched[i].operation;
        if (operation->ended == 0 && watched[i].cancel_ms > world.now_ms) {
            continue;
        }
        if (operation->ended == 0) { /* its client is gone, so a late success does not count */
            clients_cancel(operation->id);
        }
        watched[i] = watched[--watched_count];
        if (operation->outcome == HENGE_DONE) {
            counts_now()->done++;
        } else if (level == LOAD_RAISED && shape.has_retries && world.takes_writes &&
                   roll(100) < RETRY_PERCENT) {
            (void)submit(operation->key, 1);
        }
    }
}

static uint32_t arrivals(void) {
    if (level == LOAD_SATURATING) {
        return watched_count < SATURATING_CLIENTS ? SATURATING_CLIENTS - watched_count : 0;
    }
    const uint32_t divisor = 100 * TICKS_PER_S;
    return (capacity_per_s * shape.load_percent + roll(divisor)) / divisor;
}

void load_tick(void) {
    if (level == LOAD_RAISED && world.takes_writes && world.now_ms / TICK_MS % WINDOW_TICKS == 0) {
        trace(NULL, "%u operations/s are done, and %u are in flight",
              window_total().done / WINDOW_S, clients_in_flight());
    }
    *counts_now() = (struct counts){0};
    collect();
    if (!world.takes_writes) {
        return;
    }
    if (level != LOAD_LIGHT) {
        for (uint32_t count = arrivals(); count > 0; count--) {
            counts_now()->offered += submit(choose_key(), 1);
        }
    } else if (roll(2) == 0) {
        const uint32_t key = choose_key();
        counts_now()->offered += submit(key, roll(4) == 0 ? 3 : 1);
    }
}

/* --- Capacity --- */

static void limit_speeds(bool is_limited) {
    storage_is_limited = is_limited;
    world.link_bytes_per_s = is_limited ? shape.link_bytes_per_s : 0;
    network_changed();
}

static void measure_capacity(void) {
    level = LOAD_SATURATING;
    for (uint32_t ms = 0; ms < DRAIN_MS && watched_count > SATURATING_CLIENTS; ms += TICK_MS) {
        world_run(TICK_MS);
    }
    world_run(WARM_UP_MS + WINDOW_S * 1000);
    capacity_per_s = window_total().done / WINDOW_S;
    /* By Little's law, the latency is the concurrency divided by the throughput. */
    latency_ms = 1000 * SATURATING_CLIENTS / (capacity_per_s + 1);
    level = LOAD_RAISED;
    trace(NULL, "LOAD is %u%% of %u operations/s, %u%% with a delay_ms_max of %u",
          shape.load_percent, capacity_per_s, shape.limited_percent, delay_ms_max());
}

void load_raise(void) {
#ifdef M_MMAP_THRESHOLD /* main.c has lowered it, which would cost each large value a mapping */
    mallopt(M_MMAP_THRESHOLD, 4 * VALUE_BYTES_MAX);
#endif
    limit_speeds(true);
    measure_capacity();
}

void load_stop(void) {
    trace(NULL, "LOAD stops");
    limit_speeds(false);
    world.takes_writes = false;
}

/* --- The check --- */

static uint32_t expected_of(struct counts total) {
    const uint32_t capacity = capacity_per_s * WINDOW_S;
    return level == LOAD_RAISED && capacity < total.offered ? capacity : total.offered;
}

static bool is_enough(struct counts total) {
    return total.done > 0 && 100 * total.done >= RETURN_PERCENT * expected_of(total);
}

void load_check_throughput(void) {
    struct counts best = window_total();
    if (!world.takes_writes) {
        return;
    }
    for (uint32_t ms = 0; ms < RETURN_MS && failures == 0 && !is_enough(best); ms += TICK_MS) {
        world_run(TICK_MS);
        const struct counts total = window_total();
        best = is_enough(total) || total.done > best.done ? total : best;
    }
    /* The capacity depends on the members, and is lower until the keys of a new primary have been
     * rewritten. What is judged is still the throughput from before this measurement. */
    if (failures == 0 && !is_enough(best) && level == LOAD_RAISED) {
        tally("throughput checked", "against a new capacity");
        measure_capacity();
    }
    if (failures == 0 && !is_enough(best)) {
        fail(FAILURE_THROUGHPUT, "the settled cluster completes %u operations/s instead of %u",
             best.done / WINDOW_S, expected_of(best) / WINDOW_S);
    }
    tally("throughput checked", level == LOAD_RAISED ? "under load" : "under a light load");
}
