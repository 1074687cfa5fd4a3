/* settle.c - settles the entries that the acknowledgments of their writes have left in the list.
 * This is how a missed write is repaired, and how a failed one is either completed or superseded.
 *
 * An owner reports such an entry to the key's primary. The primary takes a turn in the key's queue:
 *
 *     load      its copy
 *     check     whether every owner durably has that version; if so, the key is settled
 *     rewrite   otherwise; the acknowledgments of the new version then settle the key
 *
 * A check needs all owners. While one is down, the entry is parked, after a rewrite if
 * an owner that is up has missed this shard's last write. */
#include "base/min_max.h"
#include "core/managed/record/fault_report.h"
#include "replication/lib/replica/background/background.h"
#include "replication/lib/replica/network/relay.h"
#include "replication/lib/replica/recovery/missed.h"

enum { REVIEWS_PER_STEP = 4096, TURNS_MAX = 256, CHECK_MS = 3000 };
#define BACKOFF_NS (3 * NS_PER_S)
/* Gossip may report an owner's new release only after the last epoch of its restart. */
#define PARKED_NS_MAX (60 * NS_PER_S)

struct attempt {
    struct turn turn;      /* must be first */
    struct list_link link; /* in settling.attempts */
    uint64_t hash;
    struct byte_buffer record;          /* the key, and the version that is being checked */
    struct henge_record_version newest; /* of the entry, when the check began */
    struct henge_quorum quorum;
};

/* The throttle applies, as to other work that restores a copy. The budget of bytes does not,
 * because a repair pass may have used it up. */
static uint32_t turns_max(const struct henge_shard *shard) {
    return (uint32_t)max_of((uint64_t)(TURNS_MAX * background_share(shard)), TURNS_MAX / 4);
}

struct outlook {
    uint32_t up;           /* owners, according to the topology */
    bool may_check;        /* all are up, and have a replica */
    bool is_any_suspected; /* of those that are up; it is about to answer, or be marked down */
    bool is_any_failing;   /* requests to it will probably time out */
    bool is_any_full;      /* it would miss a rewrite too */
};

static struct outlook outlook_of(struct henge_shard *shard, const struct owner_slots *owners) {
    struct outlook outlook = {.may_check = true};
    for (uint32_t i = 0; i < owners->count; i++) {
        const uint32_t slot = owners->slots[i];
        const struct topology_member *member = roster_at(shard->view, slot);
        const bool is_up = member != NULL && member->status == TOPOLOGY_UP;
        outlook.up += is_up;
        outlook.may_check &= is_up;
        if (is_up && slot != shard->self) {
            outlook.may_check &= peer_at(shard, slot)->has_replica;
            outlook.is_any_suspected |= !henge_view_is_up(shard->view, slot);
            outlook.is_any_failing |= peer_at(shard, slot)->is_hung || link_is_failing(shard, slot);
            outlook.is_any_full |= (peer_at(shard, slot)->faults & FAULT_SPACE_SHORT) != 0;
        }
    }
    return outlook;
}

/* --- An attempt --- */

static struct henge_record record_of(const struct attempt *attempt) {
    struct henge_record record = record_in(&attempt->record);
    record.hash = attempt->hash;
    return record;
}

static struct entry *entry_of(const struct henge_shard *shard, const struct attempt *attempt) {
    const struct henge_record key = record_of(attempt);
    return unsettled_find(&shard->unsettled, &key);
}

static void attempt_free(struct henge_shard *shard, struct attempt *attempt) {
    shard->settling.running--;
    list_remove(&attempt->link);
    byte_buffer_free(&shard->blocks, &attempt->record);
    blocks_release(&shard->blocks, attempt, sizeof(*attempt));
}

static void count_attempt(struct henge_shard *shard, struct entry *entry) {
    if (unsettled_note_attempt(&shard->unsettled, entry)) {
        shard->settling.unpark_ns =
            time_earlier(shard->settling.unpark_ns, shard->now_ns + BACKOFF_NS);
    }
}

/* An attempt does not count if it has failed for a reason that usually passes. */
static void attempt_end(struct henge_shard *shard, struct attempt *attempt, bool counts) {
    struct entry *entry = entry_of(shard, attempt);
    if (entry != NULL) {
        entry->has_turn = false;
        unsettled_postpone(&shard->unsettled, entry, shard->now_ns);
        if (counts) {
            count_attempt(shard, entry);
        }
    }
    attempt_free(shard, attempt);
}

static void rewritten(struct henge_shard *shard, struct turn *turn, const struct key_queue *queue) {
    (void)queue;
    attempt_end(shard, (struct attempt *)turn, true);
}

static void rewrite(struct henge_shard *shard, struct attempt *attempt) {
    const struct henge_record key = record_of(attempt);
    const struct owner_slots owners = all_owners(shard->view, attempt->hash);
    if (outlook_of(shard, &owners).is_any_full ||
        !turn_take(shard, &attempt->turn, &key, DUTY_REWRITE, rewritten)) {
        attempt_end(shard, attempt, true);
    }
}

static void checked(struct henge_shard *shard, void *owner, struct round_result *result) {
    struct attempt *attempt = owner;
    struct henge_record record = record_of(attempt);
    struct entry *entry = entry_of(shard, attempt);
    if (result->status != HENGE_OK) {
        attempt_end(shard, attempt, result->status != HENGE_BUSY);
    } else if (result->is_same) {
        /* No owner has a newer version, so one that was listed can never appear. */
        record.version = version_newer(record.version, attempt->newest);
        notify_settled(shard, &record, attempt->quorum.slots, attempt->quorum.count);
        if (entry != NULL) {
            track_settled(shard, entry, record.version);
        }
        attempt_end(shard, attempt, false);
    } else if (entry != NULL && !henge_record_version_is_newer(entry->newest, attempt->newest)) {
        missed_note_check(shard, entry, record.version, &attempt->quorum, result->differing);
        rewrite(shard, attempt);
    } else { /* a later write explains the difference */
        attempt_end(shard, attempt, false);
    }
}

static void loaded(struct henge_shard *shard, struct turn *turn, const struct key_queue *queue) {
    struct attempt *attempt = (struct attempt *)turn;
    const struct entry *entry = entry_of(shard, attempt);
    if (queue == NULL || entry == NULL || !may_settle(shard, &queue->quorum)) {
        attempt_end(shard, attempt, turn->status == HENGE_SYSTEM);
        return;
    }
    const struct henge_record copy = queue_copy(queue);
    if (!unsettled_may_check(&shard->unsettled, entry, copy.version, queue->quorum.since_epoch)) {
        rewrite(shard, attempt);
        return;
    }
    const struct round_options options = {.kind = REQUEST_CHECK,
                                          .quorum = &attempt->quorum,
                                          .hash = attempt->hash,
                                          .record = &attempt->record,
                                          .timeout_ms = CHECK_MS,
                                          .needs_all = !MUTANT(CHECK_BY_QUORUM),
                                          .ended = checked,
                                          .owner = attempt};
    attempt->quorum = queue->quorum;
    attempt->newest = entry->newest;
    attempt->record.size = 0; /* the same key fits again */
    if (!wire_put_record(&shard->blocks, &attempt->record, &copy) ||
        round_start(shard, &options) == NULL) {
        attempt_end(shard, attempt, false);
    }
}

static void attempt_begin(struct henge_shard *shard, struct entry *entry, enum duty duty) {
    const struct henge_record key = entry_record(entry);
    struct attempt *attempt = blocks_alloc(&shard->blocks, sizeof(*attempt));
    if (attempt == NULL) {
        return;
    }
    *attempt = (struct attempt){.hash = entry->hash};
    list_insert_last(&shard->settling.attempts, &attempt->link);
    shard->settling.running++;
    throttle_note_work(&shard->throttle, shard->now_ns);
    entry->has_turn =
        wire_put_record(&shard->blocks, &attempt->record, &key) &&
        turn_take(shard, &attempt->turn, &key, duty, duty == DUTY_LOAD ? loaded : rewritten);
    if (entry->has_turn) {
        dispatch_turn(shard, &attempt->turn); /* so that its load counts as background work */
    } else {
        attempt_free(shard, attempt);
    }
}

/* --- Reviews --- */

static bool may_retry(struct henge_shard *shard, const struct entry *entry) {
    const uint64_t overdue_ns = counter_get(&shard->overdue_ns);
    return (!entry->is_sent && retry_is_free(shard->now_ns, overdue_ns, shard->settling.running)) ||
           retry_budget_take(&shard->retry_budget, shard->now_ns, overdue_ns);
}

static void report(struct henge_shard *shard, struct entry *entry, uint32_t primary) {
    const struct henge_record record = entry_record(entry);
    if (!MUTANT(NEVER_REPORTS)) {
        notice_send(shard, primary, REQUEST_REPORT, &record);
    }
    count_attempt(shard, entry);
}

static void review(struct henge_shard *shard, struct entry *entry) {
    const struct owner_slots owners = all_owners(shard->view, entry->hash);
    const struct outlook outlook = outlook_of(shard, &owners);
    const uint32_t primary = henge_view_primary(shard->view, entry->hash, NULL);
    /* A member that regains a range first drops what it has left of it. */
    if (!owner_slots_have(&owners, shard->self)) {
        track_settled(shard, entry, entry->newest);
        return;
    }
    unsettled_note_review(&shard->unsettled, entry, shard->epoch, shard->now_ns);
    const struct henge_record key = entry_record(entry);
    const bool is_in_flight = entry->uncommitted != 0 && queue_exists(shard, &key);
    /* Attempts that will time out must leave turns for the others. */
    if (entry->has_turn || is_in_flight || outlook.is_any_suspected ||
        (outlook.is_any_failing && shard->settling.running >= turns_max(shard) / 2)) {
        return;
    }
    if (outlook.may_check && primary != shard->self) {
        report(shard, entry, primary);
    } else if (outlook.may_check) {
        if (may_retry(shard, entry)) {
            attempt_begin(shard, entry, DUTY_LOAD);
        }
    } else if (primary == shard->self && entry->is_sent && entry->acks < outlook.up) {
        if (!outlook.is_any_failing && !outlook.is_any_full && may_retry(shard, entry)) {
            attempt_begin(shard, entry, DUTY_REWRITE);
        }
    } else {
        unsettled_park(&shard->unsettled, entry);
    }
}

static void review_some(struct henge_shard *shard, struct task *task) {
    const uint64_t began_ns = slice_begin(shard);
    uint64_t due_ns;
    (void)task;
    for (uint32_t i = 0; i < REVIEWS_PER_STEP && shard->settling.running < turns_max(shard); i++) {
        struct entry *entry = unsettled_next_due(&shard->unsettled, shard->now_ns, &due_ns);
        if (entry == NULL || due_ns > shard->now_ns ||
            (i > 0 && slice_is_over(shard, TASK_RECOVERY, began_ns))) {
            return;
        }
        if (entry->due_ns > shard->now_ns && entry->due_ns != TIME_NEVER) {
            /* An eviction has spared it. */
            unsettled_postpone(&shard->unsettled, entry, shard->now_ns);
        } else {
            review(shard, entry);
        }
    }
}

void settle_init(struct henge_shard *shard) {
    task_init(&shard->settling.task, review_some);
    list_init(&shard->settling.attempts);
}

void settle_step(struct henge_shard *shard) {
    struct settling *settling = &shard->settling;
    uint64_t due_ns;
    counter_set(STAT(shard, keys_unsettled), shard->unsettled.count);
    if (list_is_empty(&shard->unsettled.lines[LINE_PARKED]) || settling->epoch != shard->epoch ||
        shard->now_ns >= settling->unpark_ns) {
        unsettled_unpark(&shard->unsettled);
        settling->epoch = shard->epoch;
        settling->unpark_ns = shard->now_ns + PARKED_NS_MAX;
    } else {
        shard_wake_at(shard, settling->unpark_ns);
    }
    if (shard->epoch != 0 &&
        unsettled_next_due(&shard->unsettled, shard->now_ns, &due_ns) != NULL &&
        (settling->running == 0 || settling->running < turns_max(shard)) &&
        (!task_is_scheduled(&settling->task) ||
         settling->task.due_ns > time_later(due_ns, shard->now_ns))) {
        task_schedule_as(shard, &settling->task, TASK_RECOVERY, due_ns);
    }
}

void settle_free(struct henge_shard *shard) {
    LIST_FOR_EACH(link, &shard->settling.attempts) {
        attempt_free(shard, LIST_ITEM(link, struct attempt, link));
    }
}
