/* continuity.h - decides whether a shard's storage may be an old copy (rules 9 and 10 of
 * replication/tests/model/recovery/README.md). Only the shard's thread may call these functions.
 *
 * A storage that was rolled back lacks writes that no list mentions, and nothing in it shows that.
 * So unless the previous process has *sealed* it in a graceful stop, it is *unverified* until all
 * of its keys have been compared with the other owners. That happens in the background, while the
 * member serves and no node relies on its answers alone (votes.h).
 *
 * The serial reveals a copy that is more than a few seconds old. If a peer remembers a later one
 * than a restarted shard has, or no peer remembers it after a crash, the member also compares all
 * keys before it is up. A copy that may lack a tombstone which has since been collected would bring
 * a deleted key back, so the replica fails instead. Receipts normally decide that (witness.c). */
#ifndef REPLICATION_LIB_REPLICA_RULES_CONTINUITY_H
#define REPLICATION_LIB_REPLICA_RULES_CONTINUITY_H

#include "replication/lib/replica/rules/floor.h"

enum continuity_state {
    CONTINUITY_UNPROVEN = 0,
    /* The previous process has left its list, a peer remembers its serial, or the member has been
     * up since the start. */
    CONTINUITY_PROVEN,
    CONTINUITY_ROLLED_BACK, /* a peer remembers a later serial */
    CONTINUITY_DISPUTED     /* there is evidence of both, so the keys are compared too */
};

enum continuity_action {
    CONTINUITY_PROCEED = 0,
    CONTINUITY_COMPARE, /* a rollback has just been detected, which a comparison repairs */
    CONTINUITY_FAIL     /* the copy is too old to be repaired */
};

enum verification {
    VERIFICATION_DONE = 0,
    VERIFICATION_DUE,
    VERIFICATION_COMPARING,
    VERIFICATION_DRAINING /* reads that began before the end of the comparison are in flight */
};

/* What a shard finds at its start. */
struct continuity_start {
    bool is_new;       /* the storage has never acknowledged anything */
    bool is_inherited; /* the serial continues that of the previous process */
};

struct continuity {
    enum continuity_state state;
    uint64_t lost_serial; /* the latest that has shown a rollback; 0 once the member is up */
    bool is_inherited, predates_tombstones;
    bool is_serial_checked; /* it is new, or a peer has found that it is not outdated */
    enum verification verification;
    bool has_skipped_owner; /* the comparison has yet to be repeated with it (scrub.c) */
    uint64_t last_call;     /* to the storage, when the comparison ended */
};

void continuity_init(struct continuity *continuity, struct continuity_start start);
/* The previous process has left its list. Call this before continuity_take_comparison. */
void continuity_note_saved_list(struct continuity *continuity, bool is_sealed);
/* A peer may have removed a tombstone that an old copy would lack, and has no receipt for it. */
void continuity_note_collection(struct continuity *continuity);
/* A peer may have tombstones that the storage has lost, which voids a seal or a comparison. */
void continuity_note_lost_deletions(struct continuity *continuity);
/* Compares the storage's serial with the one that a peer remembers, which is 0 if it has none. */
enum continuity_action continuity_note_witness(struct continuity *continuity, uint64_t serial,
                                               uint64_t remembered);
/* The member has caught up. Returns the serial from which the storage has to continue, or 0. */
uint64_t continuity_note_up(struct continuity *continuity);
bool continuity_may_advance_serial(const struct continuity *continuity);

/* Returns true, once, when all keys should be compared in the background. */
bool continuity_take_comparison(struct continuity *continuity);
/* No comparison is left to do. Calls to the storage are numbered: `last_call` is the latest that
 * has begun, and `oldest_call` the earliest in flight, or UINT64_MAX. Repeat it until it is
 * verified. */
void continuity_note_compared(struct continuity *continuity, uint64_t last_call,
                              uint64_t oldest_call);

static inline bool continuity_is_verified(const struct continuity *continuity) {
    return continuity->verification == VERIFICATION_DONE;
}

/* A comparison that has skipped an owner verifies the storage for clients, so that keys stay
 * available. But that owner may have writes which all the others have lost. */
static inline bool continuity_may_be_outdated(const struct continuity *continuity) {
    return !continuity_is_verified(continuity) || continuity->has_skipped_owner;
}

/* Returns whether continuity_note_up has yet to be called. */
static inline bool continuity_awaits_up(const struct continuity *continuity) {
    return continuity->state != CONTINUITY_PROVEN;
}

static inline bool continuity_may_skip_comparison(const struct continuity *continuity) {
    return continuity->state == CONTINUITY_PROVEN;
}

/* An old copy must not provide its own witness. */
static inline bool continuity_may_advertise(const struct continuity *continuity) {
    return continuity->state == CONTINUITY_PROVEN || continuity->state == CONTINUITY_DISPUTED;
}

#endif
