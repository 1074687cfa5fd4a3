/* core/node/gossip_ring.c - selects the members of a node's rings, and rebuilds the rings from
 * tables that all nodes of the thread share (ring_cache.h).
 *
 * The current ring consists of the ACTIVE and DRAINING members. The next ring consists of the
 * JOINING and ACTIVE ones, each treated as ACTIVE, so it has the fingerprint that the current ring
 * will have once all joins and drains are complete. While no member is joining or draining, the two
 * are the same object.
 *
 * A JOINING member that comes and goes does not change the current ring. But after a partition, all
 * members may return together, each JOINING for a while (flap_damping.h). If no ACTIVE or DRAINING
 * member has a weight, the JOINING ones therefore own the keys.
 *
 * If the members have more than ring.points_max points, the last ring is kept, and views do not
 * reflect joins or drains. If there is no earlier ring, an empty one is used. */
#include "base/hash.h"
#include "base/mutant.h"
#include "core/node/gossip_node.h"
#include "core/node/ring_policy.h"
#include "membership/state/table.h"
#include <string.h>

struct ring_member gossip_node_ring_member(const struct record *record, uint32_t slot) {
    return (struct ring_member){
        .name = record->name,
        .zone = record_zone(record),
        .region = record_region(record),
        .role = record_role(record),
        .slot = (uint16_t)slot,
        .vnodes = record->vnodes,
        .weight = MUTANT(RING_OF_SLOTS) ? (uint16_t)(slot % 3) : record->weight,
        .ring_state = record->ring_state,
        .choices_bytes = record->choices_bytes,
        .choices = record_choices(record),
    };
}

/* Records are immutable and shared by many nodes, so the hash is cached. */
uint64_t gossip_node_ring_hash(struct record *record, uint32_t slot) {
    if (record->ring_hash == 0 || MUTANT(RING_OF_SLOTS)) {
        struct ring_member member = gossip_node_ring_member(record, slot);
        record->ring_hash = ring_member_hash(&member);
    }
    return record->ring_hash;
}

size_t gossip_node_ring_gather(const struct gossip_node *node, enum henge_ring_which which,
                               uint64_t now_ns, struct ring_member *members_out) {
    size_t count = 0;
    uint32_t slots = membership_slots(node->membership);
    for (uint32_t slot = 0; slot < slots; slot++) {
        const struct member *member = membership_member(node->membership, slot);
        if (ring_policy_has_member(membership_table(node->membership), slot,
                                   node->settings.ring_removal_delay_ns, now_ns) &&
            ring_has_state(which, member->record->ring_state)) {
            struct ring_member *entry = &members_out[count++];
            *entry = gossip_node_ring_member(member->record, slot);
            if (which == HENGE_RING_NEXT && entry->ring_state != HENGE_RING_ACTIVE) {
                entry->ring_state = HENGE_RING_ACTIVE;
            } else {
                entry->hash = gossip_node_ring_hash(member->record, slot);
            }
        }
    }
    return count;
}

static uint64_t installed_version(const struct gossip_node *node) {
    return node->installed != NULL ? node->installed->version : 0;
}

/* Records that there is a new ring, even if it was not built for lack of readers. */
static void ring_replaced(struct gossip_node *node, uint64_t fingerprint) {
    uint64_t old_version = node->ring_version;
    node->ring_version = old_version + 1;
    node->ring_fingerprint = fingerprint;
    node->checksums_dirty = true;
    membership_ring_changed(node->membership, fingerprint, node->now_ns);
    node->ring_installed_version = installed_version(node);
    if (old_version != 0) {
        gossip_node_event_topology(node, old_version);
    }
}

struct ring_parameters gossip_node_ring_parameters(const struct gossip_node *node,
                                                   uint64_t version) {
    struct ring_parameters parameters = {.version = version,
                                         .up_by_slot = node->live_status->up,
                                         .is_compact = node->settings.has_compact_rings};
    memcpy(parameters.salt, node->settings.ring_salt, sizeof(parameters.salt));
    /* A record means the same owners on every node, whatever its settings. Without one, the node
     * follows the rules that it demands of joiners. */
    parameters.has_even_zones = node->topology != NULL
                                    ? node->topology->record.has_even_zones
                                    : node->settings.membership.ring_parameters ==
                                          ring_rules_hash(parameters.salt, ring_algorithm(true));
    return parameters;
}

/* A summary of a ring's members. A table with the same sums has the same members. */
struct content {
    const char *role; /* NULL: all roles */
    enum henge_ring_which which;
    uint64_t now_ns;
    uint64_t sum; /* of the hash of each member */
    uint64_t fingerprint;
    uint64_t slots_sum; /* of the slot of each member, which is not in the fingerprint */
    uint64_t points;
    size_t count;
    bool is_steady;    /* all members are known to be ACTIVE, so the next ring is the same */
    bool is_too_large; /* keep the last ring, or build an empty one if there is none */
};

static bool is_of_role(const struct content *content, const char *role) {
    return content->role == NULL || strcmp(role, content->role) == 0;
}

static uint64_t hash_in(const struct content *content, struct record *record, uint32_t slot) {
    if (content->which == HENGE_RING_CURRENT || record->ring_state == HENGE_RING_ACTIVE) {
        return gossip_node_ring_hash(record, slot);
    }
    struct ring_member member = gossip_node_ring_member(record, slot);
    member.ring_state = HENGE_RING_ACTIVE;
    return ring_member_hash(&member);
}

/* Adds a member with this hash to the sums. */
static void content_add(struct content *content, uint64_t hash, uint64_t name_hash, uint32_t slot,
                        uint64_t points) {
    content->sum += hash;
    content->slots_sum +=
        slot != HENGE_NO_SLOT ? hash64_pair(name_hash, slot) : 0; /* no slot without readers */
    content->points += points;
    content->count++;
}

static void installed_add(const struct installed_members *installed, struct content *content) {
    struct ring_member member;
    for (uint32_t i = 0; i < installed->count; i++) {
        if (installed_members_get(installed, i, content->which, content->role, &member)) {
            content_add(content, member.hash, hash64_text(member.name), member.slot,
                        (uint64_t)member.vnodes * member.weight);
        }
    }
}

static void live_sums_add(struct live_sums *sums, struct record *record, uint32_t slot,
                          int64_t times) {
    if (ring_has_state(HENGE_RING_CURRENT, record->ring_state)) {
        sums->hashes += (uint64_t)times * gossip_node_ring_hash(record, slot);
        sums->points += (uint64_t)times * record->vnodes * record->weight;
        sums->count += (uint64_t)times;
    }
}

void gossip_node_ring_note(struct gossip_node *node, const struct member_change *change) {
    const uint32_t slot = change->slot;
    if (slot == 0 || !node->settings.is_unread) {
        return;
    }
    struct record *record = membership_member(node->membership, slot)->record;
    if (!change->is_new && ring_policy_is_live(change->before_status)) {
        live_sums_add(&node->live_sums,
                      change->before_record != NULL ? change->before_record : record, slot, -1);
    }
    if (ring_policy_is_live(change->status)) {
        live_sums_add(&node->live_sums, record, slot, 1);
    }
}

/* Returns true if live_sums cover all other members of this ring. */
static bool is_summed(const struct gossip_node *node, const struct content *content) {
    const struct table *table = membership_table(node->membership);
    return node->settings.is_unread && content->which == HENGE_RING_CURRENT &&
           content->role == NULL && table->statuses[HENGE_DEAD] + table->statuses[HENGE_LEFT] == 0;
}

static void members_add(const struct gossip_node *node, struct content *content) {
    const struct table *table = membership_table(node->membership);
    uint32_t slots = table->count;
    content->is_steady = true;
    if (is_summed(node, content)) {
        content->is_steady = false;
        content->sum = node->live_sums.hashes;
        content->points = node->live_sums.points;
        content->count = (size_t)node->live_sums.count;
        slots = 1; /* this node itself */
    }
    for (uint32_t slot = 0; slot < slots; slot++) {
        const struct member *member = table_member(table, slot);
        table_prefetch_ahead(table, slot);
        if (!ring_policy_has_member(table, slot, node->settings.ring_removal_delay_ns,
                                    content->now_ns)) {
            continue;
        }
        content->is_steady &= member->record->ring_state == HENGE_RING_ACTIVE;
        if (!ring_has_state(content->which, member->record->ring_state) ||
            !is_of_role(content, record_role(member->record))) {
            continue;
        }
        content_add(content, hash_in(content, member->record, slot), member->record->name_hash,
                    gossip_node_shown_slot(node, slot),
                    (uint64_t)member->record->vnodes * member->record->weight);
    }
}

/* The partitions are those of all members, so the ring of a role keeps its tokens. */
static struct ring_parameters content_parameters(const struct gossip_node *node,
                                                 const struct content *content, uint64_t version) {
    struct ring_parameters parameters = gossip_node_ring_parameters(node, version);
    if (node->installed != NULL && content->role == NULL &&
        node->installed->partitions[content->which].count != 0) {
        parameters.partitions = &node->installed->partitions[content->which];
    }
    return parameters;
}

static void content_sum(const struct gossip_node *node, struct content *content) {
    const struct ring_parameters parameters = content_parameters(node, content, 0);
    if (node->installed != NULL) {
        installed_add(node->installed, content);
    } else {
        members_add(node, content);
    }
    content->is_too_large =
        parameters.partitions == NULL && content->points > node->settings.ring_points_max;
    if (content->is_too_large) {
        content->slots_sum = content->sum = 0;
        content->count = 0;
    }
    content->fingerprint = ring_fingerprint_of_sum(&parameters, content->sum, content->count);
    content->slots_sum += parameters.is_compact; /* compact and full rings must not share a table */
}

static struct content content_of(const struct gossip_node *node, enum henge_ring_which which,
                                 const char *role, uint64_t now_ns) {
    struct content content = {.role = role, .which = which, .now_ns = now_ns};
    content_sum(node, &content);
    /* Under a managed topology, only the record makes a member an owner. */
    if (content.points == 0 && which == HENGE_RING_CURRENT && node->topology == NULL) {
        content = (struct content){.role = role, .which = HENGE_RING_NEXT, .now_ns = now_ns};
        content_sum(node, &content); /* the JOINING members own the keys */
    }
    return content;
}

static bool has_to_stay(const struct shared_ring *ring, const struct content *content) {
    return ring != NULL && content->is_too_large;
}

static size_t installed_gather(const struct installed_members *installed,
                               const struct content *content, struct ring_member *members) {
    size_t count = 0;
    for (uint32_t i = 0; i < installed->count; i++) {
        count +=
            installed_members_get(installed, i, content->which, content->role, &members[count]);
    }
    return count;
}

/* Writes the members to the scratch array, which is large enough, and returns their number. */
static size_t members_gather(const struct gossip_node *node, const struct content *content,
                             struct ring_member *members) {
    if (node->installed != NULL) {
        return installed_gather(node->installed, content, members);
    }
    const size_t all = content->is_too_large ? 0
                                             : gossip_node_ring_gather(node, content->which,
                                                                       content->now_ns, members);
    size_t count = 0;
    for (size_t i = 0; i < all; i++) {
        if (is_of_role(content, members[i].role)) {
            members[count] = members[i];
            members[count].slot = (uint16_t)gossip_node_shown_slot(node, members[i].slot);
            count++;
        }
    }
    return count;
}

static struct ring_table *table_make(const struct gossip_node *node, const struct content *content,
                                     const struct ring_parameters *parameters,
                                     const struct shared_ring *like) {
    struct ring_cache *cache = node->rings;
    const struct ring_request request = {.parameters = parameters,
                                         .members = cache->scratch,
                                         .count = members_gather(node, content, cache->scratch),
                                         .fingerprint = content->fingerprint,
                                         .slots_sum = content->slots_sum};
    return ring_cache_get(cache, &request, like != NULL ? like->table : NULL);
}

/* Takes over the reference to the table, even on failure. Returns NULL if out of memory. */
static struct shared_ring *shared_ring_create(struct gossip_node *node, struct ring_table *table,
                                              const struct ring_parameters *parameters) {
    struct shared_ring *shared = memory_alloc(node->memory, sizeof(*shared), HENGE_MEMORY_RING);
    struct henge_ring *header = ring_share(node->memory, table->ring, parameters);
    if (shared != NULL && header != NULL) {
        *shared = (struct shared_ring){.ring = header,
                                       .table = table,
                                       .references = 1,
                                       .installed_version = installed_version(node),
                                       .installed = node->installed};
        if (node->installed != NULL) {
            node->installed->references++;
        }
        return shared;
    }
    ring_destroy(node->memory, header);
    memory_release(node->memory, shared, sizeof(*shared), HENGE_MEMORY_RING);
    ring_cache_release(node->rings, table);
    return NULL;
}

void shared_ring_release(struct gossip_node *node, struct shared_ring *ring) {
    if (ring == NULL) {
        return;
    }
    ASSERT(ring->references > 0);
    if (--ring->references == 0) {
        ring_destroy(node->memory, ring->ring);
        ring_cache_release(node->rings, ring->table);
        installed_members_release(node, ring->installed);
        memory_release(node->memory, ring, sizeof(*ring), HENGE_MEMORY_RING);
    }
}

/* Replaces *ring with a ring of this content. */
static bool ring_make(struct gossip_node *node, const struct content *content, uint64_t version,
                      struct shared_ring **ring) {
    const struct ring_parameters parameters = content_parameters(node, content, version);
    struct ring_table *table =
        ring_cache_share(node->rings, content->fingerprint, content->slots_sum);
    if (table == NULL) {
        table = table_make(node, content, &parameters, *ring != NULL ? *ring : node->ring);
    }
    if (table != NULL) {
        table->members_fingerprint = membership_fingerprint(node->membership);
    }
    struct shared_ring *shared =
        table != NULL ? shared_ring_create(node, table, &parameters) : NULL;
    if (shared == NULL) {
        return false;
    }
    shared_ring_release(node, *ring);
    *ring = shared;
    node->is_ring_torn = true; /* until the other rings are rebuilt too */
    return true;
}

static bool is_made_of(const struct gossip_node *node, const struct shared_ring *ring,
                       const struct content *content) {
    return ring != NULL && ring->installed == node->installed &&
           henge_ring_fingerprint(ring->ring) == content->fingerprint &&
           ring->table->slots_sum == content->slots_sum;
}

/* Returns whether the content differs from the node's last recorded ring. */
static bool is_other_ring(const struct gossip_node *node, const struct content *content) {
    return node->ring_version == 0 || node->ring_fingerprint != content->fingerprint ||
           node->ring_installed_version != installed_version(node);
}

static bool current_renew(struct gossip_node *node, const struct content *now) {
    node->is_ring_refused |= now->is_too_large;
    if (has_to_stay(node->ring, now) ||
        (is_made_of(node, node->ring, now) && node->ring_fingerprint == now->fingerprint)) {
        return true;
    }
    /* The slots have been reassigned, so an application that caches slots by ring version needs a
     * new version. */
    const bool is_new = node->ring != NULL || is_other_ring(node, now);
    if (!ring_make(node, now, node->ring_version + is_new, &node->ring)) {
        return false;
    }
    if (is_new) {
        ring_replaced(node, now->fingerprint);
    }
    return true;
}

/* Rebuilds the next ring that goes with `now`. If the two are equal, it shares the current ring. */
static bool next_renew(struct gossip_node *node, const struct content *now,
                       struct shared_ring *current, struct shared_ring **next, uint64_t version) {
    const struct content then =
        now->is_steady ? *now : content_of(node, HENGE_RING_NEXT, now->role, now->now_ns);
    node->is_ring_refused |= then.is_too_large;
    if (has_to_stay(current, &then) || is_made_of(node, current, &then)) {
        node->is_ring_torn |= *next != current;
        shared_ring_release(node, *next);
        *next = current;
        current->references++;
        return true;
    }
    const bool is_there =
        is_made_of(node, *next, &then) && henge_ring_version((*next)->ring) == version;
    return is_there || ring_make(node, &then, version, next);
}

/* Like the rings of all members, but without the event and the node's counters. */
static bool role_renew(struct gossip_node *node, struct role_rings *rings, uint64_t now_ns) {
    const struct content now = content_of(node, HENGE_RING_CURRENT, rings->role, now_ns);
    node->is_ring_refused |= now.is_too_large;
    if (!has_to_stay(rings->current, &now) && !is_made_of(node, rings->current, &now)) {
        if (!ring_make(node, &now, rings->version + 1, &rings->current)) {
            return false;
        }
        rings->version++;
    }
    return next_renew(node, &now, rings->current, &rings->next, rings->version);
}

/* henge_config_set has validated the number and the length of the roles. */
bool gossip_node_roles_create(struct gossip_node *node, const char *text) {
    if (text == NULL || *text == '\0') {
        return true;
    }
    struct ring_roles *roles = memory_alloc_zeroed(node->memory, sizeof(*roles), HENGE_MEMORY_RING);
    while (roles != NULL && *text != '\0' && roles->count < HENGE_RING_ROLES_MAX) {
        const size_t bytes = strcspn(text, ",");
        const size_t kept = bytes < HENGE_LABEL_BYTES ? bytes : HENGE_LABEL_BYTES - 1;
        char *name = roles->names[roles->count];
        memcpy(name, text, kept);
        roles->rings[roles->count++].role = name;
        text += bytes + (text[bytes] == ',');
    }
    node->roles = roles;
    return roles != NULL;
}

void gossip_node_roles_destroy(struct gossip_node *node) {
    memory_release(node->memory, node->roles, sizeof(*node->roles), HENGE_MEMORY_RING);
}

bool gossip_node_ring_renew(struct gossip_node *node, uint64_t now_ns) {
    const uint32_t slots = membership_slots(node->membership);
    const uint32_t installed = node->installed != NULL ? node->installed->count : 0;
    const uint32_t most = slots > installed ? slots : installed;
    const struct content now = content_of(node, HENGE_RING_CURRENT, NULL, now_ns);
    node->is_ring_refused = false;
    bool is_done = ring_cache_scratch(node->rings, most) != NULL && current_renew(node, &now) &&
                   next_renew(node, &now, node->ring, &node->ring_next, node->ring_version);
    for (size_t i = 0; is_done && node->roles != NULL && i < node->roles->count; i++) {
        is_done = role_renew(node, &node->roles->rings[i], now_ns);
    }
    node->is_ring_torn &= !is_done;
    return is_done;
}

static void ring_release(struct gossip_node *node, struct shared_ring **ring) {
    shared_ring_release(node, *ring);
    *ring = NULL;
}

void gossip_node_rings_release(struct gossip_node *node) {
    ring_release(node, &node->ring);
    ring_release(node, &node->ring_next);
    for (size_t i = 0; node->roles != NULL && i < node->roles->count; i++) {
        ring_release(node, &node->roles->rings[i].current);
        ring_release(node, &node->roles->rings[i].next);
    }
}

bool gossip_node_ring_is_affordable(const struct gossip_node *node, uint64_t now_ns) {
    return ring_cache_allows(node->rings, membership_fingerprint(node->membership), now_ns);
}

void gossip_node_ring_renew_unread(struct gossip_node *node, uint64_t now_ns) {
    const struct content now = content_of(node, HENGE_RING_CURRENT, NULL, now_ns);
    node->is_ring_refused = now.is_too_large;
    if (!node->is_ring_refused && is_other_ring(node, &now)) {
        ring_replaced(node, now.fingerprint);
    }
}
