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
    uint16_t round_trip_ms; /* from the latest DELIVER */
};

void tree_jobs_init(struct tree_jobs *jobs, const struct node_state *state);
void tree_jobs_deinit(struct tree_jobs *jobs, struct node_state *state);

/* These three start a job, which a later step sends. They return false if there are too many, or if
 * out of memory. A submission has the record in `slot`, and skips the head `failed`. */
bool tree_jobs_submit(struct tree_jobs *jobs, struct node_state *state, uint32_t slot,
                      uint64_t failed);
bool tree_jobs_watch(struct tree_jobs *jobs, struct node_state *state,
                     const struct incoming_message *incoming, const struct wire_tree *request);
bool tree_jobs_delegate(struct tree_jobs *jobs, struct node_state *state,
                        const struct wire_tree *request, const struct tree_requester *requester,
                        const struct tree_split *split);
/* If this request already has a job, answers BUSY and returns true. */
bool tree_jobs_repeated(struct tree_jobs *jobs, const struct node_state *state,
                        const struct tree_requester *requester);
/* The answer to a CHECK with this ID. */
enum tree_kind tree_jobs_check(const struct tree_jobs *jobs, const struct tree_head *head,
                               uint64_t id);
/* Handles an answer. Returns true if it calls for a step. */
bool tree_jobs_answered(struct tree_jobs *jobs, struct tree_head *head, struct node_state *state,
                        const struct wire_tree *answer, uint64_t sender);
/* Sends what is due, including the head's new batches. Returns the time of the next step. */
uint64_t tree_jobs_step(struct tree_jobs *jobs, struct tree_head *head, struct node_state *state);

#endif
