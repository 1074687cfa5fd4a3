/* removal_plan.c - see removal_plan.h. */
#include "membership/owners/removal_plan.h"
#include "base/hash.h"
#include "base/mutant.h"
#include "membership/state/dead_owners.h"
#include <stdlib.h>
#include <string.h>

enum { ALL_CURRENT, ALL_NEXT, ROLE_CURRENT, ROLE_NEXT, RINGS };

struct planner {
    const struct node_state *state;
    struct map zones; /* maps the hash of a zone's name to its index */
    struct ring_weights rings[RINGS];
};

static uint64_t points_of(const struct record *record) {
    return (uint64_t)record->weight * record->vnodes;
}

static bool is_in_ring(const struct record *record, uint32_t ring) {
    const bool is_next = ring == ALL_NEXT || ring == ROLE_NEXT;
    return points_of(record) > 0 &&
           record->ring_state != (is_next ? HENGE_RING_DRAINING : HENGE_RING_JOINING);
}

/* The record of a live or listed owner, or NULL. */
static const struct record *owner_at(const struct node_state *state, uint32_t slot) {
    const struct member *member = member_at(state, slot);
    return member->status < HENGE_DEAD || dead_owner_is_listed(state, slot) ? member->record : NULL;
}

static bool number_zones(struct planner *planner) {
    for (uint32_t slot = 0; slot < planner->state->table.count; slot++) {
        const struct record *record = owner_at(planner->state, slot);
        const uint64_t zone = record != NULL ? hash64_text(record_zone(record)) : 0;
        if (record != NULL && map_find(&planner->zones, zone) == NULL &&
            !map_set(&planner->zones, zone, planner->zones.count)) {
            return false;
        }
    }
    return true;
}

static uint32_t zone_of(const struct planner *planner, const struct record *record) {
    return *map_find(&planner->zones, hash64_text(record_zone(record)));
}

/* A `role` of NULL selects all members. */
static void weigh(struct planner *planner, uint32_t ring, const char *role) {
    const struct node_state *state = planner->state;
    struct ring_weights *weights = &planner->rings[ring];
    memset(weights->zone_points, 0, weights->zones * sizeof(*weights->zone_points));
    weights->complete_points = weights->members = 0;
    for (uint32_t slot = 0; slot < state->table.count; slot++) {
        const struct record *record = owner_at(state, slot);
        if (record == NULL || !is_in_ring(record, ring) ||
            (role != NULL && strcmp(record_role(record), role) != 0)) {
            continue;
        }
        /* A replacement has taken over the dead member's share. */
        weights->complete_points += dead_owner_is_replaced(state, slot) ? 0 : points_of(record);
        if (!member_at(state, slot)->is_removed) {
            weights->zone_points[zone_of(planner, record)] += points_of(record);
            weights->members++;
        }
    }
}

/* Removes the member from the planner's rings, unless one of them forbids that. */
static enum removal_limit try_removal(struct planner *planner, const struct record *record) {
    const struct membership_settings *settings = &planner->state->settings;
    const struct replication replication = {settings->replicas, settings->has_even_zones};
    const uint32_t zone = zone_of(planner, record);
    for (uint32_t ring = 0; ring < RINGS && !MUTANT(REMOVALS_UNBOUNDED); ring++) {
        const enum removal_limit limit =
            is_in_ring(record, ring)
                ? removal_limit_of(&planner->rings[ring], replication, zone, points_of(record))
                : REMOVAL_ALLOWED;
        if (limit != REMOVAL_ALLOWED) {
            return limit;
        }
    }
    for (uint32_t ring = 0; ring < RINGS; ring++) {
        if (is_in_ring(record, ring)) {
            planner->rings[ring].zone_points[zone] -= points_of(record);
            planner->rings[ring].members--;
        }
    }
    return REMOVAL_ALLOWED;
}

static int compare_by_role_and_name(const void *left, const void *right) {
    const struct record *one = ((const struct removal_candidate *)left)->record;
    const struct record *other = ((const struct removal_candidate *)right)->record;
    const int order = strcmp(record_role(one), record_role(other));
    return order != 0 ? order : strcmp(one->name, other->name);
}

static void decide(struct planner *planner, struct removal_plan *plan) {
    qsort(plan->candidates, plan->count, sizeof(*plan->candidates), compare_by_role_and_name);
    weigh(planner, ALL_CURRENT, NULL);
    weigh(planner, ALL_NEXT, NULL);
    const char *role = NULL;
    for (uint32_t i = 0; i < plan->count; i++) {
        struct removal_candidate *candidate = &plan->candidates[i];
        if (role == NULL || strcmp(role, record_role(candidate->record)) != 0) {
            role = record_role(candidate->record);
            weigh(planner, ROLE_CURRENT, role);
            weigh(planner, ROLE_NEXT, role);
        }
        candidate->limit = try_removal(planner, candidate->record);
    }
}

/* Counts the kept owners, and also stores them unless `candidates_out` is NULL. */
static uint32_t gather(const struct node_state *state, struct removal_candidate *candidates_out) {
    uint32_t count = 0;
    for (uint32_t index = 0, slot; (slot = dead_owners_next(state, &index)) != NO_SLOT;) {
        const struct member *member = member_at(state, slot);
        if (!member->is_removed && candidates_out != NULL) {
            candidates_out[count] =
                (struct removal_candidate){member->record, slot, REMOVAL_ALLOWED};
        }
        count += !member->is_removed;
    }
    return count;
}

static bool decide_with_memory(const struct node_state *state, struct removal_plan *plan) {
    struct planner planner = {.state = state, .zones = map_of(state->memory, HENGE_MEMORY_MEMBER)};
    const bool is_numbered = number_zones(&planner);
    const size_t zones = planner.zones.count, bytes = RINGS * zones * sizeof(uint64_t);
    uint64_t *points = is_numbered ? memory_alloc(state->memory, bytes, HENGE_MEMORY_MEMBER) : NULL;
    const bool has_memory = points != NULL;
    if (has_memory) {
        for (uint32_t ring = 0; ring < RINGS; ring++) {
            planner.rings[ring].zone_points = &points[ring * zones];
            planner.rings[ring].zones = (uint32_t)zones;
        }
        decide(&planner, plan);
    }
    memory_release(state->memory, points, bytes, HENGE_MEMORY_MEMBER);
    map_deinit(&planner.zones);
    return has_memory;
}

bool removal_plan_create(struct removal_plan *plan, const struct node_state *state) {
    *plan = (struct removal_plan){.count = gather(state, NULL)};
    if (plan->count == 0) {
        return true;
    }
    plan->candidates = memory_alloc_array(state->memory, plan->count, sizeof(*plan->candidates),
                                          HENGE_MEMORY_MEMBER);
    if (plan->candidates == NULL) {
        return false;
    }
    (void)gather(state, plan->candidates);
    if (!decide_with_memory(state, plan)) {
        removal_plan_destroy(plan, state);
        return false;
    }
    return true;
}

void removal_plan_destroy(struct removal_plan *plan, const struct node_state *state) {
    memory_release(state->memory, plan->candidates, plan->count * sizeof(*plan->candidates),
                   HENGE_MEMORY_MEMBER);
    *plan = (struct removal_plan){0};
}
