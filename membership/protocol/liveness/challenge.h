/* challenge.h - asks a member directly to refute a suspicion, before this node acts on evidence
 * that may be out of date.
 *
 * A challenge is one datagram that tells a member that it is suspected. A running member raises its
 * version, replies, and gossips the refutation (refutation.h). Challenges have two uses:
 *
 * - Each node challenges a suspect before declaring it dead (suspicion.h).
 * - A SUSPECT or DEAD that may stem from an outage that has ended is *deferred*. The member stays
 *   ALIVE here and is challenged, and the report is not gossiped. If the member refutes it, that
 *   also corrects the nodes that made the report. Otherwise it becomes an ordinary suspicion, so a
 *   true report is only delayed, by about a period.
 *
 * Gossip thread only. */
#ifndef MEMBERSHIP_PROTOCOL_LIVENESS_CHALLENGE_H
#define MEMBERSHIP_PROTOCOL_LIVENESS_CHALLENGE_H

#include "base/map.h"
#include "membership/state/update.h"

struct node_state;

enum { CHALLENGE_TRIES = 3 };

struct deferred_report {
    uint64_t name_hash, generation;
    uint64_t reporter;
    uint64_t due_ns;
    uint32_t version;
    uint8_t tries;
};

struct challenges {
    struct deferred_report *reports; /* at most one per member; NULL while there are none */
    struct map by_name;              /* maps a name hash to an index of `reports` */
    uint32_t count, capacity;
    uint64_t due_ns;          /* may be too early, never too late */
    bool is_watermark_wanted; /* an unanswered report is waiting for the receive watermark */
};

void challenges_init(struct challenges *challenges, const struct node_state *state);
void challenges_deinit(struct challenges *challenges, const struct node_state *state);

/* Asks the member in `slot` to exceed this version. Returns false if nothing can be sent now. */
bool challenge_send(struct node_state *state, uint32_t slot, uint32_t version);

/* Defers a report from `sender` about the current generation of an ALIVE member. Returns false if
 * out of memory. */
bool challenges_defer(struct challenges *challenges, struct node_state *state,
                      const struct update *update, uint64_t sender);

/* Sends the challenges that are due, and calls `on_unanswered` with a SUSPECT for each report that
 * the member has not refuted. All packets that arrived before `watermark_ns` have been read.
 * `returned` is quiet_healing_members. */
void challenges_step(struct challenges *challenges, struct node_state *state, uint64_t watermark_ns,
                     uint32_t returned,
                     void (*on_unanswered)(void *context, const struct update *suspicion),
                     void *context);

#endif
