/* removals.c - lets a tombstone go only once this shard has saved a receipt from each co-owner.
 *
 * FORGETs are taken in batches, one at a time, so each batch costs one request per co-owner
 * (issuer.c). A receipt covers seconds of deletions, so few batches have to wait for the file. To
 * the rest of the protocol, the delay is no different from one in the network. */
#include "replication/lib/replica/recovery/receipts.h"
#include "replication/lib/replica/storage/garbage.h"

enum { RECEIPT_MS = 4000 };

struct removal {
    struct list_link link;
    struct forget forget;
    struct owner_slots issuers;
    uint8_t key[];
};

static void removal_free(struct henge_shard *shard, struct removal *removal) {
    list_remove(&removal->link);
    blocks_release(&shard->blocks, removal, sizeof(*removal) + removal->forget.tombstone.key_bytes);
}

static struct owner_slots issuers_of(struct henge_shard *shard, uint64_t hash) {
    const struct owner_slots owners = all_owners(shard->view, hash);
    struct owner_slots issuers = {.count = 0};
    for (uint32_t i = 0; i < owners.count; i++) {
        if (owners.slots[i] != shard->self) {
            issuers.slots[issuers.count++] = owners.slots[i];
        }
    }
    return issuers;
}

bool removal_begin(struct henge_shard *shard, const struct forget *forget) {
    const struct owner_slots issuers = issuers_of(shard, forget->tombstone.hash);
    const size_t key_bytes = forget->tombstone.key_bytes;
    const bool is_skipped = MUTANT(FORGETS_WITHOUT_RECEIPTS) || MUTANT(FORGETS_ON_QUORUM);
    if (issuers.count == 0 || is_skipped) {
        forget->carry_out(shard, forget);
        return true;
    }
    struct removal *removal = blocks_alloc(&shard->blocks, sizeof(*removal) + key_bytes);
    if (removal == NULL) {
        return false;
    }
    *removal = (struct removal){.forget = *forget, .issuers = issuers};
    removal->forget.tombstone.key = memcpy(removal->key, forget->tombstone.key, key_bytes);
    removal->forget.tombstone.value_bytes = 0;
    list_insert_last(&shard->removals.waiting, &removal->link);
    return true;
}

/* --- A batch --- */

static struct peer_link *issuer_link(struct henge_shard *shard, const struct removal *removal,
                                     uint32_t index) {
    return link_for(shard, removal->issuers.slots[index], removal->forget.tombstone.hash);
}

static void answered(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct peer_link *link = owner;
    struct bytes_reader reader = bytes_reader_of(answer->body, answer->body_bytes);
    const struct receipt receipt = receipt_get(&reader);
    link->receipts.call = NULL;
    shard->removals.awaited--;
    if (answer->status == ANSWER_DONE && !reader.failed && receipt_hold(shard, link, receipt)) {
        link->receipts.granted_batch = shard->removals.batches;
        shard->removals.awaited_change = shard->receipt_file.changes;
    }
}

void removals_note_restart(struct henge_shard *shard, struct peer_link *link) {
    if (link->receipts.call != NULL && !MUTANT(LATE_RECEIPT_COUNTS)) {
        call_abandon(&link->receipts.call);
        shard->removals.awaited--;
    }
}

static void ask(struct henge_shard *shard, struct peer_link *link, uint64_t epoch,
                uint64_t newest_ns) {
    uint8_t body[sizeof(uint64_t) + RECEIPT_BYTES];
    struct bytes_writer writer = bytes_writer_of(body, sizeof(body));
    bytes_put_u64(&writer, newest_ns);
    receipt_put(&writer, receipt_held(shard, link->slot, link->index));
    const struct request request = {.kind = REQUEST_RECEIPT,
                                    .token = epoch,
                                    .body = body,
                                    .body_bytes = sizeof(body),
                                    .timeout_ms = RECEIPT_MS};
    link->receipts.asked_batch = shard->removals.batches;
    link->receipts.call = call_send(shard, link, &request, answered, link);
    shard->removals.awaited += link->receipts.call != NULL;
}

static void batch_begin(struct henge_shard *shard) {
    struct removals *removals = &shard->removals;
    uint64_t epoch = UINT64_MAX, newest_ns = 0;
    removals->batches++;
    list_take_all(&removals->waiting, &removals->batch);
    LIST_FOR_EACH(item, &removals->batch) {
        const struct forget *forget = &LIST_ITEM(item, struct removal, link)->forget;
        epoch = min_of(epoch, forget->epoch);
        newest_ns = max_of(newest_ns, tombstone_written_ns(forget->tombstone.version));
    }
    LIST_FOR_EACH(item, &removals->batch) {
        const struct removal *removal = LIST_ITEM(item, struct removal, link);
        for (uint32_t i = 0; i < removal->issuers.count; i++) {
            struct peer_link *link = issuer_link(shard, removal, i);
            if (link != NULL && link->receipts.asked_batch != removals->batches) {
                ask(shard, link, epoch, newest_ns);
            }
        }
    }
}

static void batch_end(struct henge_shard *shard, bool is_saved) {
    LIST_FOR_EACH(item, &shard->removals.batch) {
        struct removal *removal = LIST_ITEM(item, struct removal, link);
        bool has_all = is_saved;
        for (uint32_t i = 0; i < removal->issuers.count; i++) {
            const struct peer_link *link = issuer_link(shard, removal, i);
            has_all &= link != NULL && link->receipts.granted_batch == shard->removals.batches;
        }
        if (has_all) {
            removal->forget.carry_out(shard, &removal->forget);
        } else {
            respond_with(shard, removal->forget.respondent, ANSWER_REJECTED);
        }
        removal_free(shard, removal);
    }
}

void removals_step(struct henge_shard *shard) {
    struct removals *removals = &shard->removals;
    const struct receipt_file *file = &shard->receipt_file;
    if (list_is_empty(&removals->batch)) {
        if (list_is_empty(&removals->waiting)) {
            return;
        }
        batch_begin(shard);
    }
    const bool is_saved = file->saved >= removals->awaited_change || MUTANT(FORGETS_BEFORE_SAVE);
    if (removals->awaited == 0 && (is_saved || file->retry_ns != 0)) {
        batch_end(shard, is_saved);
        shard_wake_at(shard, 0); /* to commit it, and to begin the next */
    }
}

void removals_init(struct henge_shard *shard) {
    list_init(&shard->removals.waiting);
    list_init(&shard->removals.batch);
}

void removals_free(struct henge_shard *shard) {
    LIST_FOR_EACH(link, &shard->removals.waiting) {
        removal_free(shard, LIST_ITEM(link, struct removal, link));
    }
    LIST_FOR_EACH(link, &shard->removals.batch) {
        removal_free(shard, LIST_ITEM(link, struct removal, link));
    }
}
