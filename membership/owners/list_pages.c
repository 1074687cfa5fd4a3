/* list_pages.c - see list_pages.h. */
#include "membership/owners/list_pages.h"
#include "membership/owners/versions.h"
#include <string.h>

/* A cursor is a section and an index within it. */
enum { SECTION_NEWCOMERS, SECTION_MISSING, SECTION_EVICTIONS, SECTIONS };
enum { CURSOR_INDEX_BITS = 24, CURSOR_INDEX_MASK = (1 << CURSOR_INDEX_BITS) - 1 };
/* A majority is about to confirm its newcomers, of which there may be thousands. */
enum { MAJORITY_NEWCOMERS_MAX = 64 };

/* Each of these writes its section from *index on, and returns false if the page is full. */

static bool put_newcomer(struct bytes_writer *writer, uint64_t name_hash) {
    return wire_owner_put(writer,
                          &(struct wire_owner){.kind = OWNER_NEWCOMER, .name_hash = name_hash});
}

/* The vote of a dead owner is in its entry. */
static bool is_newcomer(const struct node_state *state, uint32_t slot) {
    const struct slot *flags = &state->table.slots[slot];
    if (!flags->owns_keys || flags->is_confirmed) {
        return false;
    }
    const struct missing_member *entry =
        missing_find(&state->owners->missing, member_at(state, slot)->record->name_hash);
    return entry == NULL || !missing_has_vote(entry);
}

static bool put_newcomers(const struct node_state *state, uint64_t requester, uint32_t *index,
                          struct bytes_writer *writer) {
    /* The request may have overtaken the gossip about its sender. */
    if (*index == 0 && !state->owners->is_forming &&
        table_find(&state->table, requester) == NO_SLOT &&
        missing_find(&state->owners->missing, requester) == NULL) {
        (void)put_newcomer(writer, requester);
    }
    for (; *index < state->table.count; ++*index) {
        if (is_newcomer(state, *index) &&
            !put_newcomer(writer, member_at(state, *index)->record->name_hash)) {
            return false;
        }
    }
    return true;
}

static bool put_missing(const struct node_state *state, uint32_t *index,
                        struct bytes_writer *writer) {
    const struct missing_member *entry;
    for (uint32_t next = *index; (entry = missing_next(&state->owners->missing, &next)) != NULL;
         *index = next) {
        if (!missing_is_shared(entry)) {
            continue;
        }
        struct wire_owner item = {.kind = entry->kind == MISSING_LEFT ? OWNER_LEFT : OWNER_DEAD,
                                  .has_weight = entry->has_weight,
                                  .is_confirmed = entry->is_confirmed,
                                  .is_replaced = entry->is_replaced,
                                  .is_awaited = entry->kind == MISSING_AWAITED,
                                  .age_ms = update_age_ms(state->now_ns - entry->since_ns),
                                  .name_hash = entry->id.name_hash,
                                  .generation = entry->id.generation,
                                  .role_hash = entry->role_hash,
                                  .address = entry->address};
        memcpy(item.name, entry->name, strlen(entry->name) + 1);
        memcpy(item.zone, entry->zone, strlen(entry->zone) + 1);
        if (!wire_owner_put(writer, &item)) {
            return false;
        }
    }
    return true;
}

static bool put_evictions(const struct node_state *state, uint32_t *index,
                          struct bytes_writer *writer) {
    const struct tombstones *tombstones = &state->tombstones;
    for (; *index < tombstones->reached; ++*index) {
        const struct tombstone *tombstone = &tombstones->entries[*index];
        if (!is_eviction_passed_on(state, tombstone)) {
            continue;
        }
        const uint64_t age_ns = tombstone_age_ns(tombstones, tombstone, state->now_ns);
        const struct wire_owner item = {.kind = OWNER_EVICTED,
                                        .age_ms = update_age_ms(age_ns),
                                        .name_hash = tombstone->name_hash,
                                        .generation = tombstone->liveness.generation,
                                        .evictor = tombstone->proof.evictor};
        if (!wire_owner_put(writer, &item)) {
            return false;
        }
    }
    return true;
}

/* Returns the cursor of the next page, or 0. */
static uint32_t put_items(const struct node_state *state, uint64_t requester,
                          const struct wire_owners *request, const struct wire_owners *page,
                          struct bytes_writer *writer) {
    uint32_t index = request->cursor & CURSOR_INDEX_MASK;
    for (uint32_t section = request->cursor >> CURSOR_INDEX_BITS; section < SECTIONS; section++) {
        bool is_complete;
        if (section == SECTION_NEWCOMERS) {
            is_complete = page->omits_newcomers || put_newcomers(state, requester, &index, writer);
        } else if (section == SECTION_MISSING) {
            is_complete = put_missing(state, &index, writer);
        } else {
            is_complete = put_evictions(state, &index, writer);
        }
        if (!is_complete) {
            return section << CURSOR_INDEX_BITS | index;
        }
        index = 0;
    }
    return 0;
}

static bool names_newcomers(const struct owner_list *list, const struct wire_owners *request,
                            const struct wire_owners *page) {
    return request->summary.live == page->summary.live &&
           owner_list_newcomers(list) <= MAJORITY_NEWCOMERS_MAX;
}

void list_pages_answer(struct node_state *state, const struct incoming_message *incoming,
                       const struct wire_owners *request, struct wire_owners page) {
    const struct owner_list *list = state->owners;
    struct bytes_writer writer = message_begin_answer(state, MESSAGE_OWNERS);
    if (writer.start == NULL) {
        return;
    }
    page.kind = OWNERS_PAGE;
    page.cursor = request->cursor;
    page.voters = list->is_forming ? 0 : head_count_total(list->groups[GROUP_VOTERS]);
    page.omits_newcomers &= !names_newcomers(list, request, &page);
    const struct bytes_writer header = writer;
    wire_owners_put(&writer, &page);
    if (page.has_list) {
        writer.end -= WIRE_SUMMARY_BYTES;
        page.next_cursor =
            put_items(state, incoming->header.source_name_hash, request, &page, &writer);
        writer.end += WIRE_SUMMARY_BYTES;
    }
    wire_owners_finish(header, &writer, &page);
    wire_summary_put(&writer, &page.summary);
    message_answer(state, incoming, &writer);
}
