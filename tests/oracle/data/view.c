/* tests/oracle/data/view.c - see view.h. */
#include "tests/oracle/data/view.h"
#include <stdlib.h>
#include <string.h>

/* A name is a letter followed by the index. */
uint32_t view_index_of(const char *name) {
    return (uint32_t)strtoul(name + 1, NULL, 10);
}

static member_set owners_in(const struct henge_view *view, const struct henge_ring *ring,
                            uint32_t key, struct owner_sets *owners, bool *has_absent_out) {
    struct henge_route route;
    struct henge_member listed;
    member_set set = 0;
    if (henge_ring_owners(ring, world.keys[key].hash, world.parameters.replicas, &route) !=
        HENGE_OK) {
        return 0;
    }
    for (uint32_t i = 0; i < route.owners_count; i++) {
        const char *name = henge_ring_name(ring, route.owners[i].slot);
        const member_set owner = strcmp(name, ABSENT_NAME) == 0 ? 0 : set_of(view_index_of(name));
        set |= owner;
        if (henge_members_find(view, name, &listed) != HENGE_OK) {
            *has_absent_out = true;
        } else if (listed.status == HENGE_ALIVE || listed.status == HENGE_SUSPECT) {
            owners->alive |= owner;
        }
    }
    return set;
}

struct owner_sets view_owners(const struct member *member, uint32_t key) {
    const struct henge_view *view;
    struct owner_sets owners = {0};
    bool next_has_absent = false;
    henge_reader_begin(member->machine.reader, &view);
    const struct henge_ring *current = henge_view_ring(view, HENGE_RING_CURRENT);
    const struct henge_ring *next = henge_view_ring(view, HENGE_RING_NEXT);
    owners.current = owners_in(view, current, key, &owners, &owners.has_absent);
    owners.next =
        next == current ? owners.current : owners_in(view, next, key, &owners, &next_has_absent);
    henge_reader_end(member->machine.reader);
    return owners;
}

bool view_is_replica(const struct member *member, uint32_t key) {
    const struct henge_view *view;
    struct henge_route route;
    henge_reader_begin(member->machine.reader, &view);
    const bool is_replica = henge_view_route(view, world.keys[key].hash, world.parameters.replicas,
                                             &route) == HENGE_OK &&
                            henge_route_has(&route, henge_view_self(view));
    henge_reader_end(member->machine.reader);
    return is_replica;
}

bool view_is_settled(const struct member *member, uint32_t key) {
    const struct henge_view *view;
    const uint64_t hash = world.keys[key].hash;
    henge_reader_begin(member->machine.reader, &view);
    const bool is_settled =
        henge_transfers_view_is_settled(member->engine.transfers, view, hash - 1, hash);
    henge_reader_end(member->machine.reader);
    return is_settled;
}

struct statuses view_statuses(const struct member *member) {
    const struct henge_view *view;
    struct henge_member listed;
    struct statuses statuses = {0};
    henge_reader_begin(member->machine.reader, &view);
    statuses.view_number = henge_view_number(view);
    for (size_t i = 0; henge_members_at(view, i, &listed) == HENGE_OK; i++) {
        const member_set one = set_of(view_index_of(listed.name));
        statuses.alive |= listed.status == HENGE_ALIVE ? one : 0;
        statuses.dead |= listed.status == HENGE_DEAD ? one : 0;
        statuses.active |= listed.ring_state == HENGE_RING_ACTIVE ? one : 0;
        if (listed.is_self) {
            statuses.own_state = listed.ring_state;
            statuses.own_weight = listed.weight;
        }
    }
    henge_reader_end(member->machine.reader);
    return statuses;
}

struct member *view_member(const struct member *member, uint32_t slot) {
    const struct henge_view *view;
    struct henge_member listed;
    henge_reader_begin(member->machine.reader, &view);
    struct member *found = henge_members_by_slot(view, slot, &listed) == HENGE_OK
                               ? &world.members[view_index_of(listed.name)]
                               : NULL;
    henge_reader_end(member->machine.reader);
    return found;
}

uint64_t view_rings(const struct member *member) {
    const struct henge_view *view;
    henge_reader_begin(member->machine.reader, &view);
    const uint64_t rings = 3 * henge_ring_fingerprint(henge_view_ring(view, HENGE_RING_CURRENT)) +
                           henge_ring_fingerprint(henge_view_ring(view, HENGE_RING_NEXT));
    henge_reader_end(member->machine.reader);
    return rings;
}

size_t view_ring_size(const struct member *member) {
    const struct henge_view *view;
    henge_reader_begin(member->machine.reader, &view);
    const size_t size = henge_ring_members_count(henge_view_ring(view, HENGE_RING_CURRENT));
    henge_reader_end(member->machine.reader);
    return size;
}

member_set view_ring_members(const struct member *member) {
    const struct henge_view *view;
    member_set members = 0;
    henge_reader_begin(member->machine.reader, &view);
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    size_t left = henge_ring_members_count(ring);
    for (uint32_t slot = 0; left > 0 && slot < HENGE_NO_SLOT; slot++) {
        const char *name = henge_ring_name(ring, slot);
        if (name != NULL) {
            members |= strcmp(name, ABSENT_NAME) == 0 ? 0 : set_of(view_index_of(name));
            left--;
        }
    }
    henge_reader_end(member->machine.reader);
    return members;
}
