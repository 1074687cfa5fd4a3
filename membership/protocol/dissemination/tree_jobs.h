/* tree_jobs.h - the jobs that a node has on the tree (tree.h): starts them, steps their deliveries
 * (tree_delivery.h), and answers for them. */
#ifndef MEMBERSHIP_PROTOCOL_DISSEMINATION_TREE_JOBS_H
#define MEMBERSHIP_PROTOCOL_DISSEMINATION_TREE_JOBS_H

#include "membership/protocol/dissemination/tree_delivery.h"

struct tree_jobs {
    struct list_link active; /* struct tree_job, oldest first */
    struct tree_sender sender;
    struct tree_finished finished;
    uint32_t count;
};

void tree_jobs_init(struct tree_jobs *jobs, const struct node_state *state);
void tree_jobs_deinit(struct tree_jobs *jobs, struct node_state *state);

/* These two start a job, which the next step sends. They return false if there are too many, or if
 * out of memory. */
bool tree_jobs_submit(struct tree_jobs *jobs, struct node_state *state,
                      const struct wire_tree *request);
bool tree_jobs_delegate(struct tree_jobs *jobs, struct node_state *state,
                        const struct wire_tree *request, const struct tree_requester *requester,
                        const struct tree_split *split);
/* If this request already has a job, answers BUSY and returns true. */
bool tree_jobs_repeated(struct tree_jobs *jobs, const struct node_state *state,
                        const struct tree_requester *requester);
/* Handles an answer. Returns true if it calls for a step. */
bool tree_jobs_answered(struct tree_jobs *jobs, struct tree_head *head, struct node_state *state,
                        const struct wire_tree *answer, uint64_t sender);
/* Sends what is due, including the head's new batches. Returns the time of the next step. */
uint64_t tree_jobs_step(struct tree_jobs *jobs, struct tree_head *head, struct node_state *state);

#endif
