/* gossip.h - disseminates changes of liveness, and records that cannot use the tree (tree.h). Each
 * update is sent immediately, and retransmitted shortly afterwards.
 *
 *     when                           copies of an update go to
 *     after the coalescing window    one successor, and random members
 *     REPEAT_WINDOWS later           the next successors
 *     on each tick, up to the limit  the successors after these
 *
 * A wave sends the same packet to `fanout` targets. Successors are the members that follow this
 * node in name hash order. state/dissemination_bound.c derives the transmission limit. If the
 * retransmissions exceed REPEAT_PACKETS_MAX packets, the next successor gets a SYNC instead of the
 * remainder.
 *
 * The queue has one entry per member, and a newer update replaces an older one. Entries are ordered
 * by class, then by fewest transmissions, then newest first. Only packets that were actually sent
 * count as transmissions. The entries form one list per (class, transmissions), all in a single
 * array that grows by an eighth and is freed when the queue is empty.
 *
 * Some updates need not reach every member through this node, and get fewer waves:
 *
 * - A suspicion gets two. It has to reach the suspect, but pings notify it as well.
 * - A confirmation gets one, at the next tick.
 * - So does an update that only raises the version of an ALIVE member, while a partition heals
 *   (quiet_healing.h). It brings the tick forward, because the other side is waiting for it.
 * - A death gets one, at the next tick, because other members are about to declare it too. It goes
 *   to successors: a node that stops retransmitting has received it from its predecessors, and all
 *   but one of those also send to its successors.
 *
 * A node to which such an update is new forwards it in full, but stops early once FEEDBACK_ENOUGH
 * other members have sent the same update (Demers et al., PODC 1987, section 1.4). Profiles that
 * are not event-driven just send one packet to each of `fanout` random members on every tick. */
#ifndef MEMBERSHIP_PROTOCOL_DISSEMINATION_GOSSIP_H
#define MEMBERSHIP_PROTOCOL_DISSEMINATION_GOSSIP_H

#include "base/map.h"
#include "membership/rules/token_bucket.h"
#include "membership/state/merge.h"
#include "membership/state/targets.h"

enum gossip_class {
    GOSSIP_OWN = 0, /* this node's own updates, and members that leave */
    GOSSIP_STATUS,
    GOSSIP_PAYLOAD,
    /* Updates with a single wave, sent at the next tick or earlier if a packet has space. */
    GOSSIP_LATER,
    GOSSIP_CLASSES
};

/* Why an update need not reach every member through this node, if its transition does not show. */
enum gossip_reduction {
    GOSSIP_UNREDUCED = 0,
    GOSSIP_SHARED_DEATH, /* this node has declared a death, and other members are doing so too */
    GOSSIP_HEALING       /* it only raises a version, while a partition heals */
};

struct gossip_entry {
    /* List links, or GOSSIP_NONE. `next` also links free entries. */
    uint16_t next, previous;
    uint16_t slot; /* the member; unused in tombstone entries */
    uint8_t transmissions : 7;
    uint8_t crossing : 1;  /* enum crossing, for the first wave */
    uint8_t round;         /* the gossip.round in which it was last added to a packet */
    uint8_t is_queued : 1; /* in a list */
    uint8_t is_full : 1;   /* sent with the record */
    uint8_t class : 2;     /* enum gossip_class */
    uint8_t waves : 2;     /* the number of waves; 0 means up to the transmission limit */
    uint8_t feedback : 2;  /* copies of the same update received from others */
};

enum { GOSSIP_NONE = TABLE_NONE, GOSSIP_ENTRIES_KEPT = 48 };
static_assert(sizeof(struct gossip_entry) == 10,
              "when all nodes join together, each queues one per member");

struct gossip {
    struct memory *memory;
    /* The first TOMBSTONE_UPDATES_MAX are for tombstones, the rest for slots. */
    struct gossip_entry *entries;
    struct map by_slot; /* maps a slot to its entry ID */
    uint32_t capacity, reached;
    uint16_t free_first;
    uint16_t first[GOSSIP_CLASSES][TRANSMISSIONS_MAX];
    uint32_t queued;
    struct update *tombstone_updates;
    uint32_t tombstone_capacity; /* up to TOMBSTONE_UPDATES_MAX */
    uint32_t tombstone_next;
    uint64_t fresh_due_ns, repeat_due_ns, tick_due_ns;
    uint64_t fresh_sent_ns;                   /* when a first wave was last sent */
    bool has_backlog;                         /* membership_backlog */
    bool is_majority_in_doubt;                /* membership_majority_is_in_doubt */
    bool is_tick_hastened;                    /* gossip_hasten_tick */
    uint8_t repeat_deferrals, tick_deferrals; /* consecutive deferrals */
    /* In profiles that are not event-driven, ticks fall on phase + n * tick. */
    uint64_t tick_phase_ns;
    uint8_t round;
    uint32_t sync_slot; /* the result of gossip_step */
    struct token_bucket bucket;
};

struct node_state;

void gossip_init(struct gossip *gossip, struct node_state *state);
void gossip_deinit(struct gossip *gossip);

/* Queues the update that resulted from a merge. */
void gossip_enqueue(struct gossip *gossip, struct node_state *state, uint32_t slot,
                    const struct member_transition *transition, enum gossip_reduction reduction,
                    enum crossing crossing);
/* Queues a member's status again, as if it were new. */
void gossip_repeat(struct gossip *gossip, struct node_state *state, uint32_t slot);
/* Queues an update about this node, ahead of all others. */
void gossip_enqueue_own(struct gossip *gossip, struct node_state *state);
void gossip_tombstone(struct gossip *gossip, struct node_state *state, const struct update *update,
                      enum crossing crossing);
/* Another node has sent an update that is already known here. */
void gossip_feedback(struct gossip *gossip, struct node_state *state, uint32_t slot,
                     const struct update *update);
/* Removes the queued update for a slot. */
void gossip_drop(struct gossip *gossip, uint32_t slot);
/* The queued update for a slot, or NULL. */
const struct gossip_entry *gossip_entry_of(const struct gossip *gossip, uint32_t slot);
/* Internal to gossip.c and gossip_send.c. Call gossip_wake after queueing an entry. */
void gossip_wake(struct gossip *gossip, struct node_state *state);
/* Brings the next tick forward to when a first retransmission would be due, and lets it send
 * as many packets. */
void gossip_hasten_tick(struct gossip *gossip, const struct node_state *state);
uint32_t gossip_first_width(const struct node_state *state);
void gossip_entry_link(struct gossip *gossip, uint32_t id);
void gossip_entry_unlink(struct gossip *gossip, uint32_t id);
/* Frees a large entry array when the queue is empty. */
void gossip_entries_trim(struct gossip *gossip);
/* Removes an entry from its list and from the array. */
void gossip_entry_end(struct gossip *gossip, uint32_t id);
struct update gossip_entry_update(const struct gossip *gossip, const struct node_state *state,
                                  uint32_t id);

/* Sends the updates that are due. Returns a member that needs a SYNC instead of more packets, or
 * NO_SLOT. */
uint32_t gossip_step(struct gossip *gossip, struct node_state *state);
uint64_t gossip_deadline(const struct gossip *gossip);

#endif
