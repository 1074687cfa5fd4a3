/* draft.h - a key's value and expiry time while an update changes them, on its primary.
 *
 * Commands read and modify the draft, and nothing reaches henge before draft_commit. So a script or
 * a block that fails has changed nothing. */
#ifndef REPLICATION_SERVERS_FRONTEND_UPDATES_DRAFT_H
#define REPLICATION_SERVERS_FRONTEND_UPDATES_DRAFT_H

#include "replication/servers/frontend/frontend.h"

#include <henge/replica.h>
#include <stdlib.h>

struct draft {
    struct henge_update *update;
    struct slice value; /* its bytes are NULL if the key is absent */
    char *memory;       /* for a value that the draft has copied or built */
    size_t room;
    uint64_t expires_ms, now_ms; /* valid after draft_read_times */
    bool has_times, is_value_changed, is_expiry_changed;
    char digits[RESP_INTEGER_BYTES]; /* for a value or a reply that is a number */
};

static inline void draft_open(struct draft *draft, struct henge_update *update) {
    *draft = (struct draft){.update = update, .value = {update->value, update->value_bytes}};
}

static inline void draft_close(struct draft *draft) {
    if (draft->memory != NULL) {
        free(draft->memory);
    }
}

void draft_commit(const struct draft *draft);
void draft_read_times(struct draft *draft);
/* Keeps the expiry time. The bytes must stay valid until draft_commit or draft_resize. */
void draft_set(struct draft *draft, struct slice value);
void draft_delete(struct draft *draft);
void draft_expire(struct draft *draft, uint64_t expires_ms); /* 0: never */
/* Moves the value to the draft's own memory, and pads it with zeros to `size`, which must not be
 * less than it has. Creates an absent key. Returns the bytes, or NULL if there is no memory. */
char *draft_resize(struct draft *draft, size_t size);
#endif
