/* stream_payload.h - message buffers that are lent to streams, as records of
 * [u16 bytes][message].
 *
 * Payloads are reference-counted, with one reference for each stream that is sending one and
 * another while it is the shared snapshot. A full snapshot is shared for STREAM_PAYLOAD_SHARED_NS,
 * so that many joiners use one buffer. */
#ifndef MEMBERSHIP_PROTOCOL_EXCHANGE_STREAM_PAYLOAD_H
#define MEMBERSHIP_PROTOCOL_EXCHANGE_STREAM_PAYLOAD_H

#include "base/memory.h"
#include "membership/rules/limits.h"
#include <stddef.h>
#include <stdint.h>

struct record_pool;

struct stream_payload {
    size_t size, capacity; /* bytes used and bytes allocated */
    uint32_t references;
    uint32_t index; /* of its entry in struct stream_payloads */
    bool is_packed; /* in the format of packed_snapshot.h, which retains members */
    uint8_t bytes[];
};

struct stream_payloads {
    struct memory *memory;
    struct record_pool *record_pool;
    struct stream_payload *entries[STREAM_PAYLOADS_MAX]; /* NULL if free */
    uint32_t shared; /* index of the shared snapshot, or NO_SLOT */
    uint64_t shared_until_ns;
};

void stream_payloads_init(struct stream_payloads *payloads, struct memory *memory,
                          struct record_pool *pool);
void stream_payloads_deinit(struct stream_payloads *payloads);
/* Returns a new payload of the given capacity with one reference, or NULL if all are in use or
 * allocation fails. */
struct stream_payload *stream_payload_take(struct stream_payloads *payloads, size_t bytes);
/* Reserves `bytes` more in an unshared payload, which may move. If it has to grow, it also reserves
 * the `more` bytes that will follow. If allocation fails, releases the payload and returns NULL. */
struct stream_payload *stream_payload_reserve(struct stream_payloads *payloads,
                                              struct stream_payload *payload, size_t bytes,
                                              size_t more);
/* Shrinks an unshared payload to fit its content. It may move. */
struct stream_payload *stream_payload_fit(struct stream_payloads *payloads,
                                          struct stream_payload *payload);
/* Replaces an unshared packed payload with its messages. If allocation fails, releases the payload
 * and returns NULL. */
struct stream_payload *stream_payload_unpack(struct stream_payloads *payloads,
                                             struct stream_payload *payload);
/* True if a snapshot could be sent now, because a payload is free or one is shared. */
bool stream_payloads_available(const struct stream_payloads *payloads);
void stream_payload_release(struct stream_payloads *payloads, struct stream_payload *payload);
/* A token identifies a payload in the outbox: its index + 1. Token 0 means "none". */
uint64_t stream_payload_token(const struct stream_payload *payload);
void stream_payload_done(struct stream_payloads *payloads, uint64_t token);
void stream_payload_share(struct stream_payloads *payloads, struct stream_payload *payload,
                          uint64_t now_ns);
/* Frees the content of the shared snapshot and sets its size to 0, unless a stream is sending
 * it. */
void stream_payloads_empty_shared(struct stream_payloads *payloads);
/* Releases the shared snapshot when it expires, or immediately if now_ns is TIME_NEVER. */
void stream_payloads_step(struct stream_payloads *payloads, uint64_t now_ns);
uint64_t stream_payloads_deadline(const struct stream_payloads *payloads);

#endif
