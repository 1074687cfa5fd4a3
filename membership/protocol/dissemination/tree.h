/* tree.h - delivers a member's new record to every other member, with one request and one answer
 * each. Changes of liveness are gossiped instead (gossip.h), because they arise exactly when
 * members fail or lists differ. The tree belongs to the gossip thread.
 *
 *     origin --SUBMIT--> head --DELIVER--> root of each zone --DELIVER--> delegates --> leaves
 *
 * The *head* is the zone's ALIVE member with the lowest name hash. All records that leave the zone
 * pass through it, so that they share packets, and so that one window can keep them from flooding a
 * thin link (tree_head.h). Each batch has a random *root* in its zone, which spreads the load. A
 * DELIVER names a range of name hashes. Its receiver divides the members in the range, and asks the
 * first of each piece to do the same (El-Ansary et al., "Efficient Broadcast in Structured P2P
 * Networks", IPTPS 2003).
 *
 * A node answers DONE only once its own requests have ended, and BUSY if that takes a while. So
 * each node on the way stays responsible until the records have arrived. It repeats a request that
 * is unanswered, and asks a BUSY member again at growing intervals. A member that stays silent for
 * longer than a round trip, or declines, is bypassed:
 *
 *     the head      by the next members in name hash order, and then by the origin itself
 *     a root        by other members of its zone, also through relays
 *     a delegate    by its requester, which divides the range itself
 *     a leaf        cannot be, so the request also goes through relays, in any zone
 *
 * Bypasses slow down while no member answers at all, since the cause may be a delay.
 *
 * The origin may crash together with its head, when only some zones have the record. So a root
 * *watches* the head: it checks that all zones have the batch, and if the head does not answer,
 * submits the records to the head of its own zone, as if it were their origin.
 *
 * A member declines if it knows fewer members than its requester does, or if it has failed to reach
 * some and its own link seems to be at fault. A head cannot tell that, so one that gets no answer
 * from a zone reports that it is STUCK, and the origin asks one more.
 *
 * Nothing repeats forever: each bypass either shrinks the range or is counted, and a job ends after
 * TREE_DELIVERY_PERIODS. Anti-entropy repairs what is missing then. state/dissemination_bound.c
 * derives how long a delivery takes. */
#ifndef MEMBERSHIP_PROTOCOL_DISSEMINATION_TREE_H
#define MEMBERSHIP_PROTOCOL_DISSEMINATION_TREE_H

#include "membership/protocol/dissemination/tree_jobs.h"

struct tree {
    struct tree_jobs jobs;
    struct tree_head head;
    uint64_t due_ns;
    uint64_t submit_ns;  /* the earliest time for this node's next submission */
    bool has_new_record; /* which has yet to be submitted */
};

void tree_init(struct tree *tree, const struct node_state *state);
void tree_deinit(struct tree *tree, struct node_state *state);

/* This node has a new record. Returns false if that has to be gossiped instead. */
bool tree_originate(struct tree *tree, const struct node_state *state);
/* Takes back the record that has yet to be submitted. Returns false if there is none. */
bool tree_withdraw(struct tree *tree);
/* Handles a TREE message. Returns true for a valid request to this node. The caller then has to
 * merge its updates, and tell tree_accept whether any record was new. */
bool tree_receive(struct tree *tree, struct node_state *state, struct incoming_message *incoming,
                  struct wire_tree *request_out);
void tree_accept(struct tree *tree, struct node_state *state,
                 const struct incoming_message *incoming, const struct wire_tree *request,
                 bool is_news);
/* Answers may be waiting in a receive backlog, so requests are then repeated more slowly. */
void tree_step(struct tree *tree, struct node_state *state, bool has_backlog);

#endif
