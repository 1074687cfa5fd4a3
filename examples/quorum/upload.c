/* upload.c - see upload.h. */
#include "upload.h"

#include "rpc.h"

#include <stdlib.h>

/* This is for the whole body, because a client can evade an idle timeout by sending slowly. */
enum { UPLOAD_TIMEOUT_MS = 10000 };

/* Such values may exceed the budget, so that large ones cannot lock them out. The limit on
 * connections bounds their memory. */
enum { SMALL_VALUE_BYTES = 1024 };

void upload_budget_init(struct upload_budget *budget, size_t max_bytes) {
    *budget = (struct upload_budget){.max_bytes = max_bytes};
    TAILQ_INIT(&budget->unfinished);
}

void upload_begin(struct upload *upload, size_t size) {
    upload->missing_bytes = size;
    if (size > 0) {
        upload->deadline_ns = monotonic_ns() + UPLOAD_TIMEOUT_MS * NS_PER_MS;
    }
}

static bool is_late(const struct upload *upload) {
    return monotonic_ns() >= upload->deadline_ns;
}

/* A late upload can no longer succeed, so others may have its memory. */
static bool make_room(struct upload_budget *budget, size_t size) {
    while (budget->used_bytes + size > budget->max_bytes) {
        struct upload *oldest = TAILQ_FIRST(&budget->unfinished);
        if (oldest == NULL || !is_late(oldest)) {
            return false;
        }
        upload_release(oldest);
    }
    return true;
}

bool upload_reserve(struct upload *upload, struct upload_budget *budget) {
    const size_t size = upload->missing_bytes;
    if (size == 0) {
        return true;
    }
    if (!make_room(budget, size) && size > SMALL_VALUE_BYTES) {
        return false;
    }
    upload->budget = budget;
    upload->body = (struct buffer){.bytes = allocate(size), .capacity = size};
    budget->used_bytes += size;
    TAILQ_INSERT_TAIL(&budget->unfinished, upload, link);
    return true;
}

bool upload_append(struct upload *upload, struct slice part) {
    if (part.size > upload->missing_bytes || is_late(upload)) {
        return false;
    }
    upload->missing_bytes -= part.size;
    if (upload->budget != NULL) {
        buffer_append(&upload->body, part);
        if (upload->missing_bytes == 0) {
            TAILQ_REMOVE(&upload->budget->unfinished, upload, link);
        }
    }
    return true;
}

void upload_release(struct upload *upload) {
    if (upload->budget == NULL) {
        return;
    }
    if (upload->missing_bytes > 0) {
        TAILQ_REMOVE(&upload->budget->unfinished, upload, link);
    }
    upload->budget->used_bytes -= upload->body.capacity;
    upload->budget = NULL;
    free(upload->body.bytes);
    upload->body = (struct buffer){0};
}
