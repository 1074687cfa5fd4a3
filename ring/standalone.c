/* ring/standalone.c - rings that an application builds and owns itself (henge_ring_build).
 *
 * No runtime is available to free such a ring, so it contains a copy of its allocator. It must not
 * point to a second block: a large ring is mapped, and LeakSanitizer does not scan mappings. */
#include "ring/ring_internal.h"
#include "base/caller_struct.h"
#include "base/hash.h"
#include "base/map.h"
#include <string.h>

void henge_ring_destroy(struct henge_ring *ring) {
    if (ring != NULL && ring->own_allocator.alloc != NULL) {
        struct memory memory;
        memory_init(&memory, &ring->own_allocator);
        ring_destroy(&memory, ring);
    }
}

enum {
    MEMBER_FIRST_BYTES = CALLER_STRUCT_FIRST_BYTES(struct henge_ring_member, choices_bytes),
    PARAMETERS_FIRST_BYTES = CALLER_STRUCT_FIRST_BYTES(struct henge_ring_parameters, allocator)
};

void henge_ring_member_of_sized(const struct henge_member *member, size_t size_bytes,
                                struct henge_ring_member *member_out) {
    const struct henge_ring_member known = {.name = member->name,
                                            .zone = member->zone,
                                            .region = member->region,
                                            .role = member->role,
                                            .vnodes = (uint16_t)member->vnodes,
                                            .weight = (uint16_t)member->weight,
                                            .ring_state = member->ring_state,
                                            .choices = member->choices,
                                            .choices_bytes = member->choices_bytes};
    memset(member_out, 0, size_bytes);
    member_out->size_bytes = size_bytes;
    caller_struct_write(member_out, MEMBER_FIRST_BYTES, &known, sizeof(known));
}

struct henge_ring_member ring_caller_member(const struct henge_ring_member *members, size_t index) {
    struct henge_ring_member member = {0};
    const size_t stride = members->size_bytes;
    memcpy(&member, (const char *)members + index * stride,
           stride < sizeof(member) ? stride : sizeof(member));
    return member;
}

const char *ring_caller_member_problem(const struct henge_ring_member *members, size_t index) {
    if (!caller_struct_has_size(members, MEMBER_FIRST_BYTES) ||
        members->size_bytes % alignof(struct henge_ring_member) != 0) {
        return "size_bytes is not set to sizeof(struct henge_ring_member)";
    }
    const struct henge_ring_member member = ring_caller_member(members, index);
    if (member.size_bytes != members->size_bytes) {
        return "size_bytes is not set in every member";
    }
    if (!caller_struct_is_known((const char *)members + index * member.size_bytes,
                                sizeof(member))) {
        return CALLER_STRUCT_UNKNOWN("henge_ring_member");
    }
    if (member.name == NULL || !member_name_fits(member.name)) {
        return "the name is missing or is not 1..63 bytes long";
    }
    if ((unsigned)member.ring_state > HENGE_RING_DRAINING) {
        return "unknown ring state";
    }
    if (member.choices_bytes > 0 &&
        (member.choices == NULL || member.choices_bytes > RING_CHOICES_BYTES)) {
        return "token choices are missing or longer than 128 bytes";
    }
    return NULL;
}

static bool are_valid(const struct henge_ring_member *members, size_t count) {
    size_t index = 0;
    while (index < count && ring_caller_member_problem(members, index) == NULL) {
        index++;
    }
    return index == count;
}

static const char *text_or_empty(const char *text) {
    return text == NULL ? "" : text;
}

static struct ring_member member_at(const struct henge_ring_member *members, size_t index) {
    const struct henge_ring_member member = ring_caller_member(members, index);
    return (struct ring_member){.name = member.name,
                                .zone = text_or_empty(member.zone),
                                .region = text_or_empty(member.region),
                                .role = text_or_empty(member.role),
                                .slot = (uint16_t)index,
                                .vnodes = member.vnodes,
                                .weight = member.weight,
                                .ring_state = (uint8_t)member.ring_state,
                                .choices = member.choices,
                                .choices_bytes = (uint8_t)member.choices_bytes};
}

static uint64_t points_of(const struct ring_member *member) {
    return (uint64_t)member->vnodes * member->weight;
}

/* In the next ring all count as ACTIVE, as they will be once it becomes current, so it already has
 * its final fingerprint. If all are joining, they must own the keys. */
size_t ring_members_select(enum henge_ring_which which, struct ring_member *members, size_t count) {
    bool has_owner = false;
    for (size_t i = 0; i < count; i++) {
        has_owner |= ring_has_state(which, members[i].ring_state) && points_of(&members[i]) > 0;
    }
    which = has_owner ? which : HENGE_RING_NEXT;
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        struct ring_member member = members[i];
        if (!ring_has_state(which, member.ring_state)) {
            continue;
        }
        if (which == HENGE_RING_NEXT && member.ring_state != HENGE_RING_ACTIVE) {
            member.ring_state = HENGE_RING_ACTIVE;
            member.hash = 0;
        }
        members[kept++] = member;
    }
    return kept;
}

bool ring_caller_parameters(const struct henge_ring_parameters *parameters,
                            struct henge_ring_parameters *own_out) {
    *own_out = (struct henge_ring_parameters){.size_bytes = sizeof(*own_out)};
    return (parameters == NULL || caller_struct_has_size(parameters, PARAMETERS_FIRST_BYTES)) &&
           caller_struct_read(own_out, sizeof(*own_out), PARAMETERS_FIRST_BYTES, parameters) &&
           caller_struct_is_known(own_out->allocator, sizeof(*own_out->allocator)) &&
           (unsigned)own_out->which <= HENGE_RING_NEXT;
}

struct ring_parameters ring_parameters_of(const struct henge_ring_parameters *own) {
    struct ring_parameters parameters = {.version = own->version,
                                         .has_even_zones = own->even_zones != 0};
    memcpy(parameters.salt, own->salt, sizeof(own->salt));
    return parameters;
}

/* Returns HENGE_INVALID if two members share a name. ring_build would detect that only if two of
 * their points had the same token. */
static enum henge_status check_names(struct memory *memory, const struct henge_ring_member *members,
                                     size_t count) {
    struct map names;
    if (!map_init(&names, memory, (uint32_t)count, HENGE_MEMORY_RING)) {
        return HENGE_NO_MEMORY;
    }
    enum henge_status status = HENGE_OK;
    for (size_t i = 0; i < count && status == HENGE_OK; i++) {
        const char *name = ring_caller_member(members, i).name;
        /* On a hash collision, the later name takes the next free key. */
        uint64_t key = hash64_text(name);
        const uint32_t *other = map_find(&names, key);
        while (other != NULL && strcmp(ring_caller_member(members, *other).name, name) != 0) {
            other = map_find(&names, ++key);
        }
        if (other != NULL) {
            status = HENGE_INVALID;
        } else if (!map_set(&names, key, (uint32_t)i)) {
            status = HENGE_NO_MEMORY;
        }
    }
    map_deinit(&names);
    return status;
}

/* A ring, with the inputs from which it was built. */
struct standalone {
    struct memory memory;
    struct ring_parameters parameters;
    struct ring_member *members; /* has capacity for all of the caller's */
    size_t count;
    struct henge_ring *ring;
};

static void members_release(struct standalone *built, size_t capacity) {
    memory_release(&built->memory, built->members, capacity * sizeof(*built->members),
                   HENGE_MEMORY_RING);
}

/* After HENGE_OK, the caller owns the ring and must call members_release. */
static enum henge_status build(const struct henge_ring_parameters *parameters,
                               const struct henge_ring_member *members, size_t count,
                               struct standalone *built) {
    struct henge_ring_parameters own;
    if (!ring_caller_parameters(parameters, &own) || count > SLOTS_MAX ||
        !are_valid(members, count)) {
        return HENGE_INVALID;
    }
    memory_init(&built->memory, own.allocator);
    enum henge_status status = check_names(&built->memory, members, count);
    if (status != HENGE_OK) {
        return status;
    }
    built->members =
        memory_alloc_array(&built->memory, count, sizeof(*built->members), HENGE_MEMORY_RING);
    if (built->members == NULL) {
        return HENGE_NO_MEMORY;
    }
    for (size_t i = 0; i < count; i++) {
        built->members[i] = member_at(members, i);
    }
    built->count = ring_members_select(own.which, built->members, count);
    built->parameters = ring_parameters_of(&own);
    status =
        ring_build(&built->memory, &built->parameters, built->members, built->count, &built->ring);
    if (status != HENGE_OK) {
        members_release(built, count);
    }
    return status;
}

enum henge_status henge_ring_build(const struct henge_ring_parameters *parameters,
                                   const struct henge_ring_member *members, size_t count,
                                   struct henge_ring **ring_out) {
    struct standalone built;
    const enum henge_status status = build(parameters, members, count, &built);
    if (status != HENGE_OK) {
        return status;
    }
    members_release(&built, count);
    built.ring->own_allocator = built.memory.allocator;
    *ring_out = built.ring;
    return HENGE_OK;
}

enum henge_status henge_ring_choose_tokens(const struct henge_ring_parameters *parameters,
                                           const struct henge_ring_member *members, size_t count,
                                           size_t index, uint32_t kept,
                                           uint8_t choices_out[HENGE_RING_CHOICES_BYTES]) {
    struct standalone built;
    enum henge_status status =
        index < count ? build(parameters, members, count, &built) : HENGE_INVALID;
    if (status != HENGE_OK) {
        return status;
    }
    const struct ring_member self = member_at(members, index);
    const struct ring_choice choice = {.parameters = &built.parameters,
                                       .ring = built.ring,
                                       .members = built.members,
                                       .count = built.count,
                                       .self = &self,
                                       .candidates = RING_CANDIDATES,
                                       .kept = kept};
    /* The member need not be in the ring, so its points have not been checked yet. */
    status = points_of(&self) <= RING_POINTS_MAX ? ring_choose(&built.memory, &choice, choices_out)
                                                 : HENGE_INVALID;
    ring_destroy(&built.memory, built.ring);
    members_release(&built, count);
    return status;
}
