/* tools/sim/report/copy_measures.c - see copy_measures.h. */
#include "tools/sim/report/copy_measures.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "membership/state/table.h"
#include "tools/sim/engine/sim_memory.h"
#include "tools/sim/impact/copies.h"
#include <math.h>
#include <stdlib.h>
#include <string.h>

enum { RECENT_CHANGES = 1024 };

/* A ring that some hosts have. Its slots are host numbers. */
struct built_ring {
    struct built_ring *next;
    struct henge_ring *ring;
    uint64_t fingerprint;
    uint32_t users;
    uint32_t owners;
    double fullest;
};

struct host_rings {
    struct built_ring *current, *next; /* NULL: none yet */
    uint64_t version;                  /* of the ring that was read last; 0: read it again */
    bool has_met_others;
    bool is_next_stale;
    struct copies_moved moved;
};

struct copy_measures {
    const struct sim *sim;
    uint32_t count;
    struct memory memory;
    struct host_rings *hosts;
    struct built_ring *rings;
    uint32_t owners_max;
    double load_max, next_load_max;
    struct ring_member *gathered;
    double *loads;
    /* Most hosts go through the same changes, so each is computed about once. */
    struct recent_change {
        uint64_t key;
        struct copies_moved moved;
    } recent[RECENT_CHANGES];
};

/* The rings in use. */

static struct built_ring *build(struct copy_measures *measures, const struct ring_source *source,
                                const struct ring_content *content) {
    struct built_ring *built = sim_zeroed(1, sizeof(*built));
    *built = (struct built_ring){.next = measures->rings, .fingerprint = content->fingerprint};
    measures->rings = built;

    const size_t count = ring_content_gather(source, content, measures->gathered);
    for (size_t i = 0; i < count; i++) {
        struct ring_member *member = &measures->gathered[i];
        member->slot = (uint16_t)sim_host_of_name_hash(measures->sim, hash64_text(member->name));
        built->owners += member->weight > 0;
    }
    struct ring_parameters parameters = source->parameters;
    parameters.up_by_slot = NULL;
    parameters.is_compact = true;
    const enum henge_status status =
        ring_build(&measures->memory, &parameters, measures->gathered, count, &built->ring);
    ASSERT(status == HENGE_OK);

    memset(measures->loads, 0, measures->count * sizeof(*measures->loads));
    copies_add_loads(built->ring, COPIES_REPLICAS, measures->loads);
    for (uint32_t host = 0; host < measures->count; host++) {
        built->fullest = fmax(built->fullest, measures->loads[host]);
    }
    measures->owners_max = max_of(measures->owners_max, built->owners);
    return built;
}

static struct built_ring *acquire(struct copy_measures *measures, const struct ring_source *source,
                                  enum henge_ring_which which) {
    const struct ring_content content = ring_content_of(source, which, NULL, NULL);
    struct built_ring *built = measures->rings;
    while (built != NULL && built->fingerprint != content.fingerprint) {
        built = built->next;
    }
    if (built == NULL) {
        built = build(measures, source, &content);
    }
    built->users++;
    return built;
}

static void release(struct copy_measures *measures, struct built_ring *built) {
    if (built == NULL || --built->users > 0) {
        return;
    }
    struct built_ring **link = &measures->rings;
    while (*link != built) {
        link = &(*link)->next;
    }
    *link = built->next;
    ring_destroy(&measures->memory, built->ring);
    free(built);
}

/* Measuring. */

static double load_of(const struct copy_measures *measures, const struct built_ring *built) {
    if (built == NULL || built->owners == 0) {
        return 0;
    }
    const uint32_t owners = measures->owners_max;
    return built->fullest * owners / min_of(owners, (uint32_t)COPIES_REPLICAS);
}

static void note_loads(struct copy_measures *measures, const struct host_rings *own) {
    measures->load_max = fmax(measures->load_max, load_of(measures, own->current));
    measures->next_load_max = fmax(measures->next_load_max, load_of(measures, own->next));
}

static void replace_current(struct copy_measures *measures, struct host_rings *own,
                            struct built_ring *after) {
    struct built_ring *before = own->current;
    if (before != NULL && before != after) {
        const uint64_t key = hash64_pair(before->fingerprint, after->fingerprint);
        struct recent_change *change = &measures->recent[key % RECENT_CHANGES];
        if (change->key != key) {
            change->key = key;
            change->moved = copies_moved_between(before->ring, after->ring, COPIES_REPLICAS);
        }
        own->moved.all += change->moved.all;
        own->moved.reshuffled += change->moved.reshuffled;
    }
    own->current = after;
    release(measures, before);
}

void copy_measures_step(struct copy_measures *measures, uint32_t host) {
    const struct gossip_node *node = sim_gossip(measures->sim, host);
    struct host_rings *own = &measures->hosts[host];
    /* While a ring is pending, the table is ahead of what the node has published. */
    const bool is_published = !publication_has_ring(&node->publication);
    const bool is_due = own->version == 0 ? is_published : own->version != node->rings.version;
    own->has_met_others |= membership_slots(node->membership) > 1;
    if (!own->has_met_others || !(is_due || (own->is_next_stale && is_published))) {
        return;
    }
    const struct ring_source source = gossip_node_ring_source(node, node->now_ns);
    own->version = node->rings.version;
    own->is_next_stale = false;
    if (source.installed != NULL) {
        return;
    }
    if (is_due) {
        replace_current(measures, own, acquire(measures, &source, HENGE_RING_CURRENT));
    }
    struct built_ring *before = own->next;
    own->next = acquire(measures, &source, HENGE_RING_NEXT);
    release(measures, before);
    note_loads(measures, own);
}

/* The version counts only current rings. A member that is not ACTIVE changes the next one alone. */
void copy_measures_change(struct copy_measures *measures, uint32_t host,
                          const struct member_change *change) {
    const struct membership *membership = sim_gossip(measures->sim, host)->membership;
    const struct record *record = membership_member(membership, change->slot)->record;
    measures->hosts[host].is_next_stale |= record->ring_state != HENGE_RING_ACTIVE;
}

void copy_measures_boot(struct copy_measures *measures, uint32_t host) {
    measures->hosts[host].version = 0;
    measures->hosts[host].has_met_others = false;
    copy_measures_step(measures, host);
}

void copy_measures_mark(struct copy_measures *measures) {
    measures->load_max = measures->next_load_max = 0;
    for (uint32_t host = 0; host < measures->count; host++) {
        measures->hosts[host].moved = (struct copies_moved){0};
        if (sim_is_up(measures->sim, host)) {
            note_loads(measures, &measures->hosts[host]);
        }
    }
}

struct copy_counts copy_measures_get(const struct copy_measures *measures) {
    struct copy_counts counts = {.load_max = measures->load_max,
                                 .next_load_max = measures->next_load_max};
    uint32_t observers = 0;
    for (uint32_t host = 0; host < measures->count; host++) {
        const struct host_rings *own = &measures->hosts[host];
        if (sim_is_up(measures->sim, host) && own->current != NULL) {
            observers++;
            counts.moved += own->moved.all;
            counts.moved_max = fmax(counts.moved_max, own->moved.all);
            counts.reshuffled_max = fmax(counts.reshuffled_max, own->moved.reshuffled);
        }
    }
    counts.moved /= max_of(observers, 1U);
    return counts;
}

struct copy_measures *copy_measures_create(const struct sim *sim) {
    struct copy_measures *measures = sim_zeroed(1, sizeof(*measures));
    const uint32_t count = sim_settings(sim)->hosts;
    measures->sim = sim;
    measures->count = count;
    measures->hosts = sim_zeroed(count, sizeof(*measures->hosts));
    measures->gathered = sim_zeroed(count + 1, sizeof(*measures->gathered));
    measures->loads = sim_zeroed(count, sizeof(*measures->loads));
    memory_init(&measures->memory, &sim_allocator);
    return measures;
}

void copy_measures_destroy(struct copy_measures *measures) {
    for (uint32_t host = 0; host < measures->count; host++) {
        release(measures, measures->hosts[host].current);
        release(measures, measures->hosts[host].next);
    }
    free(measures->hosts);
    free(measures->gathered);
    free(measures->loads);
    free(measures);
}
