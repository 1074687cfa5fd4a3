/* replication/lib/topology/member/primaries.c - the GAINED and LOST events.
 *
 * A term is a range for which this member can act as the primary under one fencing token. The
 * events are the difference between the terms that the application was last given and the current
 * ones, so a slow application skips intermediate states and nothing accumulates. */
#include "replication/lib/topology/member/topology_internal.h"

static void terms_clear(struct terms *terms, struct memory *memory) {
    memory_release(memory, terms->all, terms->capacity * sizeof(struct term), HENGE_MEMORY_CORE);
    *terms = (struct terms){.count = 0};
}

static bool terms_append(struct terms *terms, struct memory *memory, struct term term) {
    struct term *last = terms->count > 0 ? &terms->all[terms->count - 1] : NULL;
    if (last != NULL && last->token == term.token && last->range.last + 1 == term.range.first) {
        last->range.last = term.range.last;
        return true;
    }
    if (!memory_grow_array(memory, &terms->all, &terms->capacity, terms->count, UINT32_MAX,
                           sizeof(term), HENGE_MEMORY_CORE)) {
        return false;
    }
    terms->all[terms->count++] = term;
    return true;
}

static bool terms_find(struct henge_topology *topology, struct range owned, struct terms *terms) {
    const struct topology_record *record = topology->record;
    const struct henge_ring *ring = henge_view_ring(topology->view, HENGE_RING_CURRENT);
    struct term term = {.range = owned};
    for (;; term.range = (struct range){term.range.last + 1, owned.last}) {
        const uint64_t hash = term.range.first;
        const uint64_t fence_last = record->fences[topology_record_fence_of(record, hash)].until;
        term.range.last = fence_last < term.range.last ? fence_last : term.range.last;
        ring_cut(ring, &term.range);
        const uint32_t primary = henge_view_primary(topology->view, hash, &term.token);
        if (primary == henge_view_self(topology->view) &&
            term.token <= topology->readiness.ready_epoch &&
            !terms_append(terms, &topology->memory, term)) {
            return false;
        }
        if (term.range.last == owned.last) {
            return true;
        }
    }
}

/* Appends the parts of `terms` that `other` lacks or has under another token. */
static bool terms_subtract(const struct terms *terms, const struct terms *other,
                           struct memory *memory, struct terms *result) {
    uint32_t j = 0;
    for (uint32_t i = 0; i < terms->count; i++) {
        const uint64_t end = terms->all[i].range.last;
        for (struct term part = terms->all[i];;
             part.range = (struct range){part.range.last + 1, end}) {
            while (j < other->count && other->all[j].range.last < part.range.first) {
                j++;
            }
            bool is_shared = false;
            if (j < other->count) {
                const struct term *next = &other->all[j];
                const bool covers = next->range.first <= part.range.first;
                const uint64_t last = covers ? next->range.last : next->range.first - 1;
                part.range.last = last < end ? last : end;
                is_shared = covers && next->token == part.token;
            }
            if (!is_shared && !terms_append(result, memory, part)) {
                return false;
            }
            if (part.range.last == end) {
                break;
            }
        }
    }
    return true;
}

static bool has_events(const struct primaries *primaries) {
    return primaries->taken < primaries->lost.count + primaries->gained.count;
}

bool primaries_step(struct henge_topology *topology) {
    struct primaries *primaries = &topology->primaries;
    struct memory *memory = &topology->memory;
    const struct readiness *readiness = &topology->readiness;
    const struct ranges *owned = &topology->holdings.current;
    if (!topology->options.wants_primaries || (primaries->epoch == topology->record->epoch &&
                                               primaries->ready_epoch == readiness->ready_epoch)) {
        return true;
    }
    primaries->is_deferred = has_events(primaries);
    if (primaries->is_deferred) {
        return true;
    }
    struct primaries next = {.epoch = topology->record->epoch,
                             .ready_epoch = readiness->ready_epoch};
    bool has_memory = true;
    for (uint32_t i = 0; has_memory && readiness->run_epoch != 0 && i < owned->count; i++) {
        has_memory = terms_find(topology, owned->all[i], &next.held);
    }
    has_memory = has_memory && terms_subtract(&primaries->held, &next.held, memory, &next.lost) &&
                 terms_subtract(&next.held, &primaries->held, memory, &next.gained);
    primaries_clear(has_memory ? primaries : &next, memory);
    if (has_memory) {
        *primaries = next;
    }
    return has_memory;
}

bool primaries_next(struct henge_topology *topology, struct henge_topology_event *event_out) {
    struct primaries *primaries = &topology->primaries;
    if (!has_events(primaries)) {
        return false;
    }
    const uint32_t index = primaries->taken++;
    const bool is_lost = index < primaries->lost.count;
    const struct term *term = is_lost ? &primaries->lost.all[index]
                                      : &primaries->gained.all[index - primaries->lost.count];
    *event_out = event_of_range(
        is_lost ? HENGE_TOPOLOGY_PRIMARY_LOST : HENGE_TOPOLOGY_PRIMARY_GAINED, term->range);
    event_out->epoch = term->token;
    if (primaries->is_deferred && !has_events(primaries)) {
        wake_now(topology);
    }
    return true;
}

void primaries_clear(struct primaries *primaries, struct memory *memory) {
    terms_clear(&primaries->held, memory);
    terms_clear(&primaries->lost, memory);
    terms_clear(&primaries->gained, memory);
}
