/* core/view_file/snapshot.c - see snapshot.h. */
#include "core/view_file/snapshot.h"
#include "core/node/views/view_endpoints.h"
#include "core/node/views/view_nearby.h"
#include "ring/moves.h"

/* A ring may be at another index by now, because the next ring becomes the current one. */
static struct view_section *share_section(const struct view_snapshot *before, size_t index,
                                          struct section_id id) {
    for (size_t i = 0; i < VIEW_FILE_SECTIONS && id.size != 0; i++) {
        struct view_section *section = before->sections[i];
        const bool is_same_kind = i == index || (i >= SECTION_RINGS && index >= SECTION_RINGS);
        if (is_same_kind && section != NULL && section->id.size == id.size &&
            section->id.hash == id.hash) {
            section->references++;
            return section;
        }
    }
    return NULL;
}

struct view_snapshot *view_snapshot_begin(struct memory *memory,
                                          const struct view_file_header *header,
                                          const struct view_snapshot *before) {
    struct view_snapshot *snapshot =
        memory_alloc_zeroed(memory, sizeof(*snapshot), HENGE_MEMORY_CORE);
    if (snapshot == NULL) {
        return NULL;
    }
    snapshot->header = *header;
    for (size_t i = 0; i < VIEW_FILE_SECTIONS; i++) {
        snapshot->sections[i] = share_section(before, i, header->sections[i]);
    }
    return snapshot;
}

static size_t view_bytes(uint32_t members) {
    const size_t parts = (members + VIEW_PART_MEMBERS - 1) / VIEW_PART_MEMBERS;
    return sizeof(struct henge_view) + parts * sizeof(struct view_member *);
}

/* Returns false if out of memory. */
static bool add_members(struct memory *memory, struct view_snapshot *snapshot) {
    const struct view_section *section = snapshot->sections[SECTION_MEMBERS];
    const uint32_t count = section->members_count;
    struct henge_view *view = memory_alloc_zeroed(memory, view_bytes(count), HENGE_MEMORY_MEMBER);
    if (view == NULL) {
        return false;
    }
    snapshot->view = view;
    view->count = count;
    view->self_slot = HENGE_NO_SLOT;
    view->view_slots = section->slots;
    view->slots = section->slots->slots;
    view->index_by_slot = section->slots->index_by_slot;
    view->live_status = &snapshot->live_status;
    bool has_memory = live_status_init(&snapshot->live_status, memory, count) &&
                      live_status_open(&snapshot->live_status, memory);
    for (uint32_t i = 0; has_memory && i < count; i += VIEW_PART_MEMBERS) {
        view->parts[i / VIEW_PART_MEMBERS] = &section->members[i];
        has_memory = live_status_hold(&snapshot->live_status, memory, i);
    }
    return has_memory;
}

/* Applications cache slots by ring version. A new ring takes the number of its first view, because
 * the publisher's versions start over when it restarts. */
static uint64_t ring_version(const struct view_snapshot *snapshot,
                             const struct view_snapshot *before, size_t current) {
    const size_t section = SECTION_RINGS + current;
    const bool is_same = before != NULL &&
                         before->sections[section] == snapshot->sections[section] &&
                         before->header.installed_version == snapshot->header.installed_version;
    return is_same ? henge_ring_version(before->rings[current].ring) : snapshot->view->number;
}

static struct role_rings pair_at(struct view_snapshot *snapshot, size_t current) {
    struct shared_ring *rings = &snapshot->rings[current];
    if (rings[0].ring == NULL) {
        return (struct role_rings){0};
    }
    return (struct role_rings){.role = snapshot->sections[SECTION_RINGS + current]->role,
                               .current = &rings[0],
                               .next = rings[1].ring != NULL ? &rings[1] : &rings[0]};
}

/* Returns false if out of memory. */
static bool add_rings(struct memory *memory, struct view_snapshot *snapshot,
                      const struct view_snapshot *before) {
    for (size_t i = 0; i < VIEW_FILE_RINGS; i++) {
        struct view_section *section = snapshot->sections[SECTION_RINGS + i];
        if (section == NULL) {
            continue;
        }
        const struct ring_parameters parameters = {
            .version = ring_version(snapshot, before, i - i % 2),
            .up_by_slot = snapshot->live_status.up,
        };
        snapshot->rings[i].installed_version = snapshot->header.installed_version;
        snapshot->rings[i].ring = ring_share(memory, section->ring, &parameters);
        if (snapshot->rings[i].ring == NULL) {
            return false;
        }
        if (i % 2 == HENGE_RING_NEXT && snapshot->rings[i - 1].ring != NULL) {
            ring_moves_attach(memory, &section->moves, snapshot->rings[i - 1].ring,
                              snapshot->rings[i].ring);
        }
    }
    struct henge_view *view = snapshot->view;
    view->ring = &snapshot->rings[0];
    view->ring_next = pair_at(snapshot, 0).next;
    for (size_t i = 0; i < HENGE_RING_ROLES_MAX; i++) {
        view->role_rings[i] = pair_at(snapshot, 2 * (i + 1));
    }
    const struct view_section *topology = snapshot->sections[SECTION_TOPOLOGY];
    view->topology = topology != NULL ? topology->topology : NULL;
    view->primaries = primary_lookup_of(topology != NULL ? &view->topology->primaries : NULL,
                                        view->ring->ring, &snapshot->live_status.ready_epoch);
    return true;
}

static const struct record *find_publisher(const struct view_snapshot *snapshot,
                                           const struct view_snapshot *before) {
    const struct view_section *section = snapshot->sections[SECTION_MEMBERS];
    const uint64_t publisher = snapshot->header.publisher;
    if (before != NULL && before->sections[SECTION_MEMBERS] == section &&
        before->header.publisher == publisher) {
        return before->publisher;
    }
    for (uint32_t i = 0; i < section->members_count; i++) {
        const struct record *record = section->members[i].record;
        if (view_file_publisher(record->name_hash, &record->address) == publisher) {
            return record;
        }
    }
    return NULL;
}

/* All tables in a section's list have the same endpoints, so the view needs no digest of them.
 * Returns false if out of memory. */
static bool add_endpoints(struct memory *memory, struct view_snapshot *snapshot,
                          const struct view_snapshot *before) {
    snapshot->publisher = find_publisher(snapshot, before);
    return view_endpoints_attach(memory, &snapshot->sections[SECTION_MEMBERS]->endpoints,
                                 snapshot->view, NULL, snapshot->publisher);
}

/* Returns false if the state is malformed. */
static bool add_state(struct view_snapshot *snapshot, const uint8_t *state) {
    static const enum slot_state routing[] = {[VIEW_FILE_DOWN] = SLOT_DOWN,
                                              [VIEW_FILE_SERVING] = SLOT_SERVING,
                                              [VIEW_FILE_NOT_SERVING] = SLOT_NOT_SERVING};
    struct henge_view *view = snapshot->view;
    struct bytes_reader reader = bytes_reader_of(state, view_state_bytes(view->count));
    (void)bytes_get(&reader, VIEW_STATE_HEARTBEAT_BYTES);
    view->is_ring_pending = bytes_get_u8(&reader) != 0;
    view->fingerprint = bytes_get_u64(&reader);
    for (uint32_t i = 0; i < view->count; i++) {
        const uint8_t liveness = bytes_get_u8(&reader);
        const uint8_t status = bytes_get_u8(&reader);
        const uint32_t version = bytes_get_u32(&reader);
        if (liveness > VIEW_FILE_NOT_SERVING || status > HENGE_LEFT) {
            return false;
        }
        live_status_set(&snapshot->live_status, i, status,
                        view_member_at(view, i)->record->held_generation, version);
        live_status_up_set(&snapshot->live_status, view_member_at(view, i)->shown_slot,
                           routing[liveness]);
    }
    return true;
}

/* An owner need not be listed as a member. It must be in the roster, if there is one, because
 * primary lookups index by its slot without a check. */
static bool is_same_member(const struct henge_view *view, uint32_t slot, const char *owner) {
    const struct view_member *member = view_member_in_slot(view, slot);
    if (member != NULL && strcmp(member->record->name, owner) != 0) {
        return false;
    }
    if (view->topology == NULL) {
        return true;
    }
    const uint32_t index = view_topology_index(view->topology, slot);
    return index != HENGE_NO_SLOT && strcmp(view->topology->record.members[index].name, owner) == 0;
}

static bool do_slots_agree(const struct view_snapshot *snapshot) {
    for (size_t i = 0; i < VIEW_FILE_RINGS; i++) {
        const struct henge_ring *ring = snapshot->rings[i].ring;
        for (uint32_t slot = 0; ring != NULL && slot < ring->slots_count; slot++) {
            const char *owner = henge_ring_name(ring, slot);
            if (owner != NULL && !is_same_member(snapshot->view, slot, owner)) {
                return false;
            }
        }
    }
    return true;
}

enum henge_status view_snapshot_finish(struct memory *memory, struct view_snapshot *snapshot,
                                       const uint8_t *state, const struct view_snapshot *before) {
    if (snapshot->sections[SECTION_MEMBERS]->members_count != snapshot->header.members_count) {
        return HENGE_CORRUPT;
    }
    if (!add_members(memory, snapshot)) {
        return HENGE_NO_MEMORY;
    }
    snapshot->view->number = before->view->number + 1;
    if (!add_rings(memory, snapshot, before) || !add_endpoints(memory, snapshot, before)) {
        return HENGE_NO_MEMORY;
    }
    view_nearby_inherit(snapshot->view, before->view);
    const bool is_verified =
        memcmp(snapshot->sections, before->sections, sizeof(before->sections)) == 0;
    return add_state(snapshot, state) && (is_verified || do_slots_agree(snapshot)) ? HENGE_OK
                                                                                   : HENGE_CORRUPT;
}

struct view_snapshot *view_snapshot_create_empty(struct record_pool *pool) {
    struct view_snapshot *snapshot =
        memory_alloc_zeroed(pool->memory, sizeof(*snapshot), HENGE_MEMORY_CORE);
    if (snapshot == NULL) {
        return NULL;
    }
    struct view_section *empty = view_section_create_empty(pool);
    if (empty != NULL) {
        empty->references++;
        snapshot->sections[SECTION_MEMBERS] = snapshot->sections[SECTION_RINGS] = empty;
    }
    if (empty == NULL || !add_members(pool->memory, snapshot) ||
        !add_rings(pool->memory, snapshot, NULL) || !add_endpoints(pool->memory, snapshot, NULL)) {
        view_snapshot_destroy(pool, snapshot);
        return NULL;
    }
    return snapshot;
}

void view_snapshot_update_nearby_table(struct memory *memory, struct view_snapshot *snapshot) {
    view_nearby_update(memory, &snapshot->sections[SECTION_RINGS]->nearby_tables, snapshot->view);
}

void view_snapshot_destroy(struct record_pool *pool, struct view_snapshot *snapshot) {
    struct memory *memory = pool->memory;
    if (snapshot->view != NULL) {
        view_nearby_detach(memory, &snapshot->sections[SECTION_RINGS]->nearby_tables,
                           snapshot->view);
        view_endpoints_detach(memory, &snapshot->sections[SECTION_MEMBERS]->endpoints,
                              snapshot->view);
    }
    for (size_t i = 0; i < VIEW_FILE_RINGS; i++) {
        if (snapshot->rings[i].ring != NULL) {
            ring_moves_detach(memory, &snapshot->sections[SECTION_RINGS + i]->moves,
                              snapshot->rings[i].ring);
        }
        ring_destroy(memory, snapshot->rings[i].ring);
    }
    for (size_t i = 0; i < VIEW_FILE_SECTIONS; i++) {
        view_section_release(pool, snapshot->sections[i]);
    }
    live_status_deinit(&snapshot->live_status, memory);
    memory_release(memory, snapshot->view, view_bytes(snapshot->header.members_count),
                   HENGE_MEMORY_MEMBER);
    memory_release(memory, snapshot, sizeof(*snapshot), HENGE_MEMORY_CORE);
}
