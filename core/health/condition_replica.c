/* core/health/condition_replica.c - see condition_replica.h. services/replica/monitor.c provides
 * the inputs. */
#include "core/health/condition_replica.h"
#include "core/health/condition_faults.h"
#include "core/health/condition_text.h"
#include "core/runtime/runtime_internal.h"

static bool has(const struct henge_node *node, enum replica_problem problems) {
    return (counter_get(&node->conditions.replica.problems) & problems) != 0;
}

bool not_initialized_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return has(node, REPLICA_NEEDS_TOPOLOGY) && node->gossip->topology == NULL;
}

void not_initialized_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const unsigned members = node->config.topology_init_members;
    CONDITION_CAUSE(out, "%s has no topology yet, so it cannot serve any key", node->config.name);
    if (members == 0) {
        CONDITION_REMEDY(
            out,
            "in a new cluster, run 'henge topology init' once all members have "
            "joined; otherwise check this member's volume and seeds, and start the other members");
    } else {
        CONDITION_REMEDY(out,
                         "a new cluster waits for %u members that own keys "
                         "(topology.init_members): start the rest, and check their seeds; if all "
                         "have joined, a coordinator's log has the reason",
                         members);
    }
}

bool operations_failing_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return has(node, REPLICA_OPERATIONS_FAIL) ||
           (node->conditions.inputs.fault_flags & FAULT_OPERATIONS) != 0;
}

void operations_failing_describe(const struct henge_node *node, struct henge_condition_state *out) {
    if (!has(node, REPLICA_OPERATIONS_FAIL)) {
        remote_operations_describe(node, out);
        return;
    }
    const bool is_overload = !has(node, REPLICA_IN_DOUBT | REPLICA_NOT_EXECUTED);
    CONDITION_CAUSE(out, "operations submitted on %s keep %s", node->config.name,
                    is_overload                   ? "being rejected, because too many are pending"
                    : has(node, REPLICA_IN_DOUBT) ? "failing, and some are left in doubt"
                                                  : "failing without being executed");
    CONDITION_REMEDY(out, "%s",
                     is_overload ? "reduce the load, or add members"
                                 : "resolve the other conditions first; if there are none, reduce "
                                   "the load or raise the operations' timeout");
}

bool fetch_stalled_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return has(node, REPLICA_FETCH_STALLED);
}

void fetch_stalled_describe(const struct henge_node *node, struct henge_condition_state *out) {
    CONDITION_CAUSE(out, "%s has ranges to fetch, but has made no progress for a minute",
                    node->config.name);
    CONDITION_REMEDY(out, "start or repair the other owners of its ranges, and check its storage; "
                          "'henge topology show' has the next step");
}

bool repair_incomplete_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return has(node, REPLICA_REPAIR_INCOMPLETE);
}

void repair_incomplete_describe(const struct henge_node *node, struct henge_condition_state *out) {
    CONDITION_CAUSE(out,
                    "%s cannot compare some of its ranges with an owner that is up, so it may "
                    "lack writes",
                    node->config.name);
    CONDITION_REMEDY(out, "check the storage of this member and its peers, and the links between "
                          "them; the repair is retried automatically");
}
