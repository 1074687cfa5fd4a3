/* drain.c - see drain.h. */
#include "replication/servers/frontend/process/drain.h"

#include "replication/servers/frontend/support/log.h"

#include <inttypes.h>
#include <string.h>

#define SECOND_NS UINT64_C(1000000000)
#define FIRST_REPORT_NS (5 * SECOND_NS)
#define REPORT_INTERVAL_MAX_NS (600 * SECOND_NS)
enum { REFUSALS_MAX = 3 }; /* leaves the coordinator time to admit a member that is joining */

void drain_begin(struct drain *drain, uint64_t now) {
    *drain = (struct drain){.began_ns = now, .report_ns = now + FIRST_REPORT_NS};
}

/* `henge activate` cancels a drain. */
static bool is_draining(struct henge_reader *reader) {
    const struct henge_view *view;
    struct henge_member self;
    henge_reader_begin(reader, &view);
    const bool is_found = henge_members_by_slot(view, henge_view_self(view), &self) == HENGE_OK;
    henge_reader_end(reader);
    return is_found && self.ring_state == HENGE_RING_DRAINING;
}

/* A pending change may add an owner, or need this member as a receiver. */
static bool is_refused(struct henge_topology *topology, const char *name) {
    struct henge_topology_status status = {.size_bytes = sizeof(status)};
    struct henge_roster_member member = {.size_bytes = sizeof(member)};
    uint32_t owners = 0;
    bool is_owner = false;
    for (size_t i = 0; henge_topology_member_at(topology, i, &member) == HENGE_OK; i++) {
        owners += member.weight > 0;
        is_owner |= member.weight > 0 && strcmp(member.name, name) == 0;
    }
    henge_topology_status(topology, &status);
    return is_owner && owners <= status.replicas && status.change_epoch == 0 && status.queued == 0;
}

static void report(struct drain *drain, struct henge_topology *topology, uint64_t now) {
    struct henge_topology_status status = {.size_bytes = sizeof(status)};
    const uint64_t elapsed_ns = now - drain->began_ns;
    henge_topology_status(topology, &status);
    server_log(HENGE_LOG_WARN,
               "still draining %" PRIu64 " s after SIGTERM; a second signal exits without "
               "draining%s%s",
               elapsed_ns / SECOND_NS, status.advice[0] != '\0' ? ". Next step: " : "",
               status.advice);
    drain->report_ns =
        now + (elapsed_ns < REPORT_INTERVAL_MAX_NS ? elapsed_ns : REPORT_INTERVAL_MAX_NS);
}

static void log_refusal(void) {
    server_log(HENGE_LOG_WARN, "stopping without a drain, because the cluster has no member to "
                               "spare; this member keeps its keys");
}

bool drain_watch_gossip(struct henge_reader *reader) {
    const bool goes_on = is_draining(reader);
    if (!goes_on) {
        log_refusal();
    }
    return goes_on;
}

bool drain_watch(struct drain *drain, struct henge_node *node, struct henge_reader *reader,
                 struct henge_replica *replica, uint64_t now) {
    if (now < drain->check_ns || !is_draining(reader)) {
        return true;
    }
    struct henge_topology *topology = henge_replica_topology(replica);
    drain->check_ns = now + SECOND_NS;
    drain->refusals = is_refused(topology, henge_node_name(node)) ? drain->refusals + 1 : 0;
    /* Withdraw the request first, or a join could start the drain of a member that is exiting. */
    if (drain->refusals >= REFUSALS_MAX &&
        henge_node_set_ring_state(node, HENGE_RING_ACTIVE) == HENGE_OK) {
        log_refusal();
        return false;
    }
    if (now >= drain->report_ns) {
        report(drain, topology, now);
    }
    return true;
}
