/* core/health/stop_facts.h - gathers what a stop check needs besides a view
 * (core/node/stores/stop_decision.h), through the control call CONTROL_CONDITIONS. */
#ifndef CORE_HEALTH_STOP_FACTS_H
#define CORE_HEALTH_STOP_FACTS_H

#include "core/node/stores/stop_survey.h"
#include "henge/conditions.h"

struct stop_facts_call {
    struct absent_owner *absent; /* the caller's array */
    uint32_t absent_capacity;

    /* Results. `facts` counts all absent owners, even those that do not fit. */
    struct stop_facts facts;
    uint64_t spread_ns; /* how long gossip may take to arrive */
    char doubt[HENGE_CONDITION_NAME_BYTES + 32];
};

/* Gossip thread. Also publishes any pending view. `fault` is that of conditions_routing_fault. */
void stop_facts_serve(struct henge_node *node, struct stop_facts_call *call, const char *fault,
                      uint64_t now_ns);

#endif
