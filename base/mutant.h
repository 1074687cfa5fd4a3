/* base/mutant.h - deliberate bugs that prove that the tests work (mutation testing).
 *
 *     if (record->version > known->version || MUTANT(LAST_HEARD_WINS)) { ...
 *
 * In normal builds MUTANT(x) is the constant 0 and adds no code. The target `mutants` (tests/sim)
 * compiles the protocol with HENGE_MUTANTS and switches on one bug at a time. The tests must find
 * each one; tests/sim/mutants.c has the table. */
#ifndef BASE_MUTANT_H
#define BASE_MUTANT_H

/* The names say what goes wrong. tests/sim/mutants.c says what each one breaks and which check
 * finds it. */
enum mutant {
    MUTANT_NONE = 0,
    MUTANT_LAST_PAYLOAD_WINS,
    MUTANT_LAST_HEARD_WINS,
    MUTANT_TOMBSTONE_IGNORED,
    MUTANT_TOMBSTONE_OUTLIVES_REFUTATION,
    MUTANT_ACCUSES_AHEAD,
    MUTANT_RING_OF_SLOTS,
    MUTANT_RING_KEEPS_THE_LEFT,
    MUTANT_RECOVERY_UNTOLD,
    MUTANT_DEATH_UNTOLD,
    MUTANT_MISSED_PING_KILLS,
    MUTANT_WAKES_BLIND,
    MUTANT_BUCKET_WITHOUT_BOTTOM,
    MUTANT_SLOTS_NEVER_FREED,
    MUTANT_LABEL_IGNORED,
    MUTANT_CRASH_UNSEEN,
    MUTANT_SUSPICION_ENDLESS,
    MUTANT_NEVER_REFUTES,
    MUTANT_REPAIR_NEVER,
    MUTANT_REPAIR_WHOLE_TABLE,
    MUTANT_CONTACT_NEVER,
    MUTANT_SYNCS_ALWAYS,
    MUTANT_CONTACT_BY_EVERYBODY,
    MUTANT_GENERATION_OF_CLOCK,
    MUTANT_VERSION_BEFORE_GENERATION,
    MUTANT_BROADCAST_FORGOTTEN,
    /* One for each invariant of docs/transfers.md; the data oracle finds them. */
    MUTANT_DELETES_WITHOUT_EVIDENCE,
    MUTANT_RETURNS_WITHOUT_FETCHING,
    MUTANT_FORMER_OWNERS_FORGOTTEN,
    MUTANT_UNKNOWN_IS_EMPTY,
    MUTANT_RESTART_FORGETS,
    MUTANT_REFETCHES_EVERYTHING,
    /* The coordinator of a managed topology (services/topology/coordinator). */
    MUTANT_RESTART_KEEPS_TOKEN,
    MUTANT_EMPTY_DISK_UNRECORDED,
    MUTANT_NEW_DISK_UNFENCED,
    MUTANT_PUBLISH_UNFENCED,
    MUTANT_CHANGE_ENDS_UNFENCED,
    MUTANT_SWITCHES_BEFORE_ARRIVAL,
    MUTANT_CENSUS_SKIPPED,
    MUTANT_FAULTS_IGNORED,
    MUTANT_NO_CHECKPOINTS,
    MUTANT_CONVERSION_UNCHECKED,
    /* A member's rules under a managed topology (services/topology). */
    MUTANT_ANSWERS_BEFORE_SYNC,
    MUTANT_NO_GRACE_PERIOD,
    MUTANT_TOO_FEW_SOURCES,
    MUTANT_ABORT_KEEPS_PROGRESS,
    MUTANT_NEW_DISK_UNNOTICED,
    MUTANT_FOREIGN_DISK_VOTES,
    MUTANT_SWAPPED_DISK_VOTES,
    MUTANT_ROLLBACK_UNNOTICED,
    MUTANT_VOTES_BEFORE_VETTING,
    MUTANT_CRASH_LOOP_DISCARDS_DISK,
    MUTANT_SALT_UNCHECKED,
    /* The request path of henge/primary.h. */
    MUTANT_RESTART_KEEPS_EPOCH,
    MUTANT_DOWN_OWNERS_NOT_COUNTED,
    MUTANT_EMPTY_DISK_VOTES,
    MUTANT_RETURN_KEEPS_TOKEN,
    MUTANT_COUNT
};

#ifdef HENGE_MUTANTS
extern enum mutant mutant_active; /* tests/sim */
#define MUTANT(name) (mutant_active == MUTANT_##name)
#else
#define MUTANT(name) 0
#endif

#endif
