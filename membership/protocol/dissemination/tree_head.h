/* tree_head.h - the queue of a zone's head (tree.h): it collects the records that are submitted,
 * and packs them into batches for each zone.
 *
 * There is one entry per member, and a batch takes the member's record from the table. So a newer
 * record replaces an older one that is still waiting, and the queue cannot outgrow the zone. Each
 * zone has a *lane*, with its own window (send_window.h), that takes the entries in turn. A thin
 * link therefore delays only the zone behind it, and starves no member. */
#ifndef MEMBERSHIP_PROTOCOL_DISSEMINATION_TREE_HEAD_H
#define MEMBERSHIP_PROTOCOL_DISSEMINATION_TREE_HEAD_H

#include "membership/protocol/dissemination/tree_messages.h"
#include "membership/rules/send_window.h"

struct tree_lane {
    struct send_window window;
    uint64_t next_ns;     /* the earliest time for a batch that is not full */
    uint64_t silent_root; /* the last one that needed a repeat; new batches avoid it */
    uint32_t zone;        /* a zone_number */
    uint32_t cursor;      /* the entry with which the next batch starts */
    bool is_behind;       /* the last batch left entries waiting */
};

struct tree_entry {
    struct tree_requester requester;
    uint64_t name_hash;
    uint64_t unsent; /* a bit for each lane */
    uint64_t batch;  /* the number of the last one that had it */
    uint64_t since;  /* no batch up to this one had it, or a record that it has replaced */
    bool is_stuck;
};

/* Start with all zero. */
struct tree_head {
    struct tree_entry *entries;
    struct tree_lane *lanes; /* up to TREE_ZONES_MAX, whose indexes never change */
    uint32_t count, capacity, lanes_count, lanes_capacity;
    uint32_t turn;    /* the lane that is tried first, so that all share a shortage of tokens */
    uint64_t waiting; /* a bit for each lane that may have unsent entries */
    uint64_t batches; /* so far */
    uint64_t id_base; /* random; a batch's ID is this plus its number */
};

struct tree_batch {
    uint64_t number;
    uint64_t since; /* the lowest of its entries */
    uint32_t lane;
    struct wire_tree request; /* without a range; its updates are in `bytes` */
    uint8_t bytes[MESSAGE_BYTES_MAX];
};

void tree_head_deinit(struct tree_head *head, struct node_state *state);
/* Queues a member's record for all zones, and answers. Returns false if out of memory. */
bool tree_head_add(struct tree_head *head, struct node_state *state, uint64_t name_hash,
                   const struct tree_requester *requester);
/* Returns false if no batch is due. *due_ns is then lowered to when one will be, unless it has to
 * wait for an answer. */
bool tree_head_next_batch(struct tree_head *head, struct node_state *state,
                          struct tree_batch *batch_out, uint64_t *due_ns);
/* A batch has gone unanswered for so long that the fault may be this node's. */
void tree_head_stuck(struct tree_head *head, const struct node_state *state);
/* Returns whether a record that may have been in this batch has yet to be sent to some zone. */
bool tree_head_has_unsent(const struct tree_head *head, uint64_t batch);
/* The batches before this one have ended, so their entries are answered. */
void tree_head_finish(struct tree_head *head, struct node_state *state,
                      struct tree_finished *finished, uint64_t oldest_batch);

struct window_limits tree_lane_limits(const struct tree_lane *lane, const struct node_state *state);

#endif
