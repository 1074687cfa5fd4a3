/* list_fetch.c - see list_fetch.h. */
#include "membership/owners/list_fetch.h"
#include "membership/state/record_marks.h"
#include "membership/state/suspicion.h"
#include <string.h>

enum { PAGE_TRIES = 3 };
/* A member has at most one item, and a node has up to twice as many tombstones as members. */
enum { ITEMS_PER_MEMBER = 4 };

struct earlier_pages {
    struct fetched_list list;
    size_t size, capacity;
    uint8_t items[];
};

bool list_fetch_can_ask(const struct member *member) {
    return member->status == HENGE_ALIVE && record_is_supported(member->record);
}

static void release_pages(struct earlier_pages *pages, const struct node_state *state) {
    if (pages != NULL) {
        memory_release(state->memory, pages, sizeof(*pages) + pages->capacity, HENGE_MEMORY_MEMBER);
    }
}

void list_fetch_end(struct list_fetch *fetch, const struct node_state *state) {
    release_pages(fetch->pages, state);
    *fetch = (struct list_fetch){.heard = fetch->heard};
}

void list_fetch_start(struct list_fetch *fetch, const struct node_state *state, uint32_t slot,
                      bool is_reply) {
    list_fetch_end(fetch, state);
    fetch->source = member_at(state, slot)->record->name_hash;
    fetch->due_ns = state->now_ns;
    fetch->is_reply = is_reply;
}

void list_fetch_ask(struct list_fetch *fetch, struct node_state *state,
                    const struct list_summary *own) {
    /* Early in a partition, most members that seem ALIVE may be out of reach. */
    const uint32_t heard = table_find(&state->table, fetch->heard);
    if (fetch->tries > 0 && fetch->cursor == 0 && own->is_fetching && heard != NO_SLOT &&
        heard != 0 && list_fetch_can_ask(member_at(state, heard))) {
        fetch->source = fetch->heard;
    }
    const uint32_t slot = table_find(&state->table, fetch->source);
    /* A routine comparison is not worth a retry, since the next one follows anyway. */
    const uint32_t tries_max = fetch->cursor != 0 || own->is_fetching ? PAGE_TRIES : 1;
    if (slot == NO_SLOT || fetch->tries >= tries_max) {
        list_fetch_end(fetch, state);
        return;
    }
    fetch->tries++;
    fetch->due_ns = state->now_ns + node_state_scaled_ns(state, suspicion_answer_ns(state));
    struct bytes_writer writer = message_begin(state, MESSAGE_OWNERS);
    if (writer.start != NULL) {
        const struct record *record = member_at(state, slot)->record;
        wire_owners_put(&writer, &(struct wire_owners){.kind = OWNERS_REQUEST,
                                                       .is_reply = fetch->is_reply,
                                                       .cursor = fetch->cursor});
        wire_summary_put(&writer, own);
        (void)message_commit(state, &writer, &record->address, record->held_generation);
    }
}

/* Returns false if out of memory, or if no valid list can be that long. */
static bool append(struct list_fetch *fetch, const struct node_state *state,
                   const struct fetched_list *page) {
    struct earlier_pages *pages = fetch->pages;
    const size_t used = pages != NULL ? pages->size : 0, added = bytes_left(&page->items);
    if (used > (size_t)state->settings.members_max * ITEMS_PER_MEMBER * UINT8_MAX) {
        return false;
    }
    if (pages == NULL || used + added > pages->capacity) {
        const size_t capacity = 2 * (used + added);
        pages = memory_alloc(state->memory, sizeof(*pages) + capacity, HENGE_MEMORY_MEMBER);
        if (pages == NULL) {
            return false;
        }
        *pages = (struct earlier_pages){*page, used, capacity};
        if (fetch->pages != NULL) {
            pages->list = fetch->pages->list;
            memcpy(pages->items, fetch->pages->items, used);
            release_pages(fetch->pages, state);
        }
        fetch->pages = pages;
    }
    memcpy(pages->items + used, page->items.at, added);
    pages->size += added;
    const struct wire_owners *first = &pages->list.header;
    pages->list.is_stable &= page->header.has_list && page->header.voters == first->voters &&
                             list_owners_match(&page->header.summary, &first->summary);
    return true;
}

bool list_fetch_take(struct list_fetch *fetch, const struct node_state *state,
                     const struct incoming_message *incoming, const struct wire_owners *page,
                     struct fetched_list *list_out) {
    const uint64_t sender = incoming->header.source_name_hash;
    /* Several peers may have been asked for the first page. */
    if (fetch->source == 0 || page->cursor != fetch->cursor ||
        (page->cursor != 0 && sender != fetch->source)) {
        return false;
    }
    *list_out = (struct fetched_list){sender, *page, incoming->reader, .is_stable = true};
    const bool is_last = page->next_cursor <= page->cursor;
    if (is_last && fetch->pages == NULL) {
        return true;
    }
    if (!append(fetch, state, list_out)) {
        list_fetch_end(fetch, state);
        return false;
    }
    if (is_last) {
        *list_out = fetch->pages->list;
        list_out->items = bytes_reader_of(fetch->pages->items, fetch->pages->size);
        return true;
    }
    fetch->source = sender;
    fetch->cursor = page->next_cursor;
    fetch->tries = 0;
    fetch->due_ns = state->now_ns;
    return false;
}
