/* tools/sim/checkers/truth/sides.c - see sides.h. */
#include "tools/sim/checkers/truth/sides.h"
#include "membership/rules/majority.h"

struct owner_count {
    uint32_t listed, maybe;
};

struct census {
    struct owner_count all;
    struct owner_count present[CUTS_GROUPS_MAX]; /* by group: those that surely take part */
    struct owner_count running[CUTS_GROUPS_MAX]; /* those that may */
};

static bool is_present(const struct side_host *host, uint64_t now_ns) {
    return !host->is_evicted && (host->has_list || now_ns < host->grace_ns);
}

static void count_owner(struct owner_count *count, const struct side_host *host) {
    count->listed += host->listing == SURELY_LISTED;
    count->maybe += host->listing == MAYBE_LISTED;
}

static void take_census(const struct true_sides *sides, uint64_t now_ns, struct census *census) {
    for (uint32_t i = 0; i < sides->count; i++) {
        const struct side_host *host = &sides->hosts[i];
        count_owner(&census->all, host);
        if (is_present(host, now_ns) && host->contact_ns <= now_ns) {
            count_owner(&census->present[sides->cuts.group_of[i]], host);
        }
        if (is_present(host, now_ns) || host->is_running) {
            count_owner(&census->running[sides->cuts.group_of[i]], host);
        }
    }
}

static struct owner_count sum_of(const struct owner_count *by_group, uint64_t groups) {
    struct owner_count sum = {0};
    for (; groups != 0; groups &= groups - 1) {
        sum.listed += by_group[__builtin_ctzll(groups)].listed;
        sum.maybe += by_group[__builtin_ctzll(groups)].maybe;
    }
    return sum;
}

static bool is_sure_majority(const struct census *census, uint64_t groups) {
    const struct owner_count here = sum_of(census->present, groups);
    return here.listed > 0 &&
           is_majority(here.listed, census->all.listed + census->all.maybe - here.maybe);
}

static bool is_sure_minority(const struct census *census, uint64_t groups) {
    const struct owner_count here = sum_of(census->running, groups);
    return census->all.listed > 0 &&
           !is_majority(here.listed + here.maybe, census->all.listed + here.maybe);
}

/* The majority consists of the groups that reach a majority directly. If two of those cannot reach
 * each other, either could be blamed, so both are left out. Returns 0 if too few remain. */
static uint64_t majority_groups(const struct cuts *cuts, const struct census *census) {
    uint64_t candidates = 0;
    for (uint32_t group = 0; group < cuts->groups; group++) {
        candidates |= (uint64_t)is_sure_majority(census, cuts->linked[group]) << group;
    }
    uint64_t majority = candidates;
    for (uint32_t group = 0; group < cuts->groups; group++) {
        if (groups_have(candidates, group)) {
            majority &= cuts->linked[group];
        }
    }
    return is_sure_majority(census, majority) ? majority : 0;
}

static enum listing next_listing(const struct true_sides *sides, const struct side_host *host,
                                 bool can_replace, uint64_t now_ns) {
    switch (host->listing) {
    case UNLISTED: {
        /* A minority admits no owner, but a node without the list founds a cluster of its own. */
        const bool is_held_back = host->place == PLACE_MINORITY && is_present(host, now_ns);
        /* Even one that has died there is on the lists once the sides have met. */
        const bool is_inherited = host->is_newcomer && sides->cuts.count == 0;
        return (host->is_owner && host->is_running && !is_held_back) || is_inherited ? MAYBE_LISTED
                                                                                     : UNLISTED;
    }
    case MAYBE_LISTED:
        return host->place == PLACE_MAJORITY && now_ns - host->place_ns >= sides->notice_ns
                   ? SURELY_LISTED
                   : MAYBE_LISTED;
    default: {
        const bool is_missing =
            !is_present(host, now_ns) || (sides->cuts.count > 0 && host->place != PLACE_MAJORITY);
        return can_replace && is_missing ? MAYBE_LISTED : SURELY_LISTED;
    }
    }
}

void sides_update(struct true_sides *sides, uint64_t now_ns) {
    const struct cuts *cuts = &sides->cuts;
    struct census census = {0};
    take_census(sides, now_ns, &census);
    const uint64_t majority = majority_groups(cuts, &census);
    uint64_t minorities = 0;
    bool can_replace = false;
    sides->is_leaky = false;
    for (uint32_t group = 0; group < cuts->groups; group++) {
        const bool is_minority =
            cuts->are_complete && is_sure_minority(&census, cuts->linked[group]);
        minorities |= (uint64_t)is_minority << group;
        can_replace |= sides->has_grown && !is_minority;
        sides->is_leaky |= groups_have(majority, group) && cuts->linked[group] != majority;
    }
    sides->lost_ns = majority == 0 ? now_ns : sides->lost_ns;
    sides->owners = 0;
    for (uint32_t i = 0; i < sides->count; i++) {
        struct side_host *host = &sides->hosts[i];
        enum place place = PLACE_NEITHER;
        if (groups_have(majority, cuts->group_of[i]) && is_present(host, now_ns)) {
            place = PLACE_MAJORITY;
        } else if (groups_have(minorities, cuts->group_of[i])) {
            place = PLACE_MINORITY;
        }
        host->place_ns = place == host->place ? host->place_ns : now_ns;
        host->place = place;
        host->is_newcomer |= host->listing == UNLISTED && host->is_owner && host->is_running;
        host->is_newcomer &= host->listing != SURELY_LISTED && !host->has_departed;
        host->listing = next_listing(sides, host, can_replace, now_ns);
        sides->owners += host->listing != UNLISTED;
    }
}
