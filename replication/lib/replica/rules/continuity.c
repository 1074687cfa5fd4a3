/* continuity.c - see continuity.h. */
#include "replication/lib/replica/rules/continuity.h"
#include "base/assert.h"
#include "base/min_max.h"
#include "replication/lib/mutant.h"

enum event { EVENT_PROOF, EVENT_ROLLBACK, EVENT_UP };

static bool has_rolled_back(const struct continuity *continuity) {
    return continuity->state == CONTINUITY_ROLLED_BACK || continuity->state == CONTINUITY_DISPUTED;
}

/* A witness may have missed the latest serials, so no proof outweighs a rollback. */
static void transition(struct continuity *continuity, enum event event) {
    switch (event) {
    case EVENT_PROOF:
        continuity->state = has_rolled_back(continuity) ? CONTINUITY_DISPUTED : CONTINUITY_PROVEN;
        break;
    case EVENT_ROLLBACK:
        continuity->state =
            continuity_may_advertise(continuity) ? CONTINUITY_DISPUTED : CONTINUITY_ROLLED_BACK;
        break;
    case EVENT_UP:
        continuity->state = CONTINUITY_PROVEN;
        break;
    }
    ASSERT(has_rolled_back(continuity) == (continuity->lost_serial != 0));
}

void continuity_init(struct continuity *continuity, struct continuity_start start) {
    *continuity =
        (struct continuity){.is_inherited = start.is_inherited,
                            .is_serial_checked = !start.is_inherited,
                            .verification = start.is_new ? VERIFICATION_DONE : VERIFICATION_DUE};
}

void continuity_note_saved_list(struct continuity *continuity, bool is_sealed) {
    if (is_sealed && !has_rolled_back(continuity)) {
        continuity->verification = VERIFICATION_DONE;
    }
    transition(continuity, EVENT_PROOF);
}

void continuity_note_collection(struct continuity *continuity) {
    continuity->predates_tombstones |= !MUTANT(EARLY_COLLECTION_IGNORED);
}

void continuity_note_lost_deletions(struct continuity *continuity) {
    if (continuity->verification != VERIFICATION_COMPARING || continuity->has_skipped_owner) {
        continuity->has_skipped_owner = false;
        continuity->verification = VERIFICATION_DUE;
    }
}

static enum continuity_action note_rollback(struct continuity *continuity, uint64_t remembered) {
    const bool is_known = has_rolled_back(continuity);
    /* A comparison brings back the lost writes, but not deletions whose tombstones are gone. */
    if (continuity->predates_tombstones) {
        return CONTINUITY_FAIL;
    }
    continuity->lost_serial = max_of(continuity->lost_serial, remembered);
    transition(continuity, EVENT_ROLLBACK);
    if (is_known) {
        return CONTINUITY_PROCEED;
    }
    continuity->verification = VERIFICATION_DUE; /* a seal may have been restored with the copy */
    return CONTINUITY_COMPARE;
}

enum continuity_action continuity_note_witness(struct continuity *continuity, uint64_t serial,
                                               uint64_t remembered) {
    /* The counter starts over with each stamp. */
    const bool is_comparable =
        serial_stamp(remembered) == serial_stamp(serial) || MUTANT(SERIAL_RESTARTS_AT_ZERO);
    if (is_comparable && (uint32_t)remembered > (uint32_t)serial && !MUTANT(RESTORE_UNDETECTED)) {
        return note_rollback(continuity, remembered);
    }
    /* The peer that has collected a tombstone need not be one that remembers the serial. */
    if (has_rolled_back(continuity) && continuity->predates_tombstones) {
        return CONTINUITY_FAIL;
    }
    continuity->is_serial_checked = true;
    if (is_comparable && continuity->is_inherited) {
        transition(continuity, EVENT_PROOF);
    }
    return CONTINUITY_PROCEED;
}

uint64_t continuity_note_up(struct continuity *continuity) {
    const uint64_t lost_serial = continuity->lost_serial;
    continuity->is_serial_checked |= lost_serial != 0;
    continuity->lost_serial = 0;
    transition(continuity, EVENT_UP);
    return lost_serial;
}

/* A restored copy must not make up the difference before a peer has seen its serial. */
bool continuity_may_advance_serial(const struct continuity *continuity) {
    return continuity->is_serial_checked || MUTANT(SERIAL_ADVANCES_EARLY);
}

/* --- Verification --- */

bool continuity_take_comparison(struct continuity *continuity) {
    if (continuity->verification != VERIFICATION_DUE) {
        return false;
    }
    continuity->verification = VERIFICATION_COMPARING;
    return true;
}

/* An answer is marked when it is sent, so a read that may lack a write has to end first. */
void continuity_note_compared(struct continuity *continuity, uint64_t last_call,
                              uint64_t oldest_call) {
    if (continuity->verification == VERIFICATION_COMPARING) {
        continuity->verification = VERIFICATION_DRAINING;
        continuity->last_call = last_call;
    }
    if (continuity->verification == VERIFICATION_DRAINING &&
        (oldest_call > continuity->last_call || MUTANT(VERIFIED_DURING_READ))) {
        continuity->verification = VERIFICATION_DONE;
    }
}
