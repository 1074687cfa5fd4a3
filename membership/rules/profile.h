/* membership/rules/profile.h - selects the active protocol rules, so that henge can be compared
 * fairly with other protocols.
 *
 *     henge      all rules of henge
 *     lifeguard  memberlist with its LAN constants (Dadgar, Phillips, Currey, DSN 2018)
 *     classic    plain SWIM (Das, Gupta, Motivala, DSN 2002) with the same constants
 *
 * All three profiles run the same code, and differ only in the fields below. A profile is
 * immutable, and is read by both gossip and the detector. */
#ifndef MEMBERSHIP_RULES_PROFILE_H
#define MEMBERSHIP_RULES_PROFILE_H

#include <stdint.h>

struct profile {
    const char *name;

    /* Dissemination. */
    bool is_event_driven;  /* updates are sent immediately in quick waves, not only on ticks */
    bool is_limit_stepped; /* lambda * ceil(log10(N + 1)) transmissions, not a continuous limit */
    /* The node exchanges whole tables with one random peer every 30 s, and less often beyond 32
     * members, as in memberlist. Fingerprints are not used for repair, and changes from a table or
     * a snapshot are gossiped. */
    bool is_sync_full;
    bool is_zone_aware; /* a share of each wave stays in the zone */
    uint32_t fanout;    /* targets per wave; 0 uses the configured value */

    /* Suspicion. */
    uint32_t suspicion_alpha; /* min = alpha * max(1, log10 N) * period; for 0, see suspicion.c */
    /* The timeout starts at max, and confirmations shorten it to min. Otherwise it is always
     * min. */
    bool is_suspicion_confirmed;
    /* Some of the members that receive a suspicion probe the suspect immediately. */
    bool is_suspicion_verified;
    /* The timeout is shorter if the suspect's host reports that the process has exited. */
    bool uses_closed_port;
    /* Suspected reporters do not count, and suspicions are rate-limited. */
    bool vets_reporters;
    /* A node that many members suspect repeatedly leaves the ring, and an unreachable member is
     * declared dead sooner. */
    bool has_self_quarantine;
    bool freezes_when_isolated; /* an isolated node declares no deaths (isolation.h) */

    /* Probing. */
    bool has_local_health;
    bool has_nacks;
    bool is_nack_costly; /* each missing NACK worsens local health; otherwise any one improves it */
    bool has_buddy_notice; /* a ping notifies its target that it is suspected */
    bool has_rtt_timeouts; /* timeouts follow the peer's RTT, instead of being timeout_max */
    bool is_ping_repeated; /* a ping is retried after every timeout, not just once */
    bool has_stream_probe; /* a last ping goes over a stream, along with the indirect ones */
    bool has_pause_guard;
    bool takes_hints; /* detector_hint */

    /* Publication: ring changes are batched, instead of each producing a new ring. */
    bool is_ring_batched;
};

extern const struct profile profile_henge, profile_lifeguard, profile_classic;

/* The profile with this name, or NULL. */
const struct profile *profile_of_name(const char *name);

#endif
