/* core/health/condition_keys.c - see condition_keys.h.
 *
 * A marker says how much of its ranges a store has, but not which. Owners that refill after a
 * removal usually lack different ranges, so a partial copy counts as long as the range's other
 * owners are up. A store that waits for a dead holder knows better, and reports its part of the
 * unavailable keys itself. Its copy then counts for all other keys. */
#include "core/health/condition_keys.h"
#include "base/min_max.h"
#include "core/diagnostics/condition_text.h"
#include "core/health/missing_holders.h"
#include "core/node/stores/stop_survey.h"
#include "core/runtime/runtime_internal.h"
#include "ring/zone_risk.h"

/* Keeps the walk over the ranges to a few percent of the gossip thread's time. */
#define PAUSE_NS_PER_RANGE (5 * NS_PER_US)

/* From worst to best. */
enum copy { COPY_DOWN = 0, COPY_STALLED, COPY_EMPTY, COPY_BLOCKED, COPY_PARTIAL, COPY_COMPLETE };

/* The stores that use one pair of rings. */
struct store_kind {
    int ring;          /* see store_rings.h */
    uint32_t replicas; /* the fewest that a marker names; 0: there is no store */
    bool has_quorums;
};

struct outage {
    double share; /* of the keys */
    uint64_t ranges_visited;
    struct name_list members; /* those that cause it */
};

static const struct henge_view *gossip_view_of(const struct henge_node *node) {
    const struct henge_view *view = view_set_current(&node->gossip->views);
    return view != NULL && view->topology == NULL ? view : NULL;
}

static void find_kinds(const struct henge_view *view, struct store_kind kinds[VIEW_RINGS_MAX]) {
    struct markers markers;
    memset(kinds, 0, VIEW_RINGS_MAX * sizeof(*kinds));
    for (uint32_t i = 0; i < view->count; i++) {
        const struct view_member *member = view_member_at(view, i);
        record_markers(member->record, &markers);
        for (uint32_t k = 0; member->status != HENGE_LEFT && k < markers.count; k++) {
            const struct marker *marker = &markers.all[k];
            const int ring = view_ring_index(view, marker->role_id);
            /* A store that has yet to be created has no keys. */
            if (ring < 0 || marker->replicas == 0 || marker->origin == ORIGIN_NONE) {
                continue;
            }
            struct store_kind *kind = &kinds[ring];
            kind->ring = ring;
            kind->has_quorums |= marker->disk != 0;
            if (kind->replicas == 0 || marker->replicas < kind->replicas) {
                kind->replicas = marker->replicas;
            }
        }
    }
}

/* A store that is empty, or is refilling a replaced disk, serves none of its keys. */
static bool reports_unavailable(const struct marker *marker) {
    return marker->unavailable != 0 && marker->percent > 0 && !marker_is_refilling(marker);
}

static enum copy copy_of_marker(const struct marker *marker) {
    return marker->percent == 100 || reports_unavailable(marker) ? COPY_COMPLETE
           : marker->percent == 0                                ? COPY_EMPTY
           : marker->blocker != 0                                ? COPY_BLOCKED
                                                                 : COPY_PARTIAL;
}

/* Adds up what the running stores report. Of several on one member, the worst counts. */
static double reported_share(const struct henge_view *view, int ring) {
    struct markers markers;
    double sum = 0;
    for (uint32_t i = 0; i < view->count; i++) {
        const struct view_member *member = view_member_at(view, i);
        uint8_t worst = 0;
        record_markers(member->record, &markers);
        for (uint32_t k = 0; member->status < HENGE_DEAD && k < markers.count; k++) {
            const struct marker *marker = &markers.all[k];
            if (reports_unavailable(marker) && view_ring_index(view, marker->role_id) == ring) {
                worst = (uint8_t)max_of(worst, marker->unavailable);
            }
        }
        sum += marker_share_of(worst);
    }
    return sum;
}

/* Nothing is known about a store without a marker, so it is not blamed. */
static enum copy copy_of(const struct henge_view *view, int ring, uint32_t slot) {
    const struct view_member *member = view_member_in_slot(view, slot);
    struct markers markers;
    if (member == NULL || member->status >= HENGE_DEAD) {
        return COPY_DOWN;
    }
    if (record_has_stalled_store(member->record)) {
        return COPY_STALLED;
    }
    const bool has_store = record_metadata_get(member->record, STORE_ARRIVED_KEY) != NULL;
    enum copy copy = has_store ? COPY_COMPLETE : COPY_EMPTY;
    record_markers(member->record, &markers);
    for (uint32_t i = 0; i < markers.count; i++) {
        const enum copy own = copy_of_marker(&markers.all[i]);
        copy = view_ring_index(view, markers.all[i].role_id) == ring && own < copy ? own : copy;
    }
    return copy;
}

/* A quorum does not shrink with the ring. */
static uint32_t copies_needed(const struct store_kind *kind) {
    return kind->has_quorums ? kind->replicas / 2 + 1 : 1;
}

static bool is_available(const struct store_kind *kind, const struct henge_route *route,
                         const uint8_t *copies) {
    uint32_t complete = 0, partial = 0, running = 0;
    for (uint32_t i = 0; i < route->owners_count; i++) {
        const enum copy copy = copies[route->owners[i].slot];
        complete += copy == COPY_COMPLETE;
        partial += copy == COPY_PARTIAL;
        running += copy > COPY_STALLED;
    }
    return complete + (running == route->owners_count ? partial : 0) >= copies_needed(kind);
}

/* Fills `copies` for the slots of the ring. A next owner counts while it is fetching. */
static void judge_owners(const struct henge_view *view, const struct store_kind *kind,
                         enum henge_ring_which which, uint8_t *copies) {
    const struct henge_ring *ring = view_ring_at(view, kind->ring, which);
    size_t left = henge_ring_members_count(ring);
    for (uint32_t slot = 0; left > 0 && slot < HENGE_NO_SLOT; slot++) {
        if (henge_ring_name(ring, slot) == NULL) {
            continue;
        }
        const enum copy copy = copy_of(view, kind->ring, slot);
        copies[slot] =
            (uint8_t)(which == HENGE_RING_NEXT && copy > COPY_STALLED ? COPY_COMPLETE : copy);
        left--;
    }
}

/* Adds the owners whose copies are worse than `least`. */
static void name_owners(const struct henge_ring *ring, const uint8_t *copies, enum copy least,
                        struct name_list *names) {
    size_t left = henge_ring_members_count(ring);
    for (uint32_t slot = 0; left > 0; slot++) {
        const char *name = henge_ring_name(ring, slot);
        if (name != NULL && copies[slot] < least) {
            name_list_add(names, name);
        }
        left -= name != NULL;
    }
}

/* Returns how many owners have at least such a copy. */
static uint32_t count_copies(const struct henge_ring *ring, const uint8_t *copies,
                             enum copy least) {
    uint32_t count = 0;
    size_t left = henge_ring_members_count(ring);
    for (uint32_t slot = 0; left > 0; slot++) {
        if (henge_ring_name(ring, slot) != NULL) {
            count += copies[slot] >= least;
            left--;
        }
    }
    return count;
}

/* Returns an upper bound on the owners of one range whose copies do not count. While a rack or a
 * zone is down, that is one. */
static uint32_t unusable_max(const struct henge_ring *ring, uint32_t owners,
                             const uint8_t *copies) {
    const uint32_t members = (uint32_t)henge_ring_members_count(ring);
    const bool are_running = count_copies(ring, copies, COPY_EMPTY) == members;
    const enum copy usable = are_running ? COPY_PARTIAL : COPY_COMPLETE;
    uint32_t zones[HENGE_ROUTE_OWNERS_MAX], count = 0;
    uint32_t left = members - count_copies(ring, copies, usable);
    if (!ring_separates_owners(ring, owners)) {
        return left;
    }
    for (uint32_t slot = 0; left > 0 && count < owners; slot++) {
        if (henge_ring_name(ring, slot) == NULL || copies[slot] >= usable) {
            continue;
        }
        uint32_t i = 0;
        zones[count] = henge_ring_zone_number(ring, slot);
        while (zones[i] != zones[count]) {
            i++;
        }
        count += i == count;
        left--;
    }
    return count;
}

/* A lookup right at a token takes the slow path. */
static uint64_t middle_of(const struct henge_ring_range *range) {
    return range->until - (range->until - range->after - 1) / 2;
}

/* Returns the share of the keys that have too few usable copies among their owners. */
static struct outage outage_of_owners(const struct henge_ring *ring, const struct store_kind *kind,
                                      const uint8_t *copies) {
    const uint32_t members = (uint32_t)henge_ring_members_count(ring);
    const uint32_t owners = min_of(members, kind->replicas);
    const uint32_t needed = copies_needed(kind);
    const uint32_t impaired = members - count_copies(ring, copies, COPY_COMPLETE);
    struct outage outage = {};
    if (owners == 0 || impaired + needed <= owners ||
        unusable_max(ring, owners, copies) + needed <= owners) {
        return outage;
    }
    if (count_copies(ring, copies, COPY_PARTIAL) < needed) {
        outage.share = 1;
        return outage;
    }
    outage.ranges_visited = henge_ring_points_count(ring);
    for (size_t i = 0; i < outage.ranges_visited; i++) {
        struct henge_ring_range range;
        struct henge_route route;
        if (filled_range_at(ring, i, &range) &&
            henge_ring_owners(ring, middle_of(&range), kind->replicas, &route) == HENGE_OK &&
            !is_available(kind, &route, copies)) {
            outage.share += ((double)(range.until - range.after - 1) + 1) / 0x1p64;
        }
    }
    return outage;
}

static struct outage outage_in(const struct henge_node *node, const struct henge_view *view,
                               const struct store_kind *kind, enum henge_ring_which which,
                               uint8_t *copies) {
    const struct henge_ring *ring = view_ring_at(view, kind->ring, which);
    judge_owners(view, kind, which, copies);
    struct outage outage = outage_of_owners(ring, kind, copies);
    /* Owners that are merely fetching are no cause of what the stores report. */
    const enum copy blameless = outage.share > 0 ? COPY_COMPLETE : COPY_EMPTY;
    if (which == HENGE_RING_CURRENT) {
        outage.share = min_of(outage.share + reported_share(view, kind->ring), 1.0);
    }
    if (outage.share > 0) {
        outage.members = missing_holders_of(node, view, kind->ring);
        name_owners(ring, copies, blameless, &outage.members);
    }
    return outage;
}

/* Only quorums involve the next ring. If out of memory, it finds none. */
static struct outage worst_outage(const struct henge_node *node, const struct henge_view *view,
                                  const struct store_kind kinds[VIEW_RINGS_MAX]) {
    struct memory *memory = &node->runtime->memory;
    struct outage worst = {0};
    uint64_t visited = 0;
    uint8_t *copies = memory_alloc(memory, HENGE_NO_SLOT, HENGE_MEMORY_CORE);
    for (int i = 0; copies != NULL && i < VIEW_RINGS_MAX * RINGS; i++) {
        const struct store_kind *kind = &kinds[i / RINGS];
        const enum henge_ring_which which = (enum henge_ring_which)(i % RINGS);
        if (kind->replicas > 0 && (which == HENGE_RING_CURRENT || kind->has_quorums)) {
            const struct outage outage = outage_in(node, view, kind, which, copies);
            visited += outage.ranges_visited;
            worst = outage.share > worst.share ? outage : worst;
        }
    }
    memory_release(memory, copies, HENGE_NO_SLOT, HENGE_MEMORY_CORE);
    worst.ranges_visited = visited;
    return worst;
}

static struct name_list stalled_members(const struct henge_view *view) {
    struct name_list names = {0};
    for (uint32_t i = 0; view != NULL && i < view->count; i++) {
        const struct view_member *member = view_member_at(view, i);
        if (member->status < HENGE_DEAD && record_has_stalled_store(member->record)) {
            name_list_add(&names, member->record->name);
        }
    }
    return names;
}

uint64_t key_inputs_sample(struct henge_node *node) {
    const struct henge_view *view = gossip_view_of(node);
    struct key_inputs *inputs = &node->conditions.inputs.transfers.keys;
    struct store_kind kinds[VIEW_RINGS_MAX];
    *inputs = (struct key_inputs){.stalled = stalled_members(view).count};
    if (view == NULL) {
        return 0;
    }
    find_kinds(view, kinds);
    /* A member that runs alone, as on a developer's machine, is no mistake. */
    for (int i = 0; i < VIEW_RINGS_MAX && view->count > 1; i++) {
        const struct henge_ring *next = view_ring_at(view, i, HENGE_RING_NEXT);
        if (kinds[i].replicas > 0 && henge_ring_members_count(next) < kinds[i].replicas) {
            inputs->owners = (uint32_t)henge_ring_members_count(next);
            inputs->replicas = kinds[i].replicas;
        }
    }
    struct outage outage = worst_outage(node, view, kinds);
    (void)snprintf(inputs->impaired, sizeof(inputs->impaired), "%.*s",
                   (int)sizeof(inputs->impaired) - 1, name_list_finish(&outage.members));
    inputs->unavailable = outage.share;
    return outage.ranges_visited * PAUSE_NS_PER_RANGE;
}

static const struct key_inputs *inputs_of(const struct henge_node *node) {
    return &node->conditions.inputs.transfers.keys;
}

bool keys_unavailable_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return inputs_of(node)->unavailable > 0;
}

void keys_unavailable_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const struct key_inputs *inputs = inputs_of(node);
    if (inputs->impaired[0] == '\0' && inputs->unavailable == 1) {
        CONDITION_CAUSE(out, "all keys are unavailable, because the ring has too few owners for a "
                             "quorum");
        CONDITION_REMEDY(out, "add members, or wait for those that are joining");
        return;
    }
    CONDITION_CAUSE(out,
                    "about %.3g%% of the keys are unavailable, because too many members that hold "
                    "them are down, have stalled or lack their data: %s",
                    100 * inputs->unavailable,
                    inputs->impaired[0] != '\0' ? inputs->impaired : "former owners");
    CONDITION_REMEDY(out, "restart those that are down or have stalled, %s; stop no further member",
                     stores_are_in_memory(node)
                         ? "and wait for the transfers"
                         : "with their data, and wait for the others to fetch theirs");
}

bool engine_stalled_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return inputs_of(node)->stalled > 0;
}

void engine_stalled_describe(const struct henge_node *node, struct henge_condition_state *out) {
    struct name_list names = stalled_members(gossip_view_of(node));
    CONDITION_CAUSE(out,
                    "the storage engine has stopped polling its transfers on %s, so its keys lack "
                    "a replica",
                    name_list_finish(&names));
    CONDITION_REMEDY(out, "check the disk and the application there, and restart it if it has "
                          "hung; stop no other member meanwhile");
}

bool too_few_owners_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return inputs_of(node)->replicas > 0;
}

void too_few_owners_describe(const struct henge_node *node, struct henge_condition_state *out) {
    CONDITION_CAUSE(out, "each key should have %u owners, but the next ring has only %u",
                    inputs_of(node)->replicas, inputs_of(node)->owners);
    CONDITION_REMEDY(out,
                     "add members, or run 'henge activate' or 'henge set-weight' on those that "
                     "own no keys");
}
