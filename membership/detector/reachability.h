/* membership/detector/reachability.h - detects members that can send but cannot be reached.
 *
 * A member that advertises a wrong address, or is behind a closed port, can still send to all
 * others and receive their replies. It would refute every suspicion, never be declared dead, and
 * keep ranges that it cannot serve. Both sides can detect this.
 *
 * Its peers detect it when UNANSWERED_PROBES consecutive probes (direct, indirect and by stream)
 * have failed over UNANSWERED_PERIODS, although the member refuted in between. The failure report
 * then shortens the suspicion, if the other reporters agree (suspicion.h). After the first
 * UNANSWERED_DEATHS deaths, each further one takes twice as many probes.
 *
 * Such a member is suspected about once per period, so its verifiers' probes fail as often. After
 * UNANSWERED_PERIODS without a failure, the count therefore restarts. In a large cluster, it could
 * otherwise add up separate outages, between which this node never probed the member.
 *
 * The member itself detects it when no ping has arrived for UNREACHED_PERIODS, despite
 * UNREACHED_SUSPICIONS suspicions from at least two reporters. A healthy member is pinged about
 * once per period, and by several members as soon as it is suspected. A single reporter may be
 * mistaken or malicious, so the threshold is then UNREACHED_ALONE_PERIODS, over which a healthy
 * member misses every ping with probability 10^-9.
 *
 * An unreachable node leaves the ring and stops refuting, so the others consider it dead until a
 * ping reaches it. At first they ping it periodically. Once they have forgotten it, they only send
 * it unsolicited SYNCs. Such a SYNC may have been sent to another address at which this node is a
 * seed, so the node raises its version once and waits for a ping. If none arrives, it doubles the
 * time before it reacts to another SYNC. In the absence of SYNCs, it raises its version every
 * UNREACHED_SILENT_PERIODS. */
#ifndef MEMBERSHIP_DETECTOR_REACHABILITY_H
#define MEMBERSHIP_DETECTOR_REACHABILITY_H

#include "base/memory.h"
#include <stdint.h>

enum {
    UNANSWERED_PROBES = 4,
    UNANSWERED_PERIODS = 5,
    UNANSWERED_DEATHS = 4,
    UNANSWERED_MAX = 64, /* peers tracked; a new one replaces the one with the fewest failures */
    UNREACHED_PERIODS = 10,
    UNREACHED_ALONE_PERIODS = 20,
    UNREACHED_SUSPICIONS = 3,
    UNREACHED_SILENT_PERIODS = 600
};

/* A peer that has answered no probe since its first failure, or since it was declared dead. */
struct unanswered {
    uint64_t since_ns, last_ns; /* the first and the latest failure */
    uint32_t probes;
    /* The peer's version at the first failure. If it has risen since, the peer can send. */
    uint32_t version;
    uint16_t slot;
    uint8_t deaths;
};

struct unanswered_peers {
    struct memory *memory;
    struct unanswered *peers;
    uint32_t count, capacity; /* up to UNANSWERED_MAX */
};

void unanswered_peers_deinit(struct unanswered_peers *unanswered_peers);
/* Counts another unanswered probe. */
void unanswered_add(struct unanswered_peers *unanswered_peers, uint32_t slot, uint32_t version,
                    uint64_t period_ns, uint64_t now_ns);
/* The peer was declared dead, which resets its failure count. */
void unanswered_died(struct unanswered_peers *unanswered_peers, uint32_t slot);
/* Forgets a peer's failures, because it has replied or its slot has been reused. */
void unanswered_drop(struct unanswered_peers *unanswered_peers, uint32_t slot);
void unanswered_drop_all(struct unanswered_peers *unanswered_peers);
/* True if the peer has been unresponsive for a while, or was until it was declared dead. Another
 * failure then says nothing about this node. */
bool unanswered_is_expected(const struct unanswered_peers *unanswered_peers, uint32_t slot);
bool unanswered_is_unreachable(const struct unanswered_peers *unanswered_peers, uint32_t slot,
                               uint32_t version, uint64_t period_ns, uint64_t now_ns);

/* Whether this node is reachable at its advertised address. */
struct own_reach {
    uint32_t suspicions; /* refuted since the last ping */
    bool is_unreachable;
    bool has_many_reporters;    /* at least two members have suspected this node */
    uint8_t tries;              /* version increments that were not followed by a ping */
    uint64_t reporter;          /* name hash of the first reporter */
    uint64_t first_ns, last_ns; /* times of the first and last suspicion */
};

/* A ping has reached this node. Returns true if is_unreachable changed. */
bool own_reach_pinged(struct own_reach *reach);
/* This node has refuted a suspicion. `reporter` is a name hash, or 0 if unknown. Returns true if
 * is_unreachable changed. */
bool own_reach_refuted(struct own_reach *reach, uint64_t reporter, uint64_t period_ns,
                       uint64_t now_ns);
/* True if an unreachable node may raise its version now. `is_contacted` is set if another member
 * has tried to contact it. */
bool own_reach_may_announce(const struct own_reach *reach, bool is_contacted, uint64_t period_ns,
                            uint64_t now_ns);

#endif
