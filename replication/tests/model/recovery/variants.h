/* variants.h - the design, and each way of weakening one of its rules.
 *
 * A row has the variant's name, and the events that the random search uses for it, as letters of
 * `event_kinds` in events.c. */
#ifndef REPLICATION_TESTS_MODEL_RECOVERY_VARIANTS_H
#define REPLICATION_TESTS_MODEL_RECOVERY_VARIANTS_H

#define VARIANTS(X)                                                                                \
    X(DESIGN, "")                                                                                  \
    /* Rule 1: listing */                                                                          \
    X(COPIES_NOT_LISTED, "poxfrt")                                                                 \
    X(LISTED_ONLY_IF_STORED, "poxfrtDz")                                                           \
    X(COPY_OF_UNSYNCED, "poxfrstze")                                                               \
    X(READ_OF_UNSYNCED, "puoxfrstze")                                                              \
    /* Rule 2: trust */                                                                            \
    X(FAILED_WRITE_TRUSTED, "poxf")                                                                \
    X(DOUBT_IS_PERMANENT, "potv")                                                                  \
    X(LOAD_SURVIVES_FAILURE, "pofzevSL")                                                           \
    X(LEASE_NOT_AWAITED, "pxfE")                                                                   \
    X(PAGE_CHECKED_LATE, "pxftsPnLR")                                                              \
    /* Rule 3: settling */                                                                         \
    X(SETTLED_BY_QUORUM, "pxft")                                                                   \
    X(SETTLED_IGNORES_VERSION, "puoxft")                                                           \
    X(ABANDONED_WRITE_SETTLES, "uozT")                                                             \
    X(ACKS_OF_NEWEST_ONLY, "p")                                                                    \
    X(CHECK_BY_QUORUM, "poxfst")                                                                   \
    X(CHECK_OF_UNSYNCED, "pofrsze")                                                                \
    X(CHECK_IGNORES_FAILURE, "uosr")                                                               \
    X(CHECK_IGNORES_DOUBT, "uosrvSt")                                                              \
    X(CHECK_DURING_PULL, "ofrwFst")                                                                \
    X(CHECK_BEFORE_MERGE, "ofrwFstz")                                                              \
    /* Rule 4: readiness */                                                                        \
    X(READY_WITHOUT_LISTS, "pxf")                                                                  \
    X(READY_OUTLIVES_TOKEN, "pxfL")                                                                \
    X(READY_PER_MEMBER, "pxfL")                                                                    \
    X(LIST_DURING_HANDOVER, "pxfLh")                                                               \
    X(INCOMPLETE_LIST_COUNTS, "pxfkL")                                                             \
    /* Rule 5: the floor */                                                                        \
    X(GAP_TRUSTED, "poxfkL")                                                                       \
    X(FLOOR_OF_NEWEST, "ofkLl")                                                                    \
    X(FLOOR_NOT_LOWERED, "poxfkLl")                                                                \
    X(LOWERED_WITHOUT_SYNC, "poxfKLlz")                                                            \
    X(BOUND_SURVIVES_FAILURE, "poxfLlzeK")                                                         \
    X(BOUND_SURVIVES_RESTART, "poxfLlzkK")                                                         \
    X(FLOOR_RISES_IN_GAP, "poxfkLl")                                                               \
    X(STOP_IGNORES_LIST, "poxfqLl")                                                                \
    /* Rule 6: evictions and rescans */                                                            \
    X(EVICTION_LEAVES_NO_GAP, "poxfLv")                                                            \
    X(EVICTION_LEAVES_NO_DOUBT, "pov")                                                             \
    X(EVICTION_KEEPS_READINESS, "pxfLv")                                                           \
    X(EVICTION_KEEPS_TRANSFER, "pxfLv")                                                            \
    X(ANY_EVICTION_RESETS, "p")                                                                    \
    X(RESCAN_SKIPS_FIRST_FLUSH, "pofvSzL")                                                         \
    X(RESCAN_SKIPS_LAST_FLUSH, "pofvSzLlK")                                                        \
    X(RESCAN_IGNORES_FAILURE, "pofvSzLe")                                                          \
    /* Rule 7: catching up */                                                                      \
    X(LIST_OF_ANY_PRIMARY, "pxfkL")                                                                \
    X(LIST_OF_ONE_PRIMARY, "pxfkL")                                                                \
    X(LIST_FROM_BEFORE_EVICTION, "pxfvL")                                                          \
    /* Rule 8: tombstones */                                                                       \
    X(COLLECTS_UNSETTLED, "podxfcLR")                                                              \
    X(FORGET_DURING_PULL, "pdcrL")                                                                 \
    X(FORGET_OVERTAKES_WRITE, "pdcL")                                                              \
    X(RELAY_OUTLIVES_TOMBSTONE, "pdcL")                                                            \
    /* Rule 9: downgrades and restored copies */                                                   \
    X(STAMP_CLEARED_LATE, "poflLU")                                                                \
    X(RESTORE_UNDETECTED, "pflLtbB")                                                               \
    X(SERIAL_ADVANCES_EARLY, "pflLtbBS")                                                           \
    X(SERIAL_SENT_UNSYNCED, "plLtzK")                                                              \
    X(SERIAL_RESTARTS_AT_ZERO, "plLtUkS")                                                          \
    /* Rule 10: rollbacks */                                                                       \
    X(UNVERIFIED_COPY_TRUSTED, "puflLtbOV")                                                        \
    X(UNVERIFIED_VOTE_COUNTS, "puoxfbOV")                                                          \
    X(UNVERIFIED_LIST_COUNTS, "puoxfLSbOV")                                                        \
    X(UNVERIFIED_SOURCE_COUNTS, "poxjFbOV")                                                        \
    X(COMPARED_WITH_ONE, "poxfbOV")                                                                \
    X(FORGETS_ON_UNVERIFIED, "pdcxfLbOV")                                                          \
    /* Rule 11: early collection */                                                                \
    X(COLLECTS_UNWITNESSED, "pdCrtLbOV")

#define VARIANT_ENUMERATOR(name, events) name,
enum variant { VARIANTS(VARIANT_ENUMERATOR) VARIANTS_COUNT };

#endif
