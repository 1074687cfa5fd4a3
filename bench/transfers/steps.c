/* bench/transfers/steps.c - see steps.h. */
#include "bench/transfers/steps.h"
#include "base/min_max.h"
#include "bench/common/quantity.h"
#include "bench/transfers/clients.h"
#include "bench/transfers/require.h"
#include <time.h>

enum {
    CHECK_MS = 1000,
    RESTART_MS = 2000,
    REPLACEMENT_MS = 30000,
    DEATH_MS = 60000, /* to be declared dead, but not to be removed */
    QUIET_MS = 20000, /* for the last updates to spread */
    IDLE_MS = 60000,
    LIMIT_MS = 900000,
    MEMBERS_PER_RACK_MEMBER = 50,
    RESTARTED = 4,
    FIRST_IN_RACK = 5
};

struct run {
    const struct cluster_shape *shape;
    struct clients clients;
    enum step step;
};

static bool has_store(const struct run *run) {
    return run->shape->keys > 0;
}

static void wait_ms(struct run *run, uint32_t ms) {
    for (uint32_t waited = 0; waited < ms; waited += CLUSTER_TICK_MS) {
        cluster_tick();
        clients_tick(&run->clients);
    }
}

static void wait_until(struct run *run, bool (*holds)(const struct run *), const char *condition) {
    for (uint32_t waited = 0; waited < LIMIT_MS; waited += CHECK_MS) {
        wait_ms(run, CHECK_MS);
        if (holds(run)) {
            return;
        }
    }
    fail("%s: the cluster is not %s after %d s", step_name(run->step), condition, LIMIT_MS / 1000);
}

/* --- Procedures --- */

static bool has_met(const struct run *run) {
    const struct henge_view *view;
    struct henge_reader *reader = cluster_member(0)->machine.reader;
    henge_reader_begin(reader, &view);
    const size_t count = henge_members_count(view);
    henge_reader_end(reader);
    return count == run->shape->members;
}

static void create(struct run *run) {
    for (uint32_t i = 0; i < run->shape->members; i++) {
        cluster_start(i);
    }
    wait_until(run, has_met, "formed");
    if (has_store(run)) {
        REQUIRE_OK(henge_transfers_initialize(cluster_member(0)->engine.transfers));
    }
}

static void restart(struct run *run) {
    cluster_stop(RESTARTED);
    wait_ms(run, RESTART_MS);
    cluster_start(RESTARTED);
}

static void join(struct run *run) {
    for (uint32_t i = run->shape->members; i < cluster_hosts(run->shape); i++) {
        cluster_start(i);
    }
}

static bool is_drained(const struct run *run) {
    (void)run;
    return cluster_member(RESTARTED)->engine.is_drained;
}

static bool shares_range(uint32_t index) {
    const struct machine *machine = &cluster_member(RESTARTED)->machine;
    const struct henge_view *view;
    struct henge_member other;
    struct henge_ring_range range;
    struct henge_route route;
    bool shares = false;
    henge_reader_begin(machine->reader, &view);
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    REQUIRE_OK(henge_members_find(view, cluster_member(index)->machine.name, &other));
    for (size_t i = 0; henge_ring_range_at(ring, i, &range) == HENGE_OK; i++) {
        REQUIRE_OK(henge_ring_owners(ring, range.until, CLUSTER_REPLICAS, &route));
        shares |=
            henge_route_has(&route, henge_view_self(view)) && henge_route_has(&route, other.slot);
    }
    henge_reader_end(machine->reader);
    return shares;
}

/* They are in one zone, so that every key keeps its quorum. It is not the zone of the member that
 * is to drain, so they gain none of its ranges either. */
static void stop_strangers(struct run *run) {
    uint32_t left = run->shape->dead;
    for (uint32_t i = RESTARTED + 1; left > 0; i += CLUSTER_ZONES) {
        require(
            i < run->shape->members,
            "too few members share no range with the one that drains: lower --dead or --vnodes");
        if (!shares_range(i)) {
            cluster_stop(i);
            left--;
        }
    }
    wait_ms(run, run->shape->dead > 0 ? DEATH_MS : 0);
}

static void start_strangers(const struct run *run) {
    for (uint32_t i = RESTARTED + 1; i < run->shape->members; i++) {
        if (cluster_member(i)->machine.node == NULL) {
            cluster_start(i);
        }
    }
}

static void drain(struct run *run) {
    stop_strangers(run);
    struct henge_node *node = cluster_member(RESTARTED)->machine.node;
    REQUIRE_OK(henge_node_set_ring_state(node, HENGE_RING_DRAINING));
    if (has_store(run)) {
        const uint64_t start_ms = cluster_usage().ms;
        wait_until(run, is_drained, "drained");
        require(run->shape->dead == 0 || cluster_usage().ms - start_ms < DEATH_MS,
                "the drain has waited for a member that shares no range");
    } else {
        wait_ms(run, QUIET_MS);
    }
    const enum henge_status status = henge_node_leave(node, 0);
    require_ok(status == HENGE_TIMEOUT ? HENGE_OK : status, "henge_node_leave");
    wait_ms(run, CHECK_MS);
    cluster_stop(RESTARTED);
    start_strangers(run);
}

uint32_t steps_rack_size(uint32_t members) {
    return max_of(members / MEMBERS_PER_RACK_MEMBER, 2U);
}

/* Its machines fail together, and new ones take their names. */
static void replace_rack(struct run *run) {
    const uint32_t end = FIRST_IN_RACK + steps_rack_size(run->shape->members) * CLUSTER_ZONES;
    for (uint32_t i = FIRST_IN_RACK; i < end; i += CLUSTER_ZONES) {
        cluster_stop(i);
        cluster_erase(i);
    }
    wait_ms(run, REPLACEMENT_MS);
    for (uint32_t i = FIRST_IN_RACK; i < end; i += CLUSTER_ZONES) {
        cluster_start(i);
    }
}

static const struct {
    const char *name;
    void (*begin)(struct run *run);
} steps[STEPS] = {[STEP_CREATION] = {"creation", create},
                  [STEP_RESTART] = {"restart", restart},
                  [STEP_JOIN] = {"join", join},
                  [STEP_DRAIN] = {"drain", drain},
                  [STEP_RACK] = {"rack", replace_rack}};

const char *step_name(enum step step) {
    return steps[step].name;
}

/* --- Measuring --- */

static bool is_stable(const struct run *run) {
    (void)run;
    return cluster_is_stable();
}

static bool is_settled(const struct run *run) {
    return clients_find_all_settled(&run->clients);
}

static double seconds_since(struct usage start) {
    return (double)(cluster_usage().ms - start.ms) / 1000;
}

/* Returns the gross cost, and how long it took to measure. */
static struct step_cost measure(struct run *run, double *seconds_out) {
    const struct usage start = cluster_usage();
    const clock_t cpu = clock();
    struct step_cost cost;
    steps[run->step].begin(run);
    wait_until(run, is_stable, "stable");
    cost.stable_s = seconds_since(start);
    wait_until(run, is_settled, "settled");
    cost.settled_s = seconds_since(start);
    wait_ms(run, QUIET_MS);
    clients_check_all(&run->clients);
    const struct usage end = cluster_usage();
    cost.fetches = (double)(end.fetches - start.fetches);
    cost.sent_bytes = (double)(end.sent_bytes - start.sent_bytes);
    cost.written_bytes = (double)(end.written_bytes - start.written_bytes);
    cost.cpu_s = (double)(clock() - cpu) / CLOCKS_PER_SEC;
    *seconds_out = seconds_since(start);
    return cost;
}

static void measure_idle(struct run *run, struct costs *costs) {
    const struct usage start = cluster_usage();
    wait_ms(run, IDLE_MS);
    const struct usage end = cluster_usage();
    costs->idle_sent_bytes = (double)(end.sent_bytes - start.sent_bytes) / seconds_since(start);
    costs->idle_written_bytes =
        (double)(end.written_bytes - start.written_bytes) / seconds_since(start);
}

/* A large cluster takes minutes, so each step is shown as soon as it has finished. */
static void print_progress(const struct run *run, const struct step_cost *cost) {
    char texts[2][QUANTITY_BYTES];
    fprintf(stderr, "%s %s a store: %.0f fetches, %s sent, %s written, stable after %.0f s, ",
            step_name(run->step), has_store(run) ? "with" : "without", cost->fetches,
            quantity_text(cost->sent_bytes, "B", texts[0]),
            quantity_text(cost->written_bytes, "B", texts[1]), cost->stable_s);
    fprintf(stderr, "%.1f s of CPU time\n", cost->cpu_s);
}

struct costs steps_run(const struct cluster_shape *shape) {
    struct run run = {.shape = shape, .clients = clients_of(shape)};
    struct costs costs = {};
    cluster_create(shape);
    for (run.step = 0; run.step < STEPS; run.step++) {
        double seconds;
        struct step_cost *cost = &costs.of[run.step];
        *cost = measure(&run, &seconds);
        if (run.step == STEP_CREATION) {
            measure_idle(&run, &costs);
        }
        cost->sent_bytes -= costs.idle_sent_bytes * seconds;
        cost->written_bytes -= costs.idle_written_bytes * seconds;
        print_progress(&run, cost);
    }
    costs.reads = run.clients.reads;
    cluster_destroy();
    clients_deinit(&run.clients);
    return costs;
}
