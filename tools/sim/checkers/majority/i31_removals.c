/* tools/sim/checkers/majority/i31_removals.c - I31: only a node with a majority starts a removal,
 * and only after the whole delay.
 *
 * The node must have claimed a majority throughout the removal delay, the member must have been
 * dead for that long, and the node must consider at most a quarter of its ring's owners dead, not
 * counting replaced ones. I25 checks the claim itself, but a node that is known to be in a minority
 * (sides.h) is reported here too. */
#include "membership/state/owner_list.h"
#include "tools/sim/checkers/checker.h"
#include <stdlib.h>

enum { CLOCK_TOLERANCE_PERCENT = 10 }; /* more than the drift of any simulated clock */

struct removals {
    struct removal_facts {
        uint64_t unclaimed_ns; /* when it last claimed no majority, or started */
        /* Its latest incarnation that any node has considered dead, and since when. */
        uint64_t dead_generation;
        uint32_t dead_version;
        uint64_t dead_ns;
    } * hosts;
};

static bool init(struct watch *watch, void *state) {
    struct removals *own = state;
    own->hosts = calloc(watch->hosts_count, sizeof(*own->hosts));
    return own->hosts != NULL;
}

static void deinit(struct watch *watch, void *state) {
    struct removals *own = state;
    (void)watch;
    free(own->hosts);
}

static void on_boot(struct watch *watch, void *state, uint32_t host, bool is_end) {
    struct removals *own = state;
    (void)is_end;
    own->hosts[host].unclaimed_ns = watch->now_ns;
}

static void on_step(struct watch *watch, void *state, uint32_t host) {
    struct removals *own = state;
    if (!watch->hosts[host].claims_majority) {
        own->hosts[host].unclaimed_ns = watch->now_ns;
    }
}

static bool is_within_delay(const struct watch *watch, uint64_t since_ns) {
    const uint64_t delay_ns = sim_settings(watch->sim)->config.ring_removal_delay_ms * NS_PER_MS;
    return watch->now_ns - since_ns < delay_ns / 100 * (100 - CLOCK_TOLERANCE_PERCENT);
}

static bool is_in_minority(const struct watch *watch, uint32_t host) {
    const struct true_sides *sides = &watch->incidents.sides;
    const uint64_t since_ns =
        time_later(sides->hosts[host].place_ns, watch->incidents.current.links_ns);
    return watch->incidents.judging == JUDGING_ON && incident_is_member(watch, host) &&
           sides->hosts[host].place == PLACE_MINORITY &&
           since_ns + sides->notice_ns < watch->now_ns;
}

static bool is_replaced(const struct membership *membership, const struct member *member) {
    const struct missing_member *entry =
        missing_find(&membership_owner_list(membership)->missing, member->record->name_hash);
    return entry != NULL && entry->is_replaced;
}

/* The subject has just been removed, but still counts. */
static bool are_too_many_dead(const struct watch *watch, const struct sight *sight) {
    const struct membership *membership = sim_gossip(watch->sim, sight->host)->membership;
    const struct table *table = membership_table(membership);
    uint32_t owners = 0;
    uint32_t dead = 0;
    for (uint32_t slot = 0; slot < table->count; slot++) {
        const struct member *member = table_member(table, slot);
        const bool is_subject = slot == sight->change->slot;
        if (member->record != NULL && member->record->weight > 0 && member->status != HENGE_LEFT &&
            (!member->is_removed || is_subject) && !is_replaced(membership, member)) {
            owners++;
            dead += member->status == HENGE_DEAD &&
                    (member->record->ring_state != HENGE_RING_JOINING || is_subject);
        }
    }
    return 4 * dead > owners;
}

static bool is_of_death(const struct removal_facts *subject, const struct sight *sight) {
    return sight->generation == subject->dead_generation && sight->version == subject->dead_version;
}

/* Returns NULL if the removal may start. */
static const char *objection_to(const struct watch *watch, const struct removals *own,
                                const struct sight *sight) {
    const struct removal_facts *subject = &own->hosts[sight->subject];
    if (is_in_minority(watch, sight->host)) {
        return "by a node in a minority";
    }
    if (!watch->hosts[sight->host].claims_majority ||
        is_within_delay(watch, own->hosts[sight->host].unclaimed_ns)) {
        return "by a node that has not had a majority for the whole delay";
    }
    if (is_of_death(subject, sight) && is_within_delay(watch, subject->dead_ns)) {
        return "before it has been dead for the whole delay";
    }
    return are_too_many_dead(watch, sight) ? "while over a quarter of the owners are dead" : NULL;
}

static void on_change(struct watch *watch, void *state, const struct sight *sight) {
    struct removals *own = state;
    if (sight->status != HENGE_DEAD || sight->subject == SIM_NOBODY) {
        return;
    }
    struct removal_facts *subject = &own->hosts[sight->subject];
    if (sight->generation > subject->dead_generation ||
        (sight->generation == subject->dead_generation && sight->version > subject->dead_version)) {
        subject->dead_generation = sight->generation;
        subject->dead_version = sight->version;
        subject->dead_ns = watch->now_ns;
    }
    const char *objection = sight->starts_removal ? objection_to(watch, own, sight) : NULL;
    if (objection != NULL) {
        watch_report(watch, 31, sight->host, sight->subject, "removed %s", objection);
    }
}

const struct checker checker_removals = {.number = 31,
                                         .state_bytes = sizeof(struct removals),
                                         .init = init,
                                         .deinit = deinit,
                                         .on_change = on_change,
                                         .on_boot = on_boot,
                                         .on_step = on_step};
