/* replication/lib/topology/advice/advice.h - chooses the operator's next step for a managed
 * topology.
 *
 *     assessment.c --facts--> advice_choose --advice--> advice_render --> text
 *
 * Advice is the safest action that works in the current state, and the members to which it applies.
 * Alternatives, further actions and warnings may follow it. An action that can discard writes is
 * only ever a last resort, offered where nothing else would restore the keys. The conditions, the
 * log, the CLI and the web page all show the same advice. Pure functions; any thread. */
#ifndef REPLICATION_LIB_TOPOLOGY_ADVICE_ADVICE_H
#define REPLICATION_LIB_TOPOLOGY_ADVICE_ADVICE_H

#include "henge/conditions.h"
#include "replication/lib/topology/advice/advice_facts.h"

enum { ADVICE_BYTES = 2048, ADVICE_STEPS_MAX = 8 };

/* advice_text.c has the wording of each. */
enum advice_action {
    /* This member's view may be wrong. */
    ADVICE_ALLOW_UDP,
    ADVICE_WAIT_FOR_START,
    ADVICE_CHECK_CONTACT,

    /* Nothing can be recorded. */
    ADVICE_STOP_FOREIGN,
    ADVICE_IMPORT,
    ADVICE_MOUNT_FOR_RECORD,
    ADVICE_BACK_UP,
    ADVICE_RULE_OUT_BACKUPS,
    ADVICE_GIVE_STORE,
    ADVICE_RESTART_FOR_RECOVERY,
    ADVICE_RECOVER_FORK,
    ADVICE_RECOVER_STORE,
    ADVICE_CHECK_RECORD,
    ADVICE_START_COORDINATOR,
    ADVICE_REPAIR_STORE,
    ADVICE_CHECK_SUSPECTS,
    ADVICE_RESTART_FOR_MAJORITY,

    /* Keys are unavailable. */
    ADVICE_RESTART_WITH_DATA,
    ADVICE_MOUNT_DATA,
    ADVICE_ABORT_FOR_QUORUM,
    ADVICE_REPAIR_LINKS_OF,
    ADVICE_REPAIR_LINKS_BETWEEN,
    ADVICE_REPAIR_LINKS_TO_CLIENTS,
    ADVICE_REPAIR_LINKS_FROM_CLIENT,

    /* Members are missing or impaired. */
    ADVICE_START_JOINER,
    ADVICE_MOVE_JOINER,
    ADVICE_RESTART_JOINERS,
    ADVICE_RESTART_FOR_DAMAGE,
    ADVICE_RESTART_OWNERS,
    ADVICE_ADD_MEMBERS,
    ADVICE_TAKE_OUT,
    ADVICE_REPAIR_MEMBERS,
    ADVICE_FREE_SPACE,
    ADVICE_WAIT_FOR_RETURN,
    ADVICE_START_REPLACEMENT,
    ADVICE_MOVE_REPLACEMENT,

    /* henge is at work. */
    ADVICE_RESTORE_RECORDS,
    ADVICE_FREE_SPACE_FOR_FETCH,
    ADVICE_CHECK_FETCHES,
    ADVICE_WAIT_FOR_FETCHES,
    ADVICE_WAIT_FOR_COORDINATOR,
    ADVICE_WAIT_FOR_RESTORE,
    ADVICE_WAIT_FOR_QUEUE,
    ADVICE_WAIT_FOR_CHANGE,

    /* Nothing is wrong with the keys, so these are optional. */
    ADVICE_COMPARE_STORES,
    ADVICE_CORRECT_STORE_ACCESS,
    ADVICE_FINISH_RESTORE,
    ADVICE_RELEASE,
    ADVICE_STOP_REMOVED,

    /* Alternatives to the preceding action that lose no data. */
    ADVICE_OR_ABORT,
    ADVICE_OR_ABORT_DRAIN,
    ADVICE_OR_OUT,
    ADVICE_OR_REPLACE,
    ADVICE_OR_IN,

    /* Last resorts, which give up the data of their members. */
    ADVICE_DECLARE_LOST,
    ADVICE_DECLARE_LOST_FOR_DAMAGE,
    ADVICE_RECOVER_WITHOUT,

    /* Further actions and warnings. */
    ADVICE_ALSO_RESTART,
    ADVICE_ALSO_REPAIR,
    ADVICE_ALSO_CHECK_COORDINATORS,
    ADVICE_MOUNT_FIRST,
    ADVICE_KEEP_LAST_COPY,
    ADVICE_NOTE_ANY_ONE,
    ADVICE_NOTE_BACKUPS_EXIT,
    ADVICE_NOTE_BACKUPS_LOSE_WRITES,
    ADVICE_NOTE_OLD_STORE,
    ADVICE_NOTE_DESTROYED,
    ADVICE_NOTE_NETWORK,

    ADVICE_ACTION_COUNT
};

/* The members of the roster that have every mark of `all` and no mark of `none`. It is empty if
 * `all` is 0. */
struct member_group {
    uint32_t all, none;
};

struct advice_step {
    enum advice_action action;
    struct member_group members;
    struct member_group others; /* at the other end of a link, or waiting for `members` */
    const char *name, *zone;    /* for an action on one member, which need not be in the roster */
    uint32_t count;             /* of the members to add */
};

/* Its groups and names refer to the facts from which it was chosen. */
struct advice {
    struct advice_step steps[ADVICE_STEPS_MAX];
    uint32_t steps_count; /* 0: there is nothing to do */
    bool is_needed;       /* false: the steps are optional */
    struct loss loss;     /* what the steps may discard, if all of them are taken */
};

struct advice advice_choose(const struct advice_facts *facts);
/* Returns the step with this action, or NULL. */
const struct advice_step *advice_find(const struct advice *advice, enum advice_action action);

static inline bool group_has(const struct advice_facts *facts, struct member_group group,
                             uint32_t index) {
    return group.all != 0 && (facts->marks[index] & (group.all | group.none)) == group.all;
}
uint32_t group_count(const struct advice_facts *facts, struct member_group group);

/* Writes the advice in English, or "" if it has no steps. Commands are in single quotes, and can be
 * typed as shown on any henged that has the store. If the names of the members do not fit, the text
 * counts them instead. */
void advice_render(const struct advice_facts *facts, const struct advice *advice, char *text_out,
                   size_t text_bytes);

#endif
