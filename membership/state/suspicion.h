/* membership/state/suspicion.h - tracks the reporters of each suspect, and defines when a suspicion
 * expires.
 *
 *     eligible reporters     1      2      3      4
 *     timeout               max   -50%   -79%    min     (of max - min, if three can confirm)
 *
 * Each suspected incarnation has a growing set of distinct reporters, and each confirmation
 * shortens the timeout (Lifeguard: Dadgar, Phillips, Currey, DSN 2018, section IV-B). A reporter
 * that is itself suspected or dead does not count, and a suspicion without an eligible reporter
 * never expires. An unconfirmed reporter may have a faulty connection itself, so it probes the
 * suspect and gossips the suspicion again after every minimum timeout.
 *
 * The probes behind a suspicion may have failed in an outage that has since ended, without the
 * suspect ever hearing of it. So a death needs fresh evidence: each node challenges the suspect
 * (challenge.h) just before the timeout, and declares it dead only if that goes unanswered too. The
 * first reporter also challenges it twice per period, so that most suspicions are refuted sooner.
 *
 * A member that can send but cannot be reached refutes every suspicion in time, and keeps ranges
 * that it cannot serve. If this node has not reached it for a while (detector/reachability.h), it
 * is declared dead as soon as all possible reporters agree. On receiving that DEAD, the member
 * leaves the ring by itself (flap_damping.h).
 *
 * Probes cannot distinguish a stalled process from one that has exited, but in the latter case the
 * host reports a closed port. The minimum timeout is then shorter, provided that all possible
 * reporters agree.
 *
 * An application may tolerate longer stalls (settings.tolerance_ns). Unless the port is closed,
 * that is a lower bound on all of these timeouts. suspicion_min_ns excludes it, and so remains the
 * earliest time at which a member with another setting may declare a stalled one dead.
 *
 * A suspicion becomes *firm* well before it expires: when this node's own probe has found the port
 * closed, or when two reporters have upheld it for most of a period. This has no effect on the
 * protocol, but a managed topology, where a mistake is safe and cheap, marks the member down at
 * that point. Eight firm suspicions in another zone are evidence that the zone has failed, so
 * further ones there are firm from the start.
 *
 * suspicion_scan.h applies the timeouts, and reporter_limits.h limits the rate of suspicions.
 * Some profiles disable parts of this; see profile.h. */
#ifndef MEMBERSHIP_STATE_SUSPICION_H
#define MEMBERSHIP_STATE_SUSPICION_H

#include "membership/state/node_state.h"
#include <stdint.h>

struct update;

/* The suspicion timeout. `confirmations` excludes the first reporter, and at most `k` are possible.
 * If k is 0 no member could confirm, so there is no reason to wait longer than min_ns. */
uint64_t suspicion_timeout_ns(uint32_t confirmations, uint32_t k, uint64_t min_ns, uint64_t max_ns);

void suspicions_init(struct node_state *state);
void suspicions_deinit(struct suspicions *suspicions);
/* Reserves memory for the next suspicion_start. Returns false on failure. */
bool suspicions_reserve(struct suspicions *suspicions);
/* The ID of this member's suspicion, or NO_SLOT. */
uint32_t suspicion_of(const struct suspicions *suspicions, uint32_t slot);
void suspicion_start(struct suspicions *suspicions, uint32_t slot, uint64_t now_ns);
void suspicion_end(struct suspicions *suspicions, uint32_t id);
bool suspicion_has(const struct suspicions *suspicions, uint32_t id, uint64_t reporter);
void suspicions_shift(struct suspicions *suspicions, uint64_t gap_ns, uint64_t now_ns);

/* Extends all suspicions by the length of an isolation, once contact is restored. */
void suspicions_thaw(struct suspicions *suspicions, uint64_t frozen_ns, uint64_t now_ns);
/* The number of members that this reporter suspects. */
uint32_t suspicions_by(const struct suspicions *suspicions, uint64_t reporter);
/* Adds the reporters of an update to this slot's suspicion. Returns true if any are new. */
bool suspicion_add_reporters(struct node_state *state, uint32_t slot, const struct update *update);
uint32_t suspicion_eligible_reporters(const struct node_state *state,
                                      const struct suspicion *suspicion);
/* Records the findings of a failed local probe. is_unreachable means that the suspect sends
 * messages but has answered no probe for a while, and is_port_closed that its host reports no
 * listening process. */
void suspicion_probed(struct node_state *state, uint32_t slot, bool is_unreachable,
                      bool is_port_closed);
/* Records the result of an identity query to the suspect (member_check.h). */
void suspicion_asked(struct node_state *state, uint32_t slot, bool is_answered);
/* How long a member has to answer a challenge. */
uint64_t suspicion_answer_ns(const struct node_state *state);
/* Records that the challenge that a pass asked for has been sent. */
void suspicion_challenged(struct node_state *state, uint32_t slot);
/* True if other members are also declaring this suspect dead at about this time. */
bool suspicion_expiry_is_shared(const struct node_state *state, uint32_t slot);

struct suspicion_timeouts {
    uint64_t min_ns, max_ns; /* the bounds of the timeout */
    uint64_t exited_min_ns;  /* the minimum timeout for a process that has exited */
    uint64_t tolerated_ns;   /* the minimum that the application demands for any other, or 0 */
};
struct suspicion_timeouts suspicion_timeouts(const struct node_state *state);
uint64_t suspicion_min_ns(const struct node_state *state);
/* The maximum suspicion timeout in a cluster of this size. */
uint64_t suspicion_max_ns(const struct node_state *state, uint32_t size);

#endif
