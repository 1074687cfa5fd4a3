/* core/health/stop_facts.c - see stop_facts.h. */
#include "core/health/stop_facts.h"
#include "core/health/down_members.h"
#include "core/runtime/runtime_internal.h"
#include <stdio.h>

static const char *find_doubt(const struct henge_node *node, struct stop_facts_call *call,
                              const char *fault) {
    if (fault != NULL) {
        (void)snprintf(call->doubt, sizeof(call->doubt), "it has the condition %s", fault);
        return call->doubt;
    }
    if (!membership_has_majority(node->gossip->membership)) {
        return "it does not reach a majority";
    }
    if (down_members_are_awaited(node)) {
        return "it has just started, and has not heard of every member yet";
    }
    return NULL;
}

void stop_facts_serve(struct henge_node *node, struct stop_facts_call *call, const char *fault,
                      uint64_t now_ns) {
    const struct missing_member *down;
    gossip_node_publish_ordered(node->gossip, now_ns);
    call->spread_ns = membership_dissemination_bound_ns(node->gossip->membership);
    call->facts = (struct stop_facts){.doubt = find_doubt(node, call, fault),
                                      .replicas = node->config.topology_replicas,
                                      .electorate = membership_head_count(node->gossip->membership),
                                      .absent = call->absent};
    for (uint32_t index = 0; (down = down_members_next(node, &index)) != NULL;) {
        if (down_member_counts(node, down) && call->facts.absent_count++ < call->absent_capacity) {
            call->absent[call->facts.absent_count - 1].role_hash = down->role_hash;
        }
    }
}
