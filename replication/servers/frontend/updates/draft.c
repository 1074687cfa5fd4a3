/* draft.c - see draft.h. */
#include "replication/servers/frontend/updates/draft.h"

#include <stdlib.h>
#include <string.h>

void draft_commit(const struct draft *draft) {
    if (draft->is_value_changed && draft->value.bytes == NULL) {
        henge_update_delete(draft->update);
        return;
    }
    if (draft->is_value_changed) {
        henge_update_set(draft->update, draft->value.bytes, draft->value.size);
    }
    if (draft->is_expiry_changed) {
        henge_update_expire(draft->update, draft->expires_ms);
    }
}

void draft_read_times(struct draft *draft) {
    if (!draft->has_times) {
        const struct henge_key_info info = henge_update_info(draft->update);
        draft->expires_ms = draft->is_expiry_changed ? draft->expires_ms : info.expires_ms;
        draft->now_ms = info.now_ms;
        draft->has_times = true;
    }
}

void draft_set(struct draft *draft, struct slice value) {
    draft->value = (struct slice){value.bytes != NULL ? value.bytes : "", value.size};
    draft->is_value_changed = true;
}

void draft_delete(struct draft *draft) {
    draft->value = (struct slice){0};
    draft->is_value_changed = true;
    draft_expire(draft, 0);
}

void draft_expire(struct draft *draft, uint64_t expires_ms) {
    draft->expires_ms = expires_ms;
    draft->is_expiry_changed = true;
}

char *draft_resize(struct draft *draft, size_t size) {
    const struct slice old = draft->value;
    const bool is_own = old.bytes != NULL && old.bytes == draft->memory;
    if (size >= draft->room) {
        const size_t room = size + draft->room / 2 + 1;
        char *memory = realloc(draft->memory, room);
        if (memory == NULL) {
            return NULL;
        }
        draft->memory = memory;
        draft->room = room;
    }
    if (!is_own && old.bytes != NULL) {
        memcpy(draft->memory, old.bytes, old.size);
    }
    memset(draft->memory + old.size, 0, size - old.size);
    draft_set(draft, (struct slice){draft->memory, size});
    return draft->memory;
}
