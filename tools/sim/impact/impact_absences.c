/* tools/sim/impact/impact_absences.c - compares the absences that members count with the deaths
 * that may have cost them writes. */
#include "tools/sim/impact/impact.h"
#include "tools/sim/impact/impact_internal.h"

/* Returns whether this observer's side may accept writes that the subject has to fetch later. */
static bool makes_absent(const struct reach *reach, uint32_t observer, uint32_t subject) {
    if (reach->members[subject].state == REACH_DOWN || reach_is_healthy(reach, subject)) {
        return false;
    }
    /* After a partition has healed, only those that stayed in the majority speak for it. */
    if (reach_scope_of(reach, observer, subject) < SCOPES) {
        return reach_is_healthy(reach, observer);
    }
    return reach->majority != REACH_NONE ? reach_in_majority(reach, observer)
                                         : reach->members[observer].side_owners > 0;
}

void impact_death(struct impact *impact, uint32_t observer, uint32_t subject) {
    struct impact_member *member = &impact->members[subject];
    impact_note(impact, observer, subject, member->tally.was_dead);
    if (makes_absent(&impact->reach, observer, subject)) {
        member->tally.was_absent = true;
        member->may_count_absence = true;
        member->deaths += impact->reach.members[observer].is_owner;
        /* What a minority concludes obliges no member, but an even split has no minority. */
        const bool is_binding = reach_in_majority(&impact->reach, observer) ||
                                2 * member->deaths >= impact->reach.owners;
        /* A member may learn of its death before the last observer does. */
        member->owes_absence |= is_binding && !member->has_counted;
    }
}

void impact_absence(struct impact *impact, uint32_t member) {
    struct impact_member *own = &impact->members[member];
    own->has_counted = true;
    own->owes_absence = false;
    own->tally.has_absence = true;
    own->tally.has_false_absence |= !own->may_count_absence;
    own->tally.has_healthy_absence |= reach_is_healthy(&impact->reach, member);
}

void impact_absences_truth(struct impact *impact, const struct reach *next) {
    for (uint32_t i = 0; i < impact->count; i++) {
        struct impact_member *member = &impact->members[i];
        if (reach_in_majority(&impact->reach, i) && !reach_in_majority(next, i)) {
            member->has_counted = false;
            member->deaths = 0;
        }
        /* A new process knows that it was away, so it need not count an absence. */
        if (next->members[i].state == REACH_DOWN && next->members[i].has_run) {
            member->may_count_absence = true;
            member->owes_absence = false;
        }
    }
}

struct impact_absences impact_absences_count(const struct impact *impact) {
    struct impact_absences absences = {0};
    for (uint32_t i = 0; i < impact->count; i++) {
        const struct impact_member *member = &impact->members[i];
        absences.real += member->tally.was_absent;
        absences.counted += member->tally.has_absence;
        absences.false_all += member->tally.has_false_absence;
        absences.false_majority += member->tally.has_healthy_absence;
        absences.missed += i < impact->observers && member->owes_absence &&
                           impact->reach.members[i].is_owner &&
                           reach_in_majority(&impact->reach, i);
    }
    return absences;
}
