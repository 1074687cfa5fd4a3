/* core/node/rings/ring_content.c - see ring_content.h. */
#include "core/node/rings/ring_content.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/mutant.h"
#include "core/node/rings/ring_policy.h"
#include <string.h>

struct ring_member ring_member_of_record(const struct record *record, uint32_t slot) {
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
uint64_t ring_hash_of_record(struct record *record, uint32_t slot) {
    if (record->ring_hash == 0 || MUTANT(RING_OF_SLOTS)) {
        struct ring_member member = ring_member_of_record(record, slot);
        record->ring_hash = ring_member_hash(&member);
    }
    return record->ring_hash;
}

bool ring_fields_changed(const struct member_change *change, struct record *record) {
    return change->before_record != NULL &&
           ring_hash_of_record(change->before_record, change->slot) !=
               ring_hash_of_record(record, change->slot);
}

size_t ring_source_gather_table(const struct ring_source *source, enum henge_ring_which which,
                                struct ring_member *members_out) {
    size_t count = 0;
    for (uint32_t slot = 0; slot < source->table->count; slot++) {
        const struct member *member = table_member(source->table, slot);
        if (ring_policy_has_member(source->table, slot, source->removal_delay_ns, source->now_ns) &&
            ring_has_state(which, member->record->ring_state)) {
            struct ring_member *entry = &members_out[count++];
            *entry = ring_member_of_record(member->record, slot);
            if (which == HENGE_RING_NEXT && entry->ring_state != HENGE_RING_ACTIVE) {
                entry->ring_state = HENGE_RING_ACTIVE;
            } else {
                entry->hash = ring_hash_of_record(member->record, slot);
            }
        }
    }
    return count;
}

static bool is_of_role(const struct ring_content *content, const char *role) {
    return content->role == NULL || strcmp(role, content->role) == 0;
}

static uint64_t hash_in(const struct ring_content *content, struct record *record, uint32_t slot) {
    if (content->which == HENGE_RING_CURRENT || record->ring_state == HENGE_RING_ACTIVE) {
        return ring_hash_of_record(record, slot);
    }
    struct ring_member member = ring_member_of_record(record, slot);
    member.ring_state = HENGE_RING_ACTIVE;
    return ring_member_hash(&member);
}

/* Adds a member with this hash to the sums. */
static void content_add(struct ring_content *content, uint64_t hash, uint64_t name_hash,
                        uint32_t slot, uint64_t points) {
    content->sum += hash;
    const uint64_t slot_hash =
        slot != HENGE_NO_SLOT ? hash64_pair(name_hash, slot) : 0; /* no slot without readers */
    content->slots_sum += slot_hash;
    if (points > 0 || MUTANT(ROUTER_CHANGES_OWNERS)) {
        content->owners.members += hash;
        content->owners.slots += slot_hash;
    }
    content->points += points;
    content->count++;
}

static void installed_add(const struct installed_members *installed, struct ring_content *content) {
    struct ring_member member;
    for (uint32_t i = 0; i < installed->count; i++) {
        if (installed_members_get(installed, i, content->which, content->role, &member)) {
            content_add(content, member.hash, hash64_text(member.name), member.slot,
                        (uint64_t)member.vnodes * member.weight);
        }
    }
}

/* Returns true if live_sums cover all other members of this ring. */
static bool is_summed(const struct table *table, const struct ring_content *content) {
    return content->which == HENGE_RING_CURRENT && content->role == NULL &&
           table->statuses[HENGE_DEAD] + table->statuses[HENGE_LEFT] == 0;
}

static void members_add(const struct ring_source *source, const struct live_sums *sums,
                        struct ring_content *content) {
    const struct table *table = source->table;
    uint32_t slots = table->count;
    content->is_steady = true;
    if (sums != NULL && is_summed(table, content)) {
        content->is_steady = false;
        content->sum = sums->hashes;
        content->owners.members = sums->owners;
        content->points = sums->points;
        content->count = (size_t)sums->count;
        slots = 1; /* this node itself */
    }
    for (uint32_t slot = 0; slot < slots; slot++) {
        const struct member *member = table_member(table, slot);
        table_prefetch_ahead(table, slot);
        if (!ring_policy_has_member(table, slot, source->removal_delay_ns, source->now_ns)) {
            continue;
        }
        content->is_steady &= member->record->ring_state == HENGE_RING_ACTIVE;
        if (!ring_has_state(content->which, member->record->ring_state) ||
            !is_of_role(content, record_role(member->record))) {
            continue;
        }
        content_add(content, hash_in(content, member->record, slot), member->record->name_hash,
                    slot_map_shown(source->slots, slot),
                    (uint64_t)member->record->vnodes * member->record->weight);
    }
}

struct ring_parameters ring_content_parameters(const struct ring_source *source,
                                               const struct ring_content *content,
                                               uint64_t version) {
    struct ring_parameters parameters = source->parameters;
    parameters.version = version;
    if (source->installed != NULL) {
        parameters.partitions =
            installed_members_table(source->installed, content->which, content->role);
        parameters.is_imported = source->installed->is_imported;
        parameters.has_own_hash = source->installed->has_own_hash;
    }
    return parameters;
}

static void content_sum(const struct ring_source *source, const struct live_sums *sums,
                        struct ring_content *content) {
    const struct ring_parameters parameters = ring_content_parameters(source, content, 0);
    if (source->installed != NULL) {
        installed_add(source->installed, content);
    } else {
        members_add(source, sums, content);
    }
    content->is_too_large = parameters.partitions == NULL && content->points > source->points_max;
    if (content->is_too_large) {
        content->slots_sum = content->sum = 0;
        content->count = 0;
        content->owners = (struct owners_digest){0};
    }
    content->owners.members = ring_fingerprint_of_sum(&parameters, content->owners.members, 0);
    content->fingerprint = ring_fingerprint_of_sum(&parameters, content->sum, content->count);
    content->slots_sum += parameters.is_compact; /* compact and full rings must not share a table */
}

struct ring_content ring_content_of(const struct ring_source *source, enum henge_ring_which which,
                                    const char *role, const struct live_sums *sums) {
    struct ring_content content = {.role = role, .which = which};
    content_sum(source, sums, &content);
    /* Under a managed topology, only the record makes a member an owner. */
    if (content.points == 0 && which == HENGE_RING_CURRENT && !source->is_managed) {
        content = (struct ring_content){.role = role, .which = HENGE_RING_NEXT};
        content_sum(source, sums, &content); /* the JOINING members own the keys */
    }
    return content;
}

static size_t installed_gather(const struct installed_members *installed,
                               const struct ring_content *content,
                               struct ring_member *members_out) {
    size_t count = 0;
    for (uint32_t i = 0; i < installed->count; i++) {
        count +=
            installed_members_get(installed, i, content->which, content->role, &members_out[count]);
    }
    return count;
}

size_t ring_content_gather(const struct ring_source *source, const struct ring_content *content,
                           struct ring_member *members_out) {
    if (content->is_too_large) {
        return 0;
    }
    if (source->installed != NULL) {
        return installed_gather(source->installed, content, members_out);
    }
    const size_t all = ring_source_gather_table(source, content->which, members_out);
    size_t count = 0;
    for (size_t i = 0; i < all; i++) {
        if (is_of_role(content, members_out[i].role)) {
            members_out[count] = members_out[i];
            members_out[count].slot = (uint16_t)slot_map_shown(source->slots, members_out[i].slot);
            count++;
        }
    }
    return count;
}

static void live_sums_add(struct live_sums *sums, struct record *record, uint32_t slot,
                          int64_t times) {
    if (ring_has_state(HENGE_RING_CURRENT, record->ring_state)) {
        const uint64_t hashes = (uint64_t)times * ring_hash_of_record(record, slot);
        sums->hashes += hashes;
        sums->owners += record->vnodes * record->weight > 0 ? hashes : 0;
        sums->points += (uint64_t)times * record->vnodes * record->weight;
        sums->count += (uint64_t)times;
    }
}

void live_sums_member_changed(struct live_sums *sums, const struct member_change *change,
                              struct record *record) {
    const uint32_t slot = change->slot;
    if (slot == 0) {
        return;
    }
    if (!change->is_new && ring_policy_is_live(change->before_status)) {
        live_sums_add(sums, change->before_record != NULL ? change->before_record : record, slot,
                      -1);
    }
    if (ring_policy_is_live(change->status)) {
        live_sums_add(sums, record, slot, 1);
    }
}

uint64_t live_hashes_change(const struct member_change *change, struct record *record) {
    struct record *before = change->before_record != NULL ? change->before_record : record;
    const bool was_live = !change->is_new && ring_policy_is_live(change->before_status);
    if (change->slot == 0) {
        return 0;
    }
    return (ring_policy_is_live(change->status) ? ring_hash_of_record(record, change->slot) : 0) -
           (was_live ? ring_hash_of_record(before, change->slot) : 0);
}

void live_sums_verify(const struct live_sums *sums, const struct table *table) {
    struct live_sums expected = {0};
    for (uint32_t slot = 1; slot < table->count; slot++) {
        const struct member *member = table_member(table, slot);
        if (member->record != NULL && ring_policy_is_live(member->status)) {
            live_sums_add(&expected, member->record, slot, 1);
        }
    }
    ASSERT(sums->count == expected.count);
    ASSERT(sums->points == expected.points);
    ASSERT(sums->hashes == expected.hashes);
    ASSERT(sums->owners == expected.owners);
}
