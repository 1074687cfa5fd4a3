/* services/copier/wire.h - the request for a page, and its reply. No I/O.
 *
 * A request has all that the source needs, so the source keeps no state between pages. The layouts
 * are in docs/internals/protocol.md. */
#ifndef SERVICES_COPIER_WIRE_H
#define SERVICES_COPIER_WIRE_H

#include "henge/copier.h"

enum { PAGE_RANGES_MAX = 1024, PAGE_BYTES = 256 * 1024, PAGE_BYTES_MAX = 512 * 1024 * 1024 };

struct page_request {
    uint64_t store;
    bool has_digest;
    uint64_t digest; /* of the requester's own page at the cursor */
    uint64_t cursor[HENGE_CURSOR_WORDS];
    uint32_t ranges_count;
    struct henge_hash_range ranges[PAGE_RANGES_MAX]; /* in any order; they may overlap */
};

enum page_reply_kind : uint8_t {
    PAGE_FOLLOWS = 0,
    PAGE_IS_SAME, /* it has the requester's digest, and is omitted */
    PAGE_LIMITED, /* ask again after wait_ms */
    PAGE_PAUSED,  /* likewise, but an operator has paused the source */
};

struct page_reply {
    enum page_reply_kind kind;
    bool is_finished;
    uint32_t wait_ms;
    uint32_t page_bytes; /* also if it is omitted */
    uint64_t cursor[HENGE_CURSOR_WORDS];
    uint8_t complete[PAGE_RANGES_MAX / 8]; /* a bit for each of the request's ranges */
};

enum {
    PAGE_REQUEST_BYTES_MAX = 24 + 8 * HENGE_CURSOR_WORDS + 16 * PAGE_RANGES_MAX,
    PAGE_REPLY_HEADER_BYTES = 16 + 8 * HENGE_CURSOR_WORDS + PAGE_RANGES_MAX / 8
};

/* Returns the number of bytes. */
size_t page_request_encode(const struct page_request *request, uint8_t out[PAGE_REQUEST_BYTES_MAX]);
/* The page follows the header. */
void page_reply_encode(const struct page_reply *reply, uint8_t out[PAGE_REPLY_HEADER_BYTES]);

/* These return false if the message is malformed, or of a later version. */
bool page_request_decode(const void *bytes, size_t size, struct page_request *request_out);
bool page_reply_decode(const void *bytes, size_t size, struct page_reply *reply_out);

static inline bool page_is_complete(const struct page_reply *reply, uint32_t range) {
    return (reply->complete[range / 8] >> range % 8 & 1) != 0;
}

#endif
