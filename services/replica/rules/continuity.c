/* continuity.c - see continuity.h. */
#include "services/replica/rules/continuity.h"
#include "base/assert.h"
#include "base/mutant.h"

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

void continuity_init(struct continuity *continuity, bool is_inherited, bool predates_tombstones) {
    *continuity = (struct continuity){.is_inherited = is_inherited,
                                      .is_verified = !is_inherited,
                                      .predates_tombstones = predates_tombstones,
                                      .comparison = COMPARISON_IF_SKIPPED};
}

void continuity_note_saved_list(struct continuity *continuity) {
    continuity->comparison = COMPARISON_NONE;
    transition(continuity, EVENT_PROOF);
}

static enum continuity_action note_rollback(struct continuity *continuity, uint64_t remembered) {
    const bool is_known = has_rolled_back(continuity);
    /* A comparison brings back the lost writes, but not deletions whose tombstones are gone. */
    if (continuity->predates_tombstones) {
        return CONTINUITY_FAIL;
    }
    continuity->lost_serial = time_later(continuity->lost_serial, remembered);
    transition(continuity, EVENT_ROLLBACK);
    return is_known ? CONTINUITY_PROCEED : CONTINUITY_COMPARE;
}

enum continuity_action continuity_note_witness(struct continuity *continuity, uint64_t serial,
                                               uint64_t remembered) {
    /* The counter starts over with each stamp. */
    const bool is_comparable =
        serial_stamp(remembered) == serial_stamp(serial) || MUTANT(SERIAL_RESTARTS_AT_ZERO);
    if (is_comparable && (uint32_t)remembered > (uint32_t)serial && !MUTANT(RESTORE_UNDETECTED)) {
        return note_rollback(continuity, remembered);
    }
    continuity->is_verified = true;
    if (is_comparable && continuity->is_inherited) {
        transition(continuity, EVENT_PROOF);
    }
    return CONTINUITY_PROCEED;
}

void continuity_note_skipped_comparison(struct continuity *continuity) {
    ASSERT(continuity_may_skip_comparison(continuity));
    if (continuity->comparison == COMPARISON_IF_SKIPPED) {
        continuity->comparison = COMPARISON_DUE;
    }
}

uint64_t continuity_note_up(struct continuity *continuity) {
    const uint64_t lost_serial = continuity->lost_serial;
    continuity->comparison = COMPARISON_NONE;
    continuity->is_verified |= lost_serial != 0;
    continuity->lost_serial = 0;
    transition(continuity, EVENT_UP);
    return lost_serial;
}

bool continuity_take_comparison(struct continuity *continuity) {
    if (continuity->comparison != COMPARISON_DUE) {
        return false;
    }
    continuity->comparison = COMPARISON_NONE;
    return true;
}

/* A restored copy must not make up the difference before a peer has seen its serial. */
bool continuity_may_advance_serial(const struct continuity *continuity) {
    return continuity->is_verified || MUTANT(SERIAL_ADVANCES_EARLY);
}
