/* tree_delivery.h - sends one request of the tree (tree.h) until it is answered, or its target is
 * bypassed.
 *
 * A *job* is a set of records that this node has to pass on: one to a head, a batch to a zone, or
 * those of a DELIVER to the pieces of its range. A root also has a job to *watch* its head. A job
 * has one *delivery* for each member that it waits for, and ends with the last of them
 * (tree_jobs.h). */
#ifndef MEMBERSHIP_PROTOCOL_DISSEMINATION_TREE_DELIVERY_H
#define MEMBERSHIP_PROTOCOL_DISSEMINATION_TREE_DELIVERY_H

#include "base/list.h"
#include "membership/protocol/dissemination/tree_head.h"
#include "membership/protocol/dissemination/tree_targets.h"
#include "membership/rules/token_bucket.h"

enum tree_job_kind { JOB_SUBMISSION, JOB_BATCH, JOB_RANGE, JOB_WATCH };

struct tree_job {
    struct list_link link; /* in tree_jobs.active */
    struct list_link deliveries;
    enum tree_job_kind kind;
    struct wire_tree request; /* its updates are in `updates` */
    uint64_t started_ns;
    uint64_t peer; /* JOB_SUBMISSION: the record's member. JOB_WATCH: the head */
    /* JOB_BATCH */
    uint64_t batch, since; /* as in struct tree_batch */
    uint32_t lane;
    /* JOB_RANGE */
    struct tree_requester requester;
    uint64_t busy_ns;       /* when to answer BUSY, or TIME_NEVER */
    uint32_t asked, prompt; /* deliveries: all, and those whose first copy was answered */
    bool lacked_memory;     /* for a delivery */
    bool has_missed;        /* a member has never answered */
    uint8_t updates[];      /* for JOB_WATCH, the name hashes of their members */
};

enum delivery_progress { DELIVERY_UNANSWERED, DELIVERY_BUSY, DELIVERY_DECLINED };

struct tree_delivery {
    struct list_link link;
    struct tree_piece piece;
    uint64_t key, target;
    uint64_t tried_relay; /* the last proven one */
    uint64_t due_ns, wait_ns;
    /* Since the target last answered. Time for which a copy was held back does not count. */
    uint64_t silent_ns;
    uint32_t copies, relayed_copies;
    uint32_t first_stamp_us;
    uint32_t unanswered_bytes; /* in the lane's window */
    uint32_t refusals;
    enum delivery_progress progress;
    bool was_answered;
};

/* What all deliveries of a node share. */
struct tree_sender {
    struct token_bucket packets;
    uint64_t proven_relay; /* the last one through which an answer arrived */
    uint64_t detour_ns;    /* when the next detour is allowed in any case */
    uint32_t detours;      /* how many more a prompt answer has earned */
    uint32_t unanswered;   /* deliveries that have started since the last answer to any */
    /* The shorter of the last two round trips within the zone, and the last one and its time. */
    uint64_t near_ns, last_ns, answered_ns;
    bool has_backlog;
};

/* A job, and what its deliveries need. */
struct tree_scope {
    struct tree_sender *sender;
    struct tree_head *head;
    struct node_state *state;
    struct tree_job *job;
};

static inline struct tree_delivery *tree_delivery_of(const struct list_link *link) {
    return LIST_ITEM(link, struct tree_delivery, link);
}

/* Returns false if out of memory. */
bool tree_delivery_add(struct node_state *state, struct tree_job *job, struct tree_piece piece,
                       uint64_t target);
void tree_delivery_add_pieces(struct node_state *state, struct tree_job *job,
                              const struct tree_split *split);
/* Frees a delivery. Only tree_delivery_end also returns its space to the lane's window. */
void tree_delivery_free(struct node_state *state, struct tree_delivery *delivery);
void tree_delivery_end(struct tree_scope scope, struct tree_delivery *delivery);
/* Handles a delivery that is due, which may append others to the job. Returns false if the caller
 * is to end it. */
bool tree_delivery_step(struct tree_scope scope, struct tree_delivery *delivery);
/* Handles an answer, which may end the delivery. Returns true if it calls for a step. */
bool tree_delivery_answered(struct tree_scope scope, struct tree_delivery *delivery,
                            const struct wire_tree *answer, uint64_t sender);
/* Any answer, however late, shows how long the network takes. */
void tree_sender_note_answer(struct tree_sender *sender, const struct node_state *state,
                             const struct wire_tree *answer, uint64_t member);
/* The round trip within the zone, or 0 if there has been none for a period. */
uint64_t tree_sender_near_ns(const struct tree_sender *sender, const struct node_state *state);
/* The job waits at least this long for answers, and passes that on with its requests. */
void tree_job_note_round_trip(struct tree_job *job, uint64_t round_trip_ns);

#endif
