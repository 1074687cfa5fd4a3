/* membership/state/settings.h - the settings, observer and counters of a membership.
 *
 * membership_create copies the settings and the observer. After that, only membership_wall_set and
 * membership_reconfigure change them. */
#ifndef MEMBERSHIP_STATE_SETTINGS_H
#define MEMBERSHIP_STATE_SETTINGS_H

#include "henge/address.h"
#include "henge/status.h"
#include "membership/state/former_peer.h"
#include "membership/rules/profile.h"
#include "membership/state/member.h"
#include "membership/state/record.h"
#include "membership/state/store_ids.h"
#include <stdint.h>

struct installed_ring;
struct missing_member;
struct topology_blob;
struct topology_id;

/* The settings that must be the same on all members. This is their order in a COMPARE, so new ones
 * go at the end. */
enum shared_setting {
    SHARED_REMOVAL_DELAY_MS,
    SHARED_POINTS_MAX,
    SHARED_INSTALLED_BYTES_MAX,
    SHARED_MEMBERS_MAX,
    SHARED_PROFILE,
    SHARED_PROBE_PERIOD_MS,
    SHARED_HEALTH_MEMBERS_PERCENT,
    SHARED_TOLERANCE_MS,
    SHARED_RING_POLICY,
    SHARED_SETTINGS
};

struct membership_settings {
    const struct profile *profile; /* NULL selects profile_henge */
    /* This node's record, read only by membership_create. Its generation is the minimum to start
     * from, and its payload_version is 0. */
    const struct record_fields *self;
    /* A hash of the salt and other ring settings. A JOIN with a different hash is rejected. */
    uint64_t ring_parameters;
    uint64_t probe_period_ns;
    uint32_t suspicion_max_factor;
    uint64_t tolerance_ns; /* the longest stall that must not end in a death; may be 0 */
    uint32_t fanout;
    uint64_t gossip_tick_ns;
    uint64_t gossip_window_ns;
    uint32_t packets_per_s, packets_burst;
    uint32_t payload_bytes_max; /* the largest message in a datagram, without encryption overhead */
    uint32_t members_max;
    uint32_t ring_bytes_max; /* of an installed ring; 0 selects RING_BYTES_MAX */
    uint32_t slots_expected; /* slots to preallocate, or 0 if unknown */
    uint64_t tombstone_ns;
    uint64_t rejoin_hold_ns;   /* flap_damping.h; 0 disables holds */
    uint64_t removal_delay_ns; /* how long a DEAD member stays in the ring */
    /* ring.policy = storage: a DEAD owner stays until it is removed, which takes at least that
     * delay. The next two describe the rings whose load a removal must bound. */
    bool keeps_dead_owners;
    bool has_even_zones;
    uint8_t replicas;
    /* How long a DEAD or LEFT member stays in the table, space permitting. */
    uint64_t dead_shown_ns;
    /* How long it stays, if possible, when the table is nearly full, since it may still be in the
     * ring. */
    uint64_t dead_owner_ns;
    uint64_t forget_dead_ns; /* after which a dead owner stops counting; 0: never */
    uint64_t
        dead_warning_ns; /* how long health names a dead member that does not count; 0: always */
    /* A saved list with any other label belongs to another cluster. */
    uint64_t label_hash, accepted_label_hash;
    uint32_t slow_percent, failing_percent, shedding_members_percent; /* load_shedding.h */
    bool starts_not_serving;          /* see membership_set_serving */
    uint32_t shared[SHARED_SETTINGS]; /* as configured; only compared */
    uint32_t publish_delay_ms;        /* how long the owner may delay a new ring */
    bool rejoins_after_eviction;
    bool verifies_deaths;
    bool verifies_members; /* member_check.h; requires the previous two */
    /* The peers from before the last restart, which the node keeps contacting until it hears of
     * them. Read only by membership_create. */
    const struct former_peer *former;
    uint32_t former_count;
    const struct store_ids *stores; /* likewise; may be NULL */
    bool has_seeds;                 /* some are configured, even if none has been resolved yet */
    bool is_first_start;            /* with this release: release_check.h */
    /* The node is JOINING until its owner has chosen its tokens (membership_is_choosing_tokens). */
    bool chooses_tokens_first;
    /* The node uses token choices, and takes over its predecessor's (resumption.h). */
    bool has_token_choices;
    /* It also takes over its predecessor's zone, region and vnodes, since it has saved none. */
    bool inherits_placement;
    bool has_role_rings; /* so that the role is part of that placement too */
    uint64_t random_seed;
    uint64_t wall_ms; /* the wall clock at creation; membership_wall_set changes it */
    /* For leave proofs (leave_proof.h): a one-way function, and 16 random bytes private to this
     * process. NULL disables proofs, which is only for tests. */
    void (*one_way)(const uint8_t secret[RECORD_PROOF_BYTES], uint8_t out[RECORD_PROOF_BYTES]);
    uint8_t leave_secret[RECORD_PROOF_BYTES];
};

/* An application broadcast (broadcast.h). */
struct broadcast_message {
    uint32_t slot;   /* of its origin */
    uint64_t origin; /* name hash */
    uint64_t generation;
    uint64_t sequence;
    const uint8_t *payload; /* valid during the call */
    size_t payload_bytes;
};

/* A change of the list of owners, in words for the log. */
struct listing_change {
    const char *name;
    const char *standing; /* what the member now is, such as "a voter" */
    const char *reason;
    bool is_routine; /* it is part of this node's start */
};

/* The callbacks of a membership, which may call only its functions. on_change is called once per
 * change to a member, synchronously. */
struct membership_observer {
    void *context;
    void (*on_change)(void *context, const struct member_change *change);
    /* Another member reports this node as SUSPECT or DEAD at (generation, version). The detector,
     * which owns the version, must raise it above that and report the result (REPORT_SELF_VERSION).
     * Return false if the queue is full, and the next step retries. */
    bool (*on_suspected)(void *context, uint64_t generation, uint32_t version);
    /* An unreachable node has received an unsolicited SYNC, so a member is trying to contact it.
     * May be NULL, and may drop the event. */
    void (*on_contacted)(void *context);
    /* This node has started a new generation at version 0, because it has rejoined or another node
     * reported a higher generation. */
    void (*on_generation)(void *context, uint64_t generation);
    /* The detector must probe this member immediately. With `reports_failure` it runs a full
     * probe and reports a failure; otherwise it sends one ping and reports only a reply. Return
     * false if the queue is full, and the next step retries. NULL disables verification. */
    bool (*on_verify)(void *context, uint32_t slot, bool reports_failure);
    /* The suspicion of this member has become firm (suspicion.h). May be NULL. */
    void (*on_firm_suspicion)(void *context, uint32_t slot);
    /* This node has become isolated and stopped declaring deaths, or has reconnected. */
    void (*on_partitioned)(void *context, bool begins);
    /* Two live processes have the same name. For slot 0 it is this node's name, and the other
     * process keeps it: this node stays silent from now on, and its detector must stop too. For
     * other slots it is that member's name, inferred from two contents under one payload version.
     * May be NULL. */
    void (*on_conflict)(void *context, uint32_t slot, const struct henge_address *other,
                        uint64_t other_generation);
    /* This node has found a member of an unsupported release, and stays silent. May be NULL. */
    void (*on_upgrade_refused)(void *context);
    /* Delivers each broadcast once, including this node's own. May be NULL. */
    void (*on_broadcast)(void *context, const struct broadcast_message *message);
    /* A newer ring, installed on this node or another, is about to be adopted. Any result but
     * HENGE_OK keeps the old one. HENGE_CORRUPT and HENGE_UNSUPPORTED mean that it cannot be
     * parsed, and it is not requested again. May be NULL. */
    enum henge_status (*on_ring)(void *context, struct installed_ring *ring);
    /* A later topology record is about to be adopted; epochs may be skipped. The results are as for
     * on_ring. May be NULL. */
    enum henge_status (*on_topology)(void *context, struct topology_blob *record);
    /* Whether the installed or managed ring gives keys to this member. Called only after
     * membership_owners_changed has announced such a ring. */
    bool (*is_placed_owner)(void *context, const char *name);
    /* A dead member turns out to have left or been evicted, and is no longer missed. May be
     * NULL. */
    void (*on_removed)(void *context, const struct missing_member *member, bool is_evicted);
    /* The list of owners has changed for one member. May be NULL. */
    void (*on_listed)(void *context, const struct listing_change *change);
    /* This node's table and a peer's have converged after a change, which reached one of them
     * `apart_ns` before the other. May be NULL. */
    void (*on_convergence)(void *context, uint64_t apart_ns);
};

/* When a member's answer to a census counts: immediately, or once this node also has the member's
 * own record as it was at that time. */
enum census_kind { CENSUS_PROMPT, CENSUS_WITH_RECORDS };
/* The member at `index` of a census holds this record. The function must not end the census. */
typedef void census_answer_function(void *context, uint32_t index, const struct topology_id *id);

/* Findings from topology record dissemination. Senders are name hashes, and times are those of the
 * last occurrence. */
struct topology_diagnosis {
    /* Messages about a record of another cluster. */
    uint64_t foreign_count, foreign_ns, foreign_cluster_id, foreign_sender;
    /* Messages about a different record with the epoch that this node held. */
    uint64_t conflict_count, conflict_ns, conflict_epoch;
    /* Members report another cluster ID and none has reported this node's, so it is probably the
     * one in the wrong cluster. It gives its record to no member. */
    bool is_outsider;
    /* The last record that this node could not use, and why: HENGE_FULL, HENGE_CORRUPT or
     * HENGE_UNSUPPORTED. HENGE_OK: it has adopted one since, or there was none. */
    enum henge_status rejected_status;
    uint64_t rejected_epoch;
    uint64_t datagrams_sent;
    uint64_t deltas_streamed, records_streamed; /* replies to fetches */
    uint64_t bytes_sent; /* of messages in datagrams and streams, without votes and censuses */
};

/* The last contact with another store (store_check.h). */
struct store_conflict {
    uint64_t known, other; /* origins; 0: there has been none */
    uint64_t at_ns;
    struct henge_address address; /* in the other store */
    bool is_between_seeds;        /* the known one is not this node's, but another seed's */
};

enum membership_join_state { JOIN_IDLE = 0, JOIN_IN_PROGRESS, JOIN_DONE, JOIN_REFUSED };
enum membership_leave_state { LEAVE_NONE = 0, LEAVE_IN_PROGRESS, LEAVE_DONE };

/* All fields must be uint64_t, for core/node/counters.h. */
struct membership_counters {
    uint64_t malformed, misdirected, unknown_type;
    uint64_t accusations, verdicts;
    uint64_t updates_sent, updates_received, updates_applied, updates_refused;
    uint64_t syncs_started, records_received;
    uint64_t conflicts; /* name conflicts, of this node and of others */
    /* Members that were queried directly after a possibly stale peer reported them. */
    uint64_t stale_peer_check_asked;
    uint64_t name_challenges; /* queries from another process that has this node's name */
    uint64_t name_disputes;   /* CONFLICT_DISPUTED */
    /* Evictions issued on this node, and leaves without a valid proof. */
    uint64_t evictions, leaves_refused;
    uint64_t ring_conflicts;  /* messages about a different ring with the installed version */
    uint64_t rings_too_large; /* installed rings above ring_bytes_max */
    uint64_t members_refused; /* rejected because the table was full; each attempt counts */
    uint64_t seeds_vacated;   /* the member at a seed's address has left or moved */
    uint64_t alive, suspect, dead, left;
    uint64_t agreement_permille;
};

#endif
