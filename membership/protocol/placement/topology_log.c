/* topology_log.c - see topology_log.h. */
#include "membership/protocol/placement/topology_log.h"
#include "base/hash.h"
#include "henge/topology_store.h"
#include "membership/wire/byte_delta.h"

enum { DELTA_HEADER_BYTES = 4 + 8 + 8 + 8 + 4 };

struct delta {
    const uint8_t *bytes; /* including the header */
    size_t size;
    uint64_t base_hash;
    uint64_t epoch, hash;
    uint32_t record_size;
};

size_t topology_record_bytes_max(const struct node_state *state) {
    const size_t configured = state->settings.ring_bytes_max;
    return configured != 0 && configured < HENGE_TOPOLOGY_RECORD_BYTES_MAX
               ? configured
               : HENGE_TOPOLOGY_RECORD_BYTES_MAX;
}

/* Returns false at the end of the input, or if the delta is truncated. */
static bool delta_get(struct bytes_reader *reader, struct delta *delta_out) {
    delta_out->bytes = reader->at;
    const size_t instructions_size = bytes_get_u32(reader);
    delta_out->size = DELTA_HEADER_BYTES + instructions_size;
    delta_out->base_hash = bytes_get_u64(reader);
    delta_out->epoch = bytes_get_u64(reader);
    delta_out->hash = bytes_get_u64(reader);
    delta_out->record_size = bytes_get_u32(reader);
    (void)bytes_get(reader, instructions_size);
    return !reader->failed;
}

static void drop_oldest(struct topology_log *log) {
    topology_blob_release(log->deltas[0]);
    log->count--;
    for (uint32_t i = 0; i < log->count; i++) {
        log->deltas[i] = log->deltas[i + 1];
    }
}

/* Takes over the reference. NULL is a gap, which makes the older deltas useless. */
static void append(struct topology_log *log, struct topology_blob *delta) {
    while (log->count > (delta != NULL ? TOPOLOGY_DELTAS_MAX - 1U : 0U)) {
        drop_oldest(log);
    }
    if (delta != NULL) {
        log->deltas[log->count++] = delta;
    }
    while (log->count > 0 && topology_log_bytes(log, 0) > log->record->size) {
        drop_oldest(log);
    }
}

void topology_log_deinit(struct topology_log *log) {
    append(log, NULL);
    topology_blob_release(log->record);
}

/* Takes over the reference. */
static enum henge_status replace(struct topology_log *log, const struct node_state *state,
                                 struct topology_blob *record) {
    const struct membership_observer *observer = &state->observer;
    const enum henge_status status =
        observer->on_topology != NULL ? observer->on_topology(observer->context, record) : HENGE_OK;
    if (status != HENGE_OK) {
        topology_blob_release(record);
        return status;
    }
    topology_blob_release(log->record);
    log->record = record;
    return HENGE_OK;
}

/* Returns NULL if the delta would be larger than the record, or if out of memory. */
static struct topology_blob *delta_create(const struct node_state *state,
                                          const struct topology_blob *base,
                                          const struct topology_blob *record) {
    uint8_t *bytes = memory_alloc(state->memory, record->size, HENGE_MEMORY_RING);
    if (bytes == NULL) {
        return NULL;
    }
    struct bytes_writer writer = bytes_writer_of(bytes, record->size), size_at = writer;
    bytes_put_u32(&writer, 0);
    bytes_put_u64(&writer, base->id.hash);
    bytes_put_u64(&writer, record->id.epoch);
    bytes_put_u64(&writer, record->id.hash);
    bytes_put_u32(&writer, (uint32_t)record->size);
    byte_delta_encode(state->memory, base->bytes, base->size, record->bytes, record->size, &writer);
    struct topology_blob *delta = NULL;
    if (!writer.failed) {
        const size_t size = bytes_written(&writer);
        bytes_put_u32(&size_at, (uint32_t)(size - DELTA_HEADER_BYTES));
        delta = topology_blob_get(state->record_pool, record->id.cluster_id, record->id.epoch,
                                  bytes, size);
    }
    memory_release(state->memory, bytes, record->size, HENGE_MEMORY_RING);
    return delta;
}

enum henge_status topology_log_adopt(struct topology_log *log, const struct node_state *state,
                                     const struct topology_id *id, const void *bytes, size_t size) {
    struct topology_blob *record =
        topology_blob_get(state->record_pool, id->cluster_id, id->epoch, bytes, size);
    if (record == NULL) {
        return HENGE_NO_MEMORY;
    }
    struct topology_blob *delta =
        log->record != NULL ? delta_create(state, log->record, record) : NULL;
    const enum henge_status status = replace(log, state, record);
    if (status == HENGE_OK) {
        append(log, delta);
    } else {
        topology_blob_release(delta);
    }
    return status;
}

/* Replaces *record, whose reference the caller holds, with the result of the delta. */
static enum henge_status advance(const struct node_state *state, const struct delta *delta,
                                 struct topology_blob **record) {
    struct topology_blob *base = *record;
    const struct topology_id id = {base->id.cluster_id, delta->epoch, delta->hash};
    if (delta->base_hash != base->id.hash || delta->epoch <= base->id.epoch ||
        delta->record_size == 0 || delta->record_size > topology_record_bytes_max(state)) {
        return HENGE_NOT_FOUND;
    }
    /* Another node of this process may have applied it already. */
    struct topology_blob *result = topology_blob_find(state->record_pool, &id);
    if (result == NULL) {
        result = topology_blob_create(state->record_pool, &id, delta->record_size);
        if (result == NULL) {
            return HENGE_NO_MEMORY;
        }
        const struct bytes_reader instructions =
            bytes_reader_of(delta->bytes + DELTA_HEADER_BYTES, delta->size - DELTA_HEADER_BYTES);
        if (!byte_delta_apply(instructions, base->bytes, base->size, result->bytes, result->size) ||
            hash64(result->bytes, result->size) != id.hash) {
            topology_blob_release(result);
            return HENGE_NOT_FOUND;
        }
    }
    topology_blob_release(base);
    *record = result;
    return HENGE_OK;
}

enum henge_status topology_log_apply(struct topology_log *log, const struct node_state *state,
                                     const struct topology_id *id, const uint8_t *deltas,
                                     size_t size) {
    if (log->record == NULL) {
        return HENGE_NOT_FOUND;
    }
    const uint64_t held_epoch = log->record->id.epoch;
    struct topology_blob *record = topology_blob_retain(log->record);
    struct bytes_reader reader = bytes_reader_of(deltas, size);
    struct delta delta;
    enum henge_status status = HENGE_OK;
    uint32_t applied = 0;
    /* This node may have advanced since it asked, so the first deltas may be obsolete. */
    while (status == HENGE_OK && delta_get(&reader, &delta)) {
        if (delta.epoch > held_epoch) {
            status = ++applied <= TOPOLOGY_DELTAS_MAX ? advance(state, &delta, &record)
                                                      : HENGE_NOT_FOUND;
        }
    }
    if (status != HENGE_OK || !topology_id_is_equal(&record->id, id)) {
        topology_blob_release(record);
        return status != HENGE_OK ? status : HENGE_NOT_FOUND;
    }
    status = replace(log, state, record);
    reader = bytes_reader_of(deltas, size);
    while (status == HENGE_OK && delta_get(&reader, &delta)) {
        if (delta.epoch > held_epoch) {
            append(log, topology_blob_get(state->record_pool, id->cluster_id, delta.epoch,
                                          delta.bytes, delta.size));
        }
    }
    return status;
}

uint32_t topology_log_find(const struct topology_log *log, uint64_t base_hash) {
    for (uint32_t i = 0; i < log->count; i++) {
        struct bytes_reader reader = bytes_reader_of(log->deltas[i]->bytes, log->deltas[i]->size);
        struct delta delta;
        if (delta_get(&reader, &delta) && delta.base_hash == base_hash) {
            return i;
        }
    }
    return log->count;
}

size_t topology_log_bytes(const struct topology_log *log, uint32_t first) {
    size_t size = 0;
    for (uint32_t i = first; i < log->count; i++) {
        size += log->deltas[i]->size;
    }
    return size;
}

void topology_log_put(const struct topology_log *log, uint32_t first, struct bytes_writer *writer) {
    for (uint32_t i = first; i < log->count; i++) {
        bytes_put(writer, log->deltas[i]->bytes, log->deltas[i]->size);
    }
}
