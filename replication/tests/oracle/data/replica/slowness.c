/* replication/tests/oracle/data/replica/slowness.c - see slowness.h. */
#include "replication/tests/oracle/data/replica/slowness.h"
#include "replication/tests/oracle/data/managed/operator.h"
#include "tests/oracle/data/member.h"
#include "replication/tests/oracle/data/replica/clients.h"
#include "replication/tests/oracle/data/replica/shape.h"
#include "replication/tests/oracle/data/replica/stage.h"
#include <string.h>

enum { MOVE_MS = 30000, STEADY_MS = 20000, RETURN_MS = 20000 };
/* The oracle's clock is coarse, so a healthy member already takes up to 0.2 s. */
enum { SLOW_MS = 1200, DISTANT_MS = 200 };
enum { LARGE_BYTES = 40000 };

static bool is_starved;

/* --- Faults and clients --- */

static void delay_links(const struct member *member, uint32_t round_trip_ms) {
    trace(member, "FAULT its streams have a round trip of %u ms", round_trip_ms);
    world.stream_delay_ms[member->index] = round_trip_ms / 2;
}

static void delay_syncs(const struct member *member) {
    trace(member, "FAULT its syncs are slow");
    storage_faults[member->index].sync_ms = SLOW_MS;
}

static void heal(void) {
    trace(NULL, "FAULT ends: all members are fast");
    memset(world.stream_delay_ms, 0, sizeof(world.stream_delay_ms));
    memset(storage_faults, 0, sizeof(storage_faults));
    is_starved = false;
}

static void run_tick(void) {
    if (is_starved && world.now_ms > stage.first->stalled_until_ms) {
        stage.first->stalled_until_ms = world.now_ms + SLOW_MS;
    }
    world_run(TICK_MS);
}

/* The stage's key is the only one in use, so no other primary has requests to compare. */
static void run_client(struct member *client, enum action action) {
    if (clients_in_flight() == 0) {
        (void)stage_submit(client, action, 0);
    }
    run_tick();
}

/* --- Checks --- */

static bool has_cause(struct member *observer, const char *name, const char *text) {
    struct henge_condition_state active[HENGE_CONDITIONS_MAX] = {{.size_bytes = sizeof(active[0])}};
    size_t count = 0;
    member_enter(observer);
    require(henge_conditions_get(observer->machine.node, active, HENGE_CONDITIONS_MAX, &count),
            "henge_conditions_get");
    for (size_t i = 0; i < count; i++) {
        if (strcmp(active[i].name, name) == 0) {
            return strstr(active[i].cause, text) != NULL;
        }
    }
    return false;
}

static void expect_cause(const char *name) {
    if (!has_cause(stage.third, name, stage.first->name)) {
        fail(FAILURE_UNAVAILABLE, "%s does not name %s", name, stage.first->name);
    }
}

/* Changes whenever a member is marked down or returns. */
static uint64_t last_status_epoch(void) {
    uint64_t epoch = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const uint64_t own = model_roster_entry(stage.third, &world.members[i]).status_epoch;
        epoch = own > epoch ? own : epoch;
    }
    return epoch;
}

static void expect_no_change_since(uint64_t epoch) {
    if (last_status_epoch() != epoch) {
        fail(FAILURE_UNAVAILABLE, "a member has been marked down or has returned without a cause");
    }
}

/* No operation fails on the way, and the member stays aside even without traffic. */
static void expect_move(struct member *client, enum action action) {
    clients_expect_success = true;
    for (uint32_t ms = 0; ms < MOVE_MS && stage_primary(stage.third) == stage.first;
         ms += TICK_MS) {
        run_client(client, action);
    }
    clients_expect_success = false;
    if (stage_primary(stage.third) == stage.first) {
        fail(FAILURE_UNAVAILABLE, "%s is slow, but remains a primary", stage.first->name);
    }
    const uint64_t epoch = last_status_epoch();
    for (uint32_t ms = 0; ms < STEADY_MS; ms += TICK_MS) {
        run_tick();
    }
    expect_no_change_since(epoch);
    expect_cause("links_failing");
    if (has_cause(stage.third, "keys_unavailable", "")) {
        fail(FAILURE_UNAVAILABLE, "keys are reported as unavailable");
    }
}

static void expect_return(void) {
    heal();
    RUN_UNTIL(stage_primary(stage.third) == stage.first, RETURN_MS);
    if (stage_primary(stage.third) != stage.first) {
        fail(FAILURE_UNAVAILABLE, "%s is fast again, but stays aside", stage.first->name);
    }
}

static void expect_no_move(void) {
    const uint64_t epoch = last_status_epoch();
    for (uint32_t ms = 0; ms < STEADY_MS; ms += TICK_MS) {
        run_client(stage.first, ACTION_PUT);
    }
    expect_no_change_since(epoch);
    if (has_cause(stage.third, "links_failing", "")) {
        fail(FAILURE_UNAVAILABLE, "a member is reported, although none is much slower than all");
    }
    heal();
}

/* --- One slow member --- */

void one_slow_link(void) {
    delay_links(stage.first, SLOW_MS);
    expect_move(stage.first, ACTION_APPEND);
    expect_return();
}

void one_slow_link_with_reads(void) {
    delay_links(stage.first, SLOW_MS);
    expect_move(stage.outsider, ACTION_GET);
    expect_return();
}

void one_slow_disk(void) {
    delay_syncs(stage.first);
    expect_move(stage.first, ACTION_PUT);
    expect_cause("disks_slow");
    if (!has_cause(stage.third, "links_failing", "disk")) {
        fail(FAILURE_UNAVAILABLE, "links_failing does not name the disk as the cause");
    }
    expect_return();
}

void one_starved_thread(void) {
    trace(stage.first, "FAULT its threads rarely run");
    is_starved = true;
    expect_move(stage.second, ACTION_GET);
    expect_return();
}

/* --- Nothing moves --- */

void slow_majority(void) {
    delay_syncs(stage.first);
    delay_syncs(stage.second);
    delay_syncs(stage.third);
    expect_no_move();
}

void distant_member(void) {
    delay_links(stage.first, DISTANT_MS);
    expect_no_move();
}

static bool is_first_owner(const struct member *member, uint32_t key) {
    const struct henge_view *view;
    henge_reader_begin(member->machine.reader, &view);
    const bool is_first =
        henge_view_primary(view, world.keys[key].hash, NULL) == henge_view_self(view);
    henge_reader_end(member->machine.reader);
    return is_first;
}

/* Stores large values in a few keys of the first owner, and returns how many those are. */
static uint32_t store_hot_keys(uint32_t *keys_out, uint32_t wanted) {
    uint32_t count = 0;
    stage_erase(); /* so that no stored value changes its size */
    shape.large_value_bytes = LARGE_BYTES;
    shape.large_value_period = 1;
    shape.disk_bytes += UINT64_C(8) * MANAGED_KEYS * LARGE_BYTES;
    for (uint32_t key = 0; key < MANAGED_KEYS && count < wanted; key++) {
        if (is_first_owner(stage.first, key)) {
            keys_out[count++] = key;
            (void)clients_submit(stage.first, 0, key, ACTION_PUT, 0);
            AWAIT(clients_in_flight() == 0);
        }
    }
    return count;
}

/* All links are equally fast, and the replies for a few hot keys saturate that of their primary. */
void saturating_keys(void) {
    enum { LINK_BYTES_PER_S = 150000, KEYS_WANTED = 5 };
    uint32_t keys[KEYS_WANTED];
    const uint32_t count = store_hot_keys(keys, KEYS_WANTED);
    world.link_bytes_per_s = LINK_BYTES_PER_S;
    const uint64_t epoch = last_status_epoch();
    for (uint32_t tick = 0; tick < STEADY_MS / TICK_MS && count > 0; tick++) {
        struct member *client = tick / count % 2 == 0 ? stage.second : stage.third;
        if (tick % (1000 / TICK_MS) == 0) { /* only a slow round raises a suspicion */
            (void)clients_submit(stage.first, 0, keys[0], ACTION_PUT, 0);
        }
        if (clients_have_few(client, keys[tick % count])) {
            (void)clients_submit(client, 0, keys[tick % count], ACTION_GET, 0);
        }
        world_run(TICK_MS);
    }
    expect_no_change_since(epoch);
    world.link_bytes_per_s = 0;
}

/* All disks are equally fast, and the reads of a few hot keys saturate that of their primary. Its
 * commits queue behind them. */
void saturating_reads(void) {
    enum { DISK_BYTES_PER_S = 250000, DISK_CALLS_PER_S = 1000, TICKS_PER_WRITE = 1000 / TICK_MS };
    enum { KEYS_WANTED = 8 };
    uint32_t keys[KEYS_WANTED];
    const uint32_t count = store_hot_keys(keys, KEYS_WANTED);
    shape.disk_bytes_per_s = DISK_BYTES_PER_S;
    shape.disk_calls_per_s = DISK_CALLS_PER_S;
    storage_is_limited = true;
    const uint64_t epoch = last_status_epoch();
    for (uint32_t tick = 0; tick < STEADY_MS / TICK_MS; tick++) {
        if (tick % TICKS_PER_WRITE == 0) {
            (void)stage_submit(stage.first, ACTION_PUT, 0);
        }
        for (uint32_t i = 0; i < count; i++) {
            if (keys[i] != STAGE_KEY && clients_have_few(stage.first, keys[i])) {
                (void)clients_submit(stage.first, 0, keys[i], ACTION_GET, 0);
            }
        }
        world_run(TICK_MS);
    }
    expect_no_change_since(epoch);
    storage_is_limited = false;
}

/* --- Overload --- */

bool slowness_rotates(void) {
    enum { RECENT_MS = 120000 };
    static uint64_t up_ms[MEMBERS_MAX], lagging_ms;
    struct member *observer = operator_informant();
    bool have_returned = true, is_any_aside = false;
    for (uint32_t i = 0; observer != NULL && i < world.stores_used; i++) {
        const struct member *member = &world.members[i];
        if (member->is_retired || model_roster_entry(observer, member).status == HENGE_ROSTER_UP) {
            up_ms[i] = world.now_ms;
        }
        is_any_aside |= up_ms[i] != world.now_ms;
        have_returned &= up_ms[i] + RECENT_MS > world.now_ms;
    }
    if (observer != NULL && (has_cause(observer, "links_failing", "answered late") ||
                             has_cause(observer, "links_failing", "answered much later"))) {
        lagging_ms = world.now_ms;
    }
    /* With two replicas, a member that lags cannot be set aside. */
    return have_returned && lagging_ms + (is_any_aside ? RECENT_MS : 1) > world.now_ms;
}
