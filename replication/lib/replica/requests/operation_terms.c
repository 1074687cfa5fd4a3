/* replication/lib/replica/requests/operation_terms.c - see operation_terms.h. */
#include "replication/lib/replica/requests/operation_terms.h"

/* --- The wire format --- */

enum { TERM_IS_CONDITIONAL = 1, TERM_TRACKS_ABSENCE = 2, TERM_FLAGS_END = 4 };

void terms_write(const struct henge_terms *terms, uint8_t bytes_out[TERMS_BYTES]) {
    struct bytes_writer writer = bytes_writer_of(bytes_out, TERMS_BYTES);
    bytes_put_u64(&writer, (terms->is_conditional ? TERM_IS_CONDITIONAL : 0u) |
                               (terms->tracks_absence ? TERM_TRACKS_ABSENCE : 0u));
    bytes_put_u64(&writer, terms->if_version.high);
    bytes_put_u64(&writer, terms->if_version.low);
    bytes_put_u64(&writer, terms->ttl_ms);
    bytes_put_u64(&writer, terms->expires_ms);
}

void info_write(const struct henge_key_info *info, uint8_t bytes_out[INFO_BYTES]) {
    struct bytes_writer writer = bytes_writer_of(bytes_out, INFO_BYTES);
    bytes_put_u64(&writer, info->version.high);
    bytes_put_u64(&writer, info->version.low);
    bytes_put_u64(&writer, info->expires_ms);
    bytes_put_u64(&writer, info->now_ms);
}

static struct bytes_reader take_tail(struct henge_record *record, size_t bytes) {
    bytes = bytes < record->value_bytes ? bytes : record->value_bytes;
    record->value_bytes -= bytes;
    return bytes_reader_of((const uint8_t *)record->value + record->value_bytes, bytes);
}

bool terms_take(struct henge_record *record, struct henge_terms *terms_out) {
    struct bytes_reader reader = take_tail(record, TERMS_BYTES);
    const uint64_t flags = bytes_get_u64(&reader);
    terms_out->is_conditional = (flags & TERM_IS_CONDITIONAL) != 0;
    terms_out->tracks_absence = (flags & TERM_TRACKS_ABSENCE) != 0;
    terms_out->if_version.high = bytes_get_u64(&reader);
    terms_out->if_version.low = bytes_get_u64(&reader);
    terms_out->ttl_ms = bytes_get_u64(&reader);
    terms_out->expires_ms = bytes_get_u64(&reader);
    return !reader.failed && flags < TERM_FLAGS_END; /* a later release may have others */
}

bool info_take(struct henge_record *record, struct henge_key_info *info_out) {
    struct bytes_reader reader = take_tail(record, INFO_BYTES);
    info_out->version.high = bytes_get_u64(&reader);
    info_out->version.low = bytes_get_u64(&reader);
    info_out->expires_ms = bytes_get_u64(&reader);
    info_out->now_ms = bytes_get_u64(&reader);
    return !reader.failed;
}

/* --- Expiry --- */

static bool has_obstacle(const struct henge_view *view) {
    struct henge_member member;
    for (size_t i = 0; henge_members_at(view, i, &member) == HENGE_OK; i++) {
        if (member_expiry_stance(&member) == EXPIRY_UNSUPPORTED &&
            (member.status <= HENGE_SUSPECT ||
             member_may_return(topology_record_find(&view->topology->record, member.name)))) {
            return true;
        }
    }
    return false;
}

bool expiry_is_possible(struct henge_shard *shard) {
    struct expiry_support *expiry = &shard->expiry_support;
    if (expiry_is_enabled(shard) || MUTANT(EXPIRY_IGNORES_OLDER)) {
        return true;
    }
    if (expiry->view_number != shard->view->number) {
        expiry->view_number = shard->view->number;
        expiry->is_possible = !has_obstacle(shard->view);
    }
    return expiry->is_possible;
}

void expiry_request(struct henge_shard *shard) {
    struct henge_replica *replica = shard->replica;
    if (!atomic_exchange_explicit(&replica->wants_expiry, true, memory_order_relaxed)) {
        messenger_wake(replica->shards[0]->messenger);
    }
}
