/* collect.c - transfers a list from one shard to another, so that a new primary becomes ready.
 *
 * A write that committed under an earlier token, and that the primary lacks, is not settled. So it
 * is in the complete list of some member of every quorum. In each epoch, a shard walks over the
 * ring, and asks the owners of its keys whose lists predate the key's token. It repeats the walk,
 * ever more slowly, until it is ready for all keys.
 *
 *     request  the token is the epoch; u32 the sender's shard, u32 its number of shards, u32 that
 *              of the target, u32 whether it also wants the target's keys as a primary, u64 cursor,
 *              u64 the floor with which the sender has started
 *     answer   `next` is the next cursor, or 0 at the end; u64 flags, u64 the serial that the
 *              target remembers of the sender, and records without values */
#include "base/min_max.h"
#include "replication/lib/replica/recovery/recovery.h"

enum {
    PAGE_IS_COMPLETE = 1 << 0,
    PAGE_IS_AUTHORITATIVE = 1 << 1,
    /* The target may have removed a tombstone that is not below that floor. */
    PAGE_HAS_COLLECTED = 1 << 2
};
enum { LIST_MS = 2000, PAGE_BYTES = 64 << 10, PAGE_BUCKETS = 4096, RANGES_PER_STEP = 1024 };
#define RETRY_NS_MIN (5 * NS_PER_MS)
#define RETRY_NS_MAX (8 * NS_PER_S)

/* --- Serving --- */

struct requester {
    uint32_t slot, index, shards;
    bool is_catching_up;
};

static bool is_wanted(const struct henge_shard *shard, const struct requester *requester,
                      uint64_t hash) {
    if (lane_index(hash, requester->shards) != requester->index) {
        return false;
    }
    const uint32_t primary = henge_view_primary(shard->view, hash, NULL);
    if (primary != shard->self || !requester->is_catching_up) {
        return primary == requester->slot;
    }
    const struct owner_slots owners = all_owners(shard->view, hash);
    return owner_slots_have(&owners, requester->slot);
}

/* A damaged range may have had a committed write, which no rescan can find. */
static uint64_t page_flags(const struct henge_shard *shard) {
    const struct topology_member *self = roster_at(shard->view, shard->self);
    const bool is_complete =
        (shard->gap.is_list_complete || MUTANT(INCOMPLETE_LIST_COUNTS)) && self != NULL &&
        !member_is_empty(self) &&
        (damage_count(&shard->storage.damage) == 0 || MUTANT(DAMAGED_LIST_COUNTS));
    const bool is_ready = shard->readiness.epoch == shard->epoch;
    if (MUTANT(LIST_OF_ANY_PRIMARY)) {
        return (is_complete ? PAGE_IS_COMPLETE : 0) | PAGE_IS_AUTHORITATIVE;
    }
    return !is_complete ? 0 : PAGE_IS_COMPLETE | (is_ready ? PAGE_IS_AUTHORITATIVE : 0);
}

/* Returns false if out of memory. */
static bool put_entries(struct henge_shard *shard, const struct requester *requester,
                        uint64_t *cursor, struct byte_buffer *body) {
    uint32_t buckets = 0;
    do {
        for (const struct entry *entry = unsettled_next_bucket(&shard->unsettled, cursor);
             entry != NULL; entry = entry->next_in_bucket) {
            const struct henge_record record = entry_record(entry);
            if (is_wanted(shard, requester, entry->hash) &&
                !wire_put_record(&shard->blocks, body, &record)) {
                return false;
            }
        }
    } while (*cursor != 0 && ++buckets < PAGE_BUCKETS && body->size < PAGE_BYTES);
    return true;
}

void collect_receive(struct henge_shard *shard, uint32_t sender, const struct request *request,
                     uint64_t id) {
    struct bytes_reader reader = bytes_reader_of(request->body, request->body_bytes);
    struct requester requester = {.slot = sender};
    requester.index = bytes_get_u32(&reader);
    requester.shards = bytes_get_u32(&reader);
    const uint32_t own_shards = bytes_get_u32(&reader);
    requester.is_catching_up = bytes_get_u32(&reader) != 0;
    uint64_t cursor = bytes_get_u64(&reader);
    const uint64_t floor = bytes_left(&reader) > 0 ? bytes_get_u64(&reader) : FLOOR_INFINITE;
    const uint64_t flags = page_flags(shard);
    const struct peer_link *link = link_at(shard, sender, requester.index);
    const uint64_t header[] = {
        htole64(flags | (has_collected_since(shard, floor) ? PAGE_HAS_COLLECTED : 0)),
        htole64(link != NULL ? link->floor.serial : 0)};
    struct byte_buffer body = {0};
    struct answer answer = {.status = ANSWER_REJECTED};
    /* Until the member is ready in the epoch, it may still admit writes under older tokens. */
    if (!reader.failed && link != NULL && own_shards == shard->replica->options.shards &&
        request->token == shard->epoch &&
        (fence_ready_epoch(shard) == shard->epoch || MUTANT(LIST_DURING_HANDOVER)) &&
        byte_buffer_append(&shard->blocks, &body, header, sizeof(header)) &&
        (flags == 0 || put_entries(shard, &requester, &cursor, &body))) {
        answer = (struct answer){.next = flags != 0 ? cursor : 0,
                                 .body = body.bytes,
                                 .body_bytes = body.size,
                                 .is_repeatable = true};
    }
    respond(shard, (struct respondent){.id = id, .deadline_ns = deadline_of(shard, request)},
            &answer);
    byte_buffer_free(&shard->blocks, &body);
}

/* --- Requesting --- */

static void page_received(struct henge_shard *shard, void *owner, const struct answer *answer);

static void request_page(struct henge_shard *shard, struct peer_link *link, uint64_t cursor) {
    uint8_t body[32];
    struct bytes_writer writer = bytes_writer_of(body, sizeof(body));
    bytes_put_u32(&writer, shard->index);
    bytes_put_u32(&writer, shard->replica->options.shards);
    bytes_put_u32(&writer, peer_at(shard, link->slot)->shards);
    bytes_put_u32(&writer, link->lists.is_authoritative);
    bytes_put_u64(&writer, cursor);
    bytes_put_u64(&writer, shard->checkpoint.first_floor);
    const struct request request = {.kind = REQUEST_LIST,
                                    .token = shard->epoch,
                                    .body = body,
                                    .body_bytes = sizeof(body),
                                    .timeout_ms = LIST_MS};
    link->lists.transfer = call_send(shard, link, &request, page_received, link);
}

/* An eviction may have voided the lists that the last walk has found. */
static bool is_done(const struct henge_shard *shard) {
    return shard->collection.is_done && shard->collection.resets == shard->readiness.resets;
}

static void transfer_ended(struct henge_shard *shard, struct peer_link *link, bool is_complete) {
    struct collection *collection = &shard->collection;
    link->lists.answered_epoch = shard->epoch;
    const bool is_progress = is_complete && trust_note_list(shard, link, link->lists.is_verified);
    link->lists.authoritative_epoch =
        link->lists.is_authoritative ? shard->epoch : link->lists.authoritative_epoch;
    collection->authoritative_lists +=
        link->lists.is_authoritative && !gap_has_grown(&shard->gap, link->floor.mark);
    if (is_progress && !is_done(shard) && collection->task.due_ns > shard->now_ns + RETRY_NS_MIN) {
        task_schedule(shard, &collection->task, shard->now_ns + RETRY_NS_MIN);
    }
}

static void page_received(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct peer_link *link = owner;
    struct bytes_reader reader = bytes_reader_of(answer->body, answer->body_bytes);
    struct henge_record record;
    const uint64_t flags = bytes_get_u64(&reader);
    const uint64_t serial = bytes_get_u64(&reader);
    const uint64_t resets = shard->readiness.resets;
    link->lists.transfer = NULL;
    if (answer->status != ANSWER_DONE || reader.failed) {
        return;
    }
    if (!witness_take_serial(shard, serial, (flags & PAGE_HAS_COLLECTED) != 0)) {
        return;
    }
    link->lists.is_verified &= !answer->is_unverified;
    link->lists.is_authoritative &= (flags & PAGE_IS_AUTHORITATIVE) != 0;
    while (wire_get_record(&reader, &record)) {
        record.hash = key_hash(shard, &record);
        const bool is_own = henge_view_primary(shard->view, record.hash, NULL) == shard->self;
        if (shard_has(shard, record.hash)) {
            (void)track_version(shard, &record, is_own ? LINE_DUE : LINE_WAITING);
        }
    }
    /* Rule 6: the page may have evicted a part of the transfer. */
    if (resets != shard->readiness.resets && !MUTANT(EVICTION_KEEPS_TRANSFER)) {
        return;
    }
    if (answer->next != 0) {
        request_page(shard, link, answer->next);
    } else {
        transfer_ended(shard, link, (flags & PAGE_IS_COMPLETE) != 0);
    }
}

void collect_from(struct henge_shard *shard, struct peer_link *link, bool is_catching_up) {
    if (link->lists.transfer == NULL) {
        (void)witness_has_heard(shard, link); /* before a client has to wait for that */
        link->lists.is_authoritative = is_catching_up;
        link->lists.is_verified = true;
        request_page(shard, link, 0);
    }
}

/* --- The walk --- */

/* Returns the lowest grade among the lists of the owner's shards that share keys with this one. If
 * `asks`, it requests those that are missing, which are optional once the shard is ready. Until
 * then it also requests the unverified ones again. */
static enum list_grade visit_owner(struct henge_shard *shard, uint32_t slot, uint64_t token,
                                   bool asks, bool is_ready) {
    const uint32_t shards = peer_at(shard, slot)->shards;
    enum list_grade lowest = shards > 0 ? LIST_VERIFIED : LIST_MISSING;
    const struct shard_span span = lane_span(shard_lane(shard), shards);
    for (uint32_t i = span.first; i <= span.last; i++) {
        struct peer_link *link = link_at(shard, slot, i);
        const enum list_grade grade = trust_grade_list(link, token);
        lowest = grade < lowest ? grade : lowest;
        if (link != NULL && asks &&
            (is_ready ? grade < LIST_UNVERIFIED && link->lists.answered_epoch != shard->epoch
                      : grade != LIST_VERIFIED)) {
            shard->collection.is_done = false;
            collect_from(shard, link, false);
        }
    }
    return lowest;
}

/* A member that is marked down may be stopping, or may have been set aside. Then it answers. */
static bool may_ask(struct henge_shard *shard, uint32_t slot, bool is_ready) {
    return slot != shard->self && peer_at(shard, slot)->has_replica &&
           (is_ready ? roster_is_up(shard->view, slot) : henge_view_is_up(shard->view, slot));
}

/* Returns whether the shard is ready for a range of which it is the primary. */
static bool visit_range(struct henge_shard *shard, uint64_t hash) {
    struct henge_quorum quorum;
    if (henge_quorum_begin(shard->view, hash, &quorum) != HENGE_OK) {
        return false;
    }
    enum list_grade grades[HENGE_QUORUM_SLOTS_MAX] = {LIST_MISSING};
    for (uint32_t i = 0; i < quorum.count; i++) {
        if (quorum.slots[i] != shard->self) {
            grades[i] = visit_owner(shard, quorum.slots[i], quorum.since_epoch, false, false);
        }
    }
    const bool is_ready =
        quorum.since_epoch <= shard->readiness.epoch || trust_has_lists(shard, quorum, grades);
    for (uint32_t i = 0; i < quorum.count; i++) {
        if (may_ask(shard, quorum.slots[i], is_ready)) {
            (void)visit_owner(shard, quorum.slots[i], quorum.since_epoch, true, is_ready);
        }
    }
    return is_ready;
}

static void walk(struct henge_shard *shard, struct task *task) {
    struct collection *collection = &shard->collection;
    const struct topology_member *self = roster_at(shard->view, shard->self);
    const struct pieces ranges = current_pieces(shard->view);
    if (collection->cursor == 0) {
        collection->is_ready = self != NULL && !member_is_empty(self);
        collection->is_done = true;
        collection->resets = shard->readiness.resets;
    }
    for (uint32_t i = 0; i < RANGES_PER_STEP; i++) {
        const uint64_t first = pieces_skip_others(ranges, shard->self, collection->cursor);
        const bool is_own = henge_view_primary(shard->view, first, NULL) == shard->self;
        /* The next owners and the token can change within a range. */
        const uint64_t last = pieces_last(is_own ? fenced_pieces(shard->view) : ranges, first);
        if (is_own) {
            const bool is_ready = visit_range(shard, first);
            collection->is_ready &= is_ready;
            collection->is_done &= is_ready;
        }
        collection->cursor = last + 1;
        if (last == UINT64_MAX) {
            if (collection->is_ready) {
                trust_note_all_lists(shard, collection->resets);
            }
            collection->has_returned |= collection->is_done && is_up_since_start(shard);
            return;
        }
    }
    task_schedule(shard, task, 0);
}

void collect_init(struct henge_shard *shard) {
    task_init(&shard->collection.task, walk);
}

void collect_end_epoch(struct henge_shard *shard) {
    struct collection *collection = &shard->collection;
    for (uint32_t i = 0; i < shard->peers.links_count; i++) {
        call_abandon(&shard->peers.links[i]->lists.transfer);
    }
    task_cancel(&collection->task);
    collection->began_ns = shard->now_ns;
    collection->cursor = 0;
    collection->is_done = false;
}

void collect_step(struct henge_shard *shard) {
    struct collection *collection = &shard->collection;
    if (!is_done(shard) && shard->epoch != 0 && !task_is_scheduled(&collection->task)) {
        const uint64_t pause_ns = RETRY_NS_MIN + (shard->now_ns - collection->began_ns) / 4;
        task_schedule(shard, &collection->task, shard->now_ns + min_of(pause_ns, RETRY_NS_MAX));
    }
}
