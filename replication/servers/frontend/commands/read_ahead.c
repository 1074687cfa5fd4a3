/* read_ahead.c - see read_ahead.h. */
#include "replication/servers/frontend/commands/read_ahead.h"

#include <string.h>

enum { AGE_MS_MAX = 100, REPLIES_BYTES_MAX = 256 * 1024 };
/* An idle client keeps its replies, so they may take only a small part of the memory. */
enum { UNUSED_BYTES_MIN = SHARED_BYTES / 8 * 7 };

/* Precedes each reply. */
struct header {
    struct page_name name;
    size_t size;
};

void read_ahead_add(struct buffer *replies, struct page_name name, const struct buffer *reply) {
    const struct header header = {name, buffer_size(reply)};
    if (buffer_size(replies) + sizeof(header) + header.size <= REPLIES_BYTES_MAX &&
        buffers_unused() >= UNUSED_BYTES_MIN) {
        buffer_append(replies, &header, sizeof(header));
        buffer_append(replies, buffer_bytes(reply), header.size);
    }
}

void read_ahead_keep(struct session *session, struct buffer *replies) {
    if (session->read_ahead.pages > 1) { /* no other command has followed */
        buffer_free(&session->read_ahead.replies);
        session->read_ahead.replies = *replies;
        *replies = (struct buffer){0};
    }
}

static bool is_recent(const struct session *session) {
    return session->clients->now_ms < session->read_ahead.began_ms + AGE_MS_MAX;
}

bool read_ahead_reply(struct session *session, struct page_name name) {
    struct buffer *replies = &session->read_ahead.replies;
    struct header header;
    if (buffer_size(replies) == 0) {
        return false;
    }
    memcpy(&header, buffer_bytes(replies), sizeof(header));
    if (header.name.hash != name.hash || header.name.options != name.options ||
        !is_recent(session)) {
        read_ahead_end(session);
        return false;
    }
    buffer_append(replies_now(&session->replies), buffer_bytes(replies) + sizeof(header),
                  header.size);
    buffer_take(replies, sizeof(header) + header.size);
    return true;
}

uint32_t read_ahead_begin(struct session *session, uint32_t pages_max) {
    struct read_ahead *ahead = &session->read_ahead;
    const uint32_t pages = ahead->pages != 0 && is_recent(session) ? 2 * ahead->pages : 1;
    buffer_free(&ahead->replies);
    ahead->pages = pages < pages_max ? pages : pages_max;
    ahead->began_ms = session->clients->now_ms;
    return ahead->pages;
}
