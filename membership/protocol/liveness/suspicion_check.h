/* suspicion_check.h - probes a suspect as soon as this node learns of the
 * suspicion.
 *
 *     reporter --SUSPECT--> VERIFIERS members --probe--> suspect
 *                           timeout: one more reporter   reply: its refutation
 *
 * In SWIM, other members probe a suspect in their regular rounds, at least a period later. Here the
 * suspect's VERIFIERS predecessors in name hash order probe it immediately. Each node can determine
 * locally whether it is one of them, at any cluster size. If the suspect is silent, each verifier
 * becomes an independent reporter, so confirmations arrive within one probe. If it replies, it has
 * learned of the suspicion and the reply carries its refutation. A node that is isolated or was
 * recently suspected itself does not participate.
 *
 * Several suspects at a time suggest a common cause, which has probably hit further members. Random
 * probes would take ln k periods to find the last of k, and many of its verifiers may have failed
 * too. So while that lasts, each node also probes its nearest successor that is still ALIVE, and
 * stands in for suspected verifiers. Every member then has an observer, as in Rapid (Suresh et al.,
 * USENIX ATC 2018, section 4.1). */
#ifndef MEMBERSHIP_PROTOCOL_LIVENESS_SUSPICION_CHECK_H
#define MEMBERSHIP_PROTOCOL_LIVENESS_SUSPICION_CHECK_H

#include <stdint.h>

struct node_state;

/* VERIFIERS allows for three confirmations even if a few verifiers have failed. */
enum { VERIFIERS = 6, VERIFY_PENDING_MAX = 16, SUSPECTED_PERIODS = 3 };

struct suspicion_check {
    struct suspicion_check_request {
        uint32_t slot;
        uint32_t version;
        uint8_t status;
        bool reports_failure;
        uint64_t generation;
    } * requests;                /* not yet passed to the detector */
    uint32_t count, capacity;    /* up to VERIFY_PENDING_MAX */
    uint64_t suspected_until_ns; /* a suspected node does not verify others until then */
    uint64_t successors_due_ns;  /* the earliest time for the next check of the successors */
    uint64_t observed_ns;        /* when the nearest ALIVE successor was last probed */
    uint32_t observed_slot;      /* and which member that was */
};

void suspicion_check_deinit(struct suspicion_check *check, struct node_state *state);
/* Another node suspects this member. */
void suspicion_check_reported(struct suspicion_check *check, struct node_state *state,
                              uint32_t slot);
/* A suspicion has too few reporters. A verifier probes the suspect again, and any other node sends
 * a single ping in case it has missed a refutation. More than one ping from each of a thousand
 * nodes would overload the suspect. */
void suspicion_check_repeat(struct suspicion_check *check, struct node_state *state, uint32_t slot);
void suspicion_check_self_suspected(struct suspicion_check *check, struct node_state *state);
void suspicion_check_step(struct suspicion_check *check, struct node_state *state);
uint64_t suspicion_check_deadline(const struct suspicion_check *check,
                                  const struct node_state *state);

#endif
