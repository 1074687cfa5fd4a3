/* core/node/stores/stop_survey.c - see stop_survey.h. */
#include "core/node/stores/stop_survey.h"
#include "base/range_digest.h"
#include "membership/state/record_marks.h"
#include <stdlib.h>
#include <string.h>

/* --- Members --- */

/* Names the members of the view's rings, if `members` is given. Returns a bound on their slots. */
static uint32_t visit_ring_members(const struct henge_view *view, struct candidate *members) {
    uint32_t slots = view->slots;
    for (int i = 0; i < RINGS * VIEW_RINGS_MAX; i++) {
        const struct henge_ring *ring =
            view_ring_at(view, i / RINGS, (enum henge_ring_which)(i % RINGS));
        size_t left = ring != NULL ? henge_ring_members_count(ring) : 0;
        for (uint32_t slot = 0; left > 0 && slot < HENGE_NO_SLOT; slot++) {
            const char *name = henge_ring_name(ring, slot);
            left -= name != NULL;
            slots = slot < slots ? slots : slot + 1;
            if (name != NULL && members != NULL) {
                members[slot] = (struct candidate){.name = name, .problem = "down"};
            }
        }
    }
    return slots;
}

/* An engine serves no requests while its store sees no majority. Returns why, or else NULL. */
static const char *majority_problem(const struct record *record) {
    struct markers markers;
    record_markers(record, &markers);
    for (uint32_t i = 0; i < markers.count; i++) {
        if (markers.all[i].missing == MARKER_NO_MAJORITY) {
            return markers.all[i].origin == ORIGIN_NONE ? "its store is not initialized"
                                                        : "sees no majority";
        }
    }
    return NULL;
}

static void survey_member(struct stop_survey *survey, const struct view_member *entry,
                          uint32_t slot) {
    const struct stop_facts *facts = survey->facts;
    const _Atomic uint8_t *up = survey->view->live_status->up;
    const struct record *record = entry->record;
    struct candidate *member = &survey->members[slot];
    *member = (struct candidate){
        .name = record->name, .record = record, .is_live = entry->status < HENGE_DEAD};
    member->is_alive = member->is_live && ring_slot_is_up(up, slot);
    member->is_present = member->is_alive && facts->has_answered(facts->context, record);
    const bool is_serving =
        member->is_present && record_is_serving(record) && ring_slot_is_serving(up, slot);
    const bool is_polling = !record_has_stalled_store(record);
    member->is_usable = is_serving && is_polling && majority_problem(record) == NULL;
    member->problem = !member->is_live      ? "down"
                      : !member->is_alive   ? "suspected"
                      : !member->is_present ? "did not answer"
                      : !is_serving         ? "not serving"
                      : !is_polling         ? "its storage engine has stalled"
                                            : majority_problem(record);
}

/* Returns the ring of the member's role, or else that of all members. */
static int own_ring(const struct stop_survey *survey, const struct record *record) {
    const int ring = view_ring_index(survey->view, store_id_of(record_role(record), ""));
    return ring > 0 ? ring : 0;
}

static void survey_stores(struct stop_survey *survey, const struct candidate *member) {
    const struct record *record = member->record;
    uint32_t counts[VIEW_RINGS_MAX] = {0};
    struct markers markers;
    record_markers(record, &markers);
    for (uint32_t i = 0; i < markers.count; i++) {
        const int ring = view_ring_index(survey->view, markers.all[i].role_id);
        if (ring >= 0) {
            struct ring_use *use = &survey->uses[ring];
            use->has_stores = true;
            use->stores = ++counts[ring] > use->stores ? counts[ring] : use->stores;
            use->replicas |= 1U << markers.all[i].replicas;
            if (member->is_usable && markers.all[i].missing > use->missing) {
                use->missing = markers.all[i].missing;
            }
        }
    }
    if (record_lacks_markers(record)) {
        survey->uses[own_ring(survey, record)].has_stores = true;
    }
}

/* --- Layouts --- */

static size_t owners_bytes(const struct layout *layout, int which) {
    return (henge_ring_points_count(layout->rings[which]) * layout->replicas + 1) *
           sizeof(uint16_t);
}

static void layout_release(struct stop_survey *survey, struct layout *layout) {
    for (int which = 0; which < RINGS; which++) {
        memory_release(survey->memory, layout->owners[which], owners_bytes(layout, which),
                       HENGE_MEMORY_CORE);
    }
    memory_release(survey->memory, layout->digests,
                   (size_t)survey->slots * RINGS * sizeof(uint32_t), HENGE_MEMORY_CORE);
}

bool filled_range_at(const struct henge_ring *ring, size_t index, struct henge_ring_range *range) {
    return henge_ring_range_at(ring, index, range) == HENGE_OK &&
           (range->after != range->until || index == 0);
}

static uint64_t term_of(struct henge_ring_range range) {
    if (range.after < range.until) {
        return range_digest_term(range.after + 1, range.until);
    }
    return range_digest_term(0, range.until) +
           (range.after == UINT64_MAX ? 0 : range_digest_term(range.after + 1, UINT64_MAX));
}

static void list_owners(struct layout *layout, int which) {
    const struct henge_ring *ring = layout->rings[which];
    memset(layout->owners[which], 0xff, owners_bytes(layout, which));
    for (size_t i = 0; i < henge_ring_points_count(ring); i++) {
        struct henge_ring_range range;
        struct henge_route route;
        if (!filled_range_at(ring, i, &range) ||
            henge_ring_owners(ring, range.until, layout->replicas, &route) != HENGE_OK) {
            continue;
        }
        const uint32_t term = (uint32_t)term_of(range);
        for (uint32_t k = 0; k < route.owners_count; k++) {
            layout->owners[which][i * layout->replicas + k] = route.owners[k].slot;
            layout->digests[route.owners[k].slot * RINGS + which] += term;
        }
    }
}

static bool layout_add(struct stop_survey *survey, int ring, uint32_t replicas) {
    struct layout *layout = &survey->layouts[survey->layouts_count++];
    *layout = (struct layout){.ring = ring, .replicas = replicas};
    layout->digests = memory_alloc_array(survey->memory, (size_t)survey->slots * RINGS,
                                         sizeof(uint32_t), HENGE_MEMORY_CORE);
    for (int which = 0; which < RINGS; which++) {
        layout->rings[which] = view_ring_at(survey->view, ring, (enum henge_ring_which)which);
        layout->owners[which] =
            memory_alloc(survey->memory, owners_bytes(layout, which), HENGE_MEMORY_CORE);
    }
    if (layout->digests == NULL || layout->owners[0] == NULL || layout->owners[1] == NULL) {
        return false;
    }
    list_owners(layout, HENGE_RING_CURRENT);
    list_owners(layout, HENGE_RING_NEXT);
    return true;
}

/* Returns the rings of the layout for which the store has all data, as bits. */
static uint8_t completeness(const struct layout *layout, uint32_t slot,
                            const struct marker *marker) {
    const uint32_t current = marker_digest_of(layout->digests[slot * RINGS + HENGE_RING_CURRENT]);
    const uint32_t next = marker_digest_of(layout->digests[slot * RINGS + HENGE_RING_NEXT]);
    if (marker->replicas != layout->replicas) {
        return 0;
    }
    /* A digest is withdrawn only while it stands for the next ring. For other ranges, the store
     * must confirm that it still has them. */
    const bool is_departing = henge_ring_name(layout->rings[HENGE_RING_NEXT], slot) == NULL;
    const bool has_next = marker->digest == next;
    const bool has_current =
        (has_next && current == next) ||
        (marker->percent == 100 && (has_next || is_departing || marker->digest == current));
    return (uint8_t)(has_current << HENGE_RING_CURRENT | has_next << HENGE_RING_NEXT);
}

/* Adds a layout for each number of replicas that a marker names, or else for the default. */
static bool add_layouts(struct stop_survey *survey, int ring) {
    const uint32_t named = survey->uses[ring].replicas;
    const uint32_t before = survey->layouts_count;
    for (uint32_t replicas = 1; replicas <= HENGE_ROUTE_OWNERS_MAX; replicas++) {
        if ((named >> replicas & 1) != 0 && !layout_add(survey, ring, replicas)) {
            return false;
        }
    }
    return survey->layouts_count > before || layout_add(survey, ring, survey->facts->replicas);
}

/* A member is complete if it has as many stores on the ring as any other, and all of them are. */
static uint8_t member_completeness(const struct stop_survey *survey, uint32_t slot, int ring) {
    enum { BOTH = 1 << HENGE_RING_CURRENT | 1 << HENGE_RING_NEXT };
    const struct record *record = survey->members[slot].record;
    struct markers markers;
    uint32_t stores = 0;
    uint8_t complete = BOTH;
    record_markers(record, &markers);
    if (markers.count == 0 && survey->uses[ring].has_stores) {
        return 0;
    }
    for (uint32_t i = 0; i < markers.count; i++) {
        uint8_t found = 0;
        if (view_ring_index(survey->view, markers.all[i].role_id) != ring) {
            continue;
        }
        for (uint32_t k = 0; k < survey->layouts_count; k++) {
            const struct layout *layout = &survey->layouts[k];
            found |= layout->ring == ring ? completeness(layout, slot, &markers.all[i]) : 0;
        }
        complete &= found;
        stores++;
    }
    return stores < survey->uses[ring].stores ? 0 : complete;
}

static void judge_owners(struct stop_survey *survey, int ring) {
    for (uint32_t slot = 0; slot < survey->slots; slot++) {
        struct candidate *member = &survey->members[slot];
        member->complete[ring] = member->is_usable ? member_completeness(survey, slot, ring) : 0;
        for (int which = 0; which < RINGS; which++) {
            if (henge_ring_name(view_ring_at(survey->view, ring, (enum henge_ring_which)which),
                                slot) == NULL) {
                continue;
            }
            member->is_owner = true;
            if (member->problem == NULL && (member->complete[ring] >> which & 1) == 0) {
                member->problem = "has not reported that it has all of its data";
            }
        }
    }
}

bool stop_survey_take(struct stop_survey *survey, const struct henge_view *view,
                      const struct stop_facts *facts, struct memory *memory) {
    bool has_role_stores = false;
    *survey = (struct stop_survey){
        .view = view, .facts = facts, .memory = memory, .slots = visit_ring_members(view, NULL)};
    survey->members =
        memory_alloc_array(memory, survey->slots, sizeof(struct candidate), HENGE_MEMORY_CORE);
    if (survey->members == NULL) {
        return false;
    }
    (void)visit_ring_members(view, survey->members);
    for (uint32_t i = 0; i < view->count; i++) {
        const struct view_member *entry = view_member_at(view, i);
        survey_member(survey, entry, view_member_at(view, i)->shown_slot);
        if (entry->status != HENGE_LEFT) {
            survey_stores(survey, &survey->members[view_member_at(view, i)->shown_slot]);
        }
    }
    for (int ring = VIEW_RINGS_MAX - 1; ring >= 0; ring--) {
        /* If the data is stored by role, the ring of all members has none. */
        if (view_ring_at(view, ring, HENGE_RING_CURRENT) == NULL ||
            (ring == 0 && has_role_stores && !survey->uses[0].has_stores)) {
            continue;
        }
        has_role_stores |= survey->uses[ring].has_stores;
        if (!add_layouts(survey, ring)) {
            return false;
        }
        judge_owners(survey, ring);
    }
    return true;
}

void stop_survey_release(struct stop_survey *survey) {
    for (uint32_t i = 0; i < survey->layouts_count; i++) {
        layout_release(survey, &survey->layouts[i]);
    }
    memory_release(survey->memory, survey->members, survey->slots * sizeof(struct candidate),
                   HENGE_MEMORY_CORE);
}
