/* tools/sim/checkers/truth/cuts.c - see cuts.h. */
#include "tools/sim/checkers/truth/cuts.h"
#include "base/clock.h"

/* The cuts that drop what a host sends, and those that drop what is sent to it. */
struct signature {
    uint64_t outbound, inbound;
};

bool cuts_add(struct cuts *cuts, const struct sim_action *action, uint64_t now_ns) {
    if (cuts->count == CUTS_MAX) {
        return false;
    }
    const uint64_t end_ns = action->duration_ns == 0 ? TIME_NEVER : now_ns + action->duration_ns;
    cuts->list[cuts->count++] = (struct cut){action->who, action->other, end_ns};
    return true;
}

uint64_t cuts_next_end_ns(const struct cuts *cuts) {
    uint64_t end_ns = TIME_NEVER;
    for (uint32_t i = 0; i < cuts->count; i++) {
        end_ns = time_earlier(end_ns, cuts->list[i].end_ns);
    }
    return end_ns;
}

static struct signature signature_of(const struct cuts *cuts, uint32_t host) {
    struct signature signature = {0};
    for (uint32_t i = 0; i < cuts->count; i++) {
        signature.outbound |= (uint64_t)sim_hosts_has(&cuts->list[i].from, host) << i;
        signature.inbound |= (uint64_t)sim_hosts_has(&cuts->list[i].to, host) << i;
    }
    return signature;
}

static void link_groups(struct cuts *cuts, const struct signature *groups) {
    cuts->are_complete = true;
    for (uint32_t one = 0; one < cuts->groups; one++) {
        cuts->linked[one] = 0;
        for (uint32_t other = 0; other < cuts->groups; other++) {
            const bool sends = (groups[one].outbound & groups[other].inbound) == 0;
            const bool receives = (groups[other].outbound & groups[one].inbound) == 0;
            cuts->linked[one] |= (uint64_t)(sends && receives) << other;
            cuts->are_complete &= sends == receives;
        }
    }
    for (uint32_t one = 0; one < cuts->groups; one++) {
        for (uint32_t other = 0; other < cuts->groups; other++) {
            cuts->are_complete &=
                !groups_have(cuts->linked[one], other) || cuts->linked[one] == cuts->linked[other];
        }
    }
}

bool cuts_regroup(struct cuts *cuts, uint32_t hosts, uint64_t now_ns) {
    struct signature groups[CUTS_GROUPS_MAX] = {{0}};
    for (uint32_t i = cuts->count; i-- > 0;) {
        if (cuts->list[i].end_ns <= now_ns) {
            cuts->list[i] = cuts->list[--cuts->count];
        }
    }
    cuts->groups = 0;
    for (uint32_t host = 0; host < hosts; host++) {
        const struct signature own = signature_of(cuts, host);
        uint32_t group = 0;
        while (group < cuts->groups &&
               (groups[group].outbound != own.outbound || groups[group].inbound != own.inbound)) {
            group++;
        }
        if (group == CUTS_GROUPS_MAX) {
            return false;
        }
        groups[group] = own;
        cuts->groups += group == cuts->groups;
        cuts->group_of[host] = (uint8_t)group;
    }
    link_groups(cuts, groups);
    return true;
}
