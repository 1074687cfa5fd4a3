/* services/copier/wire.c - see wire.h. */
#include "services/copier/wire.h"
#include "base/bytes.h"

enum { PAGE_FORMAT = 1 };

static void cursor_put(struct bytes_writer *writer, const uint64_t cursor[HENGE_CURSOR_WORDS]) {
    for (size_t i = 0; i < HENGE_CURSOR_WORDS; i++) {
        bytes_put_u64(writer, cursor[i]);
    }
}

static void cursor_get(struct bytes_reader *reader, uint64_t cursor_out[HENGE_CURSOR_WORDS]) {
    for (size_t i = 0; i < HENGE_CURSOR_WORDS; i++) {
        cursor_out[i] = bytes_get_u64(reader);
    }
}

size_t page_request_encode(const struct page_request *request,
                           uint8_t out[PAGE_REQUEST_BYTES_MAX]) {
    struct bytes_writer writer = bytes_writer_of(out, PAGE_REQUEST_BYTES_MAX);
    bytes_put_u16(&writer, PAGE_FORMAT);
    bytes_put_u16(&writer, request->has_digest);
    bytes_put_u32(&writer, request->ranges_count);
    bytes_put_u64(&writer, request->store);
    bytes_put_u64(&writer, request->digest);
    cursor_put(&writer, request->cursor);
    for (uint32_t i = 0; i < request->ranges_count; i++) {
        bytes_put_u64(&writer, request->ranges[i].first);
        bytes_put_u64(&writer, request->ranges[i].last);
    }
    return bytes_written(&writer);
}

bool page_request_decode(const void *bytes, size_t size, struct page_request *request_out) {
    struct bytes_reader reader = bytes_reader_of(bytes, size);
    const uint16_t version = bytes_get_u16(&reader);
    request_out->has_digest = bytes_get_u16(&reader) != 0;
    request_out->ranges_count = bytes_get_u32(&reader);
    request_out->store = bytes_get_u64(&reader);
    request_out->digest = bytes_get_u64(&reader);
    cursor_get(&reader, request_out->cursor);
    const size_t count = request_out->ranges_count;
    bool is_valid = version == PAGE_FORMAT && count > 0 && count <= PAGE_RANGES_MAX &&
                    bytes_left(&reader) == 16 * count;
    for (size_t i = 0; is_valid && i < count; i++) {
        struct henge_hash_range *range = &request_out->ranges[i];
        range->first = bytes_get_u64(&reader);
        range->last = bytes_get_u64(&reader);
        is_valid = range->first <= range->last;
    }
    return is_valid;
}

void page_reply_encode(const struct page_reply *reply, uint8_t out[PAGE_REPLY_HEADER_BYTES]) {
    struct bytes_writer writer = bytes_writer_of(out, PAGE_REPLY_HEADER_BYTES);
    bytes_put_u32(&writer, reply->kind);
    bytes_put_u32(&writer, reply->is_finished);
    bytes_put_u32(&writer, reply->wait_ms);
    bytes_put_u32(&writer, reply->page_bytes);
    cursor_put(&writer, reply->cursor);
    bytes_put(&writer, reply->complete, sizeof(reply->complete));
}

bool page_reply_decode(const void *bytes, size_t size, struct page_reply *reply_out) {
    struct bytes_reader reader = bytes_reader_of(bytes, size);
    const uint32_t kind = bytes_get_u32(&reader);
    if (size < PAGE_REPLY_HEADER_BYTES || kind > PAGE_PAUSED) {
        return false;
    }
    reply_out->kind = (enum page_reply_kind)kind;
    reply_out->is_finished = bytes_get_u32(&reader) != 0;
    reply_out->wait_ms = bytes_get_u32(&reader);
    reply_out->page_bytes = bytes_get_u32(&reader);
    cursor_get(&reader, reply_out->cursor);
    for (size_t i = 0; i < sizeof(reply_out->complete); i++) {
        reply_out->complete[i] = bytes_get_u8(&reader);
    }
    return bytes_left(&reader) == (kind == PAGE_FOLLOWS ? reply_out->page_bytes : 0);
}
