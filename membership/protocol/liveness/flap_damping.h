/* flap_damping.h - holds this node out of the ring, with exponential backoff,
 * after it was wrongly declared dead.
 *
 *     declared DEAD -> refutes, JOINING -> ACTIVE after rejoin_hold * 2^flaps without a suspicion
 *
 * A node that the others have removed from their rings (absence.h) returns as JOINING. The hold
 * doubles with each flap, up to ten minutes, so a node that keeps failing and returning moves its
 * ranges less and less often. One flap is forgotten after each ten minutes without another, and a
 * restart clears them all.
 *
 * - A node that was isolated stays out for twice as long as it was away, up to QUARANTINE_PERIODS.
 * - An unhealthy node (see below) stays out for QUARANTINE_PERIODS.
 * - A node that receives no pings (detector/reachability.h) stays out until one arrives, and then
 *   for one more hold.
 *
 * A member that loses most but not all of its packets is suspected repeatedly and refutes each
 * time, so it is never declared dead although it serves its ranges poorly. Only the member itself
 * receives all of these suspicions, so it quarantines itself as JOINING if all of the following
 * hold:
 *
 * - It was suspected QUARANTINE_SUSPICIONS times within QUARANTINE_PERIODS.
 * - There were at least QUARANTINE_REPORTERS reporters, at as many addresses, so that a single
 *   address cannot trigger a quarantine under several names.
 * - That rate is QUARANTINE_OUTLIER times the average owner's, so that no node leaves the ring
 *   when all members are losing packets.
 * - settings.tolerance_ns is 0, because repeated stalls cause the same suspicions.
 *
 * At most one suspicion per period counts, and only from an ALIVE reporter.
 *
 * A probe sends six pings and uses three indirect probers. With 80% loss in one direction, 13% of
 * the probes of a member fail, and it is suspected every 8 periods. With 30% loss, 2 in 100,000
 * fail, and it is practically never suspected. The thresholds were tuned in the simulator
 * (tools/dev/experiments). */
#ifndef MEMBERSHIP_PROTOCOL_LIVENESS_FLAP_DAMPING_H
#define MEMBERSHIP_PROTOCOL_LIVENESS_FLAP_DAMPING_H

#include "base/clock.h"
#include "membership/protocol/exchange/message_io.h"

#define REJOIN_HOLD_MAX_NS (600 * NS_PER_S)
#define FLAP_FORGOTTEN_NS (600 * NS_PER_S)

enum { QUARANTINE_SUSPICIONS = 6, QUARANTINE_REPORTERS = 4, QUARANTINE_OUTLIER = 8 };
struct quarantine {
    struct suspicion_report {
        uint64_t at_ns;    /* 0 if unused */
        uint64_t reporter; /* name hash */
        uint64_t sender;   /* hash of the source address */
        /* How many suspicions of other members had started here by then. Wraps around. */
        uint32_t suspicions;
    } last[QUARANTINE_SUSPICIONS]; /* circular buffer */
    uint32_t next;                 /* index of the oldest */
    uint32_t version;              /* the lowest version that still counts; each counts once */
};

struct flap_damping {
    bool is_unreachable; /* JOINING until a ping reaches this node */
    uint32_t flaps;
    uint64_t flapped_ns; /* the last flap */
    uint64_t hold_ns;    /* the length of the current hold */
    uint64_t active_ns;  /* when the hold ends, or TIME_NEVER if there is none */
    struct quarantine quarantine;
};

void flap_damping_init(struct flap_damping *damping);
/* The other members have removed this node from their rings (absence.h). Starts or extends a
 * hold. */
void flap_damping_removed(struct flap_damping *damping, struct node_state *state,
                          bool is_new_death);
/* A message reports this node as SUSPECT or DEAD. `is_refuted` is set if the node has already
 * refuted that. */
void flap_damping_suspected(struct flap_damping *damping, struct node_state *state,
                            const struct update *update, const struct incoming_message *incoming,
                            bool is_refuted);
/* Sets whether pings reach this node at its advertised address. */
void flap_damping_reachable(struct flap_damping *damping, struct node_state *state,
                            bool is_reachable);
void flap_damping_restart_hold(struct flap_damping *damping, struct node_state *state);
/* Starts a new generation. A hold continues, unless the node had left. */
void flap_damping_new_generation(struct flap_damping *damping, bool has_left);
/* Ends a hold, because the operator has set the ring state. */
void flap_damping_end_hold(struct flap_damping *damping);
/* Ends a hold and clears unreachability, because rejoin_hold_ns has been set to 0. */
void flap_damping_end(struct flap_damping *damping);
/* True while this node must not be ACTIVE (place.h). */
bool flap_damping_keeps_out(const struct flap_damping *damping);
void flap_damping_step(struct flap_damping *damping, const struct node_state *state);
uint64_t flap_damping_deadline(const struct flap_damping *damping);

#endif
