/* tools/sim/impact/reach.c - see reach.h. */
#include "tools/sim/impact/reach.h"
#include "base/hash.h"
#include "membership/rules/majority.h"
#include <stdlib.h>

static const struct reach_member ungrouped = {.group = {REACH_NONE, REACH_NONE, REACH_NONE}};

bool reach_init(struct reach *reach, uint32_t count) {
    *reach = (struct reach){.count = count,
                            .majority = REACH_NONE,
                            .members = calloc(count, sizeof(*reach->members)),
                            .scratch = calloc(count, sizeof(*reach->scratch))};
    for (uint32_t i = 0; reach->members != NULL && i < count; i++) {
        reach->members[i] = ungrouped;
    }
    return reach->members != NULL && reach->scratch != NULL;
}

void reach_deinit(struct reach *reach) {
    free(reach->members);
    free(reach->scratch);
}

/* A breadth-first search that moves the side of list[0] to the front. Returns its size. */
static uint32_t gather_side(const struct reach_truth *truth, uint32_t *list, uint32_t count) {
    uint32_t size = 1;
    for (uint32_t at = 0; at < size; at++) {
        for (uint32_t i = size; i < count; i++) {
            const uint32_t other = list[i];
            if (truth->delivers(truth->context, list[at], other) &&
                truth->delivers(truth->context, other, list[at])) {
                list[i] = list[size];
                list[size++] = other;
            }
        }
    }
    return size;
}

static void label_side(struct reach *reach, const uint32_t *list, uint32_t size) {
    uint32_t lowest = REACH_NONE;
    uint32_t owners = 0;
    for (uint32_t i = 0; i < size; i++) {
        lowest = list[i] < lowest ? list[i] : lowest;
        owners += reach->members[list[i]].is_owner;
    }
    for (uint32_t i = 0; i < size; i++) {
        reach->members[list[i]].group[SCOPE_REACHABLE] = lowest;
        reach->members[list[i]].side_owners = owners;
    }
}

static uint32_t admitted_owners(const struct reach *reach, const uint32_t *list, uint32_t size) {
    uint32_t owners = 0;
    for (uint32_t i = 0; i < size; i++) {
        owners += reach->members[list[i]].is_owner && reach->members[list[i]].is_admitted;
    }
    return owners;
}

static void find_sides(const struct reach *last, struct reach *reach,
                       const struct reach_truth *truth) {
    uint32_t working = 0;
    uint32_t running = 0;
    uint32_t owners = 0;
    for (uint32_t i = 0; i < reach->count; i++) {
        struct reach_member *member = &reach->members[i];
        *member = ungrouped;
        member->state = truth->state(truth->context, i);
        member->is_owner = truth->is_owner(truth->context, i);
        member->is_admitted =
            last->members[i].is_admitted || (last->changes == 0 && member->state != REACH_DOWN);
        running += member->state != REACH_DOWN;
        owners += member->state != REACH_DOWN && member->is_owner && member->is_admitted;
        if (member->state == REACH_WORKING) {
            reach->scratch[working++] = i;
        }
    }
    reach->owners = owners;
    reach->majority = REACH_NONE;
    for (uint32_t at = 0; at < working;) {
        uint32_t *list = reach->scratch + at;
        const uint32_t size = gather_side(truth, list, working - at);
        label_side(reach, list, size);
        if (owners > 0 ? is_majority(admitted_owners(reach, list, size), owners)
                       : is_majority(size, running)) {
            reach->majority = reach_side(reach, list[0]);
        }
        at += size;
    }
}

static void group_by_history(struct reach *reach) {
    uint32_t *leaders = reach->scratch;
    uint32_t count = 0;
    for (uint32_t i = 0; i < reach->count; i++) {
        struct reach_member *member = &reach->members[i];
        if (member->state != REACH_WORKING) {
            continue;
        }
        uint32_t at = 0;
        while (at < count && reach->members[leaders[at]].history != member->history) {
            at++;
        }
        if (at == count) {
            leaders[count++] = i;
        }
        member->group[SCOPE_SAME_SIDE] = leaders[at];
        member->group[SCOPE_MAJORITY] = member->history == 0 ? leaders[at] : REACH_NONE;
    }
}

bool reach_advance(const struct reach *last, const struct reach_truth *truth, struct reach *next) {
    bool differs = false;
    find_sides(last, next, truth);
    next->changes = last->changes + 1;
    for (uint32_t i = 0; i < next->count; i++) {
        const struct reach_member *before = &last->members[i];
        struct reach_member *member = &next->members[i];
        const uint32_t side = reach_side(next, i);
        differs |= member->state != before->state || side != reach_side(last, i);
        member->has_run = before->has_run || member->state != REACH_DOWN;
        member->is_admitted |= reach_in_majority(next, i);
        member->history = before->history;
        if (member->has_run && !reach_in_majority(next, i)) {
            const uint64_t place = next->changes << 32 | (side != REACH_NONE ? side : i);
            member->history = hash64_pair(before->history, place) | 1;
        }
    }
    group_by_history(next);
    return differs;
}
