/* notices.c - counts the acknowledgments of committed writes, and batches SETTLED and REPORT.
 *
 * Both are a series of records without values. Neither is fenced or repeated: an entry that remains
 * is reviewed again (settle.c). */
#include "replication/lib/replica/recovery/kept_tallies.h"
#include "replication/lib/replica/recovery/missed.h"
#include "replication/lib/replica/recovery/recovery.h"

/* A key that was written this shortly before its primary failed is rewritten by its next read. */
#define BATCH_NS (50 * NS_PER_MS)
enum { BATCH_BYTES = 7 << 10 /* so that its buffer is recycled */, NOTICE_MS = 2000 };
enum { GROUP_RECORDS = 16 };

/* --- Sending --- */

static void send_batch(struct henge_shard *shard, struct peer_link *link, enum request_kind kind) {
    struct byte_buffer *body = &link->lists.notices[kind == REQUEST_REPORT];
    const struct request request = {
        .kind = kind, .body = body->bytes, .body_bytes = body->size, .timeout_ms = NOTICE_MS};
    if (body->size > 0) {
        (void)call_send(shard, link, &request, NULL, NULL);
    }
    byte_buffer_free(&shard->blocks, body);
}

static void send_all(struct henge_shard *shard, struct task *task) {
    (void)task;
    LIST_FOR_EACH(item, &shard->notices.unsent) {
        struct peer_link *link = LIST_ITEM(item, struct peer_link, lists.unsent);
        list_remove(item);
        send_batch(shard, link, REQUEST_SETTLED);
        send_batch(shard, link, REQUEST_REPORT);
    }
}

void notice_send(struct henge_shard *shard, uint32_t slot, enum request_kind kind,
                 const struct henge_record *record) {
    struct notices *notices = &shard->notices;
    struct peer_link *link = link_for(shard, slot, record->hash);
    if (link == NULL) {
        return;
    }
    struct byte_buffer *body = &link->lists.notices[kind == REQUEST_REPORT];
    if (wire_put_record(&shard->blocks, body, record) && body->size >= BATCH_BYTES) {
        send_batch(shard, link, kind);
    } else if (list_is_empty(&link->lists.unsent)) {
        list_insert_last(&notices->unsent, &link->lists.unsent);
        if (!task_is_scheduled(&notices->task)) {
            task_schedule(shard, &notices->task, shard->is_stopping ? 0 : shard->now_ns + BATCH_NS);
        }
    }
}

void notify_settled(struct henge_shard *shard, const struct henge_record *record,
                    const uint16_t *owners, uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
        if (owners[i] != shard->self) {
            notice_send(shard, owners[i], REQUEST_SETTLED, record);
        }
    }
}

/* --- Receiving --- */

/* A report can wait, so it leaves space for the writes in flight. But a shard that has nothing to
 * settle always takes one, or full lists could wait for each other forever. */
static bool may_list_report(const struct henge_shard *shard, uint64_t hash) {
    const struct unsettled *list = &shard->unsettled;
    return shard_has(shard, hash) && henge_view_primary(shard->view, hash, NULL) == shard->self &&
           (list->bytes <= list->bytes_max / 4 * 3 ||
            (shard->settling.running == 0 && list_is_empty(&list->lines[LINE_DUE])));
}

static void take_notice(struct henge_shard *shard, enum request_kind kind,
                        const struct henge_record *record) {
    struct entry *entry;
    if (kind == REQUEST_REPORT) {
        if (may_list_report(shard, record->hash)) {
            (void)track_version(shard, record, LINE_DUE);
        }
    } else if ((entry = unsettled_find(&shard->unsettled, record)) != NULL) {
        track_settled(shard, entry, record->version);
    }
}

/* Records are taken in groups, so that their cache misses overlap. */
void notices_receive(struct henge_shard *shard, const struct request *request, uint64_t id) {
    struct bytes_reader reader = bytes_reader_of(request->body, request->body_bytes);
    struct henge_record records[GROUP_RECORDS];
    uint64_t ids[GROUP_RECORDS];
    for (size_t count = GROUP_RECORDS; count == GROUP_RECORDS;) {
        for (count = 0; count < GROUP_RECORDS && wire_get_record(&reader, &records[count]);
             count++) {
            records[count].hash = key_hash(shard, &records[count]);
            ids[count] = entry_id(&shard->unsettled, &records[count], 0);
            unsettled_prefetch_bucket(&shard->unsettled, ids[count]);
        }
        for (size_t i = 0; i < count; i++) {
            unsettled_prefetch_entry(&shard->unsettled, ids[i]);
        }
        for (size_t i = 0; i < count; i++) {
            take_notice(shard, request->kind, &records[i]);
        }
    }
    respond_with(shard, (struct respondent){.id = id}, ANSWER_DONE);
}

/* --- Tallies --- */

struct open_tally {
    struct tally tally; /* must be first */
    uint64_t hash;
    bool has_hash; /* the key was still listed when the write committed */
};

bool may_settle(const struct henge_shard *shard, const struct henge_quorum *quorum) {
    for (uint32_t i = 0; i < quorum->count; i++) {
        const struct topology_member *owner = roster_at(shard->view, quorum->slots[i]);
        if (owner != NULL && owner->disk == TOPOLOGY_DISK_MISSING) {
            return MUTANT(SETTLED_ON_NEW_DISK);
        }
    }
    return true;
}

static void tally_free(struct henge_shard *shard, struct tally *tally) {
    blocks_release(&shard->blocks, tally, sizeof(struct open_tally));
}

SLOW_PATH static void confirm_kept(struct henge_shard *shard, const struct tally *tally) {
    for (uint32_t i = 0; i < tally->count; i++) {
        if ((tally->missed >> i & 1) == 0) {
            kept_tallies_confirm(shard, tally->entry_id, tally->version, tally->owners[i]);
        }
    }
}

/* If the entry has been evicted, the owners will report theirs. `hash` is NULL if unknown. */
static void tally_update(struct henge_shard *shard, const struct tally *tally, struct entry *entry,
                         const uint64_t *hash) {
    if (tally->awaited == 0) {
        if (kept_tallies_next(shard, NULL) != NULL) {
            confirm_kept(shard, tally);
        }
        if ((tally->missed != 0 || (entry != NULL && entry->missed_by != 0)) && hash != NULL) {
            missed_note_write(shard, entry, tally, *hash);
        }
    }
    if (entry == NULL) {
        return;
    }
    entry_note_acks(entry, tally->version, tally->acks);
    if (tally->may_settle && (tally->acks == tally->count || MUTANT(SETTLED_BY_QUORUM)) &&
        !(MUTANT(ACKS_OF_NEWEST_ONLY) &&
          henge_record_version_is_newer(entry->newest, tally->version))) {
        struct henge_record record = entry_record(entry);
        record.version = tally->version;
        notify_settled(shard, &record, tally->owners, tally->count);
        track_settled(shard, entry, tally->version);
    }
}

struct tally *tally_begin(struct henge_shard *shard, const struct tally *fields) {
    struct entry *entry = unsettled_find_id(&shard->unsettled, fields->entry_id);
    struct open_tally *open =
        fields->awaited > 0 ? blocks_alloc(&shard->blocks, sizeof(*open)) : NULL;
    if (open != NULL) {
        *open = (struct open_tally){*fields, entry != NULL ? entry->hash : 0, entry != NULL};
        list_insert_last(&shard->notices.tallies, &open->tally.link);
    }
    tally_update(shard, fields, entry, entry != NULL ? &entry->hash : NULL);
    return (struct tally *)open;
}

void tally_count(struct henge_shard *shard, void *owner, const struct answer *answer) {
    uint8_t *index = owner;
    struct tally *tally = (void *)(index - *index - offsetof(struct tally, indexes));
    const struct open_tally *open = (struct open_tally *)tally;
    if (--tally->awaited == 0) {
        list_remove(&tally->link); /* or it would pass for a kept one */
    }
    if (answer->status == ANSWER_DONE) {
        tally->acks++;
    } else if (!MUTANT(LATE_FAILURE_NOT_MISSED)) {
        tally->missed |= (uint16_t)(1U << *index);
    }
    tally_update(shard, tally, unsettled_find_id(&shard->unsettled, tally->entry_id),
                 open->has_hash ? &open->hash : NULL);
    if (tally->awaited == 0) {
        tally_free(shard, tally);
    }
}

void notices_init(struct henge_shard *shard) {
    task_init(&shard->notices.task, send_all);
    list_init(&shard->notices.unsent);
    list_init(&shard->notices.tallies);
}

void notices_free(struct henge_shard *shard) {
    LIST_FOR_EACH(item, &shard->notices.unsent) {
        struct link_lists *lists = LIST_ITEM(item, struct link_lists, unsent);
        byte_buffer_free(&shard->blocks, &lists->notices[0]);
        byte_buffer_free(&shard->blocks, &lists->notices[1]);
    }
    kept_tallies_free(shard);
    LIST_FOR_EACH(link, &shard->notices.tallies) {
        list_remove(link);
        tally_free(shard, LIST_ITEM(link, struct tally, link));
    }
}
