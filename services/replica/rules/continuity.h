/* continuity.h - decides whether a shard's storage may be an old copy (rule 9 of
 * tests/model/recovery/README.md). Only the shard's thread may call these functions.
 *
 * A storage that was restored from a copy lacks writes that no list mentions. If a peer remembers a
 * later serial than a restarted shard has, or no peer remembers it after a crash, the member
 * therefore compares all keys before it is up. A copy that is older than tombstone_age_s could
 * bring back deleted keys, so the replica fails instead. The serial does not reveal a copy that
 * lacks only the last few seconds of writes, so after any crash, the member also compares all keys
 * in the background. */
#ifndef SERVICES_REPLICA_RULES_CONTINUITY_H
#define SERVICES_REPLICA_RULES_CONTINUITY_H

#include "services/replica/rules/floor.h"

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

struct continuity {
    enum continuity_state state;
    uint64_t lost_serial; /* the latest that has shown a rollback; 0 once the member is up */
    bool is_inherited;    /* the serial continues that of the previous process */
    bool is_verified;     /* the serial is new, or a peer has found that it is not outdated */
    bool predates_tombstones;
    /* After a crash, the serial says nothing about the last few seconds. So a comparison that the
     * catch-up skips is made up for in the background. */
    enum { COMPARISON_NONE = 0, COMPARISON_IF_SKIPPED, COMPARISON_DUE } comparison;
};

/* `predates_tombstones` means that the stored floor is older than tombstone_age_s. */
void continuity_init(struct continuity *continuity, bool is_inherited, bool predates_tombstones);
/* The previous process has stopped gracefully, with this storage. */
void continuity_note_saved_list(struct continuity *continuity);
/* Compares the storage's serial with the one that a peer remembers, which is 0 if it has none. */
enum continuity_action continuity_note_witness(struct continuity *continuity, uint64_t serial,
                                               uint64_t remembered);
/* A catch-up has relied on lists instead of comparing keys. */
void continuity_note_skipped_comparison(struct continuity *continuity);
/* The member has caught up. Returns the serial from which the storage has to continue, or 0. */
uint64_t continuity_note_up(struct continuity *continuity);
/* Returns true, once, when all keys should be compared in the background. */
bool continuity_take_comparison(struct continuity *continuity);
bool continuity_may_advance_serial(const struct continuity *continuity);

/* Returns whether continuity_note_up has yet to be called. */
static inline bool continuity_awaits_up(const struct continuity *continuity) {
    return continuity->state != CONTINUITY_PROVEN ||
           continuity->comparison == COMPARISON_IF_SKIPPED;
}

static inline bool continuity_may_skip_comparison(const struct continuity *continuity) {
    return continuity->state == CONTINUITY_PROVEN;
}

/* An old copy must not provide its own witness. */
static inline bool continuity_may_advertise(const struct continuity *continuity) {
    return continuity->state == CONTINUITY_PROVEN || continuity->state == CONTINUITY_DISPUTED;
}

#endif
