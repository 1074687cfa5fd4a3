/* replication/lib/topology/maintenance/stop_batch.c - chooses members that can stop together.
 *
 * Finding the largest such set is the maximum independent set problem, so the choice is greedy.
 * Members of one zone share no keys if there are enough zones, so the candidates are tried zone by
 * zone. The caller checks the result like any other set, so safety does not depend on this file. */
#include "replication/lib/topology/maintenance/stop_set.h"
#include <stdlib.h>

/* --- The order of the candidates --- */

struct candidate {
    struct stop_member *member;
    uint32_t zone_size; /* candidates in the same zone */
};

/* A member with a gray failure keeps others from stopping while it runs, so those come first. */
static int compare_candidates(const void *left, const void *right) {
    const struct candidate *one = left, *other = right;
    if (one->member->has_gray_failure != other->member->has_gray_failure) {
        return one->member->has_gray_failure ? -1 : 1;
    }
    if (one->zone_size != other->zone_size) {
        return one->zone_size > other->zone_size ? -1 : 1;
    }
    const int by_zone = strcmp(one->member->zone, other->member->zone);
    return by_zone != 0 ? by_zone : strcmp(one->member->name, other->member->name);
}

static void candidates_sort(struct candidate *candidates, uint32_t count) {
    qsort(candidates, count, sizeof(*candidates), compare_candidates);
    for (uint32_t first = 0, end = 0; first < count; first = end) {
        const char *zone = candidates[first].member->zone;
        while (end < count && strcmp(candidates[end].member->zone, zone) == 0) {
            end++;
        }
        for (uint32_t i = first; i < end; i++) {
            candidates[i].zone_size = end - first;
        }
    }
    qsort(candidates, count, sizeof(*candidates), compare_candidates);
}

/* --- The ranges of each member --- */

struct range_index {
    size_t *starts;   /* by slot: its first index in `ranges`, plus an end entry */
    uint32_t *ranges; /* indexes into `spare` */
    int8_t *spare;    /* votes in excess of a quorum; a moving range has an entry for each ring */
    size_t entries_count, ranges_count;
};

/* The first pass counts each member's ranges. The second fills each member's part of the array
 * backward, so that its end index becomes its start index. */
static void index_add(struct range_index *index, const struct stop_set *set,
                      const struct owner_list *owners, int spare_votes) {
    for (uint32_t i = 0; i < owners->count; i++) {
        size_t *start = &index->starts[view_topology_slot(set->view->topology, owners->indexes[i])];
        if (index->ranges == NULL) {
            ++*start;
        } else {
            index->ranges[--*start] = (uint32_t)index->ranges_count;
        }
    }
    if (index->ranges != NULL) {
        index->spare[index->ranges_count] = (int8_t)spare_votes;
    }
    index->ranges_count++;
}

/* Returns -1 if a local check would let none of the range's owners stop. */
static int spare_votes_of(const struct stop_set *set, const struct owned_range *range,
                          const struct range_service *service, enum henge_ring_which ring) {
    bool is_blocked = !service->has_quorum;
    for (int which = HENGE_RING_CURRENT; which <= HENGE_RING_NEXT; which++) {
        for (uint32_t i = 0; i < range->owners[which].count; i++) {
            const struct stop_member *owner = stop_set_member(set, range->owners[which].indexes[i]);
            is_blocked |= owner->has_gray_failure && !owner->is_stopping;
        }
    }
    return set->is_local && is_blocked ? -1 : service->spare_votes[ring];
}

/* Covers the ranges of the candidates, which are still marked as stopping. */
static void index_pass(struct range_index *index, const struct stop_set *set) {
    struct range_walk walk;
    struct owned_range range;
    index->ranges_count = 0;
    stop_set_walk(set, &walk);
    while (range_walk_next(&walk, &range)) {
        const struct owner_list *current = &range.owners[HENGE_RING_CURRENT];
        const struct owner_list *next = &range.owners[HENGE_RING_NEXT];
        const struct range_service service =
            quorum_evaluate(set->rings.record, set->before, range.owners);
        index_add(index, set, current, spare_votes_of(set, &range, &service, HENGE_RING_CURRENT));
        if (memcmp(current, next, sizeof(*next)) != 0) {
            index_add(index, set, next, spare_votes_of(set, &range, &service, HENGE_RING_NEXT));
        }
    }
}

static bool index_build(struct range_index *index, const struct stop_set *set) {
    index->starts =
        memory_alloc_array(set->memory, set->slots + 1, sizeof(size_t), HENGE_MEMORY_CORE);
    if (index->starts == NULL) {
        return false;
    }
    index_pass(index, set);
    for (uint32_t slot = 0; slot <= set->slots; slot++) {
        index->entries_count += index->starts[slot];
        index->starts[slot] = index->entries_count;
    }
    index->ranges =
        memory_alloc_array(set->memory, index->entries_count, sizeof(uint32_t), HENGE_MEMORY_CORE);
    index->spare = memory_alloc_array(set->memory, index->ranges_count, 1, HENGE_MEMORY_CORE);
    if (index->ranges == NULL || index->spare == NULL) {
        return false;
    }
    index_pass(index, set);
    return true;
}

static void index_release(struct range_index *index, const struct stop_set *set) {
    memory_release(set->memory, index->starts, (set->slots + 1) * sizeof(size_t),
                   HENGE_MEMORY_CORE);
    memory_release(set->memory, index->ranges, index->entries_count * sizeof(uint32_t),
                   HENGE_MEMORY_CORE);
    memory_release(set->memory, index->spare, index->ranges_count, HENGE_MEMORY_CORE);
}

/* Takes this many votes from each of the member's ranges, unless one of them has too few. */
static bool index_take(struct range_index *index, size_t slot, int votes) {
    for (size_t i = index->starts[slot]; i < index->starts[slot + 1]; i++) {
        if (index->spare[index->ranges[i]] < votes) {
            return false;
        }
    }
    for (size_t i = index->starts[slot]; i < index->starts[slot + 1]; i++) {
        index->spare[index->ranges[i]] = (int8_t)(index->spare[index->ranges[i]] - votes);
    }
    return true;
}

/* --- The choice --- */

static void choose(struct stop_set *set, struct range_index *index,
                   const struct candidate *candidates, uint32_t count, uint32_t batch_max) {
    struct failover_margin margin = stop_set_margin(set);
    uint32_t chosen = 0;
    for (uint32_t i = 0; i < count && chosen < batch_max; i++) {
        struct stop_member *member = candidates[i].member;
        const bool is_elector = member->is_elector && member->is_present;
        const int votes = member->problem == NULL;
        if ((member->is_coordinator && margin.coordinators <= 1) ||
            (is_elector && margin.electors <= margin.needed_electors) ||
            ((votes > 0 || set->is_local) &&
             !index_take(index, (size_t)(member - set->members), votes))) {
            continue;
        }
        member->is_stopping = true;
        margin.coordinators -= member->is_coordinator;
        margin.electors -= is_elector;
        chosen++;
    }
    if (chosen == 0 && count > 0) {
        candidates[0].member->is_stopping = true;
    }
}

bool stop_batch_choose(struct stop_set *set, uint32_t batch_max) {
    struct range_index index = {0};
    struct candidate *candidates =
        memory_alloc_array(set->memory, set->slots, sizeof(*candidates), HENGE_MEMORY_CORE);
    const bool has_memory = candidates != NULL && index_build(&index, set);
    if (has_memory) {
        uint32_t count = 0;
        for (uint32_t slot = 0; slot < set->slots; slot++) {
            if (set->members[slot].is_stopping) {
                set->members[slot].is_stopping = false;
                candidates[count++].member = &set->members[slot];
            }
        }
        candidates_sort(candidates, count);
        choose(set, &index, candidates, count, batch_max);
    }
    index_release(&index, set);
    memory_release(set->memory, candidates, set->slots * sizeof(*candidates), HENGE_MEMORY_CORE);
    return has_memory;
}
