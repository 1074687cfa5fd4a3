/* replication/lib/topology/coordinator/draft/fences.c - collects the affected ranges, and merges
 * them into the fences of the previous epoch.
 *
 * A key's token changes when its owners or their disks change, and when its primary changes or
 * restarts. Otherwise it changes only on a recovery, and when the record's table of 16,384 fences
 * overflows. */
#include "replication/lib/topology/coordinator/draft/fences.h"
#include "core/managed/record/change_phase.h"
#include "core/managed/record/range_walk.h"
#include "replication/lib/mutant.h"
#include "replication/lib/topology/coordinator/rings/ring_pair.h"
#include <stdlib.h>

/* The hashes from `first` to `last`, inclusive. It does not wrap around. */
struct span {
    uint64_t first, last;
};

struct spans {
    const struct survey *survey;
    struct span *all;
    uint32_t count, capacity;
};

static bool add_span(struct spans *spans, uint64_t first, uint64_t last) {
    if (!memory_grow_array(spans->survey->memory, (void *)&spans->all, &spans->capacity,
                           spans->count, UINT32_MAX / 4, sizeof(*spans->all), HENGE_MEMORY_RING)) {
        return false;
    }
    spans->all[spans->count++] = (struct span){.first = first, .last = last};
    return true;
}

static bool add_range(struct spans *spans, uint64_t after, uint64_t until) {
    if (after < until) {
        return add_span(spans, after + 1, until);
    }
    return add_span(spans, 0, until) &&
           (after == UINT64_MAX || add_span(spans, after + 1, UINT64_MAX));
}

static bool add_moves(struct spans *spans, const struct topology_record *record) {
    struct ring_pair pair;
    if (!ring_pair_of(&pair, spans->survey, record)) {
        return false;
    }
    bool is_ok = true;
    struct henge_ring_move move;
    while (is_ok && henge_ring_diff_next(&pair.moves, &move) == HENGE_OK) {
        is_ok = add_range(spans, move.after, move.until);
    }
    ring_pair_release(&pair);
    return is_ok;
}

/* A former disk that has returned also counts as new. The disk that it displaces could come back
 * too, with an epoch that names it, and its replies would count as those of a complete disk. */
static bool has_new_disk(const struct topology_record *base, const struct topology_record *record,
                         uint32_t index) {
    const struct topology_member *member = &record->members[index];
    if (member->disk_epoch != record->epoch) {
        return false;
    }
    const struct topology_member *before = topology_record_find(base, member->name);
    if (member_is_empty(member) || before == NULL) {
        return member_is_empty(member);
    }
    /* A new disk is not empty if the same epoch has made it the last copy. */
    return member_is_empty(before) ? !MUTANT(SWAPPED_DISK_VOTES) : before->disk_id != 0;
}

static bool add_new_disks(struct spans *spans, const struct topology_record *base,
                          const struct topology_record *record, enum henge_ring_which which) {
    const struct survey *survey = spans->survey;
    struct henge_ring *ring =
        topology_record_ring(survey->memory, record, survey->cluster->salt, which);
    if (ring == NULL) {
        return false;
    }
    struct range_walk walk;
    struct owned_range range;
    bool is_ok = true;
    range_walk_begin(&walk, &(struct record_rings){.record = record, .current = ring}, NULL);
    while (is_ok && range_walk_next(&walk, &range)) {
        const struct owner_list *owners = &range.owners[HENGE_RING_CURRENT];
        bool is_affected = false;
        for (uint32_t i = 0; i < owners->count; i++) {
            is_affected |= has_new_disk(base, record, owners->indexes[i]);
        }
        is_ok = !is_affected || add_range(spans, range.after, range.until);
    }
    ring_destroy(survey->memory, ring);
    return is_ok;
}

static bool collect(struct spans *spans, const struct topology_record *base,
                    const struct topology_record *record) {
    if (record->change_epoch != base->change_epoch &&
        !(MUTANT(STEP_UNFENCED) && change_runs_in_steps(base) && change_runs_in_steps(record))) {
        if (change_has_next_ring(base) && !MUTANT(CHANGE_ENDS_UNFENCED) &&
            !add_moves(spans, base)) {
            return false;
        }
        if (change_has_next_ring(record) && !MUTANT(PUBLISH_UNFENCED) &&
            !add_moves(spans, record)) {
            return false;
        }
    }
    for (uint32_t i = 0; i < record->members_count && !MUTANT(NEW_DISK_UNFENCED); i++) {
        if (has_new_disk(base, record, i)) {
            return add_new_disks(spans, base, record, HENGE_RING_CURRENT) &&
                   (!change_has_next_ring(record) ||
                    add_new_disks(spans, base, record, HENGE_RING_NEXT));
        }
    }
    return true;
}

static int compare_spans(const void *left, const void *right) {
    const struct span *one = left, *other = right;
    return (one->first > other->first) - (one->first < other->first);
}

/* Sweeps the hash space. Each step ends at a boundary of a span or of an old fence. */
static void merge(const struct spans *spans, const struct topology_record *base, uint64_t epoch,
                  struct fences *fences) {
    const struct topology_fence *old = base->fences;
    uint32_t next = 0;
    for (uint64_t at = 0;;) {
        while (old->until < at) {
            old++;
        }
        while (next < spans->count && spans->all[next].last < at) {
            next++;
        }
        struct topology_fence fence = *old;
        if (next < spans->count && spans->all[next].first <= at) {
            fence = (struct topology_fence){.until = spans->all[next].last, .epoch = epoch};
        } else if (next < spans->count && spans->all[next].first <= fence.until) {
            fence.until = spans->all[next].first - 1;
        }
        if (fences->count > 0 && fences->all[fences->count - 1].epoch == fence.epoch) {
            fences->count--;
        }
        fences->all[fences->count++] = fence;
        if (fence.until == UINT64_MAX) {
            return;
        }
        at = fence.until + 1;
    }
}

bool fences_derive(const struct survey *survey, const struct topology_record *base,
                   const struct topology_record *record, struct fences *fences_out) {
    struct spans spans = {.survey = survey};
    *fences_out = (struct fences){0};
    if (collect(&spans, base, record)) {
        fences_out->capacity = base->fences_count + 2 * spans.count;
        fences_out->all = memory_alloc_array(survey->memory, fences_out->capacity,
                                             sizeof(*fences_out->all), HENGE_MEMORY_RING);
    }
    if (fences_out->all != NULL) {
        if (spans.count > 0) {
            qsort(spans.all, spans.count, sizeof(*spans.all), compare_spans);
        }
        merge(&spans, base, record->epoch, fences_out);
    }
    memory_release(survey->memory, spans.all, spans.capacity * sizeof(*spans.all),
                   HENGE_MEMORY_RING);
    return fences_out->all != NULL;
}

void fences_release(struct fences *fences, struct memory *memory) {
    memory_release(memory, fences->all, fences->capacity * sizeof(*fences->all), HENGE_MEMORY_RING);
}
