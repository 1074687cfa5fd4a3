/* core/node/stores/stop_decision.h - decides whether members can stop together in gossip mode.
 *
 * They can if the cluster keeps its majority, and every key keeps a majority of its owners, in the
 * current and the next ring, that are up, serving and, where transfers run, complete. An owner
 * counts only on positive evidence, so the answer is no when in doubt.
 *
 * This is a pure function of a view and of struct stop_facts, which both henge/maintenance.h and
 * the simulator can supply. Any thread that holds the view. */
#ifndef CORE_NODE_STORES_STOP_DECISION_H
#define CORE_NODE_STORES_STOP_DECISION_H

#include "core/node/stores/stop_survey.h"
#include "henge/maintenance.h"

/* Fills in the report, except for size_bytes, and calls the query's callbacks. `reason` explains
 * any result other than HENGE_STOP_SAFE, and HENGE_NOT_FOUND for an unknown member or zone. May
 * also return HENGE_NO_MEMORY. O(virtual nodes), times the size of a batch. */
enum henge_status stop_decide(const struct henge_view *view, const struct stop_facts *facts,
                              const struct henge_stop_query *query, struct memory *memory,
                              struct henge_stop_report *report_out,
                              char reason[HENGE_REASON_BYTES]);

#endif
