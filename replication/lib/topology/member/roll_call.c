/* roll_call.c - finds out which members are running right now, and whether this
 * node's epoch is the latest, by a census. Only a check of henge/maintenance.h requests one.
 *
 * Roll calls are numbered, and concurrent checks share them. A node has one census at a time, so a
 * roll call yields to the coordinator and starts over afterwards: it never delays a failover. */
#include "base/hash.h"
#include "core/service/node_census.h"
#include "replication/lib/topology/member/topology_internal.h"

#define COLLECT_NS (10 * NS_PER_MS)
#define TIMEOUT_NS NS_PER_S
#define TIMEOUT_NS_PER_MEMBER (NS_PER_MS / 10) /* a census paces its queries */
#define RESULT_LIFETIME_NS (2 * NS_PER_S)
/* A request that cannot start for this long is dropped, unless it is repeated. */
#define REQUEST_LIFETIME_NS (2 * NS_PER_S)

void roll_call_cancel(struct henge_topology *topology, struct henge_node *node) {
    struct roll_call *call = &topology->roll_call;
    node_census_end(node, call->census);
    memory_release(&topology->memory, call->hashes, call->capacity * sizeof(*call->hashes),
                   HENGE_MEMORY_CORE);
    if (call->hashes != NULL) {
        map_deinit(&call->running.present);
    }
    call->census = NULL;
    call->hashes = NULL;
}

void roll_call_close(struct henge_topology *topology, struct henge_node *node) {
    roll_call_cancel(topology, node);
    if (topology->roll_call.finished.number != 0) {
        map_deinit(&topology->roll_call.finished.present);
    }
}

/* Asks every live member that reports to the coordinators. No other one could count as healthy. */
static void begin(struct henge_topology *topology) {
    struct roll_call *call = &topology->roll_call;
    struct henge_member member;
    call->capacity = henge_members_count(topology->view);
    call->hashes = memory_alloc_array(&topology->memory, call->capacity, sizeof(*call->hashes),
                                      HENGE_MEMORY_CORE);
    call->running = (struct roll_call_result){
        .number = call->last_number + 1, .present = map_of(&topology->memory, HENGE_MEMORY_CORE)};
    call->missing = 0;
    for (size_t i = 0;
         call->hashes != NULL && henge_members_at(topology->view, i, &member) == HENGE_OK; i++) {
        if (member.status == HENGE_ALIVE &&
            henge_member_metadata_get(&member, TOPOLOGY_REPORT_KEY) != NULL) {
            call->hashes[call->missing++] = hash64_text(member.name);
        }
    }
    if (call->hashes == NULL || node_census_begin(topology->node, CENSUS_PROMPT, call->hashes,
                                                  call->missing, -1, &call->census) != HENGE_OK) {
        roll_call_cancel(topology, topology->node);
        return;
    }
    call->last_number++;
    call->held = topology->view->topology->blob->id;
    call->deadline_ns = topology->now_ns + TIMEOUT_NS + call->missing * TIMEOUT_NS_PER_MEMBER;
}

/* A member that lags behind, perhaps because it cannot adopt the record, does not count. Neither
 * does one whose answer cannot be stored for lack of memory. */
static void collect(struct roll_call *call) {
    struct roll_call_result *result = &call->running;
    struct census_answer answer;
    while (node_census_next(call->census, &answer)) {
        call->missing--;
        if (answer.id.cluster_id != call->held.cluster_id || answer.id.epoch < call->held.epoch) {
            continue;
        }
        result->has_fork |=
            answer.id.epoch == call->held.epoch && answer.id.hash != call->held.hash;
        if (answer.id.epoch > result->latest_epoch) {
            result->latest_epoch = answer.id.epoch;
        }
        (void)map_set(&result->present, call->hashes[answer.index], 0);
    }
}

static void finish(struct henge_topology *topology) {
    struct roll_call *call = &topology->roll_call;
    if (call->finished.number != 0) {
        map_deinit(&call->finished.present);
    }
    call->finished = call->running;
    call->finished_ns = time_earlier(topology->now_ns, call->deadline_ns); /* in case of a pause */
    call->running.present = map_of(&topology->memory, HENGE_MEMORY_CORE);
    roll_call_cancel(topology, topology->node);
}

void roll_call_step(struct henge_topology *topology) {
    struct roll_call *call = &topology->roll_call;
    if (call->is_requested) {
        call->is_requested = false;
        call->requested_ns = topology->now_ns;
    }
    if (call->census != NULL) {
        collect(call);
        /* A later epoch is probably on its way here, so wait for that too. */
        if ((call->missing == 0 && call->running.latest_epoch <= topology->record->epoch) ||
            topology->now_ns >= call->deadline_ns) {
            finish(topology);
        }
    }
    const bool is_wanted = call->wanted_number > call->finished.number &&
                           topology->now_ns < call->requested_ns + REQUEST_LIFETIME_NS;
    if (is_wanted && call->census == NULL && topology->steering.census == NULL) {
        begin(topology);
    }
    if (is_wanted || call->census != NULL) {
        wake_at(topology, topology->now_ns + COLLECT_NS);
    }
}

const struct roll_call_result *roll_call_request(struct henge_topology *topology,
                                                 uint64_t *ticket) {
    struct roll_call *call = &topology->roll_call;
    const bool is_served = *ticket <= call->finished.number;
    if (*ticket == 0 || *ticket > call->last_number + 1 ||
        (is_served && topology->now_ns > call->finished_ns + RESULT_LIFETIME_NS)) {
        *ticket = call->last_number + 1; /* one that has not begun yet */
    } else if (is_served) {
        return &call->finished;
    }
    call->wanted_number = *ticket > call->wanted_number ? *ticket : call->wanted_number;
    call->is_requested = true;
    if (call->census == NULL) {
        wake_now(topology);
    }
    return NULL;
}
