/* tools/sim/checkers/truth/incident_state.h - the part of a watch that incident.h maintains. One
 * thread. */
#ifndef TOOLS_SIM_CHECKERS_TRUTH_INCIDENT_STATE_H
#define TOOLS_SIM_CHECKERS_TRUTH_INCIDENT_STATE_H

#include "tools/sim/checkers/truth/sides.h"

enum judging { JUDGING_AWAITED, JUDGING_ON, JUDGING_OVER };

/* All zero while the cluster is settled. */
struct incident {
    uint64_t begin_ns, changed_ns; /* its first and its last event */
    uint64_t cut_ns, links_ns;     /* when the links first and last changed; 0: they have not */
    uint32_t link_changes;
    /* The shortest time that nodes had to adapt to one state of the links. It is 0 if a cut was not
     * complete, since they never can then. */
    uint64_t shortest_ns;
    uint32_t crashes;
    bool has_churn; /* members have started, left or been evicted */
    bool was_leaky;
    bool has_hit_owners;
    bool inherits_rings; /* an earlier incident may still change the ring */
};

struct incidents {
    enum judging judging;
    struct true_sides sides;
    struct incident current;
    bool *is_hit;           /* by host: not spared */
    uint32_t steady_owners; /* listed, spared, and not just restarted */
    bool have_links_changed;
    uint64_t due_ns; /* of the next update */
};

/* Returns false if out of memory, after which incidents_deinit is still safe. */
bool incidents_init(struct incidents *incidents, uint32_t hosts);
void incidents_deinit(struct incidents *incidents);

#endif
