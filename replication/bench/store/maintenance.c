/* replication/bench/store/maintenance.c - the scenarios in which an operator changes the
 * cluster. */
#include "replication/bench/store/process.h"
#include "replication/bench/store/run.h"
#include "henge/maintenance.h"

enum { RESTARTS = 5 };

static bool has_change_ended(struct run *run) {
    return run->cluster.change_id != 0;
}

static void request(struct run *run, enum henge_change_kind kind) {
    struct cluster *cluster = &run->cluster;
    const struct henge_change change = {.size_bytes = sizeof(change), .kind = kind};
    char reason[HENGE_REASON_BYTES] = "";
    uint64_t id;
    cluster->change_id = 0;
    if (henge_topology_change(observer_topology(cluster), 0, &change, 1, 0, &id, reason,
                              sizeof(reason)) != HENGE_OK) {
        process_fail("cannot request a change: %s", reason);
    }
    member_wake(observer_member(cluster), 0);
    if (run_until(run, has_change_ended, "time until a request is recorded", TIME_NEVER) &&
        cluster->change_status != HENGE_OK) {
        process_fail("a requested change has failed: %s", cluster->change_reason);
    }
}

/* The hold keeps it in the topology, however long the maintenance takes. */
static struct member *take_one_down(struct run *run) {
    request(run, HENGE_CHANGE_HOLD);
    struct member *member = cluster_pick(&run->cluster, ZONES);
    cluster_log(&run->cluster, "%s loses power", member->name);
    member_kill(member, MEMBER_POWERLESS, TIME_NEVER);
    run_probe_member(run, member);
    (void)run_until(run, run_has_probed, "time until every key takes writes", TIME_NEVER);
    return member;
}

static void bring_back(struct run *run, struct member *member) {
    member_start(member);
    if (!run->has_failed &&
        run_until(run, run_is_settled, "time until the member has returned", TIME_NEVER)) {
        request(run, HENGE_CHANGE_RELEASE);
    }
}

/* --- A rolling restart --- */

/* As `henge topology ok-to-stop` does. */
static bool is_ok_to_stop(struct run *run) {
    const char *name = run->candidate->name;
    const struct henge_stop_query query = {
        .size_bytes = sizeof(query), .members = &name, .members_count = 1};
    struct henge_stop_report report = {.size_bytes = sizeof(report)};
    const enum henge_status status = henge_topology_check_stop(
        observer_topology(&run->cluster), &query, &run->stop_ticket, &report, NULL, 0);
    member_wake(observer_member(&run->cluster), 0);
    run->stop_ticket = status == HENGE_BUSY ? run->stop_ticket : 0;
    return status == HENGE_OK && report.result == HENGE_STOP_SAFE;
}

/* They are in the zone of the member that is down, so they share no range with it. */
void scenario_restart(struct run *run) {
    struct member *down = take_one_down(run);
    const uint64_t began_ns = run->cluster.now_ns, failed = run->clients.counts.failed;
    uint32_t restarted = 0;
    for (; restarted < RESTARTS && !run->has_failed; restarted++) {
        run->candidate = cluster_pick(&run->cluster, down->zone);
        if (!run_until(run, is_ok_to_stop, "time until the next member may stop", TIME_NEVER)) {
            break;
        }
        member_restart(run->candidate);
        (void)run_until(run, run_is_settled, "time until it has caught up", TIME_NEVER);
    }
    if (restarted == RESTARTS) {
        results_add_seconds(&run->results, "time per restart",
                            (run->cluster.now_ns - began_ns) / restarted);
    }
    results_add(&run->results, "failed attempts during the restarts",
                (double)(run->clients.counts.failed - failed), "");
    bring_back(run, down);
}

/* --- Changes --- */

static uint32_t smallest_zone(const struct cluster *cluster) {
    uint32_t counts[ZONES] = {0}, smallest = 0;
    FOR_EACH_MEMBER(member, cluster) {
        counts[member->zone] += !member->is_retired;
    }
    for (uint32_t zone = 1; zone < ZONES; zone++) {
        smallest = counts[zone] < counts[smallest] ? zone : smallest;
    }
    return smallest;
}

static bool has_moved(struct run *run) {
    return observer_has_moved(&run->cluster);
}

/* Returns how long it took, or 0 if it did not end. */
static uint64_t add_members(struct run *run, uint32_t count) {
    const uint64_t began_ns = run->cluster.now_ns;
    for (uint32_t i = 0; i < count; i++) {
        (void)cluster_add(&run->cluster, smallest_zone(&run->cluster));
    }
    return run_until(run, has_moved, "time until the change has ended", began_ns)
               ? run->cluster.now_ns - began_ns
               : 0;
}

static bool have_members_changed(struct run *run) {
    return observer_count_unsettled(&run->cluster) == 0;
}

/* Moves to the member that is down are left to a rebalancing, which follows its return. */
static void await_change_without(struct run *run, struct member *down) {
    if (run_until(run, have_members_changed, "time until the change has ended",
                  run->cluster.now_ns)) {
        run_for(run, NS_PER_S);
        results_add(&run->results, "further changes that follow it",
                    observer_status(&run->cluster).change_epoch != 0, "");
    }
    bring_back(run, down);
}

void scenario_join(struct run *run) {
    struct member *down = take_one_down(run);
    (void)cluster_add(&run->cluster, smallest_zone(&run->cluster));
    await_change_without(run, down);
}

void scenario_drain(struct run *run) {
    struct member *down = take_one_down(run);
    struct member *member = cluster_pick(&run->cluster, (down->zone + 1) % ZONES);
    cluster_log(&run->cluster, "%s drains", member->name);
    member->is_retired = true;
    member_enter(member);
    if (henge_node_set_ring_state(member->node, HENGE_RING_DRAINING) != HENGE_OK) {
        process_fail("%s cannot begin to drain", member->name);
    }
    member_wake(member, 0);
    await_change_without(run, down);
}

void scenario_grow(struct run *run) {
    (void)add_members(run, (run_count_running(run) + 9) / 10);
}

static uint64_t double_new_cluster(struct run *run, bool has_reboots) {
    if (run->has_cluster) {
        run_verify(run);
    }
    run_form(run);
    run_begin_section(run, has_reboots ? "double with reboots" : "double");
    run_set_reboots(run, has_reboots);
    const uint64_t ns = run->has_failed ? 0 : add_members(run, run->options->members);
    run_set_reboots(run, false);
    return ns;
}

void scenario_double(struct run *run) {
    const uint64_t undisturbed_ns = double_new_cluster(run, false);
    run_end_section(run);
    if (undisturbed_ns == 0) {
        return;
    }
    const uint64_t disturbed_ns = double_new_cluster(run, true);
    if (disturbed_ns != 0) {
        results_add(&run->results, "compared with the time without reboots",
                    (double)disturbed_ns / (double)undisturbed_ns, "x");
    }
    run_end_section(run);
}
