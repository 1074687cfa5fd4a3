/* membership/state/update.h - one node's statement about one member.
 *
 * Every message that disseminates membership consists of updates, which are passed to merge_update.
 * An update owns no memory, and points into the message or table that it was read from. */
#ifndef MEMBERSHIP_STATE_UPDATE_H
#define MEMBERSHIP_STATE_UPDATE_H

#include "membership/rules/limits.h"
#include "membership/state/member.h"
#include <stdint.h>

/* How a LEFT is proven. Only OWNER and EVICTED appear on the wire. */
enum proof_kind {
    PROOF_NONE = 0,
    PROOF_OWNER,     /* the secret whose commitment is in the record */
    PROOF_EVICTED,   /* an operator has evicted the generation */
    PROOF_COMMITMENT /* never on the wire: a tombstone keeps it to check a later LEFT */
};

struct proof {
    uint8_t kind; /* enum proof_kind */
    union {
        uint8_t bytes[RECORD_PROOF_BYTES]; /* OWNER, COMMITMENT */
        /* EVICTED: the name hash of the member on which the operator issued the command, or 0 if
         * unknown. */
        uint64_t evictor;
    };
};

/* An update with a notice is addressed to one node, and is neither merged nor gossiped. */
enum notice_kind {
    NOTICE_NONE = 0,
    NOTICE_RETURNED, /* the sender considered this generation dead: return_notice.h */
    NOTICE_FOUND,    /* it considered an earlier generation dead, or had forgotten the member */
    NOTICE_ACK,      /* acknowledges either of them */
    NOTICE_RESUME    /* the record is that of the receiver's predecessor: resumption.h */
};

struct notice {
    uint8_t kind;      /* enum notice_kind */
    bool was_kept;     /* the member never left the sender's ring */
    bool was_removed;  /* a majority had removed it (owner_removals.h) */
    bool had_majority; /* the sender, as the death ended */
    uint32_t id;       /* echoed by NOTICE_ACK */
    uint32_t ago_ms;   /* since the sender saw the member return */
};

struct update {
    uint64_t name_hash;
    struct liveness liveness;
    uint8_t reporters_count; /* only with SUSPECT */
    bool has_age;
    uint32_t age_ms; /* how long the sender has, or had, considered the member dead */
    struct notice notice;
    uint64_t reporters[REPORTERS_MAX];
    struct proof proof;     /* only with LEFT */
    const uint8_t *encoded; /* canonical record of the same generation, or NULL */
    uint16_t encoded_bytes;
    /* The stored record with these bytes, not retained. NULL if it is unknown or was not looked
     * up. */
    struct record *known;
};

/* Saturates after 49 days, which is longer than any removal delay. */
static inline uint32_t update_age_ms(uint64_t age_ns) {
    return age_ns / NS_PER_MS < UINT32_MAX ? (uint32_t)(age_ns / NS_PER_MS) : UINT32_MAX;
}

#endif
