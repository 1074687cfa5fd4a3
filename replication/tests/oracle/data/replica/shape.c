/* replication/tests/oracle/data/replica/shape.c - see shape.h. */
#include "replication/tests/oracle/data/replica/shape.h"
#include "tests/oracle/data/only.h"
#include "replication/tests/oracle/data/replica/records.h"
#include "tests/oracle/data/tally.h"
#include <inttypes.h>
#include <string.h>

enum { DATA_BYTES_MAX = 4 << 20, RECORD_BYTES = 2500 /* of disk space, besides the value */ };
enum { LEAST_MEMORY_BYTES = 16 << 20, DEFAULT_MEMORY_BYTES = 256 << 20 };

struct shape shape;

static bool chance(uint32_t percent) {
    return draw_chance(DICE_SCHEDULE, percent);
}

/* Each power of two between the limits is about equally likely. */
static uint32_t magnitude(uint32_t low, uint32_t high) {
    const uint32_t base = low << draw(DICE_SCHEDULE, 31 - (uint32_t)__builtin_clz(high / low));
    return draw_between(DICE_SCHEDULE, base, 2 * base);
}

static uint32_t mean_value_bytes(void) {
    return shape.value_bytes + shape.large_value_bytes / shape.large_value_period;
}

uint64_t shape_data_bytes(void) {
    return (uint64_t)model.keys * mean_value_bytes();
}

static void choose_data(bool has_large_values) {
    if (has_large_values) {
        tally("shapes", "large values");
        shape.value_bytes = magnitude(16, 4096);
        shape.large_value_bytes = magnitude(4096, VALUE_BYTES_MAX);
        shape.large_value_period = magnitude(8, 64);
        world.stream_window_bytes = VALUE_BYTES_MAX;
    }
    if (chance(25)) {
        const uint32_t keys = magnitude(MANAGED_KEYS, KEYS_MAX);
        const uint32_t keys_max = DATA_BYTES_MAX / mean_value_bytes();
        tally("shapes", "many keys");
        model.keys = keys < keys_max ? keys : keys_max;
    }
}

/* A list that is much shorter than the number of keys would take a rescan too long. */
static void choose_recovery(void) {
    if (chance(35)) {
        const uint32_t percent = chance(50) ? 100 : 50;
        tally("shapes", "short lists");
        for (uint32_t i = 0; i < STORES_MAX; i++) {
            shape.list_entries[i] =
                chance(percent) ? magnitude(1, 16) * model.keys / MANAGED_KEYS : 0;
        }
    }
    if (chance(15)) {
        tally("shapes", "engines without floors");
        shape.without_floors = (member_set)draw_u64(DICE_SCHEDULE);
    }
}

static void choose_timeouts(uint32_t shortest_ms) {
    const bool are_mixed = chance(70);
    for (uint32_t i = 0; i < TIMEOUT_CHOICES; i++) {
        const uint32_t timeout_ms = chance(30) ? 0 : magnitude(shortest_ms, 16000);
        shape.timeouts_ms[i] = are_mixed || i == 0 ? timeout_ms : shape.timeouts_ms[0];
    }
}

/* Most operations must be able to succeed. */
static void choose_light_load(void) {
    if (chance(30)) {
        choose_timeouts(250);
        shape.timeouts_ms[0] = shape.timeouts_ms[1] = 0;
    }
    if (chance(30)) {
        shape.cancel_percent = 10;
        shape.patience_ms = magnitude(TICK_MS / 2, 1600);
    }
}

/* The limits are low, so that a few hundred operations a second saturate the cluster. Even so, the
 * largest value takes at most half a second on a link or a disk. */
static void choose_load(bool is_overload) {
    const uint32_t slowest = 20000 + 2 * shape.large_value_bytes + 100 * mean_value_bytes();
    shape.load_percent = is_overload  ? magnitude(125, 500)
                         : chance(50) ? draw_between(DICE_SCHEDULE, 10, 70)
                                      : draw_between(DICE_SCHEDULE, 70, 200);
    shape.has_retries = chance(50);
    shape.cancel_percent = chance(60) ? 0 : chance(70) ? 100 : draw(DICE_SCHEDULE, 100);
    shape.patience_ms = magnitude(2000, 8000);
    shape.limited_percent = chance(50) ? 0 : chance(70) ? 100 : draw(DICE_SCHEDULE, 100);
    shape.delay_percent = magnitude(50, 400);
    if (is_overload || chance(50)) {
        shape.memory_bytes_max = LEAST_MEMORY_BYTES;
    }
    shape.disk_calls_per_s = magnitude(50, is_overload ? 200 : 400);
    shape.disk_bytes_per_s = (uint64_t)slowest * magnitude(1, 16);
    shape.link_bytes_per_s = (uint64_t)slowest * magnitude(1, 16);
    choose_timeouts(1000);
    trace(NULL, "load %u%%%s, disks %u calls/s and %" PRIu64 " B/s, links %" PRIu64 " B/s",
          shape.load_percent, shape.has_retries ? " with retries" : "", shape.disk_calls_per_s,
          shape.disk_bytes_per_s, shape.link_bytes_per_s);
}

void shape_choose(bool is_smallest, enum shape_load load) {
    uint32_t shards_max = chance(33) ? 4 : 2;
    shape = (struct shape){.hot_percent = 50,
                           .value_bytes = 4,
                           .large_value_bytes = 3000,
                           .large_value_period = 61,
                           .timeouts_ms = {0, 0, 1500, 300},
                           .memory_bytes_max = DEFAULT_MEMORY_BYTES};
    if (!is_smallest) {
        choose_data(chance(25) || load == SHAPE_OVERLOADED);
        choose_recovery();
        shape.shares_connections = world.seed % 2 == 1;
        shape.submits_to_replica = world.seed % 3 == 1;
        shape.hot_percent = chance(70) ? 50 : draw(DICE_SCHEDULE, 91);
        if (chance(6)) {
            tally("shapes", "many shards");
            shards_max = magnitude(4, SHARDS_MAX);
        }
    }
    if (load != SHAPE_LIGHT) {
        choose_load(load == SHAPE_OVERLOADED);
    } else if (!is_smallest) {
        choose_light_load();
    }
    for (uint32_t i = 0; i < STORES_MAX; i++) {
        shape.shards[i] = 1 + draw(DICE_SCHEDULE, shards_max);
    }
    shape.disk_bytes = (uint64_t)model.keys * RECORD_BYTES + 4 * shape_data_bytes() +
                       UINT64_C(8) * shape.large_value_bytes;
    records_init();
    trace(NULL, "%u keys (%u%% hot), values of %u B and one in %u of %u B, up to %u shards",
          model.keys, shape.hot_percent, shape.value_bytes, shape.large_value_period,
          shape.large_value_bytes, shards_max);
    trace(NULL, "timeouts of %u, %u, %u and %u ms, %u%% cancelled after %u ms",
          shape.timeouts_ms[0], shape.timeouts_ms[1], shape.timeouts_ms[2], shape.timeouts_ms[3],
          shape.cancel_percent, shape.patience_ms);
}

/* A rescan lists a small group as a whole, which a short list could not hold. */
void shape_choose_scans(bool may_have_groups) {
    const bool has_groups = only_selects("groups", draw_chance(DICE_SCANS, 40)) && may_have_groups;
    shape.has_scans = only_selects("scans", true) || has_groups;
    if (draw_chance(DICE_SCANS, 20) && !only_is_set()) {
        shape.without_groups = (member_set)draw_u64(DICE_SCANS);
    }
    if (has_groups) {
        tally("shapes", "groups");
        shape.listed_records = 2 + draw(DICE_SCANS, 3) + model.keys / 32;
        shape.group_keys = shape.listed_records + draw(DICE_SCANS, 12);
        memset(shape.list_entries, 0, sizeof(shape.list_entries));
        records_init();
        trace(NULL, "groups of %u keys, listings of %u", shape.group_keys, shape.listed_records);
    }
}
