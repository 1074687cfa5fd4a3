/* membership/wire/wire.c - see wire.h. */
#include "membership/wire/wire.h"
#include "base/assert.h"
#include "base/hash.h"
#include "henge/members.h"
#include <string.h>

enum {
    PULL_HAS_SUMS = 1,
    PULL_IS_FOR_OFFER = 2,
    HELD_KIND_MASK = 3,
    HELD_HAS_CHOICES = 4,     /* in the same byte as the kind */
    REPLY_HAS_JOIN_BURST = 8, /* likewise */
    REPLY_IS_MINORITY = 64,
    UPDATE_STATUS_MASK = 3,
    UPDATE_HAS_RECORD = 4,
    UPDATE_IS_EVICTED = 8,
    UPDATE_HAS_PROOF = 16,
    UPDATE_HAS_AGE = 32,
    UPDATE_HAS_NOTICE = 64,
    UPDATE_HAS_NOTICE_FLAGS = 128,
    NOTICE_WAS_KEPT = 1,
    NOTICE_STATES_MAJORITY = 2,
    NOTICE_HAD_MAJORITY = 4,
    NOTICE_WAS_REMOVED = 8,
    DEATH_IS_REMOVED = 1,
    AGE_BYTES = 4,
    NOTICE_BYTES = 1 + 2 + 4 + 4,
    NOTICE_FLAGS_BYTES = 2 + 1,
    UPDATE_LENGTH_BYTES = 2,
    UPDATE_FIXED_BYTES = 1 + 4 + 1,
    UPDATE_BYTES_MAX =
        UPDATE_LENGTH_BYTES + UPDATE_FIXED_BYTES + 2 + RECORD_ENCODED_BYTES_MAX + 8 * REPORTERS_MAX
};
static_assert(RECORD_PROOF_BYTES <= 8 * REPORTERS_MAX, "no update has both");
static_assert(AGE_BYTES + NOTICE_BYTES + NOTICE_FLAGS_BYTES <= 8 * REPORTERS_MAX,
              "no update has both");
static_assert(MESSAGE_HEADER_BYTES + WIRE_RECORDS_BYTES + UPDATE_BYTES_MAX <= MESSAGE_BYTES_MAX,
              "the largest record with its suspicion must fit into one message");
static_assert(MESSAGE_HEADER_BYTES + WIRE_RECORDS_BYTES + UPDATE_BYTES_MAX <=
                  RECORD_MESSAGE_BYTES + RECORD_ENCODED_BYTES_MAX,
              "RECORD_MESSAGE_BYTES covers the overhead of a record");
static_assert(MESSAGE_HEADER_BYTES + WIRE_JOIN_REPLY_BYTES + UPDATE_LENGTH_BYTES +
                      UPDATE_FIXED_BYTES + 2 <=
                  RECORD_MESSAGE_BYTES,
              "RECORD_MESSAGE_BYTES covers the overhead of a join reply");

static bool may_have_death_flags(const struct update *update) {
    return update->liveness.status == HENGE_DEAD && update->notice.kind == NOTICE_NONE;
}

static bool has_death_flags(const struct update *update) {
    return may_have_death_flags(update) && update->liveness.is_removed;
}

size_t wire_update_bytes(const struct update *update) {
    size_t subject = update->encoded != NULL ? 2 + (size_t)update->encoded_bytes : 16;
    size_t proof = update->proof.kind == PROOF_OWNER     ? RECORD_PROOF_BYTES
                   : update->proof.kind == PROOF_EVICTED ? sizeof(update->proof.evictor)
                                                         : 0;
    return UPDATE_LENGTH_BYTES + UPDATE_FIXED_BYTES + subject +
           8 * (size_t)update->reporters_count + proof + (update->has_age ? AGE_BYTES : 0) +
           (update->notice.kind != NOTICE_NONE ? NOTICE_BYTES + NOTICE_FLAGS_BYTES : 0) +
           has_death_flags(update);
}

static void put_age_and_notice(struct bytes_writer *writer, const struct update *update) {
    if (update->has_age) {
        bytes_put_u32(writer, update->age_ms);
    }
    if (update->notice.kind != NOTICE_NONE) {
        bytes_put_u8(writer, update->notice.kind);
        bytes_put_u16(writer, 0);
        bytes_put_u32(writer, update->notice.id);
        bytes_put_u32(writer, update->notice.ago_ms);
        bytes_put_u16(writer, 0);
        bytes_put_u8(writer, (uint8_t)((update->notice.was_kept ? NOTICE_WAS_KEPT : 0) |
                                       NOTICE_STATES_MAJORITY |
                                       (update->notice.had_majority ? NOTICE_HAD_MAJORITY : 0) |
                                       (update->notice.was_removed ? NOTICE_WAS_REMOVED : 0)));
    }
}

void wire_update_put(struct bytes_writer *writer, const struct update *update) {
    ASSERT(update->reporters_count <= REPORTERS_MAX);
    bytes_put_u16(writer, (uint16_t)(wire_update_bytes(update) - UPDATE_LENGTH_BYTES));
    uint8_t kind = update->liveness.status;
    kind |= update->has_age ? UPDATE_HAS_AGE : 0;
    kind |= update->notice.kind != NOTICE_NONE ? UPDATE_HAS_NOTICE | UPDATE_HAS_NOTICE_FLAGS : 0;
    if (update->proof.kind == PROOF_OWNER) {
        kind |= UPDATE_HAS_PROOF;
    } else if (update->proof.kind == PROOF_EVICTED) {
        kind |= UPDATE_IS_EVICTED;
    }
    if (update->encoded != NULL) {
        bytes_put_u8(writer, kind | UPDATE_HAS_RECORD);
        bytes_put_u16(writer, update->encoded_bytes);
        bytes_put(writer, update->encoded, update->encoded_bytes);
    } else {
        bytes_put_u8(writer, kind);
        bytes_put_u64(writer, update->name_hash);
        bytes_put_u64(writer, update->liveness.generation);
    }
    bytes_put_u32(writer, update->liveness.version);
    bytes_put_u8(writer, update->reporters_count);
    for (size_t i = 0; i < update->reporters_count; i++) {
        bytes_put_u64(writer, update->reporters[i]);
    }
    if (update->proof.kind == PROOF_OWNER) {
        bytes_put(writer, update->proof.bytes, RECORD_PROOF_BYTES);
    } else if (update->proof.kind == PROOF_EVICTED) {
        bytes_put_u64(writer, update->proof.evictor);
    }
    put_age_and_notice(writer, update);
    if (has_death_flags(update)) {
        bytes_put_u8(writer, DEATH_IS_REMOVED);
    }
}

/* Decodes the fields only if the record is not in the store. */
static void get_record(struct bytes_reader *item, struct record_pool *pool, struct update *update,
                       struct record_fields *fields) {
    update->encoded_bytes = bytes_get_u16(item);
    update->encoded = bytes_get(item, update->encoded_bytes);
    if (update->encoded == NULL) {
        item->failed = true;
        return;
    }
    if (pool != NULL) {
        update->known = record_pool_find(pool, update->encoded, update->encoded_bytes);
    }
    if (update->known != NULL) {
        update->name_hash = update->known->name_hash;
        update->liveness.generation = update->known->generation;
        return;
    }
    struct bytes_reader record = bytes_reader_of(update->encoded, update->encoded_bytes);
    if (!record_decode(&record, fields) || bytes_left(&record) != 0) {
        item->failed = true;
        return;
    }
    update->name_hash = hash64(fields->name, fields->name_bytes);
    update->liveness.generation = fields->generation;
}

static void get_reporters(struct bytes_reader *item, struct update *update) {
    uint8_t count = bytes_get_u8(item);
    if (count > REPORTERS_MAX || (count > 0 && update->liveness.status != HENGE_SUSPECT)) {
        item->failed = true;
        return;
    }
    update->reporters_count = count;
    for (size_t i = 0; i < count; i++) {
        update->reporters[i] = bytes_get_u64(item);
    }
}

static void get_proof(struct bytes_reader *item, uint8_t kind, struct update *update) {
    if ((kind & (UPDATE_IS_EVICTED | UPDATE_HAS_PROOF)) == 0) {
        return;
    }
    if (update->liveness.status != HENGE_LEFT) {
        item->failed = true;
        return;
    }
    update->proof.kind = (kind & UPDATE_IS_EVICTED) != 0 ? PROOF_EVICTED : PROOF_OWNER;
    if ((kind & UPDATE_HAS_PROOF) == 0) {
        const bool has_evictor = bytes_left(item) >= sizeof(update->proof.evictor);
        update->proof.evictor = has_evictor ? bytes_get_u64(item) : 0;
        return;
    }
    const uint8_t *secret = bytes_get(item, RECORD_PROOF_BYTES);
    if (secret != NULL) {
        memcpy(update->proof.bytes, secret, RECORD_PROOF_BYTES);
    }
}

/* A bit without its field is not malformed. */
static void get_age_and_notice(struct bytes_reader *item, uint8_t kind, struct update *update) {
    if ((kind & UPDATE_HAS_AGE) != 0 && bytes_left(item) >= AGE_BYTES) {
        update->has_age = true;
        update->age_ms = bytes_get_u32(item);
    }
    if ((kind & UPDATE_HAS_NOTICE) != 0 && bytes_left(item) >= NOTICE_BYTES) {
        update->notice.kind = bytes_get_u8(item);
        (void)bytes_get_u16(item);
        update->notice.id = bytes_get_u32(item);
        update->notice.ago_ms = bytes_get_u32(item);
        uint8_t flags = 0;
        if ((kind & UPDATE_HAS_NOTICE_FLAGS) != 0 && bytes_left(item) >= NOTICE_FLAGS_BYTES) {
            (void)bytes_get_u16(item);
            flags = bytes_get_u8(item);
        }
        update->notice.was_kept = (flags & NOTICE_WAS_KEPT) != 0;
        update->notice.had_majority = (flags & NOTICE_HAD_MAJORITY) != 0;
        update->notice.was_removed = (flags & NOTICE_WAS_REMOVED) != 0;
    }
}

static bool get_update(struct bytes_reader *reader, struct record_pool *pool,
                       struct update *update_out, struct record_fields *fields_out) {
    *update_out = (struct update){.known = NULL};
    uint16_t bytes = bytes_get_u16(reader);
    const uint8_t *start = bytes_get(reader, bytes);
    if (start == NULL) {
        reader->failed = true;
        return false;
    }
    struct bytes_reader item = bytes_reader_of(start, bytes);
    uint8_t kind = bytes_get_u8(&item);
    update_out->liveness.status = kind & UPDATE_STATUS_MASK;
    if ((kind & UPDATE_HAS_RECORD) != 0) {
        get_record(&item, pool, update_out, fields_out);
    } else {
        update_out->name_hash = bytes_get_u64(&item);
        update_out->liveness.generation = bytes_get_u64(&item);
    }
    update_out->liveness.version = bytes_get_u32(&item);
    get_reporters(&item, update_out);
    get_proof(&item, kind, update_out);
    get_age_and_notice(&item, kind, update_out);
    if (may_have_death_flags(update_out) && bytes_left(&item) > 0) {
        update_out->liveness.is_removed = (bytes_get_u8(&item) & DEATH_IS_REMOVED) != 0;
    }
    /* Generation 0 means "unknown" elsewhere, so no incarnation has it. */
    if (item.failed || update_out->liveness.generation == 0 ||
        update_out->liveness.version > VERSION_MAX) {
        reader->failed = true;
    }
    return !reader->failed;
}

bool wire_update_check(struct bytes_reader *reader, struct record_pool *pool,
                       struct update *update_out) {
    struct record_fields fields;
    return get_update(reader, pool, update_out, &fields);
}

bool wire_update_get(struct bytes_reader *reader, struct record_pool *pool,
                     struct update *update_out, struct record_fields *fields_out) {
    if (!get_update(reader, pool, update_out, fields_out)) {
        return false;
    }
    if (update_out->known != NULL) {
        record_fields_of(update_out->known, fields_out);
    }
    return true;
}

void wire_join_put(struct bytes_writer *writer, const struct wire_join *join) {
    bytes_put_u64(writer, join->ring_parameters);
    bytes_put_u32(writer, join->request_id);
}

bool wire_join_get(struct bytes_reader *reader, struct wire_join *join_out) {
    join_out->ring_parameters = bytes_get_u64(reader);
    join_out->request_id = bytes_get_u32(reader);
    return !reader->failed;
}

static void put_liveness(struct bytes_writer *writer, const struct liveness *liveness) {
    bytes_put_u64(writer, liveness->generation);
    bytes_put_u32(writer, liveness->version);
    bytes_put_u8(writer, liveness->status);
}

static void get_liveness(struct bytes_reader *reader, struct liveness *liveness) {
    *liveness = (struct liveness){.generation = bytes_get_u64(reader)};
    liveness->version = bytes_get_u32(reader);
    liveness->status = bytes_get_u8(reader);
    if (liveness->status > HENGE_LEFT) {
        reader->failed = true;
    }
}

void wire_address_put(struct bytes_writer *writer, const struct henge_address *address) {
    bytes_put_u8(writer, address->family);
    bytes_put(writer, address->bytes, sizeof(address->bytes));
    bytes_put_u16(writer, address->port);
}

void wire_address_get(struct bytes_reader *reader, struct henge_address *address) {
    *address = (struct henge_address){.family = bytes_get_u8(reader)};
    const uint8_t *bytes = bytes_get(reader, sizeof(address->bytes));
    if (bytes != NULL) {
        memcpy(address->bytes, bytes, sizeof(address->bytes));
    }
    address->port = bytes_get_u16(reader);
    if (address->family != 0 && address->family != 4 && address->family != 6) {
        reader->failed = true;
    }
}

enum { REPLY_FATE_SHIFT = 4, REPLY_FATE_MASK = 3 };

void wire_join_reply_put(struct bytes_writer *writer, const struct wire_join_reply *reply) {
    bytes_put_u8(writer, reply->result);
    bytes_put_u8(writer, (uint8_t)(reply->held_kind | (reply->has_tokens ? HELD_HAS_CHOICES : 0) |
                                   (reply->has_join_burst ? REPLY_HAS_JOIN_BURST : 0) |
                                   (reply->is_minority ? REPLY_IS_MINORITY : 0) |
                                   reply->predecessor << REPLY_FATE_SHIFT));
    bytes_put_u8(writer, reply->is_complete);
    bytes_put_u32(writer, reply->request_id);
    put_liveness(writer, &reply->held);
    wire_address_put(writer, &reply->held_address);
    bytes_put_u32(writer, reply->members_total);
    bytes_put_u16(writer, reply->count);
    if (reply->has_tokens) {
        bytes_put_u8(writer, reply->choices_bytes);
        bytes_put(writer, reply->choices, reply->choices_bytes);
    }
}

static void get_held_tokens(struct bytes_reader *reader, struct wire_join_reply *reply) {
    reply->choices_bytes = bytes_get_u8(reader);
    const uint8_t *choices = bytes_get(reader, reply->choices_bytes);
    if (choices == NULL || reply->choices_bytes > sizeof(reply->choices)) {
        reader->failed = true;
    } else {
        memcpy(reply->choices, choices, reply->choices_bytes);
    }
}

bool wire_join_reply_get(struct bytes_reader *reader, struct wire_join_reply *reply_out) {
    reply_out->result = bytes_get_u8(reader);
    uint8_t held = bytes_get_u8(reader);
    reply_out->held_kind = held & HELD_KIND_MASK;
    reply_out->has_tokens = (held & HELD_HAS_CHOICES) != 0;
    reply_out->has_join_burst = (held & REPLY_HAS_JOIN_BURST) != 0;
    reply_out->is_minority = (held & REPLY_IS_MINORITY) != 0;
    reply_out->predecessor = held >> REPLY_FATE_SHIFT & REPLY_FATE_MASK;
    reply_out->is_complete = bytes_get_u8(reader);
    reply_out->request_id = bytes_get_u32(reader);
    get_liveness(reader, &reply_out->held);
    wire_address_get(reader, &reply_out->held_address);
    reply_out->members_total = bytes_get_u32(reader);
    reply_out->count = bytes_get_u16(reader);
    reply_out->choices_bytes = 0;
    if (reply_out->has_tokens) {
        get_held_tokens(reader, reply_out);
    }
    return !reader->failed;
}

void wire_sync_put(struct bytes_writer *writer, const struct wire_sync *sync) {
    bytes_put_u8(writer, sync->flags);
    bytes_put_u64(writer, sync->ring_parameters);
    bytes_put_u64(writer, sync->fingerprint);
    for (size_t i = 0; i < SYNC_BUCKETS; i++) {
        bytes_put_u32(writer, sync->sums[i]);
    }
}

bool wire_sync_get(struct bytes_reader *reader, struct wire_sync *sync_out) {
    sync_out->flags = bytes_get_u8(reader);
    sync_out->ring_parameters = bytes_get_u64(reader);
    sync_out->fingerprint = bytes_get_u64(reader);
    for (size_t i = 0; i < SYNC_BUCKETS; i++) {
        sync_out->sums[i] = bytes_get_u32(reader);
    }
    return !reader->failed;
}

void wire_pull_put(struct bytes_writer *writer, const struct wire_pull *pull) {
    bytes_put_u32(writer, pull->request_id);
    bytes_put_u64(writer, pull->buckets);
    bytes_put_u8(writer, (uint8_t)((pull->has_sums ? PULL_HAS_SUMS : 0) |
                                   (pull->is_for_offer ? PULL_IS_FOR_OFFER : 0)));
    for (uint32_t i = 0; pull->has_sums && i < SYNC_BUCKETS; i++) {
        if ((pull->buckets >> i & 1) != 0) {
            bytes_put(writer, pull->sums.of_bucket[i], SUB_BUCKETS);
        }
    }
}

size_t wire_pull_bytes(const struct wire_pull *pull) {
    size_t count = (size_t)__builtin_popcountll(pull->buckets);
    return WIRE_PULL_BYTES + (pull->has_sums ? count * SUB_BUCKETS : 0);
}

bool wire_pull_get(struct bytes_reader *reader, struct wire_pull *pull_out) {
    pull_out->request_id = bytes_get_u32(reader);
    pull_out->buckets = bytes_get_u64(reader);
    const uint8_t flags = bytes_get_u8(reader);
    pull_out->has_sums = (flags & PULL_HAS_SUMS) != 0;
    pull_out->is_for_offer = (flags & PULL_IS_FOR_OFFER) != 0;
    for (uint32_t i = 0; pull_out->has_sums && i < SYNC_BUCKETS; i++) {
        bool is_asked = (pull_out->buckets >> i & 1) != 0;
        const uint8_t *sums = is_asked ? bytes_get(reader, SUB_BUCKETS) : NULL;
        if (sums != NULL) {
            memcpy(pull_out->sums.of_bucket[i], sums, SUB_BUCKETS);
        }
    }
    return !reader->failed;
}

void wire_records_put(struct bytes_writer *writer, const struct wire_records *records) {
    bytes_put_u32(writer, records->request_id);
    bytes_put_u8(writer, records->flags);
    bytes_put_u16(writer, records->part);
    bytes_put_u16(writer, records->count);
}

bool wire_records_get(struct bytes_reader *reader, struct wire_records *records_out) {
    records_out->request_id = bytes_get_u32(reader);
    records_out->flags = bytes_get_u8(reader);
    records_out->part = bytes_get_u16(reader);
    records_out->count = bytes_get_u16(reader);
    return !reader->failed;
}

void wire_offer_put(struct bytes_writer *writer, const struct wire_offer *offer) {
    bytes_put_u64(writer, offer->ring_parameters);
    bytes_put_u32(writer, offer->members);
}

bool wire_offer_get(struct bytes_reader *reader, struct wire_offer *offer_out) {
    offer_out->ring_parameters = bytes_get_u64(reader);
    offer_out->members = bytes_get_u32(reader);
    reader->failed |= offer_out->members > UINT16_MAX; /* no table holds more */
    return !reader->failed;
}

static void put_claim(struct bytes_writer *writer, const struct wire_claim *claim) {
    bytes_put_u8(writer, claim->flags);
    bytes_put_u64(writer, claim->seniority);
    bytes_put(writer, claim->boot_id, sizeof(claim->boot_id));
}

static void get_claim(struct bytes_reader *reader, struct wire_claim *claim) {
    claim->flags = bytes_get_u8(reader);
    claim->seniority = bytes_get_u64(reader);
    const uint8_t *boot_id = bytes_get(reader, sizeof(claim->boot_id));
    if (boot_id != NULL) {
        memcpy(claim->boot_id, boot_id, sizeof(claim->boot_id));
    }
}

void wire_identity_query_put(struct bytes_writer *writer, const struct wire_identity_query *query) {
    bytes_put_u64(writer, query->nonce);
    bytes_put_u64(writer, query->name_hash);
    put_claim(writer, &query->claim);
}

bool wire_identity_query_get(struct bytes_reader *reader, struct wire_identity_query *query_out) {
    query_out->nonce = bytes_get_u64(reader);
    query_out->name_hash = bytes_get_u64(reader);
    get_claim(reader, &query_out->claim);
    return !reader->failed;
}

void wire_identity_reply_put(struct bytes_writer *writer, const struct wire_identity_reply *reply) {
    bytes_put_u64(writer, reply->nonce);
    put_claim(writer, &reply->claim);
}

bool wire_identity_reply_get(struct bytes_reader *reader, struct wire_identity_reply *reply_out) {
    reply_out->nonce = bytes_get_u64(reader);
    get_claim(reader, &reply_out->claim);
    return !reader->failed;
}

void wire_broadcast_put(struct bytes_writer *writer, const struct wire_broadcast *broadcast) {
    bytes_put_u16(writer, (uint16_t)(WIRE_BROADCAST_BYTES - 2 + broadcast->payload_bytes));
    bytes_put_u64(writer, broadcast->origin);
    bytes_put_u64(writer, broadcast->generation);
    bytes_put_u64(writer, broadcast->sequence);
    bytes_put_u16(writer, broadcast->payload_bytes);
    bytes_put(writer, broadcast->payload, broadcast->payload_bytes);
}

bool wire_broadcast_get(struct bytes_reader *reader, struct wire_broadcast *broadcast_out) {
    const uint16_t bytes = bytes_get_u16(reader);
    const uint8_t *start = bytes_get(reader, bytes);
    if (start == NULL) {
        return false;
    }
    struct bytes_reader body = bytes_reader_of(start, bytes);
    broadcast_out->origin = bytes_get_u64(&body);
    broadcast_out->generation = bytes_get_u64(&body);
    broadcast_out->sequence = bytes_get_u64(&body);
    broadcast_out->payload_bytes = bytes_get_u16(&body);
    broadcast_out->payload = bytes_get(&body, broadcast_out->payload_bytes);
    reader->failed = body.failed || broadcast_out->sequence == 0 ||
                     broadcast_out->payload_bytes > BROADCAST_BYTES_MAX;
    return !reader->failed;
}

enum { STORE_IDS_ANSWERS_JOIN = 1, STORE_IDS_IS_COPY = 2, STORE_IDS_KNOWS_RECEIVER = 4 };

void wire_store_ids_put(struct bytes_writer *writer, const struct wire_store_ids *message) {
    bytes_put_u8(writer, (message->answers_join ? STORE_IDS_ANSWERS_JOIN : 0) |
                             (message->ids.is_copy ? STORE_IDS_IS_COPY : 0) |
                             (message->knows_receiver ? STORE_IDS_KNOWS_RECEIVER : 0));
    bytes_put_u32(writer, message->members);
    bytes_put_u8(writer, message->ids.count);
    (void)store_ids_put(writer, &message->ids);
}

bool wire_store_ids_get(struct bytes_reader *reader, struct wire_store_ids *message_out) {
    const uint8_t flags = bytes_get_u8(reader);
    message_out->members = bytes_get_u32(reader);
    store_ids_get(reader, bytes_get_u8(reader), &message_out->ids);
    message_out->ids.is_copy = (flags & STORE_IDS_IS_COPY) != 0;
    message_out->answers_join = (flags & STORE_IDS_ANSWERS_JOIN) != 0;
    message_out->knows_receiver = (flags & STORE_IDS_KNOWS_RECEIVER) != 0;
    return !reader->failed;
}

bool wire_store_ids_strip(struct bytes_reader *body, uint8_t stores, struct store_ids *ids_out) {
    const uint32_t count = stores - 1U;
    const size_t bytes = (size_t)count * STORE_ID_BYTES;
    if (bytes > bytes_left(body)) {
        return false;
    }
    body->end -= bytes;
    struct bytes_reader trailer = bytes_reader_of(body->end, bytes);
    store_ids_get(&trailer, count, ids_out);
    return true;
}
