/* legacy.c - see legacy.h. tests/compat/kv_upgrade.py runs both releases.
 *
 * Kinds 0 to 2 belong to the gossip mode of servers/kv. A kv process that does not advertise
 * henge.replica predates the layer. It counts as one shard on service 0, understands kinds 3 to 6,
 * and copies ranges with 7 (LIST) and 8 (PULL), which have no digests. It can fetch only from
 * members that have one shard, and takes no part in repair. */
#include "services/replica/wire/legacy.h"
#include "henge/versions.h"
#include "services/topology/member/extensions.h"
#include <stdlib.h>

/* kv's forms of COMPARE and COPY. They have no digests and no lanes, and their bodies start with
 *
 *     u64 after, u64 until, u64 listed, u64 missed_since
 *
 * A LIST continues after `listed`, and a PULL is followed by keys. The answers are the same. */
enum { KV_LIST = 7, KV_PULL = 8 };

/* --- Members --- */

struct shard_offer shard_offer_of(const struct henge_member *member, bool shares_messenger) {
    const char *text = henge_member_metadata_get(member, REPLICA_METADATA_KEY);
    /* kv advertises nothing, and has one shard on service 0. Only an application that shares that
     * service can have such members. */
    if (text == NULL && shares_messenger) {
        return (struct shard_offer){.protocol = PROTOCOL_KV, .shards = 1};
    }
    struct henge_version version;
    const bool has_version = henge_member_version(member, &version) == HENGE_OK;
    const bool is_0_3 = has_version && (version.major > 0 || version.minor >= 3);
    const bool is_0_4 = has_version && (version.major > 0 || version.minor >= 4);
    char *end;
    const unsigned long shards = strtoul(text != NULL ? text : "", &end, 10);
    struct shard_offer offer = {.protocol = PROTOCOL_0_2, .detects_collections = is_0_4};
    if (is_0_3) {
        offer.protocol = *end == '+' ? PROTOCOL_HANDOFF : PROTOCOL_NO_REPLICA;
    }
    const unsigned long service = strtoul(end, &end, 10);
    offer.has_receipts = is_0_4 && strstr(end, REPLICA_HAS_RECEIPTS) != NULL;
    if (shards <= HENGE_SHARDS_MAX && service <= UINT16_MAX - HENGE_SHARDS_MAX) {
        offer.shards = (uint16_t)shards;
        offer.service = (uint16_t)service;
    }
    return offer;
}

bool protocol_has_request(enum shard_protocol protocol, enum request_kind kind) {
    switch (protocol) {
    case PROTOCOL_KV:
        return kind <= REQUEST_FORWARD;
    case PROTOCOL_0_2:
        return kind <= REQUEST_RELAYED;
    case PROTOCOL_NO_REPLICA:
        return kind <= REQUEST_FORWARD_EXTENDED;
    case PROTOCOL_HANDOFF:
        break;
    }
    return kind <= REQUEST_RECEIPT; /* but see struct shard_offer */
}

/* A current member also looks like such a kv until gossip has delivered its metadata, so the
 * requests that only current members send keep their flags. */
bool legacy_has_padding(enum shard_protocol sender, enum request_kind kind) {
    return sender == PROTOCOL_KV && protocol_has_request(PROTOCOL_KV, kind);
}

/* --- Copying a range --- */

bool legacy_encode(struct request *request, uint8_t prefix[LEGACY_PREFIX_BYTES]) {
    const bool wants_values = request->kind == REQUEST_COPY;
    if (!wants_values && request->kind != REQUEST_COMPARE) {
        return false;
    }
    struct bytes_reader reader = bytes_reader_of(request->body, request->body_bytes);
    struct bytes_writer writer = bytes_writer_of(prefix, LEGACY_PREFIX_BYTES);
    const struct page page = wire_get_page(&reader);
    bytes_put_u64(&writer, page.first - 1);
    bytes_put_u64(&writer, page.last);
    bytes_put_u64(&writer, page.first - 1);
    bytes_put_u64(&writer, request->missed_since);
    request->kind = (enum request_kind)(wants_values ? KV_PULL : KV_LIST);
    request->body = reader.at;
    request->body_bytes = wants_values ? bytes_left(&reader) : 0;
    return true;
}

/* A LIST becomes a COMPARE without segments, to which the source lists the whole page. */
bool legacy_decode(struct blocks *blocks, struct request *request, struct byte_buffer *body) {
    const uint32_t kind = request->kind;
    struct bytes_reader reader = bytes_reader_of(request->body, request->body_bytes);
    const uint64_t after = bytes_get_u64(&reader);
    const uint64_t until = bytes_get_u64(&reader);
    const uint64_t listed = bytes_get_u64(&reader);
    const uint64_t missed_since = bytes_get_u64(&reader);
    if ((kind != KV_LIST && kind != KV_PULL) || reader.failed) {
        return false;
    }
    const struct page page = {.first = (kind == KV_PULL ? after : listed) + 1,
                              .last = until,
                              .lane = LANE_ALL,
                              .bytes_max = WIRE_PAGE_ANSWER_BYTES_MAX};
    if (!wire_put_page(blocks, body, &page) ||
        !byte_buffer_append(blocks, body, reader.at, bytes_left(&reader))) {
        return false;
    }
    request->kind = kind == KV_PULL ? REQUEST_COPY : REQUEST_COMPARE;
    request->flags = 0; /* padding */
    request->body = body->bytes;
    request->body_bytes = body->size;
    request->missed_since = missed_since;
    request->is_unpaced = true; /* kv would give up waiting, and start the range over */
    return true;
}

/* --- Forwarded operations --- */

/* kv's commands SET NX and INCR followed DELETE, and are now the updates 0 and 1. */
_Static_assert(HENGE_OP_UPDATE == 4, "the kinds are part of the wire format: append new ones");

bool legacy_has_operation(enum henge_operation_kind kind) {
    return (uint32_t)kind <= HENGE_OP_UPDATE;
}

uint64_t legacy_operation_code(enum henge_operation_kind kind, uint32_t command) {
    return (uint64_t)kind + (kind == HENGE_OP_UPDATE ? command : 0);
}

void legacy_operation_decode(uint64_t code, struct henge_operation *operation_out) {
    const bool is_update = code >= HENGE_OP_UPDATE;
    operation_out->kind = is_update ? HENGE_OP_UPDATE : (enum henge_operation_kind)code;
    operation_out->command = is_update ? (uint32_t)(code - HENGE_OP_UPDATE) : 0;
}

/* The last three are kv's errors, which its update function now returns as codes. */
enum {
    RESULT_DONE = 0,
    RESULT_NOT_EXECUTED,
    RESULT_IN_DOUBT,
    RESULT_FULL,
    RESULT_FULL_IN_DOUBT,
    RESULT_CODE_1,
    RESULTS = RESULT_CODE_1 + 3
};

uint64_t legacy_result_code(const struct henge_result *result) {
    if (result->outcome == HENGE_DONE) {
        return result->code > 0 && result->code <= RESULTS - RESULT_CODE_1
                   ? RESULT_CODE_1 + result->code - 1
                   : RESULT_DONE;
    }
    if (result->status == HENGE_FULL) {
        return result->outcome == HENGE_IN_DOUBT ? RESULT_FULL_IN_DOUBT : RESULT_FULL;
    }
    return result->outcome == HENGE_IN_DOUBT ? RESULT_IN_DOUBT : RESULT_NOT_EXECUTED;
}

bool legacy_result_decode(uint64_t code, struct henge_result *result) {
    if (code == RESULT_DONE || code >= RESULT_CODE_1) {
        result->outcome = HENGE_DONE;
        result->status = HENGE_OK;
        result->code = code == RESULT_DONE ? result->code : (uint32_t)(code - RESULT_CODE_1 + 1);
        return code < RESULTS;
    }
    const bool is_in_doubt = code == RESULT_IN_DOUBT || code == RESULT_FULL_IN_DOUBT;
    const enum henge_status status = result->status != HENGE_OK ? result->status : HENGE_TIMEOUT;
    *result = (struct henge_result){.outcome = is_in_doubt ? HENGE_IN_DOUBT : HENGE_NOT_EXECUTED,
                                    .status = code >= RESULT_FULL ? HENGE_FULL : status};
    return true;
}
