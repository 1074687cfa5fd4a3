/* replication/tests/oracle/data/managed/liveness.c - see liveness.h. */
#include "replication/tests/oracle/data/managed/liveness.h"
#include "replication/tests/oracle/data/managed/epochs.h"
#include "replication/tests/oracle/data/managed/operator.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/tally.h"
#include "tests/oracle/data/view.h"
#include <inttypes.h>

enum { CHECK_MS = 500, REPAIR_MS = 2000, DEADLINE_MS = 300000, SERVE_MS = 10000 };

/* The conditions are polled. Only past the deadline is one that does not hold a failure. */
static bool is_overdue;
#define UNMET(...) (is_overdue ? fail(__VA_ARGS__) : (void)0, false)

static bool is_settled(const struct member *member, bool may_lag) {
    if (!model_is_serving(member)) {
        return UNMET(FAILURE_MEMBERSHIP, "%s is not serving", member->name);
    }
    const struct henge_topology_status status = model_status(member);
    const struct henge_roster_member own = model_roster_entry(member, member);
    const struct host *host = host_of(member);
    const uint32_t fetches = model.workload->fetches_count(member);
    const bool is_steady =
        status.down + status.catching_up + status.queued == 0 && status.change_epoch == 0;
    if (status.epoch == 0 || status.epoch != epochs_latest() ||
        !(status.is_settled || (may_lag && is_steady)) || status.is_held ||
        status.store != HENGE_STORE_OK || (!status.is_ready && !host->is_leaving) || fetches > 0) {
        return UNMET(FAILURE_STUCK,
                     "%s is %sready in epoch %" PRIu64 " of %" PRIu64 ": %u down, %u catching up, "
                     "%u queued, change %" PRIu64 ", store %s, %u fetches",
                     member->name, status.is_ready ? "" : "not ", status.epoch, epochs_latest(),
                     status.down, status.catching_up, status.queued, status.change_epoch,
                     henge_store_health_text(status.store), fetches);
    }
    if (member->should_drain || (own.weight == 0) != host->is_leaving ||
        (own.weight != member->weight && !host->is_leaving && !host->is_overruled)) {
        return UNMET(FAILURE_STUCK, "%s is %s with weight %u, and advertises %u", member->name,
                     host->is_leaving ? "leaving" : "staying", own.weight, member->weight);
    }
    return true;
}

static bool has_own_keys(const struct member *member) {
    const struct host *host = host_of(member);
    for (uint32_t key = 0; key < MANAGED_KEYS; key++) {
        const struct henge_view *view;
        uint64_t token;
        henge_reader_begin(member->machine.reader, &view);
        const bool is_primary =
            henge_view_primary(view, world.keys[key].hash, &token) == henge_view_self(view);
        henge_reader_end(member->machine.reader);
        if (host->gained[key] != (is_primary ? token : 0)) {
            return UNMET(FAILURE_API, "GAINED and LOST disagree with the view of %s on key %u",
                         member->name, key);
        }
    }
    for (uint32_t key = 0; key < model.keys; key++) {
        if (host->disk[key].counter != 0 && !view_is_replica(member, key)) {
            return UNMET(FAILURE_SURPLUS, "%s keeps key %u, which it does not own", member->name,
                         key);
        }
    }
    return true;
}

static bool is_converged(bool may_lag) {
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const struct member *member = &world.members[i];
        if (!member->is_retired && !(is_settled(member, may_lag) && has_own_keys(member))) {
            return false;
        }
    }
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const struct member *member = &world.members[i];
        if (member->is_retired && model_roster_entry(operator_informant(), member).weight > 0) {
            return UNMET(FAILURE_STUCK, "%s is gone, but still in the ring", member->name);
        }
    }
    return true;
}

static void check_service(bool is_write) {
    const uint64_t start_ms = world.now_ms;
    for (uint32_t waiting = 1; waiting > 0 && failures == 0; world_run(TICK_MS)) {
        waiting = 0;
        for (uint32_t key = 0; key < MANAGED_KEYS; key++) {
            if (model.workload->succeeded_ms(key, is_write) >= start_ms) {
                continue;
            }
            waiting++;
            model.workload->submit(key, is_write);
            if (world.now_ms - start_ms > SERVE_MS) {
                fail(FAILURE_STUCK, "key %u cannot be %s", key, is_write ? "written" : "read");
            }
        }
    }
}

void managed_check_service(void) {
    check_service(false);
    check_service(true);
}

void managed_settle(void) {
    managed_settle_unless(NULL, NULL);
}

static uint64_t damaged_count(void) {
    return model.workload->damaged_count != NULL ? model.workload->damaged_count() : 0;
}

/* A restore waits in the same disk queues as an overload, so each restored range restarts the
 * deadline. */
void managed_settle_unless(bool (*is_excused)(void), bool (*has_true_lag)(void)) {
    const uint64_t start_ms = world.now_ms;
    uint64_t progress_ms = start_ms, fewest_damaged = damaged_count();
    bool may_lag = false;
    for (is_overdue = false; failures == 0 && !is_converged(may_lag);) {
        world_run(CHECK_MS);
        const uint64_t damaged = damaged_count();
        if (damaged < fewest_damaged) {
            fewest_damaged = damaged;
            progress_ms = world.now_ms;
        }
        may_lag = has_true_lag != NULL && has_true_lag() && damaged == 0;
        is_overdue = world.now_ms - progress_ms >= DEADLINE_MS;
        if (is_excused != NULL && is_excused() && is_overdue) {
            return;
        }
        if ((world.now_ms - start_ms) % REPAIR_MS == 0) {
            operator_repair();
        }
    }
    if (may_lag) {
        tally("settled", "except for copies that are behind");
    }
    trace(NULL, "SETTLED in epoch %" PRIu64, epochs_latest());
}

bool managed_converge(void) {
    managed_settle();
    managed_check_service();
    if (model.workload->check_throughput != NULL) {
        model.workload->check_throughput();
    }
    epochs_check_tokens();
    return failures == 0;
}
