/* core/health/down_members.c - see down_members.h.
 *
 * Down owners count against the majority (majority.h). Members that left or were evicted do not,
 * so scaling down raises nothing. Ten seconds after a restart, saved members that have not been
 * seen are down, without a member-failed event. Without a data_dir, only the deaths that the node
 * sees count.
 *
 * A node that was away learns of evictions and leaves within tombstone.hours, unless its peers have
 * all restarted or are older releases. An eviction covers only the generation that the evicting
 * node knows. */
#include "core/health/down_members.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "base/mutant.h"
#include "core/runtime/runtime_internal.h"
#include "membership/state/record_marks.h"
#include <stdio.h>
#include <string.h>

#define QUERY_INTERVAL_NS (2 * NS_PER_S)
enum { ENTRIES_MIN = 8 };

bool member_is_owner(const struct record *record) {
    return record->weight != 0 || (record_health_marks(record) & MARK_REDUCED) != 0 ||
           MUTANT(MAJORITY_COUNTS_ROUTERS);
}

bool down_member_owns_keys(const struct henge_node *node, const struct down_member *member) {
    const struct installed_members *installed = node->gossip->installed;
    return installed != NULL ? installed_members_has_owner(installed, member->texts)
                             : member->is_owner;
}

const char *down_member_zone(const struct down_member *member) {
    return member->texts + strlen(member->texts) + 1;
}

static const struct down_member *next_entry(const struct down_members *down, uint32_t *index) {
    for (*index = *index > down->first ? *index : down->first; *index < down->used;) {
        const struct down_member *member = down->entries[(*index)++];
        if (member != NULL) {
            return member;
        }
    }
    return NULL;
}

const struct down_member *down_members_next(const struct down_members *down, uint32_t *index) {
    const struct down_member *member;
    do {
        member = next_entry(down, index);
    } while (member != NULL && member->is_awaited);
    return member;
}

static size_t entry_bytes(const char *name, const char *zone) {
    return sizeof(struct down_member) + strlen(name) + strlen(zone) + 2;
}

static void entry_free(struct memory *memory, struct down_member *member) {
    if (member != NULL) {
        memory_release(memory, member, entry_bytes(member->texts, down_member_zone(member)),
                       HENGE_MEMORY_MEMBER);
    }
}

void down_members_init(struct henge_node *node) {
    node->down.by_name = map_of(&node->runtime->memory, HENGE_MEMORY_MEMBER);
}

void down_members_deinit(struct henge_node *node) {
    struct down_members *down = &node->down;
    struct memory *memory = &node->runtime->memory;
    for (uint32_t i = down->first; i < down->used; i++) {
        entry_free(memory, down->entries[i]);
    }
    memory_release(memory, down->entries, down->capacity * sizeof(*down->entries),
                   HENGE_MEMORY_MEMBER);
    map_deinit(&down->by_name);
    down->entries = NULL;
    down->first = down->used = down->capacity = 0;
}

static struct down_member *find(const struct down_members *down, uint64_t name_hash) {
    const uint32_t *index = down->used > 0 ? map_find(&down->by_name, name_hash) : NULL;
    return index != NULL ? down->entries[*index] : NULL;
}

bool down_members_has(const struct down_members *down, uint64_t name_hash) {
    return find(down, name_hash) != NULL;
}

static void set_owner(struct down_members *down, struct down_member *member, bool is_owner) {
    const uint32_t delta = (uint32_t)(is_owner - member->is_owner);
    down->owners += delta;
    down->awaited_owners += member->is_awaited ? delta : 0;
    member->is_owner = is_owner;
    down->paired -= member->has_successor;
    member->has_successor = false;
}

static void note_change(struct henge_node *node) {
    counter_set(&node->down.count, node->down.by_name.count - node->down.awaited);
    node->conditions.report.down.is_current = false;
    node->conditions.report.conditions.is_current = false;
}

static void remove_member(struct henge_node *node, struct down_member *member) {
    struct down_members *down = &node->down;
    down->entries[*map_find(&down->by_name, member->id.name_hash)] = NULL;
    (void)map_remove(&down->by_name, member->id.name_hash);
    set_owner(down, member, false);
    down->awaited -= member->is_awaited;
    down->expired -= member->is_expired;
    entry_free(&node->runtime->memory, member);
    note_change(node);
    while (down->first < down->used && down->entries[down->first] == NULL) {
        down->first++;
    }
    if (down->by_name.count == 0) {
        down_members_deinit(node);
    }
}

/* Frees space at the end by compacting the entries into an array of twice their number. */
static bool reserve(struct down_members *down, struct memory *memory) {
    if (down->used < down->capacity) {
        return true;
    }
    const uint32_t capacity = 2 * down->by_name.count + ENTRIES_MIN;
    struct down_member **entries =
        memory_alloc_array(memory, capacity, sizeof(*entries), HENGE_MEMORY_MEMBER);
    if (entries == NULL) {
        return false;
    }
    uint32_t used = 0;
    for (uint32_t i = down->first; i < down->used; i++) {
        if (down->entries[i] != NULL) {
            *map_find(&down->by_name, down->entries[i]->id.name_hash) = used;
            entries[used++] = down->entries[i];
        }
    }
    memory_release(memory, down->entries, down->capacity * sizeof(*entries), HENGE_MEMORY_MEMBER);
    down->entries = entries;
    down->capacity = capacity;
    down->first = 0;
    down->used = used;
    return true;
}

/* Routers that come and go must not make a minority forget the owners that it misses. */
static struct down_member *least_important(const struct henge_node *node) {
    const struct down_members *down = &node->down;
    for (uint32_t i = down->first; i < down->used && !MUTANT(ROUTERS_DISPLACE_OWNERS); i++) {
        if (down->entries[i] != NULL && !down_member_owns_keys(node, down->entries[i])) {
            return down->entries[i];
        }
    }
    return down->entries[down->first];
}

/* Returns the new entry, with only its name and zone set; the caller completes it and calls
 * note_change. Returns NULL if out of memory. */
static struct down_member *add(struct henge_node *node, uint64_t name_hash, const char *name,
                               const char *zone) {
    struct down_members *down = &node->down;
    struct memory *memory = &node->runtime->memory;
    if (down->by_name.count == node->config.members_max) {
        remove_member(node, least_important(node));
    }
    struct down_member *member =
        reserve(down, memory) && map_reserve(&down->by_name)
            ? memory_alloc_zeroed(memory, entry_bytes(name, zone), HENGE_MEMORY_MEMBER)
            : NULL;
    if (member == NULL) {
        return NULL;
    }
    member->id.name_hash = name_hash;
    memcpy(member->texts, name, strlen(name) + 1);
    memcpy(member->texts + strlen(name) + 1, zone, strlen(zone) + 1);
    (void)map_set(&down->by_name, name_hash, down->used);
    down->entries[down->used++] = member;
    return member;
}

void down_members_note(struct henge_node *node, const struct member_change *change) {
    const bool is_live = change->status < HENGE_DEAD;
    if (change->slot == 0 || change->status == HENGE_LEFT || (is_live && node->down.used == 0)) {
        return;
    }
    const struct record *record = membership_member(node->gossip->membership, change->slot)->record;
    struct down_member *member = find(&node->down, record->name_hash);
    if (is_live) {
        if (member != NULL) {
            remove_member(node, member);
        }
        return;
    }
    if (member != NULL && member->is_awaited) {
        remove_member(node, member); /* replaced below by what the cluster knows */
        member = NULL;
    }
    if (member == NULL && !change->is_forgotten) {
        member = add(node, record->name_hash, record->name, record_zone(record));
        if (member != NULL) {
            member->since_ms = runtime_wall_ms(node->runtime);
            member->noted_ns = node->gossip->now_ns;
            member->cause = (uint8_t)gossip_node_failure_cause(change);
            set_owner(&node->down, member, member_is_owner(record));
            node->down.inherited_ms = change->is_new ? member->since_ms : node->down.inherited_ms;
        }
    }
    if (member != NULL) {
        member->id.generation = record->held_generation;
        member->address = record->address;
        note_change(node);
    }
}

static void emit_removed(struct henge_node *node, const struct down_member *member,
                         enum departure departure) {
    struct henge_event event = {.type = HENGE_MEMBER_REMOVED,
                                .address = member->address,
                                .generation = member->id.generation,
                                .cause = departure == DEPARTURE_EVICTED ? HENGE_CAUSE_EVICTED
                                                                        : HENGE_CAUSE_LEFT};
    snprintf(event.name, sizeof(event.name), "%s", member->texts);
    gossip_node_event_emit(node->gossip, &event);
}

void down_members_prune(struct henge_node *node) {
    struct down_members *down = &node->down;
    const struct membership_counters counters = gossip_node_membership(node->gossip);
    const uint64_t updates = counters.updates_applied + counters.evictions;
    if (updates == down->updates_seen) {
        return;
    }
    down->updates_seen = updates;
    for (uint32_t i = down->first; i < down->used; i++) {
        struct down_member *member = down->entries[i];
        const enum departure departure =
            member != NULL ? membership_departure(node->gossip->membership, &member->id)
                           : DEPARTURE_NONE;
        if (departure != DEPARTURE_NONE) {
            if (!member->is_awaited) {
                emit_removed(node, member, departure);
            }
            remove_member(node, member);
        }
    }
}

void down_members_end_grace(struct henge_node *node, uint64_t now_ns) {
    struct down_members *down = &node->down;
    if (down->awaited == 0 || now_ns < down->grace_end_ns) {
        return;
    }
    const uint64_t now_ms = runtime_wall_ms(node->runtime);
    for (uint32_t i = down->first; i < down->used; i++) {
        struct down_member *member = down->entries[i];
        if (member != NULL && member->is_awaited) {
            member->is_awaited = false;
            member->since_ms = now_ms;
        }
    }
    down->awaited = down->awaited_owners = 0;
    note_change(node);
}

uint32_t down_members_pair(struct henge_node *node, uint32_t count, uint64_t until_ns) {
    struct down_members *down = &node->down;
    uint32_t done = 0;
    for (uint32_t i = down->first; i < down->used && done < count; i++) {
        struct down_member *member = down->entries[i];
        if (member != NULL && member->is_owner && !member->has_successor &&
            member->noted_ns <= until_ns) {
            member->has_successor = true;
            done++;
        }
    }
    down->paired += done;
    return done;
}

uint32_t down_members_write_off(struct henge_node *node, uint64_t until_ms) {
    struct down_members *down = &node->down;
    uint32_t done = 0;
    for (uint32_t i = down->first; i < down->used && down->paired > 0; i++) {
        struct down_member *member = down->entries[i];
        if (member != NULL && member->has_successor && member->since_ms <= until_ms) {
            set_owner(down, member, false);
            note_change(node);
            done++;
        }
    }
    return done;
}

void down_members_expire(struct henge_node *node, uint64_t before_ms) {
    struct down_members *down = &node->down;
    down->expired = 0;
    for (uint32_t i = down->first; i < down->used; i++) {
        struct down_member *member = down->entries[i];
        if (member != NULL && !member->is_awaited) {
            member->is_expired =
                member->since_ms < before_ms &&
                (!down_member_owns_keys(node, member) || MUTANT(DEAD_OWNER_EXPIRES));
            down->expired += member->is_expired;
        }
    }
}

void down_members_query(struct henge_node *node, uint64_t now_ns, struct outbox *outbox) {
    struct down_members *down = &node->down;
    if (down->by_name.count == 0 || now_ns < down->query_ns) {
        return;
    }
    struct dead_member_id ids[DEPARTURE_QUERY_MAX];
    uint32_t count = 0;
    while (count < DEPARTURE_QUERY_MAX && count < down->by_name.count) {
        const struct down_member *member = next_entry(down, &down->query_next);
        if (member != NULL) {
            ids[count++] = member->id;
        } else {
            down->query_next = 0;
        }
    }
    down->query_ns = now_ns + QUERY_INTERVAL_NS;
    membership_departures_ask(node->gossip->membership, ids, count, now_ns, outbox);
}

enum henge_status down_members_evict(struct henge_node *node, const char *name, uint64_t now_ns) {
    struct dead_member_id id = {.name_hash = hash64_text(name)};
    const struct down_member *member = find(&node->down, id.name_hash);
    if (member != NULL) {
        /* A generation is a start time, so the time of death bounds an unknown one from above. */
        id.generation = member->id.generation != 0 ? member->id.generation : member->since_ms;
    }
    return membership_evict_forgotten(node->gossip->membership, &id, now_ns);
}

enum henge_status down_members_restore(struct henge_node *node,
                                       const struct henge_down_member *saved, uint64_t now_ns) {
    const struct membership *membership = node->gossip->membership;
    const struct dead_member_id id = {hash64_text(saved->name), saved->generation};
    if (membership_find(membership, id.name_hash) != UINT32_MAX ||
        membership_departure(membership, &id) != DEPARTURE_NONE ||
        find(&node->down, id.name_hash) != NULL) {
        return HENGE_OK;
    }
    struct down_member *member = add(node, id.name_hash, saved->name, saved->zone);
    if (member == NULL) {
        return HENGE_NO_MEMORY;
    }
    member->id = id;
    member->since_ms = saved->since_ms;
    member->address = saved->address;
    member->cause = (uint8_t)saved->cause;
    if (saved->cause == HENGE_CAUSE_MISSING && saved->since_ms == 0) {
        member->is_awaited = true;
        node->down.awaited++;
        node->down.grace_end_ns = now_ns + HENGE_MISSING_GRACE_MS * NS_PER_MS;
    }
    set_owner(&node->down, member, saved->owns_nothing == 0);
    node->down.inherited_ms = max_of(node->down.inherited_ms, saved->since_ms);
    note_change(node);
    return HENGE_OK;
}
