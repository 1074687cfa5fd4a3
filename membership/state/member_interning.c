/* membership/state/member_interning.c - see member_interning.h.
 *
 * The members with the same record are chained. A chain normally has one entry, and two or three
 * while a suspicion or its refutation propagates. */
#include "membership/state/member_interning.h"
#include "base/assert.h"

bool member_interning_reserve(struct record_pool *pool, uint32_t count) {
    struct member_interning *members = &pool->members;
    while (members->capacity < MEMBER_ID_FIRST + members->used + count) {
        if (!memory_grow_array(pool->memory, &members->all, &members->capacity, members->capacity,
                               MEMBER_ID_MAX, sizeof(*members->all), HENGE_MEMORY_MEMBER)) {
            return false;
        }
    }
    return true;
}

/* If the free list is empty, all IDs up to `used` are in use. */
static uint32_t add(struct member_interning *members, const struct member *member) {
    uint32_t id = members->free_first;
    if (id != MEMBER_ID_NONE) {
        members->free_first = members->all[id].next;
    } else {
        id = MEMBER_ID_FIRST + members->used;
        ASSERT(id < members->capacity);
    }
    struct record *record = record_retain(member->record);
    members->all[id] =
        (struct interned_member){.member = *member, .references = 1, .next = record->first_member};
    members->used++;
    record->first_member = id;
    return id;
}

uint32_t member_intern(struct record_pool *pool, const struct member *member) {
    struct interned_member *all = pool->members.all;
    for (uint32_t id = member->record->first_member; id != MEMBER_ID_NONE; id = all[id].next) {
        const struct member *held = &all[id].member;
        if (held->version == member->version && held->status == member->status &&
            held->is_removed == member->is_removed) {
            all[id].references++;
            return id;
        }
    }
    return add(&pool->members, member);
}

static void drop(struct record_pool *pool, uint32_t id) {
    struct member_interning *members = &pool->members;
    struct record *record = members->all[id].member.record;
    uint32_t *link = &record->first_member;
    while (*link != id) {
        link = &members->all[*link].next;
    }
    *link = members->all[id].next;
    members->all[id] = (struct interned_member){.next = members->free_first};
    members->free_first = id;
    members->used--;
    record_release(pool, record);
}

void member_id_release(struct record_pool *pool, uint32_t id) {
    if (id < MEMBER_ID_FIRST) {
        return;
    }
    ASSERT(pool->members.all[id].references > 0);
    if (--pool->members.all[id].references == 0) {
        drop(pool, id);
    }
}
