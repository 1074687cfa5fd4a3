/* replication/lib/topology/coordinator/changes/steps.h - carries out a change of partitions, a few
 * at a time. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHANGES_STEPS_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_CHANGES_STEPS_H

#include "replication/lib/topology/coordinator/changes/step_choice.h"

struct step_state {
    bool has_moves;
    bool is_running;             /* some receiver is still copying, and is worth waiting for */
    bool is_blocked, is_harmful; /* some move is; see enum row_outlook */
};

struct step_result {
    bool has_switched; /* some partition */
    bool is_last;      /* the table has reached the target */
};

/* Observes the step in progress, in a draft without edits. Returns false if out of memory. */
bool steps_examine(const struct draft *draft, struct step_state *state_out);
/* Ends that step: switches the partitions that have arrived, and drops the other moves. The caller
 * may then edit the next weights, and must call steps_publish or stages_end. Returns false if out
 * of memory. */
bool steps_switch(struct draft *draft, struct step_result *result_out);
/* A change of members takes the place of a requested rebalance, because it plans a new table. */
void steps_supersede_request(struct topology_record *record);
/* Publishes the next step in place of any other, or ends the change if nothing is left to do but
 * moves that are postponed. */
enum henge_status steps_publish(struct draft *draft, struct step_choice *choice_out);

#endif
