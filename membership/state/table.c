/* membership/state/table.c - see table.h. */
#include "membership/state/table.h"
#include "base/assert.h"
#include "membership/rules/slot_search.h"
#include <string.h>

static const enum henge_memory_tag TAG = HENGE_MEMORY_MEMBER;

void table_init(struct table *table, struct memory *memory, struct record_pool *pool, uint32_t max,
                uint64_t now_ns) {
    *table = (struct table){.memory = memory,
                            .max = max < TABLE_SLOTS_MAX ? max : TABLE_SLOTS_MAX,
                            .free_first = NO_SLOT,
                            .record_pool = pool,
                            .zone_sizes = map_of(memory, TAG),
                            .lowest_generation = UINT64_MAX,
                            .fingerprint_since_ns = now_ns};
}

uint32_t table_find(const struct table *table, uint64_t name_hash) {
    const uint32_t slot =
        name_index_get(&table->by_name, names_find(&table->record_pool->names, name_hash));
    return slot == TABLE_NONE ? NO_SLOT : slot;
}

/* A single allocation holds the slots, followed by the live list. */
static size_t block_bytes(uint32_t capacity) {
    return capacity * (sizeof(struct slot) + sizeof(uint16_t));
}

void table_deinit(struct table *table) {
    record_release(table->record_pool, table->own.record);
    for (uint32_t slot = 1; slot < table->count; slot++) {
        member_id_release(table->record_pool, table->slots[slot].member);
    }
    memory_release(table->memory, table->slots, block_bytes(table->capacity), TAG);
    name_index_deinit(&table->by_name, table->memory, TAG);
    map_deinit(&table->zone_sizes);
}

static bool grow(struct table *table) {
    const uint32_t before = table->capacity;
    if (before >= table->max) {
        return false;
    }
    const uint32_t capacity = slots_capacity(before, before, table->max, table->expected);
    struct slot *slots =
        memory_resize(table->memory, table->slots, block_bytes(before), block_bytes(capacity), TAG);
    if (slots == NULL) {
        return false;
    }
    table->slots = slots;
    table->live = memmove(slots + capacity, slots + before, table->live_count * sizeof(uint16_t));
    table->capacity = capacity;
    return true;
}

/* Adds a sixteenth, so that the next joiner does not make the arrays grow again. */
void table_expect(struct table *table, uint32_t members) {
    if (members > table->expected && members <= table->max) {
        table->expected = members + members / 16;
    }
}

uint32_t table_take(struct table *table, const struct record *record) {
    if (!name_index_reserve(&table->by_name, &table->record_pool->names, record->name_number,
                            table->expected)) {
        return NO_SLOT;
    }
    uint32_t slot = table->free_first;
    if (slot != NO_SLOT) {
        table->free_first = table->slots[slot].next_free;
    } else {
        if (table->count == table->capacity && !grow(table)) {
            return NO_SLOT;
        }
        slot = table->count++;
    }
    table->by_name.slots[record->name_number] = (uint16_t)slot;
    table->slots[slot] = (struct slot){.member = MEMBER_ID_NONE};
    return slot;
}

/* The old member is released last, because both may have the same record. */
void table_member_set(struct table *table, uint32_t slot, const struct member *member) {
    if (slot == 0) {
        struct record *before = table->own.record;
        table->own = *member;
        record_retain(member->record);
        record_release(table->record_pool, before);
        return;
    }
    const uint32_t before = table->slots[slot].member;
    table->slots[slot].member = member_intern(table->record_pool, member) & MEMBER_ID_MAX;
    member_id_release(table->record_pool, before);
}

void table_forget(struct table *table, uint32_t slot) {
    const uint32_t id = table->slots[slot].member;
    ASSERT(id >= MEMBER_ID_FIRST && table_member(table, slot)->status >= HENGE_DEAD);
    table->by_name.slots[table_member(table, slot)->record->name_number] = TABLE_NONE;
    table->slots[slot] = (struct slot){.member = MEMBER_ID_FORGOTTEN};
    member_id_release(table->record_pool, id);
}

void table_slot_free(struct table *table, uint32_t slot) {
    if (slot >= table->count || table->slots[slot].member != MEMBER_ID_FORGOTTEN) {
        return;
    }
    table->slots[slot] = (struct slot){.member = MEMBER_ID_NONE, .next_free = table->free_first};
    table->free_first = slot;
}

void table_changes_clear(struct table *table) {
    for (uint32_t slot = 0; slot < table->count; slot++) {
        table->slots[slot].is_changed = false;
    }
    table->has_changes = false;
}

static bool is_live(const struct member *member) {
    return member->status == HENGE_ALIVE || member->status == HENGE_SUSPECT;
}

uint32_t table_bucket(uint64_t name_hash) {
    return (uint32_t)(name_hash >> 58);
}

uint32_t table_sum_folded(const struct table *table, uint32_t bucket) {
    return (uint32_t)(table->sums[bucket] ^ (table->sums[bucket] >> 32));
}

uint64_t table_share(const struct table *table, uint32_t slot) {
    const struct member *member = table_member(table, slot);
    return is_live(member) ? member->record->share : 0;
}

static void live_swap(struct table *table, uint32_t left, uint32_t right) {
    uint16_t slot = table->live[left];
    table->live[left] = table->live[right];
    table->live[right] = slot;
}

bool table_is_near(const struct table *table, uint32_t slot) {
    return table->is_zone_blind ||
           table->own.record->zone_number == table_member(table, slot)->record->zone_number;
}

uint32_t table_zone_size(const struct table *table, uint32_t slot) {
    const uint32_t *size =
        map_find(&table->zone_sizes, table_member(table, slot)->record->zone_number);
    return size != NULL ? *size : 0;
}

static void count_in_zone(struct table *table, uint32_t slot, bool is_added) {
    const uint32_t zone = table_member(table, slot)->record->zone_number;
    uint32_t *size = map_find(&table->zone_sizes, zone);
    if (size == NULL) {
        (void)(is_added && map_set(&table->zone_sizes, zone, 1));
    } else if (is_added) {
        ++*size;
    } else if (--*size == 0) {
        (void)map_remove(&table->zone_sizes, zone);
    }
}

static void live_add(struct table *table, uint32_t slot) {
    if (slot == 0) {
        return;
    }
    count_in_zone(table, slot, true);
    table->live[table->live_count++] = (uint16_t)slot;
    if (table_is_near(table, slot)) {
        live_swap(table, table->near_count++, table->live_count - 1);
    }
}

static void live_remove(struct table *table, uint32_t slot) {
    if (slot == 0) {
        return;
    }
    count_in_zone(table, slot, false);
    uint32_t position = slot_search(table->live, table->live_count, (uint16_t)slot);
    ASSERT(position < table->live_count);
    if (position < table->near_count) {
        live_swap(table, position, --table->near_count);
        position = table->near_count;
    }
    live_swap(table, position, --table->live_count);
}

void table_rezone(struct table *table) {
    table->near_count = 0;
    for (uint32_t i = 0; i < table->live_count; i++) {
        if (table_is_near(table, table->live[i])) {
            live_swap(table, table->near_count++, i);
        }
    }
}

void table_uncount(struct table *table, uint32_t slot) {
    const struct member *member = table_member(table, slot);
    table->statuses[member->status]--;
    if (!is_live(member)) {
        return;
    }
    uint64_t share = member->record->share;
    table->sums[table_bucket(member->record->name_hash)] -= share;
    table->fingerprint -= share;
    table->joining -= member->record->ring_state == HENGE_RING_JOINING;
    live_remove(table, slot);
}

void table_count(struct table *table, uint32_t slot) {
    const struct member *member = table_member(table, slot);
    table->statuses[member->status]++;
    table->slots[slot].is_changed = true;
    table->has_changes = true;
    if (member_generation(member) > table->highest_generation) {
        table->highest_generation = member_generation(member);
    }
    if (!is_live(member)) {
        return;
    }
    if (member_generation(member) < table->lowest_generation) {
        table->lowest_generation = member_generation(member);
    }
    uint64_t share = member->record->share;
    table->sums[table_bucket(member->record->name_hash)] += share;
    table->fingerprint += share;
    table->joining += member->record->ring_state == HENGE_RING_JOINING;
    live_add(table, slot);
}

uint32_t table_size(const struct table *table) {
    return table->statuses[HENGE_ALIVE] + table->statuses[HENGE_SUSPECT];
}

/* A partial Fisher-Yates shuffle within live[first..end). */
static uint32_t pick(struct table *table, struct random *random, uint32_t first, uint32_t end,
                     uint32_t *slots_out, uint32_t count) {
    count = count > end - first ? end - first : count;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t other = first + i + (uint32_t)random_below(random, end - first - i);
        live_swap(table, first + i, other);
        slots_out[i] = table->live[first + i];
    }
    return count;
}

uint32_t table_pick_near(struct table *table, struct random *random, uint32_t *slots_out,
                         uint32_t count) {
    return pick(table, random, 0, table->near_count, slots_out, count);
}

uint32_t table_pick_far(struct table *table, struct random *random, uint32_t *slots_out,
                        uint32_t count) {
    return pick(table, random, table->near_count, table->live_count, slots_out, count);
}

uint32_t table_pick(struct table *table, struct random *random, uint32_t *slots_out,
                    uint32_t count) {
    count = count > table->live_count ? table->live_count : count;
    uint32_t near = 0, far = 0;
    for (uint32_t i = 0; i < count; i++) {
        bool is_near = random_below(random, table->live_count - i) < table->near_count - near;
        uint32_t first = is_near ? near++ : table->near_count + far++;
        uint32_t end = is_near ? table->near_count : table->live_count;
        (void)pick(table, random, first, end, &slots_out[i], 1);
    }
    return count;
}

bool table_is_live_address(const struct table *table, const struct henge_address *address) {
    for (uint32_t i = 0; i < table->live_count; i++) {
        const struct record *record = table_member(table, table->live[i])->record;
        if (memcmp(&record->address, address, sizeof(*address)) == 0) {
            return true;
        }
    }
    return false;
}
