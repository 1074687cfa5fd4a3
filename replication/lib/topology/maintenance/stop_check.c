/* replication/lib/topology/maintenance/stop_check.c - the function of henge/maintenance.h.
 *
 * availability.c reports keys that are certainly unavailable, so it gives a member the benefit of
 * the doubt. This check errs the other way: it counts only what is known to work.
 *
 * Members that report lossy links, slow syncs or damaged ranges therefore count as faulty, and only
 * coordinators that are known to work count at all, because other members have not tried the
 * store. */
#include "core/api/stop_check.h"
#include "replication/lib/topology/maintenance/stop_set.h"
#include <inttypes.h>
#include <stdio.h>

/* --- Quorums --- */

/* A range without a quorum in both rings is reported once, for the current ring. */
static void range_report(const struct stop_set *set, const struct henge_stop_query *query,
                         const struct owned_range *range, const struct range_service *service) {
    const enum henge_ring_which which =
        service->spare_votes[HENGE_RING_CURRENT] < 0 ? HENGE_RING_CURRENT : HENGE_RING_NEXT;
    struct henge_stop_range reported = {.size_bytes = sizeof(reported),
                                        .after = range->after,
                                        .until = range->until,
                                        .ring = which,
                                        .owners_count = range->owners[which].count};
    for (uint32_t i = 0; i < reported.owners_count; i++) {
        reported.owners[i] = stop_set_member(set, range->owners[which].indexes[i])->name;
    }
    query->on_range(query->context, &reported);
}

/* Returns whether one of the range's owners would stop, and marks all of them if so. */
static bool mark_affected(const struct stop_set *set, const struct owned_range *range) {
    bool is_affected = false;
    for (int pass = 0; pass < 2; pass++) {
        for (int which = HENGE_RING_CURRENT; which <= HENGE_RING_NEXT; which++) {
            for (uint32_t i = 0; i < range->owners[which].count; i++) {
                struct stop_member *member = stop_set_member(set, range->owners[which].indexes[i]);
                is_affected |= member->is_stopping;
                member->is_affected |= is_affected;
            }
        }
    }
    return is_affected;
}

static void quorums_count(const struct stop_set *set, const struct henge_stop_query *query,
                          struct henge_stop_report *report) {
    const struct topology_record *record = set->rings.record;
    struct range_walk walk;
    struct owned_range range;
    stop_set_walk(set, &walk);
    while (range_walk_next(&walk, &range)) {
        if (set->is_local && !mark_affected(set, &range)) {
            continue;
        }
        const struct range_service after = quorum_evaluate(record, set->after, range.owners);
        if (after.primary != HENGE_NO_SLOT && stop_set_member(set, after.primary)->is_stopping) {
            report->failing_over += range.share;
        }
        if (after.has_quorum) {
            continue;
        }
        report->ranges++;
        report->without_quorum += range.share;
        if (!quorum_evaluate(record, set->before, range.owners).has_quorum) {
            report->already_without_quorum += range.share;
        }
        if (query->on_range != NULL) {
            range_report(set, query, &range, &after);
        }
    }
}

/* --- The result --- */

/* Returns a member that has a gray failure and keeps running, or NULL. Call it after
 * quorums_count. */
static const char *members_report(const struct stop_set *set, const struct henge_stop_query *query,
                                  struct henge_stop_report *report) {
    const char *failing = NULL;
    for (uint32_t slot = 0; slot < set->slots; slot++) {
        const struct stop_member *member = &set->members[slot];
        const struct henge_stop_member reported = {.size_bytes = sizeof(reported),
                                                   .name = member->name,
                                                   .zone = member->zone,
                                                   .problem = member->problem,
                                                   .is_stopping = member->is_stopping};
        report->stopping += member->is_stopping;
        if (member->has_gray_failure && !member->is_stopping &&
            (member->is_affected || !set->is_local)) {
            failing = member->name;
        }
        if (query->on_member != NULL && (member->is_stopping || member->problem != NULL)) {
            query->on_member(query->context, &reported);
        }
    }
    return failing;
}

static enum henge_stop_result explain_no_coordinator(const struct henge_topology *topology,
                                                     const struct stop_set *set, char *reason) {
    for (uint32_t slot = 0; slot < set->slots; slot++) {
        if (set->members[slot].is_coordinator) {
            (void)snprintf(reason, HENGE_REASON_BYTES,
                           "nothing could fail over, because every coordinator that is known to "
                           "reach the topology store would stop; keep %s running",
                           set->members[slot].name);
            return HENGE_STOP_NO_COORDINATOR;
        }
    }
    const struct coordinator_cluster cluster = steering_cluster(topology);
    struct topology_report report;
    const bool has_store_problem =
        coordinator_find(&cluster, &report) != NULL && report.store > HENGE_STORE_OK;
    (void)snprintf(reason, HENGE_REASON_BYTES, "nothing can fail over, because %s%s",
                   has_store_problem ? "the topology store is "
                                     : "no coordinator that answers is ready to record an epoch",
                   has_store_problem ? henge_store_health_text(report.store) : "");
    return HENGE_STOP_STORE_UNUSABLE;
}

static enum henge_stop_result evaluate(const struct henge_topology *topology,
                                       const struct stop_set *set,
                                       const struct henge_stop_report *report, const char *failing,
                                       char *reason) {
    const struct roll_call_result *roll_call = set->roll_call;
    const struct failover_margin margin = stop_set_margin(set);
    if (roll_call->latest_epoch > report->epoch || roll_call->has_fork) {
        (void)snprintf(reason, HENGE_REASON_BYTES,
                       "this node has epoch %" PRIu64 ", but another member has %s; try again, or "
                       "ask another node",
                       report->epoch, roll_call->has_fork ? "a conflicting one" : "a later one");
        return HENGE_STOP_STALE_VIEW;
    }
    if (report->ranges > 0) {
        (void)snprintf(reason, HENGE_REASON_BYTES,
                       "%.3g%% of the keys would have no quorum of healthy owners",
                       100 * report->without_quorum);
        return HENGE_STOP_NO_QUORUM;
    }
    if (margin.coordinators == 0) {
        return explain_no_coordinator(topology, set, reason);
    }
    if (margin.electors < margin.needed_electors) {
        (void)snprintf(reason, HENGE_REASON_BYTES,
                       "a failover needs a majority of all owners, which is %u, but only %u would "
                       "remain",
                       margin.needed_electors, margin.electors);
        return HENGE_STOP_NO_MAJORITY;
    }
    if (failing != NULL) {
        (void)snprintf(
            reason, HENGE_REASON_BYTES,
            "%s is slow, stalled, failing or behind a failing link, and may not stay set "
            "aside while others are down; repair or stop it first",
            failing);
        return HENGE_STOP_GRAY_FAILURE;
    }
    return HENGE_STOP_SAFE;
}

enum henge_status stop_check_run(struct henge_topology *topology,
                                 const struct roll_call_result *roll_call,
                                 const struct henge_stop_query *query,
                                 struct henge_stop_report *report,
                                 char reason[HENGE_REASON_BYTES]) {
    struct stop_set set;
    enum henge_status status = stop_set_survey(&set, topology, roll_call)
                                   ? stop_set_select(&set, query, reason)
                                   : HENGE_NO_MEMORY;
    if (status == HENGE_OK && query->batch_max != 0 && !stop_batch_choose(&set, query->batch_max)) {
        status = HENGE_NO_MEMORY;
    }
    if (status == HENGE_OK) {
        quorums_count(&set, query, report);
        const char *failing = members_report(&set, query, report);
        report->epoch = topology->record->epoch;
        report->result = evaluate(topology, &set, report, failing, reason);
        stop_result_check_releases(topology->view, query, report, reason);
    }
    stop_set_release(&set);
    return status;
}

/* --- The call --- */

static enum henge_status check(struct henge_topology *topology,
                               const struct henge_stop_query *query, uint64_t *ticket,
                               struct henge_stop_report *report, char *reason) {
    if (topology->record == NULL) {
        (void)snprintf(reason, HENGE_REASON_BYTES,
                       "the cluster has no managed topology; use henge_stop_check_run");
        return HENGE_UNSUPPORTED;
    }
    const struct roll_call_result *roll_call = roll_call_request(topology, ticket);
    return roll_call == NULL ? HENGE_BUSY
                             : stop_check_run(topology, roll_call, query, report, reason);
}

enum henge_status henge_topology_check_stop(struct henge_topology *topology,
                                            const struct henge_stop_query *query, uint64_t *ticket,
                                            struct henge_stop_report *report_out, char *reason_out,
                                            size_t reason_bytes) {
    struct henge_stop_query own = {.size_bytes = sizeof(own)};
    struct henge_stop_report report = {.size_bytes = sizeof(report)};
    char reason[HENGE_REASON_BYTES] = "";
    enum henge_status status = has_node(topology) ? HENGE_OK : HENGE_STOPPED;
    if (status == HENGE_OK && !stop_query_read(query, &own, reason)) {
        status = HENGE_INVALID;
    }
    if (status == HENGE_OK) {
        view_enter(topology);
        status = check(topology, &own, ticket, &report, reason);
        view_leave(topology);
    }
    return stop_result_write(status, &report, reason, report_out, reason_out, reason_bytes);
}
