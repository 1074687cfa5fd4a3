/* replication/lib/topology/advice/advice.c - see advice.h.
 *
 * Each rule handles one kind of trouble, and adds steps to the advice if it applies. The first rule
 * that does so wins, so each may assume that the earlier ones did not apply:
 *
 *     contact --> store --> majority --> data --> links --> missing members --> waiting
 */
#include "replication/lib/topology/advice/advice.h"
#include "core/managed/record/change_phase.h"
#include "core/managed/record/quorum.h"

static const struct member_group nobody = {.all = 0};
static const struct member_group gone = {.all = MEMBER_GONE};
static const struct member_group down = {.all = MEMBER_GONE, .none = MEMBER_LEAVING};
static const struct member_group lost = {.all = MEMBER_LOST, .none = MEMBER_LEAVING};
static const struct member_group removed = {.all = MEMBER_REMOVED};

static struct member_group with(uint32_t marks) {
    return (struct member_group){.all = marks};
}

uint32_t group_count(const struct advice_facts *facts, struct member_group group) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < facts->record->members_count; i++) {
        count += group_has(facts, group, i);
    }
    return count;
}

/* Returns NULL if the group is empty. */
static const struct topology_member *first_of(const struct advice_facts *facts,
                                              struct member_group group) {
    for (uint32_t i = 0; i < facts->record->members_count; i++) {
        if (group_has(facts, group, i)) {
            return &facts->record->members[i];
        }
    }
    return NULL;
}

static bool any(const struct advice_facts *facts, struct member_group group) {
    return first_of(facts, group) != NULL;
}

/* No rule adds more than ADVICE_STEPS_MAX steps. */
static struct advice_step *add(struct advice *advice, enum advice_action action,
                               struct member_group members) {
    struct advice_step *step = &advice->steps[advice->steps_count++];
    *step = (struct advice_step){.action = action, .members = members};
    return step;
}

static void add_for_one(struct advice *advice, enum advice_action action, const char *name,
                        const char *zone) {
    struct advice_step *step = add(advice, action, nobody);
    step->name = name;
    step->zone = zone;
}

/* Adds the step unless the group is empty, and returns whether it did. */
static bool add_if_any(const struct advice_facts *facts, struct advice *advice,
                       enum advice_action action, struct member_group members) {
    const bool has_members = any(facts, members);
    if (has_members) {
        add(advice, action, members);
    }
    return has_members;
}

const struct advice_step *advice_find(const struct advice *advice, enum advice_action action) {
    for (uint32_t i = 0; i < advice->steps_count; i++) {
        if (advice->steps[i].action == action) {
            return &advice->steps[i];
        }
    }
    return NULL;
}

/* --- This member's view may be wrong --- */

/* To a member that cannot join, or has only just started, a healthy cluster looks like one that has
 * failed. It has no evidence that would justify giving up anyone's data. */
static bool advise_contact(const struct advice_facts *facts, struct advice *advice) {
    const struct member_group unseen = with(MEMBER_UNSEEN);
    if (facts->is_udp_blocked && any(facts, gone)) {
        add(advice, ADVICE_ALLOW_UDP, gone);
    } else if (facts->contact == CONTACT_RECENT && any(facts, unseen)) {
        add(advice, ADVICE_WAIT_FOR_START, unseen);
    } else if (facts->contact == CONTACT_NONE && any(facts, unseen)) {
        add(advice, ADVICE_CHECK_CONTACT, unseen);
        add(advice, ADVICE_NOTE_DESTROYED, unseen);
    }
    return advice->steps_count > 0;
}

/* --- Nothing can be recorded --- */

/* A recovery supersedes any later record, which may have had other owners for any key. */
static struct loss loss_of_recovery(const struct advice_facts *facts) {
    return (struct loss){.latest_writes = facts->may_be_outdated ? 1 : facts->loss.latest_writes,
                         .all_data = facts->loss.all_data};
}

static void add_recovery_without_gone(const struct advice_facts *facts, struct advice *advice) {
    add(advice, ADVICE_RECOVER_WITHOUT, gone);
    advice->loss = loss_of_recovery(facts);
    add_if_any(facts, advice, ADVICE_MOUNT_FIRST, with(MEMBER_NEEDED | MEMBER_UNMOUNTED));
    if (facts->may_be_rolled_back) {
        add(advice, ADVICE_NOTE_BACKUPS_LOSE_WRITES, nobody);
    }
}

static void advise_impaired(const struct advice_facts *facts, struct advice *advice) {
    const struct member_group impaired = with(MEMBER_IMPAIRED);
    const struct member_group with_space = {.all = MEMBER_IMPAIRED, .none = MEMBER_FULL};
    if (!any(facts, impaired)) {
        return;
    }
    if (facts->store == HENGE_STORE_OK && !any(facts, with(MEMBER_FAULTY))) {
        add(advice, ADVICE_WAIT_FOR_RETURN, impaired);
    } else {
        add(advice, any(facts, with_space) ? ADVICE_REPAIR_MEMBERS : ADVICE_FREE_SPACE, impaired);
    }
    add_if_any(facts, advice, ADVICE_OR_ABORT, with(MEMBER_IMPAIRED | MEMBER_JOINING));
}

/* An empty store together with such members suggests a restore whose import was skipped. */
static void advise_import(const struct advice_facts *facts, struct advice *advice) {
    /* If the other disks are known to be current and suffice, the backups are simply refilled. */
    const uint32_t needed = facts->may_be_rolled_back ? 0 : MEMBER_NEEDED;
    if (facts->store != HENGE_STORE_BEHIND) {
        return;
    }
    if (facts->foreign != NULL) {
        add_for_one(advice, ADVICE_STOP_FOREIGN, facts->foreign, NULL);
    } else if (any(facts, with(MEMBER_ROLLED_BACK | needed))) {
        add(advice, ADVICE_IMPORT, with(MEMBER_ROLLED_BACK));
    }
}

static void advise_recovery(const struct advice_facts *facts, struct advice *advice) {
    const struct member_group unmounted = with(MEMBER_UNMOUNTED);
    if (facts->store != HENGE_STORE_BEHIND) {
        return;
    }
    /* A recovery would supersede a later record, together with the owners that it has added. */
    if (facts->may_be_outdated && any(facts, unmounted) && !any(facts, gone) &&
        facts->only_holder == NULL) {
        add(advice, ADVICE_MOUNT_FOR_RECORD, unmounted);
        advice->loss = loss_of_recovery(facts);
        return;
    }
    if (facts->is_forked) {
        add(advice, ADVICE_BACK_UP, nobody);
    }
    if (facts->only_holder != NULL) {
        add_for_one(advice, ADVICE_GIVE_STORE, facts->only_holder, NULL);
    } else if (any(facts, gone)) {
        add(advice, ADVICE_RESTART_FOR_RECOVERY, gone);
        add_recovery_without_gone(facts, advice);
    } else if (facts->is_forked) {
        add(advice, ADVICE_RECOVER_FORK, nobody);
        advice->loss = loss_of_recovery(facts);
    } else {
        if (facts->may_be_rolled_back) {
            add(advice, ADVICE_RULE_OUT_BACKUPS, nobody);
        }
        add(advice, ADVICE_RECOVER_STORE, nobody);
    }
}

static void advise_store(const struct advice_facts *facts, struct advice *advice) {
    if (facts->store == HENGE_STORE_UNKNOWN && any(facts, with(MEMBER_IMPAIRED))) {
        advise_impaired(facts, advice); /* a member that cannot save an epoch stops coordinating */
        add_if_any(facts, advice, ADVICE_ALSO_RESTART, gone);
        add(advice, ADVICE_ALSO_CHECK_COORDINATORS, nobody);
    } else if (facts->store == HENGE_STORE_UNKNOWN) {
        add(advice, ADVICE_START_COORDINATOR, gone);
    } else if (facts->store == HENGE_STORE_CORRUPT) {
        add(advice, ADVICE_CHECK_RECORD, nobody); /* once that is deleted, the store is behind */
    } else if (facts->store != HENGE_STORE_OK) {
        add(advice, ADVICE_REPAIR_STORE, gone);
    }
}

/* Exactly half is enough for some owners, but not for an operator's henged, which owns nothing. */
static void advise_majority(const struct advice_facts *facts, struct advice *advice) {
    uint32_t electors = 0, present = 0, suspects = 0;
    for (uint32_t i = 0; i < facts->record->members_count; i++) {
        if (member_is_elector(&facts->record->members[i])) {
            electors++;
            present += (facts->marks[i] & (MEMBER_GONE | MEMBER_SUSPECT)) == 0;
            suspects += (facts->marks[i] & MEMBER_SUSPECT) != 0;
        }
    }
    if (present >= quorum_majority(electors) || electors == 0) {
        return;
    }
    if (suspects > 0) {
        add(advice, ADVICE_CHECK_SUSPECTS, with(MEMBER_SUSPECT));
    } else {
        add(advice, ADVICE_RESTART_FOR_MAJORITY, gone);
        add_recovery_without_gone(facts, advice);
    }
}

/* --- Keys are unavailable --- */

/* A range needs only some of its missing owners, so these are alternatives. Once any of them
 * returns, the next advice no longer names it, and puts fewer keys at risk, or none. */
static void advise_data(const struct advice_facts *facts, struct advice *advice) {
    const struct member_group needed = with(MEMBER_NEEDED);
    const struct member_group stopped = with(MEMBER_NEEDED | MEMBER_GONE);
    const struct member_group unmounted = with(MEMBER_NEEDED | MEMBER_UNMOUNTED);
    if (!any(facts, needed)) {
        return;
    }
    add_if_any(facts, advice, ADVICE_RESTART_WITH_DATA, stopped);
    add_if_any(facts, advice, ADVICE_MOUNT_DATA, unmounted);
    if (group_count(facts, stopped) + group_count(facts, unmounted) > 1 &&
        facts->loss.all_data <= 0) {
        add(advice, ADVICE_NOTE_ANY_ONE, nobody);
    }
    add(advice, ADVICE_DECLARE_LOST, needed);
    advice->loss = facts->loss;
    if (group_count(facts, stopped) == group_count(facts, needed)) {
        return; /* the rest concerns members that are running without their disks */
    }
    if (facts->last_copy != NULL) {
        add_for_one(advice, ADVICE_KEEP_LAST_COPY, facts->last_copy, NULL);
    } else {
        add_if_any(facts, advice, ADVICE_NOTE_BACKUPS_EXIT,
                   with(MEMBER_NEEDED | MEMBER_ROLLED_BACK));
    }
    if (facts->may_be_outdated) {
        add(advice, ADVICE_NOTE_OLD_STORE, nobody);
    }
}

/* Quorums are joint during a change, so its next ring alone can make keys unavailable. */
static void advise_abort(const struct advice_facts *facts, struct advice *advice) {
    if (facts->next_lacks_quorum && !facts->lacks_quorum) {
        add(advice, ADVICE_ABORT_FOR_QUORUM, nobody);
    }
}

/* A failing link can also stall the change that would replace a missing member. */
static void advise_links(const struct advice_facts *facts, struct advice *advice) {
    const struct member_group unanswered = with(MEMBER_UNANSWERED);
    const struct member_group unreached = with(MEMBER_UNREACHED);
    if (facts->common_end != NULL) {
        add_for_one(advice, ADVICE_REPAIR_LINKS_OF, facts->common_end, NULL);
    } else if (any(facts, unanswered) && any(facts, unreached)) {
        add(advice, ADVICE_REPAIR_LINKS_BETWEEN, unanswered)->others = unreached;
    } else if (any(facts, unanswered)) {
        add(advice, ADVICE_REPAIR_LINKS_TO_CLIENTS, unanswered);
    } else if (facts->unanswered_client != NULL && !any(facts, gone)) {
        add_for_one(advice, ADVICE_REPAIR_LINKS_FROM_CLIENT, facts->unanswered_client, NULL);
    } else {
        return;
    }
    add_if_any(facts, advice, ADVICE_ALSO_REPAIR, with(MEMBER_FAULTY));
    add_if_any(facts, advice, ADVICE_ALSO_RESTART, down);
}

/* --- Members are missing --- */

/* Returns how many more members may leave. The coordinator refuses a change that would make this
 * negative. */
static int64_t spare_owners(const struct advice_facts *facts) {
    const struct topology_record *record = facts->record;
    int64_t owners = 0, staying = 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        owners += record->members[i].weight != 0;
        staying += record->members[i].next_weight != 0 && (facts->marks[i] & MEMBER_LEAVING) == 0;
    }
    return staying - (owners < record->replicas ? owners : record->replicas);
}

static void advise_joiners(const struct advice_facts *facts, struct advice *advice) {
    const struct topology_member *unstarted =
        first_of(facts, with(MEMBER_JOINING | MEMBER_UNSTARTED));
    const struct topology_member *misplaced =
        first_of(facts, with(MEMBER_JOINING | MEMBER_MISPLACED));
    if (unstarted != NULL) {
        add_for_one(advice, ADVICE_START_JOINER, unstarted->name, unstarted->zone);
    } else if (misplaced != NULL) {
        add_for_one(advice, ADVICE_MOVE_JOINER, misplaced->name, misplaced->zone);
    } else if (!add_if_any(facts, advice, ADVICE_RESTART_JOINERS,
                           with(MEMBER_JOINING | MEMBER_GONE))) {
        return;
    }
    add(advice, ADVICE_OR_ABORT, nobody);
}

/* A damaged range can wait for an owner that is down, even for one that is being taken out. */
static void advise_damage(const struct advice_facts *facts, struct advice *advice) {
    const struct member_group owners = {.all = MEMBER_GONE, .none = MEMBER_JOINING};
    if (any(facts, with(MEMBER_DAMAGED)) && any(facts, owners)) {
        add(advice, ADVICE_RESTART_FOR_DAMAGE, owners)->others = with(MEMBER_DAMAGED);
        add(advice, ADVICE_DECLARE_LOST_FOR_DAMAGE, owners);
    }
}

static void advise_down_owners(const struct advice_facts *facts, struct advice *advice) {
    const struct member_group draining = {.all = MEMBER_LEAVING, .none = MEMBER_GONE | MEMBER_LOST};
    const struct topology_member *first = first_of(facts, down);
    if (first == NULL) {
        return;
    }
    /* A removal cannot finish while a source or a receiver is not serving. */
    advise_impaired(facts, advice);
    add(advice, ADVICE_RESTART_OWNERS, down);
    /* Lost members can only be taken out in the same change, or one of the two would stall. */
    if (group_count(facts, down) + group_count(facts, lost) <= spare_owners(facts)) {
        add(advice, ADVICE_OR_OUT, down);
    } else if (any(facts, draining)) {
        add(advice, ADVICE_OR_ABORT_DRAIN, down);
    } else {
        add(advice, ADVICE_OR_REPLACE, down)->zone = first->zone;
    }
}

/* The coordinator takes lost members out by itself, unless that was aborted or too few remain. */
static void advise_lost_owners(const struct advice_facts *facts, struct advice *advice) {
    const struct topology_member *first = first_of(facts, lost);
    if (first == NULL) {
        return;
    }
    const int64_t shortfall = group_count(facts, lost) - spare_owners(facts);
    if (shortfall > 0) {
        add(advice, ADVICE_ADD_MEMBERS, lost)->count = (uint32_t)shortfall;
        add_if_any(facts, advice, ADVICE_OR_IN, removed);
    } else if (!member_is_excluded(first)) {
        add(advice, ADVICE_TAKE_OUT, lost);
    }
}

/* The coordinator keeps a change in the queue while it would cost keys their quorum. */
static void advise_queue(const struct advice_facts *facts, struct advice *advice) {
    const struct replacement *replacement = &facts->replacement;
    if (replacement->is_running) { /* it cannot even preempt a change that has stalled */
        add_for_one(advice, ADVICE_MOVE_REPLACEMENT, replacement->name, replacement->zone);
    } else if (replacement->name != NULL && !change_is_in_progress(facts->record)) {
        add_for_one(advice, ADVICE_START_REPLACEMENT, replacement->name, replacement->zone);
    } else {
        return;
    }
    add(advice, ADVICE_OR_ABORT, nobody);
}

/* --- henge is at work, or has finished --- */

static void advise_waiting(const struct advice_facts *facts, struct advice *advice) {
    const struct topology_record *record = facts->record;
    if (add_if_any(facts, advice, ADVICE_RESTORE_RECORDS, with(MEMBER_UNRECOVERABLE)) ||
        add_if_any(facts, advice, ADVICE_FREE_SPACE_FOR_FETCH,
                   with(MEMBER_FETCHING | MEMBER_FULL))) {
        return;
    }
    if (facts->is_change_stalled && any(facts, with(MEMBER_FETCHING))) {
        add(advice, ADVICE_CHECK_FETCHES, with(MEMBER_FETCHING));
        add(advice, ADVICE_OR_ABORT, nobody);
        return;
    }
    if (add_if_any(facts, advice, ADVICE_WAIT_FOR_FETCHES, with(MEMBER_FETCHING)) ||
        add_if_any(facts, advice, ADVICE_WAIT_FOR_COORDINATOR, with(MEMBER_UNRECORDED)) ||
        add_if_any(facts, advice, ADVICE_WAIT_FOR_RESTORE, with(MEMBER_DAMAGED))) {
        return;
    }
    if (!change_is_in_progress(record) && record->queue_count > 0) {
        add(advice, ADVICE_WAIT_FOR_QUEUE, nobody);
    } else if (change_is_in_progress(record) || any(facts, with(MEMBER_LOST))) {
        add(advice, ADVICE_WAIT_FOR_CHANGE, nobody);
    }
}

static void advise_optional(const struct advice_facts *facts, struct advice *advice) {
    const struct store_access *access = &facts->access;
    /* Fixing this may require a restart, so it is suggested only when the data is safe. */
    if (store_access_is_fragile(access)) {
        add_for_one(advice,
                    access->failing[0].store == HENGE_STORE_FOREIGN ? ADVICE_COMPARE_STORES
                                                                    : ADVICE_CORRECT_STORE_ACCESS,
                    access->failing[0].name, NULL);
    } else if (facts->is_restoring) {
        add(advice, ADVICE_FINISH_RESTORE, nobody);
    } else if (facts->record->is_held) {
        add(advice, ADVICE_RELEASE, nobody);
    } else {
        add_if_any(facts, advice, ADVICE_STOP_REMOVED, removed);
    }
}

typedef void advice_rule(const struct advice_facts *facts, struct advice *advice);

static advice_rule *const rules[] = {
    advise_import,      advise_recovery, advise_store,   advise_majority, advise_data,
    advise_abort,       advise_links,    advise_joiners, advise_damage,   advise_down_owners,
    advise_lost_owners, advise_impaired, advise_queue,   advise_waiting};

struct advice advice_choose(const struct advice_facts *facts) {
    const struct member_group unreachable = {.all = MEMBER_GONE,
                                             .none = MEMBER_LEAVING | MEMBER_JOINING};
    struct advice advice = {.is_needed = true};
    if (advise_contact(facts, &advice)) {
        return advice;
    }
    for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++) {
        rules[i](facts, &advice);
        if (advice.steps_count > 0) {
            /* A member that seems gone may be serving on the other side of a firewall. */
            add_if_any(facts, &advice, ADVICE_NOTE_NETWORK, unreachable);
            return advice;
        }
    }
    advice.is_needed = false;
    advise_optional(facts, &advice);
    return advice;
}
