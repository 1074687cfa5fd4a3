/* upload.h - the bodies of requests, and the limits on their memory and time.
 *
 * A value is held in memory from its request's headers until its response. Each event loop has a
 * budget for that, which only its own thread uses. */
#ifndef EXAMPLES_QUORUM_UPLOAD_H
#define EXAMPLES_QUORUM_UPLOAD_H

#include "record.h"

#include <sys/queue.h>

/* The budgets of all loops together. The memory request in kubernetes.yaml allows for it. */
enum { UPLOAD_BYTES_MAX = 64 * 1024 * 1024 };

struct upload_budget {
    size_t used_bytes, max_bytes;
    TAILQ_HEAD(, upload) unfinished; /* those that hold memory, oldest first */
};

/* A zeroed upload is an empty body. */
struct upload {
    struct upload_budget *budget; /* NULL if the body is being discarded */
    struct buffer body;
    size_t missing_bytes;
    uint64_t deadline_ns;
    TAILQ_ENTRY(upload) link;
};

void upload_budget_init(struct upload_budget *budget, size_t max_bytes);

/* Expects a body of this size, which is discarded unless upload_reserve follows. */
void upload_begin(struct upload *upload, size_t size);

/* Allocates memory for the whole body. Returns false if the budget is exhausted. */
bool upload_reserve(struct upload *upload, struct upload_budget *budget);

/* Returns false if the part is too late, or exceeds the expected size. */
bool upload_append(struct upload *upload, struct slice part);

/* Frees the body, and returns its memory to the budget. */
void upload_release(struct upload *upload);

#endif
