/* tests/oracle/data/replica/load.c - see load.h. */
#include "tests/oracle/data/replica/load.h"
#include "tests/oracle/data/managed/operator.h"
#include "tests/oracle/data/network.h"
#include "tests/oracle/data/replica/application.h"
#include "tests/oracle/data/replica/clients.h"
#include "tests/oracle/data/replica/shape.h"
#include "tests/oracle/data/replica/storage.h"
#include "tests/oracle/data/tally.h"
#include "tests/oracle/data/view.h"

enum { TICKS_PER_S = 1000 / TICK_MS, WINDOW_S = 2, WINDOW_TICKS = WINDOW_S * TICKS_PER_S };
enum { RETURN_MS = 15000, RETURN_PERCENT = 70 };
enum { WATCHED_MAX = 1 << 16, RETRY_PERCENT = 75 };
/* The capacity is the throughput with this many operations in flight. */
enum { SATURATING_CLIENTS = 96, WARM_UP_MS = 1000 };

bool load_checks_overload;

static enum { LOAD_LIGHT = 0, LOAD_SATURATING, LOAD_RAISED } level;
static uint32_t capacity_per_s;
static uint64_t measured_rings;

static const struct client_operation *watched[WATCHED_MAX]; /* in flight */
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

/* Returns how many operations it has submitted, which are pipelined on one shard. */
static uint32_t submit(uint32_t key, uint32_t count) {
    struct member *member = &world.members[roll(world.stores_used)];
    const uint32_t shard = roll(shape.shards[member->index]);
    const uint32_t timeout_ms =
        level == LOAD_SATURATING ? 0 : shape.timeouts_ms[roll(TIMEOUT_CHOICES)];
    /* Keys that are mostly read keep their old versions and their tombstones. */
    const uint32_t write_percent = key < HOT_KEYS || key % 2 == 0 ? 55 : 20;
    uint32_t submitted = 0;
    for (; submitted < count && watched_count < WATCHED_MAX && world.now_ms >= reads_from_ms[key] &&
           process_is_polling(member, shard) &&
           (level != LOAD_LIGHT || clients_have_few(member, key));
         submitted++) {
        const bool is_write = roll(100) < write_percent && world.now_ms >= writes_from_ms[key];
        watched[watched_count] = clients_submit_random(member, shard, key, is_write, timeout_ms);
        watched_count += watched[watched_count] != NULL;
    }
    return submitted;
}

/* Counts the results, and retries most failures if the clients do that. */
static void collect(void) {
    for (uint32_t i = watched_count; i-- > 0;) {
        const struct client_operation *operation = watched[i];
        if (operation->ended == 0) {
            continue;
        }
        watched[i] = watched[--watched_count];
        if (operation->outcome == HENGE_DONE) {
            counts_now()->done++;
        } else if (level == LOAD_RAISED && shape.has_retries && roll(100) < RETRY_PERCENT) {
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

static uint64_t current_rings(void) {
    return operator_informant() != NULL ? view_rings(operator_informant()) : 0;
}

void load_raise(void) {
    limit_speeds(true);
    level = LOAD_SATURATING;
    world_run(WARM_UP_MS + WINDOW_S * 1000);
    capacity_per_s = window_total().done / WINDOW_S;
    measured_rings = current_rings();
    level = LOAD_RAISED;
    trace(NULL, "LOAD is %u%% of %u operations/s", shape.load_percent, capacity_per_s);
}

void load_lower(void) {
    trace(NULL, "LOAD is light");
    limit_speeds(false);
    level = LOAD_LIGHT;
}

/* --- The check --- */

static uint32_t expected_of(struct counts total) {
    const uint32_t capacity = capacity_per_s * WINDOW_S;
    return level == LOAD_RAISED && capacity < total.offered ? capacity : total.offered;
}

static bool has_throughput(void) {
    const struct counts total = window_total();
    return total.done > 0 && 100 * total.done >= RETURN_PERCENT * expected_of(total);
}

void load_check_throughput(void) {
    if (!world.takes_writes) {
        return;
    }
    if (level == LOAD_RAISED && current_rings() != measured_rings) {
        load_raise(); /* other members have another capacity */
    }
    for (uint32_t ms = 0; ms < RETURN_MS && failures == 0 && !has_throughput(); ms += TICK_MS) {
        world_run(TICK_MS);
    }
    if (failures == 0 && !has_throughput()) {
        fail(FAILURE_THROUGHPUT, "the settled cluster completes %u operations/s instead of %u",
             window_total().done / WINDOW_S, expected_of(window_total()) / WINDOW_S);
    }
    tally("throughput checked", level == LOAD_RAISED ? "under load" : "under a light load");
}
