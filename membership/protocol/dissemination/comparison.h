/* comparison.h - finds members whose ring or cluster-wide settings differ from
 * this node's.
 *
 * Every PING and ACK carries a short checksum of both (probe_wire.h). After a mismatch the two
 * members exchange the full values in a COMPARE. Nothing is sent while all members agree, and at
 * most one request per period otherwise. Gossip thread only. */
#ifndef MEMBERSHIP_PROTOCOL_DISSEMINATION_COMPARISON_H
#define MEMBERSHIP_PROTOCOL_DISSEMINATION_COMPARISON_H

#include "membership/protocol/exchange/message_io.h"
#include "membership/state/dead_owners.h"
#include "membership/state/diagnosis.h"
#include "membership/state/settings.h"

enum {
    DIFFERENCES_MAX = 4, /* members tracked at a time; a sample is enough for a diagnosis */
    /* A younger ring may still be spreading, so its mismatches are ignored. */
    RING_SETTLE_PERIODS = 3,
    /* Two rings that stay different for this long, plus the publication delay, are reported. */
    RING_DIFFERENCE_PERIODS = 10,
    DIFFERENCE_SILENT_PERIODS = 20, /* a member that stops answering is dropped */
    /* Tracking ends this long after the last mismatch in a probe. This bounds the requests that
     * one misconfigured member receives, however large the cluster is. */
    DIFFERENCE_TRACKED_PERIODS = 60
};

/* Settings after the first SETTINGS_ALWAYS_SENT are optional: trailing zeros are neither sent nor
 * hashed, so a node that does not use them agrees with releases that lack them. */
enum { SETTINGS_ALWAYS_SENT = SHARED_TOLERANCE_MS };
uint8_t comparison_settings_count(const struct node_state *state);

struct difference {
    uint64_t name_hash, generation;
    uint64_t ring;     /* the member's ring fingerprint */
    uint64_t ring_ns;  /* when it was first seen */
    uint64_t heard_ns; /* when the member's last COMPARE arrived */
    uint32_t settings[SHARED_SETTINGS];
    bool is_ring_persistent;
};

struct comparison {
    uint64_t ring, ring_ns; /* this node's ring fingerprint, and when it changed */
    uint64_t mismatch_ns;   /* the last mismatch in a probe */
    uint64_t next_ns;       /* the earliest time for the next request */
    uint32_t wanted_slot;   /* an untracked member to query, or 0 */
    uint16_t count, cursor;
    struct difference *differences; /* DIFFERENCES_MAX; NULL until a member differs */
};

/* What a peer's COMPARE says. The last two fields are for the list of owners. */
struct compared {
    bool has_other_ring;
    bool lists_dead_owners;
    uint64_t dead_owners; /* dead_owners_digest */
};

void comparison_deinit(struct comparison *comparison, const struct node_state *state);
/* True if the ring is old enough for a mismatch to be significant. */
bool comparison_is_ring_settled(const struct comparison *comparison,
                                const struct node_state *state);
/* A probe has shown that the ring or the settings of this member differ. */
void comparison_mismatch(struct comparison *comparison, const struct node_state *state,
                         uint32_t slot, bool is_ring_mismatch);
/* Handles and answers a COMPARE. Returns the sender's slot, or NO_SLOT if it was ignored. */
uint32_t comparison_receive(struct comparison *comparison, struct node_state *state,
                            struct incoming_message *incoming, struct compared *compared_out);
void comparison_step(struct comparison *comparison, struct node_state *state);
uint64_t comparison_deadline(const struct comparison *comparison);

/* The number of tracked members whose last known ring is not this node's. */
uint32_t comparison_other_rings(const struct comparison *comparison);
void comparison_diagnose(const struct comparison *comparison, const struct node_state *state,
                         struct diagnosis *diagnosis);

#endif
