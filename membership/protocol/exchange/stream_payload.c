/* stream_payload.c - see stream_payload.h. */
#include "membership/protocol/exchange/stream_payload.h"
#include "base/assert.h"
#include "membership/protocol/exchange/packed_snapshot.h"

void stream_payloads_init(struct stream_payloads *payloads, struct memory *memory,
                          struct record_pool *pool) {
    *payloads = (struct stream_payloads){
        .memory = memory, .record_pool = pool, .shared = NO_SLOT, .shared_until_ns = TIME_NEVER};
}

static void make_empty(struct stream_payloads *payloads, struct stream_payload *payload) {
    if (payload->is_packed) {
        packed_release(payload->bytes, payload->size, payloads->record_pool);
    }
    payload->is_packed = false;
    payload->size = 0;
}

static void free_stream_payload(struct stream_payloads *payloads, struct stream_payload *payload) {
    make_empty(payloads, payload);
    payloads->entries[payload->index] = NULL;
    memory_release(payloads->memory, payload, sizeof(*payload) + payload->capacity,
                   HENGE_MEMORY_MEMBER);
}

/* The caller has already closed all streams, so no payload is lent. */
void stream_payloads_deinit(struct stream_payloads *payloads) {
    for (uint32_t i = 0; i < STREAM_PAYLOADS_MAX; i++) {
        if (payloads->entries[i] != NULL) {
            free_stream_payload(payloads, payloads->entries[i]);
        }
    }
}

/* Returns NULL if out of memory. */
static struct stream_payload *create(struct stream_payloads *payloads, size_t bytes,
                                     uint32_t index) {
    struct stream_payload *payload =
        memory_alloc(payloads->memory, sizeof(*payload) + bytes, HENGE_MEMORY_MEMBER);
    if (payload != NULL) {
        *payload = (struct stream_payload){.capacity = bytes, .references = 1, .index = index};
    }
    return payload;
}

struct stream_payload *stream_payload_take(struct stream_payloads *payloads, size_t bytes) {
    uint32_t index = 0;
    while (index < STREAM_PAYLOADS_MAX && payloads->entries[index] != NULL) {
        index++;
    }
    if (index == STREAM_PAYLOADS_MAX) {
        return NULL;
    }
    return payloads->entries[index] = create(payloads, bytes, index);
}

/* The payload may move. Returns NULL if out of memory. */
static struct stream_payload *resize(struct stream_payloads *payloads,
                                     struct stream_payload *payload, size_t capacity) {
    struct stream_payload *moved =
        memory_resize(payloads->memory, payload, sizeof(*payload) + payload->capacity,
                      sizeof(*payload) + capacity, HENGE_MEMORY_MEMBER);
    if (moved != NULL) {
        moved->capacity = capacity;
        payloads->entries[moved->index] = moved;
    }
    return moved;
}

struct stream_payload *stream_payload_reserve(struct stream_payloads *payloads,
                                              struct stream_payload *payload, size_t bytes,
                                              size_t more) {
    const size_t needed = payload->size + bytes;
    if (needed <= payload->capacity) {
        return payload;
    }
    struct stream_payload *moved = resize(payloads, payload, needed + more);
    if (moved == NULL) {
        free_stream_payload(payloads, payload);
    }
    return moved;
}

struct stream_payload *stream_payload_fit(struct stream_payloads *payloads,
                                          struct stream_payload *payload) {
    struct stream_payload *moved = resize(payloads, payload, payload->size);
    return moved != NULL ? moved : payload;
}

struct stream_payload *stream_payload_unpack(struct stream_payloads *payloads,
                                             struct stream_payload *payload) {
    const uint32_t index = payload->index;
    struct stream_payload *unpacked =
        create(payloads, packed_stream_bytes(payload->bytes, payload->size), index);
    if (unpacked != NULL) {
        struct packed_reader reader = packed_reader_of(payload->bytes, payload->size);
        struct bytes_writer writer = bytes_writer_of(unpacked->bytes, unpacked->capacity);
        while (packed_next_bytes(&reader) > 0) {
            bytes_put_u16(&writer, (uint16_t)packed_next_bytes(&reader));
            packed_unpack(&reader, payloads->record_pool, &writer);
        }
        unpacked->size = bytes_written(&writer);
    }
    free_stream_payload(payloads, payload);
    return payloads->entries[index] = unpacked;
}

void stream_payloads_empty_shared(struct stream_payloads *payloads) {
    struct stream_payload *shared =
        payloads->shared != NO_SLOT ? payloads->entries[payloads->shared] : NULL;
    if (shared != NULL && shared->references == 1 && shared->size > 0) {
        make_empty(payloads, shared);
        (void)stream_payload_fit(payloads, shared);
    }
}

bool stream_payloads_available(const struct stream_payloads *payloads) {
    bool has_space = payloads->shared != NO_SLOT;
    for (uint32_t i = 0; i < STREAM_PAYLOADS_MAX; i++) {
        has_space |= payloads->entries[i] == NULL;
    }
    return has_space;
}

void stream_payload_release(struct stream_payloads *payloads, struct stream_payload *payload) {
    ASSERT(payload->references > 0);
    if (--payload->references == 0) {
        free_stream_payload(payloads, payload);
    }
}

uint64_t stream_payload_token(const struct stream_payload *payload) {
    return (uint64_t)payload->index + 1;
}

void stream_payload_done(struct stream_payloads *payloads, uint64_t token) {
    if (token == 0) {
        return;
    }
    ASSERT(token <= STREAM_PAYLOADS_MAX && payloads->entries[token - 1] != NULL);
    stream_payload_release(payloads, payloads->entries[token - 1]);
}

void stream_payload_share(struct stream_payloads *payloads, struct stream_payload *payload,
                          uint64_t now_ns) {
    stream_payloads_step(payloads, TIME_NEVER);
    payload->references++;
    payloads->shared = payload->index;
    payloads->shared_until_ns = now_ns + STREAM_PAYLOAD_SHARED_NS;
}

void stream_payloads_step(struct stream_payloads *payloads, uint64_t now_ns) {
    if (payloads->shared == NO_SLOT || now_ns < payloads->shared_until_ns) {
        return;
    }
    stream_payload_release(payloads, payloads->entries[payloads->shared]);
    payloads->shared = NO_SLOT;
    payloads->shared_until_ns = TIME_NEVER;
}

uint64_t stream_payloads_deadline(const struct stream_payloads *payloads) {
    return payloads->shared_until_ns;
}
