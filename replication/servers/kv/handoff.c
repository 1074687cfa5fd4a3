/* handoff.c - fetches the records that this member owns, and repairs them periodically.
 *
 * henge reports when there are ranges to fetch (henge/transfers.h). The member then makes a pass
 * over all other members, comparing digests of the records it owns range by range and copying those
 * that it lacks. Once every member has replied, the fetch is complete: this member has every write
 * that was acknowledged before the pass. Later writes reach it directly, because it is an owner.
 *
 * The same pass runs periodically as anti-entropy, since a member can miss a write even when the
 * rings do not change. */
#include "replication/servers/kv/kv.h"

#include "replication/servers/frontend/support/log.h"

#include <string.h>

enum {
    BATCH_BYTES = 1024 * 1024, /* reply size limit, exceeded only to finish a bucket */
    RANGE_BYTES = 128 * 1024   /* approximate size of the records in one range */
};

/* The body of a COMPARE request. */
struct range {
    uint64_t from, until; /* buckets: from <= bucket < until */
    uint64_t digest;      /* of the records in this range that the sender owns and has */
};

/* --- Serving a peer --- */
/* A scan of the records in a range that one member owns. */
struct scan {
    const struct henge_view *view;
    size_t copies;
    uint32_t slot;
    uint64_t digest;
    struct buffer *reply;
    uint64_t bucket; /* of the last record appended, or the first one not covered after a stop */
    bool is_partial;
};

static void scan_range(struct cluster *cluster, const struct range *range, store_visitor visit,
                       struct scan *scan) {
    scan->copies = cluster->copies;
    if (range->from < range->until) {
        store_scan(&cluster->store, (range->from << STORE_SHIFT) - 1,
                   (range->until << STORE_SHIFT) - 1, visit, scan);
    }
}

static enum visit add_to_digest(void *context, uint64_t hash, const struct record *record) {
    struct scan *scan = context;
    const uint64_t version[] = {hash, record->time, record->writer};
    if (cluster_is_owner(scan->view, hash, scan->copies, scan->slot)) {
        scan->digest += henge_ring_hash(version, sizeof(version));
    }
    return KEEP;
}

static uint64_t digest_of(struct cluster *cluster, const struct henge_view *view, uint32_t slot,
                          const struct range *range) {
    struct scan scan = {.view = view, .slot = slot};
    scan_range(cluster, range, add_to_digest, &scan);
    return scan.digest;
}

static enum visit append_record(void *context, uint64_t hash, const struct record *record) {
    struct scan *scan = context;
    scan->is_partial =
        buffer_size(scan->reply) >= BATCH_BYTES && hash >> STORE_SHIFT > scan->bucket;
    scan->bucket = hash >> STORE_SHIFT;
    if (!scan->is_partial && cluster_is_owner(scan->view, hash, scan->copies, scan->slot)) {
        buffer_append(scan->reply, record, record_size(record));
    }
    return scan->is_partial ? STOP : KEEP;
}

/* Appends the records that the peer owns, and returns the first bucket not yet covered. */
static uint64_t append_records(struct cluster *cluster, const struct henge_view *view,
                               uint32_t slot, const struct range *range, struct buffer *reply) {
    struct scan scan = {.view = view, .slot = slot, .reply = reply};
    scan_range(cluster, range, append_record, &scan);
    return scan.is_partial ? scan.bucket : range->until;
}

void handoff_answer(struct cluster *cluster, uint32_t slot, const struct request *request,
                    size_t size, struct buffer *reply) {
    const struct range *range = (const struct range *)(request + 1);
    const bool is_complete = cluster_find(cluster, 0).state != HENGE_RING_JOINING;
    const struct henge_view *view;
    struct answer answer = {.status = REJECTED};
    buffer_append(reply, &answer, sizeof(answer));
    henge_reader_begin(cluster->reader, &view);
    if (cluster->transfers != NULL && !cluster_is_disk_accepted(cluster)) {
        answer.status = NO_SOURCE;
    } else if (cluster->transfers != NULL &&
               request->rings == henge_view_rings_fingerprint(view, NULL) &&
               slot != HENGE_NO_SLOT && size == sizeof(*request) + sizeof(*range) &&
               range->until <= STORE_BUCKETS) {
        answer.next = digest_of(cluster, view, slot, range) == range->digest
                          ? range->until
                          : append_records(cluster, view, slot, range, reply);
        answer.status = is_complete ? DONE : DONE_INCOMPLETE;
    }
    henge_reader_end(cluster->reader);
    memcpy(buffer_bytes(reply), &answer, sizeof(answer));
}

/* --- Fetching --- */
static void begin(struct cluster *cluster, uint64_t rings) {
    struct handoff *handoff = &cluster->handoff;
    handoff->rollbacks = cluster->store.rollbacks;
    handoff->rings = rings;
    handoff->slot = 0;
    handoff->from = handoff->asked = handoff->yes = 0;
    memset(handoff->done, 0, sizeof(handoff->done));
    handoff->is_outdated = handoff->is_asking;
    handoff->is_waiting = true;
}

/* A pass skips members that are down or unchecked when their turn comes. An
 * arrival can make henge give up a removed member's disk, so it must not claim a skipped source. */
static bool has_read_sources(struct cluster *cluster) {
    const struct handoff *handoff = &cluster->handoff;
    struct henge_transfer_event fetch;
    bool has_read = true;
    for (size_t i = 0; i < handoff->transfers_count; i++) {
        if (henge_transfers_find(cluster->transfers, handoff->transfers[i], &fetch) != HENGE_OK) {
            continue; /* cancelled */
        }
        for (uint32_t j = 0; j < fetch.sources_count; j++) {
            has_read &= handoff_has_read(handoff, fetch.sources[j]);
        }
    }
    return has_read;
}

static void all_answered(struct cluster *cluster) {
    struct handoff *handoff = &cluster->handoff;
    /* Each write is on `quorum` owners, so any copies - quorum + 1 complete members include one
     * that has it. A new cluster has no complete members, so there all members must have
     * replied. */
    const bool has_all = handoff->yes > cluster->copies - cluster->quorum ||
                         handoff->asked + 1 >= cluster->members_wanted;
    store_commit(&cluster->store, true);
    if (!has_all || handoff->rollbacks != cluster->store.rollbacks || !has_read_sources(cluster)) {
        begin(cluster, handoff->rings);
        return;
    }
    for (size_t i = 0; i < handoff->transfers_count; i++) {
        const enum henge_status status =
            henge_transfers_arrived(cluster->transfers, handoff->transfers[i]);
        cluster->is_over |= status == HENGE_NO_MEMORY; /* NOT_FOUND only means cancelled */
    }
    handoff->transfers_count = 0;
    handoff->compared_ns = wall_ns();
    cluster->transfers_ns = 0; /* poll now to notify the other members */
    tombstones_collect(cluster);
}

/* Stores the records in a reply. Returns false if the store is full. */
static bool take_records(struct cluster *cluster, const struct answer *answer, size_t size) {
    const char *bytes = (const char *)answer;
    const struct record *record;
    for (size_t at = sizeof(*answer); (record = record_read(bytes + at, size - at)) != NULL;
         at += record_size(record)) {
        const uint64_t hash = record_hash(record);
        cluster_saw_time(cluster, record->time);
        tombstones_note(cluster, store_find_key(&cluster->store, hash, record_key(record)), record);
        if (!store_put(&cluster->store, hash, record)) {
            server_log(HENGE_LOG_WARN, "cannot fetch owned keys: the store is full");
            return false;
        }
    }
    return true;
}

static void compared(struct call *call, const struct answer *answer, size_t size, bool in_doubt) {
    struct cluster *cluster = (struct cluster *)call;
    struct handoff *handoff = &cluster->handoff;
    const bool is_outdated = handoff->is_outdated;
    (void)in_doubt;
    handoff->is_asking = handoff->is_outdated = false;
    handoff->is_waiting = true;
    if (cluster->transfers == NULL || is_outdated) {
        return;
    }
    if (answer == NULL ? handoff->is_optional : answer->status == NO_SOURCE) {
        handoff->from = 0;
        handoff->slot++;
    }
    if (answer == NULL || answer->status > DONE_INCOMPLETE ||
        !take_records(cluster, answer, size)) {
        return;
    }
    handoff->from = answer->next;
    if (handoff->from >= STORE_BUCKETS) {
        handoff->done[handoff->slot / 8] |= (uint8_t)(1u << handoff->slot % 8);
        handoff->from = 0;
        handoff->slot++;
        handoff->asked++;
        handoff->yes += answer->status == DONE;
    }
    handoff_continue(cluster);
}

/* Moves on to the lowest slot, at or above the current one, that holds a live peer. */
static void find_peer(struct handoff *handoff, const struct henge_view *view) {
    struct henge_member member;
    uint32_t found = HENGE_NO_SLOT;
    for (size_t i = 0; henge_members_at(view, i, &member) == HENGE_OK; i++) {
        if (!member.is_self && member.status <= HENGE_SUSPECT && member.slot >= handoff->slot &&
            member.slot < found) {
            found = member.slot;
            handoff->is_optional = member.weight == 0;
        }
    }
    handoff->from = found == handoff->slot ? handoff->from : 0;
    handoff->slot = found;
}

void handoff_continue(struct cluster *cluster) {
    struct handoff *handoff = &cluster->handoff;
    const struct henge_view *view;
    struct {
        struct request request;
        struct range range;
    } message = {.request.kind = COMPARE};
    const uint64_t step = STORE_BUCKETS / (1 + cluster->store.state.bytes / RANGE_BYTES) + 1;
    if (!store_is_intact(&cluster->store) || !handoff->is_waiting || handoff->is_asking) {
        return;
    }
    henge_reader_begin(cluster->reader, &view);
    if (henge_view_rings_fingerprint(view, NULL) != handoff->rings) {
        begin(cluster, henge_view_rings_fingerprint(view, NULL));
    }
    find_peer(handoff, view);
    const uint64_t until = handoff->from + step;
    handoff->is_waiting = false;
    message.request.rings = handoff->rings;
    message.range.from = handoff->from;
    message.range.until = until < STORE_BUCKETS ? until : STORE_BUCKETS;
    message.range.digest = digest_of(cluster, view, henge_view_self(view), &message.range);
    henge_reader_end(cluster->reader);
    if (handoff->slot == HENGE_NO_SLOT) {
        all_answered(cluster);
        return;
    }
    handoff->is_asking = true;
    handoff->call.ended = compared;
    messages_ask(cluster, handoff->slot, &message, sizeof(message), ANSWER_MS, &handoff->call);
}

void handoff_turn(struct cluster *cluster) {
    struct handoff *handoff = &cluster->handoff;
    struct henge_transfer_event event;
    bool must_compare =
        wall_ns() - handoff->compared_ns > REPAIR_NS && !handoff->is_waiting && !handoff->is_asking;
    while (handoff->transfers_count < TRANSFERS_MAX &&
           henge_transfers_next(cluster->transfers, &event) == HENGE_OK) {
        if (event.type == HENGE_TRANSFER_FETCH) {
            handoff->transfers[handoff->transfers_count++] = event.id;
            must_compare = true;
        } else if (event.type == HENGE_TRANSFER_DELETE) {
            store_delete(&cluster->store, event.after, event.until, NULL, NULL);
        }
        cluster->has_drained |= event.type == HENGE_TRANSFER_DRAINED;
    }
    if (must_compare) {
        begin(cluster, handoff->rings);
    }
}
