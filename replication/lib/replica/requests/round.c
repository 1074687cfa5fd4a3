/* replication/lib/replica/requests/round.c - one fenced request from a key's primary to all of its
 * owners.
 *
 * A round succeeds only with the primary's own vote. So the primary's copy is never older than a
 * version that it has acknowledged or returned. The exception is a READ of a key whose local copy
 * may have been lost to damage: the other owners decide it, and the primary rewrites the result.
 *
 * A persistent round keeps the votes that it has. A request waits for its link to have capacity,
 * and an owner that has failed is asked again if the others cannot form a quorum without it.
 *
 * A barrier is a round that involves no storage, like Raft's ReadIndex (Ongaro's dissertation,
 * section 6.4). An owner votes for it by not having moved on to a later epoch than the primary's,
 * so one request to each shard serves all the reads that were waiting when it was sent. */
#include "replication/lib/replica/network/barriers.h"
#include "replication/lib/replica/network/relay.h"
#include "replication/lib/replica/recovery/kept_tallies.h"
#include "replication/lib/replica/requests/findings.h"

/* An owner with an unanswered write of this age gets only the requests that a quorum needs, so that
 * it builds no backlog of writes which have already committed. settle.c repairs the others. */
#define BEHIND_NS NS_PER_S
/* A round that has taken this long no longer counts on the owners that it is waiting for. */
#define STALLED_NS (500 * NS_PER_MS)

struct ballot {
    struct list_link link; /* while it waits for a barrier, or is blocked on its peer_link */
    struct round *round;
    struct call *call;
    uint32_t slot;
    enum { BALLOT_OPEN = 0, BALLOT_SKIPPED, BALLOT_FAILED, BALLOT_VOTED } state;
};

struct round {
    struct list_link link; /* in shard->rounds or, once it is decided, in shard->ended_rounds */
    struct henge_quorum quorum;
    struct request request;
    uint32_t open_count; /* of the ballots that are open or skipped */
    uint32_t acks;       /* the ballots that were answered with DONE, also after the decision */
    uint64_t hash;
    uint64_t entry_id;                   /* WRITE: the key's entry in the list, or 0 */
    struct henge_record_version version; /* WRITE */
    uint64_t asked_ns, deadline_ns;      /* asked_ns: when it began, or last asked an owner again */
    uint64_t stalled_ns;                 /* STALLED_NS after its votes formed a quorum, or 0 */
    void (*ended)(struct henge_shard *shard, void *owner, struct round_result *result);
    void *owner;
    struct round_result result;
    struct findings findings;         /* READ */
    enum henge_status storage_status; /* of the last owner whose storage has failed */
    bool is_decided, has_rejection, has_own_failure, needs_own_vote, needs_relay;
    bool is_persistent, has_failures, was_repeated;
    bool has_deferred; /* a ballot has been skipped or blocked */
    bool may_settle;   /* WRITE: all owners had their own disks when it began */
    struct ballot ballots[];
};

/* --- Counting --- */

static void decide(struct henge_shard *shard, struct round *round, bool is_ok) {
    /* A rejection is transient, so if there is one, another owner's storage failure need not be
     * final. */
    const bool is_final =
        round->storage_status != HENGE_OK && (round->has_own_failure || !round->has_rejection);
    round->result.status = is_ok ? HENGE_OK : is_final ? round->storage_status : HENGE_BUSY;
    round->is_decided = true;
    blocks_prefetch(round->owner, sizeof(struct key_queue));
    if (round->entry_id != 0) {
        unsettled_prefetch_bucket(&shard->unsettled, round->entry_id);
    }
    list_remove(&round->link);
    list_insert_last(&shard->ended_rounds, &round->link);
    COUNT(shard, rounds_failed, !is_ok);
}

/* A READ may have to wait for more than a quorum. Returns whether the round has succeeded. */
static bool conclude(struct henge_shard *shard, struct round *round) {
    if (round->stalled_ns == 0 ||
        (round->request.kind == REQUEST_READ &&
         !findings_conclude(shard, &round->findings, &round->quorum, round->hash,
                            shard->now_ns >= round->stalled_ns, &round->result))) {
        return false;
    }
    decide(shard, round, true);
    return true;
}

/* Returns whether the ballots that have not failed could form a quorum. */
static bool may_succeed(const struct round *round) {
    struct henge_quorum trial = round->quorum;
    for (uint32_t i = 0; i < trial.count; i++) {
        if (round->ballots[i].state == BALLOT_FAILED && henge_quorum_fail(&trial, trial.slots[i])) {
            return false;
        }
    }
    return round->open_count > 0;
}

static void count_failure(struct round *round, bool is_own, const struct answer *answer) {
    if (answer->status == ANSWER_FULL || answer->status == ANSWER_STORAGE_ERROR) {
        round->storage_status = answer->status == ANSWER_FULL ? HENGE_FULL : HENGE_SYSTEM;
        round->has_own_failure |= is_own && round->needs_own_vote;
    }
    round->has_failures = true;
    round->has_rejection |= answer->status == ANSWER_REJECTED;
}

/* A write that all other owners have fenced off ends its round, because it can be withdrawn. */
static bool may_repeat(const struct round *round) {
    return round->is_persistent && round->has_failures && round->storage_status == HENGE_OK &&
           round->result.fenced + 1 < round->quorum.count;
}

/* Only for a mutant. */
static void unlist_write(struct henge_shard *shard, const struct round *round) {
    struct entry *entry = unsettled_find_id(&shard->unsettled, round->entry_id);
    if (entry != NULL) {
        track_settled(shard, entry, round->version);
    }
}

static void count(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct ballot *ballot = owner;
    struct round *round = ballot->round;
    const bool is_own = ballot->slot == shard->self;
    ballot->call = NULL;
    round->open_count--;
    round->acks += answer->status == ANSWER_DONE;
    round->result.own_call = is_own ? NULL : round->result.own_call;
    round->result.fenced +=
        !is_own && !round->was_repeated && answer->status == ANSWER_REJECTED && answer->next == 1;
    ballot->state = BALLOT_FAILED;
    if (round->is_decided) {
        ballot->state = answer->status == ANSWER_DONE ? BALLOT_VOTED : BALLOT_FAILED;
        return;
    }
    if (round->request.kind == REQUEST_READ
            ? findings_add(shard, &round->findings, &round->quorum,
                           (uint32_t)(ballot - round->ballots), answer, &round->result)
            : answer->status == ANSWER_DONE) {
        ballot->state = BALLOT_VOTED;
        if (answer->next == 0) {
            round->result.is_own_same |= is_own;
        } else {
            round->result.is_same = false;
            round->result.differing |= (uint16_t)(1U << (ballot - round->ballots));
        }
        if (henge_quorum_add(&round->quorum, ballot->slot) && round->stalled_ns == 0) {
            round->stalled_ns = shard->now_ns + STALLED_NS;
        }
    } else {
        if (MUTANT(LISTED_ONLY_IF_STORED) && is_own) {
            unlist_write(shard, round);
        }
        count_failure(round, is_own, answer);
        round->is_persistent &= !is_own || !round->needs_own_vote;
    }
    if (!conclude(shard, round) && (round->has_failures || round->open_count == 0) &&
        !may_repeat(round) && !may_succeed(round)) {
        decide(shard, round, false);
    }
}

static void count_status(struct henge_shard *shard, struct ballot *ballot,
                         enum answer_status status) {
    count(shard, ballot, &(struct answer){.status = status});
}

/* --- Barriers --- */

static void barrier_join(struct henge_shard *shard, struct ballot *ballot,
                         struct peer_link *target) {
    if (target == NULL || !witness_has_heard(shard, target) ||
        (!ballot->round->needs_relay && link_is_failing(shard, target->slot))) {
        count_status(shard, ballot, ANSWER_NONE);
        return;
    }
    barrier_await(shard, target, &ballot->link);
}

static void count_barrier(struct henge_shard *shard, struct list_link *waiter, uint64_t epoch) {
    struct ballot *ballot = LIST_ITEM(waiter, struct ballot, link);
    const struct henge_quorum *quorum = &ballot->round->quorum;
    /* The key has the round's token in all of these epochs. */
    const bool is_confirmed =
        epoch >= quorum->since_epoch && (epoch <= quorum->epoch || MUTANT(BARRIER_IGNORES_EPOCH));
    count_status(shard, ballot, is_confirmed ? ANSWER_DONE : ANSWER_REJECTED);
}

/* --- Starting --- */

static void ask_self(struct henge_shard *shard, const struct round_options *options,
                     struct ballot *ballot) {
    const struct request *request = &ballot->round->request;
    if (options->has_own_vote) {
        const bool is_admitted =
            fence_admit(shard, options->hash, shard->self, request->token, false) != 0;
        count_status(shard, ballot, is_admitted ? ANSWER_DONE : ANSWER_REJECTED);
        return;
    }
    ASSERT(options->record != NULL);
    const struct henge_record record = record_in(options->record);
    ballot->round->result.own_call = ballot->call = call_create(shard, count, ballot);
    if (ballot->call == NULL) {
        count_status(shard, ballot, ANSWER_REJECTED);
    } else {
        serve_fenced(shard, shard->self, request, options->hash, &record,
                     (struct respondent){.call = ballot->call});
    }
}

static void note_missed(struct henge_shard *shard, const struct ballot *ballot) {
    if (ballot->round->request.kind == REQUEST_WRITE) {
        note_missed_write(shard, shard->now_ns);
    }
}

static bool is_blocked(const struct ballot *ballot) {
    return ballot->round->request.kind != REQUEST_BARRIER && !list_is_empty(&ballot->link);
}

static struct list_link *line_of(const struct round *round, struct peer_link *target) {
    return &target->blocked[round->request.body_bytes < LARGE_BYTES ? WORK_SMALL : WORK_LARGE];
}

/* Returns false if the ballot has to wait for its link. */
static bool ask(struct henge_shard *shard, struct ballot *ballot, struct peer_link *target) {
    struct round *round = ballot->round;
    const uint64_t remaining_ns = time_later(round->deadline_ns, shard->now_ns + 1) - shard->now_ns;
    round->request.timeout_ms = (uint32_t)((remaining_ns + NS_PER_MS - 1) / NS_PER_MS);
    ballot->call = NULL;
    /* Waiting to hear an owner is like waiting for its link. */
    if (target != NULL && !(target->is_full = !witness_has_heard(shard, target))) {
        ballot->call = (round->needs_relay ? relay_send : call_send)(shard, target, &round->request,
                                                                     count, ballot);
    }
    if (ballot->call == NULL && target != NULL && target->is_full && round->is_persistent) {
        if (list_is_empty(&ballot->link)) {
            list_insert_last(line_of(round, target), &ballot->link);
        }
        round->has_deferred = true;
        return false;
    }
    list_remove(&ballot->link);
    if (ballot->call == NULL) {
        note_missed(shard, ballot);
        count_status(shard, ballot, ANSWER_NONE);
    }
    return true;
}

static bool is_behind(const struct henge_shard *shard, const struct peer_link *target) {
    return target != NULL && !list_is_empty(&target->writes) &&
           shard->now_ns >= LIST_ITEM(target->writes.next, struct call, link)->sent_ns + BEHIND_NS;
}

static void ask_other(struct henge_shard *shard, struct ballot *ballot) {
    struct round *round = ballot->round;
    struct peer_link *target = link_for(shard, ballot->slot, round->hash);
    if (round->request.kind == REQUEST_BARRIER) {
        barrier_join(shard, ballot, target);
    } else if (round->is_persistent && is_behind(shard, target)) {
        ballot->state = BALLOT_SKIPPED;
        round->has_deferred = true;
    } else {
        (void)ask(shard, ballot, target);
    }
}

static bool is_required(const struct henge_shard *shard, const struct round_options *options,
                        uint32_t slot) {
    if (slot == shard->self) {
        return (options->kind != REQUEST_READ ||
                !damage_overlaps(&shard->storage.damage,
                                 (struct hash_range){options->hash, options->hash})) &&
               !MUTANT(OWN_VOTE_OPTIONAL);
    }
    const struct topology_member *owner = options->needs_all ? roster_at(shard->view, slot) : NULL;
    return options->needs_all &&
           (options->kind != REQUEST_READ || owner == NULL || owner->status != TOPOLOGY_DOWN);
}

/* Rule 1: the other owners may store a write that this shard's storage rejects or drops. */
static void list_write(struct henge_shard *shard, struct round *round,
                       const struct round_options *options) {
    struct henge_record record = record_in(options->record);
    record.hash = round->hash;
    round->version = record.version;
    round->may_settle = may_settle(shard, &round->quorum);
    struct entry *entry = track_version(shard, &record, LINE_WAITING);
    if (entry != NULL) {
        round->entry_id = entry->id;
        /* A round that needs all owners resends a committed version. */
        entry_note_sent(entry, record.version, options->needs_all);
    }
}

static size_t round_bytes(uint32_t ballots) {
    return sizeof(struct round) + ballots * sizeof(struct ballot);
}

struct round *round_start(struct henge_shard *shard, const struct round_options *options) {
    const uint32_t owners = options->quorum->count;
    struct round *round = blocks_alloc(&shard->blocks, round_bytes(owners));
    if (round == NULL) {
        return NULL;
    }
    *round = (struct round){.quorum = *options->quorum,
                            .request = {.kind = options->kind,
                                        .token = options->quorum->since_epoch,
                                        .timeout_ms = options->timeout_ms},
                            .asked_ns = shard->now_ns,
                            .deadline_ns = shard->now_ns + options->timeout_ms * NS_PER_MS,
                            .is_persistent = options->is_persistent,
                            .open_count = owners,
                            .hash = options->hash,
                            .ended = options->ended,
                            .owner = options->owner,
                            .needs_own_vote = is_required(shard, options, shard->self),
                            .findings.is_background = options->is_background,
                            .result.is_same = true};
    /* A round that needs every owner relies on arriving after the earlier direct writes. */
    round->request.is_ordered = options->needs_all;
    round->needs_relay = !options->needs_all && relay_is_needed(shard, options->quorum);
    list_insert_last(&shard->rounds, &round->link);
    for (uint32_t i = 0; i < owners; i++) {
        const uint32_t slot = round->quorum.slots[i];
        round->ballots[i] = (struct ballot){.round = round, .slot = slot};
        list_init(&round->ballots[i].link);
        if (is_required(shard, options, slot)) {
            (void)henge_quorum_require(&round->quorum, slot);
        }
    }
    if (options->kind == REQUEST_WRITE) {
        list_write(shard, round, options);
    } else if (options->kind == REQUEST_FORGET) {
        round->request.flags = forget_flags(round->request.token, round->quorum.epoch);
    }
    if (options->record != NULL) {
        round->request.body = options->record->bytes;
        round->request.body_bytes = options->record->size;
        round->request.shared =
            options->kind == REQUEST_WRITE ? byte_buffer_shared(options->record) : NULL;
    }
    for (uint32_t i = 0; i < owners; i++) {
        if (round->ballots[i].slot == shard->self) {
            ask_self(shard, options, &round->ballots[i]);
        } else {
            ask_other(shard, &round->ballots[i]);
        }
    }
    if (round->has_deferred) {
        round_repeat(shard, round);
    }
    return round;
}

/* --- Asking again --- */

static bool is_unasked(const struct henge_shard *shard, const struct ballot *ballot) {
    return ballot->slot != shard->self &&
           (ballot->state == BALLOT_FAILED || ballot->state == BALLOT_SKIPPED);
}

/* Returns whether the owners that are expected to answer could form a quorum. */
static bool has_prospect(struct henge_shard *shard, const struct round *round) {
    struct henge_quorum trial = round->quorum;
    for (uint32_t i = 0; i < trial.count; i++) {
        const struct ballot *ballot = &round->ballots[i];
        const bool is_expected =
            ballot->slot == shard->self || MUTANT(AWAITS_SILENT_OWNER) ||
            (roster_is_up(shard->view, ballot->slot) && !peer_at(shard, ballot->slot)->is_hung);
        if (ballot->state == BALLOT_OPEN && is_expected && henge_quorum_add(&trial, ballot->slot)) {
            return shard->now_ns < round->asked_ns + STALLED_NS || MUTANT(AWAITS_SILENT_OWNER);
        }
    }
    return false;
}

static void reopen(struct round *round, struct ballot *ballot) {
    round->was_repeated |= ballot->state != BALLOT_SKIPPED;
    round->result.fenced = round->was_repeated ? 0 : round->result.fenced;
    round->open_count += ballot->state == BALLOT_FAILED;
    ballot->state = BALLOT_OPEN;
}

/* A blocked ballot is tried too, because the event that it waits for may belong to a relay. */
void round_repeat(struct henge_shard *shard, struct round *round) {
    if (round->is_decided || conclude(shard, round) || !round->is_persistent ||
        !(round->has_failures || round->has_deferred) || has_prospect(shard, round)) {
        return;
    }
    round->asked_ns = shard->now_ns;
    round->needs_relay = relay_is_needed(shard, &round->quorum);
    for (uint32_t i = 0; i < round->quorum.count && !round->is_decided; i++) {
        struct ballot *ballot = &round->ballots[i];
        const bool is_due = is_unasked(shard, ballot);
        if (is_due) {
            reopen(round, ballot);
        }
        if (is_due || is_blocked(ballot)) {
            (void)ask(shard, ballot, link_for(shard, ballot->slot, round->hash));
        }
    }
}

bool round_has_failures(const struct round *round) {
    return round->is_persistent && round->has_failures && !round->is_decided;
}

bool round_is_refused(const struct round *round) {
    return round_has_failures(round) && !may_succeed(round);
}

bool round_reroute(struct henge_shard *shard, struct round *round) {
    bool has_path = false;
    if (round->is_decided || !relay_is_needed(shard, &round->quorum)) {
        return false;
    }
    for (uint32_t i = 0; i < round->quorum.count && !round->is_decided; i++) {
        struct ballot *ballot = &round->ballots[i];
        if (relay_has_better_path(shard, ballot->call)) {
            has_path = true;
            call_abandon(&ballot->call);
            count_status(shard, ballot, ANSWER_NONE);
        }
    }
    if (has_path) {
        round->asked_ns = 0;
        round_repeat(shard, round);
    }
    return has_path;
}

bool rounds_unblock(struct henge_shard *shard) {
    const bool has_any = !list_is_empty(&shard->peers.unblocked);
    while (!list_is_empty(&shard->peers.unblocked)) {
        struct peer_link *target =
            LIST_ITEM(shard->peers.unblocked.next, struct peer_link, unblocked);
        list_remove(&target->unblocked);
        for (size_t i = WORK_SMALL; i <= WORK_LARGE; i++) {
            const struct list_link *line = &target->blocked[i];
            while (!list_is_empty(line) &&
                   ask(shard, LIST_ITEM(line->next, struct ballot, link), target)) {
            }
        }
    }
    return has_any;
}

/* --- Ending --- */

/* Hands the calls in flight over to a tally. */
static void tally_write(struct henge_shard *shard, struct round *round) {
    struct tally fields = {.entry_id = round->entry_id,
                           .version = round->version,
                           .may_settle = round->may_settle,
                           .count = (uint8_t)round->quorum.count,
                           .acks = (uint8_t)round->acks};
    memcpy(fields.owners, round->quorum.slots, sizeof(fields.owners));
    for (uint32_t i = 0; i < round->quorum.count; i++) {
        if (round->ballots[i].call != NULL) {
            fields.awaited++;
        } else if (round->ballots[i].state != BALLOT_VOTED && !MUTANT(UNSENT_WRITE_NOT_MISSED)) {
            fields.missed |= (uint16_t)(1U << i);
        }
    }
    struct tally *tally = tally_begin(shard, &fields);
    for (uint32_t i = 0; tally != NULL && i < round->quorum.count; i++) {
        struct call *call = round->ballots[i].call;
        if (call != NULL) {
            tally_await(tally, i, call);
            round->ballots[i].call = NULL;
        }
    }
}

/* Rule 3: only a committed write is tallied, since an owner that has a fork acknowledges it too. */
static void commit_write_round(struct henge_shard *shard, struct round *round) {
    struct entry *entry = unsettled_find_id(&shard->unsettled, round->entry_id);
    if (entry != NULL) {
        entry_note_committed(entry, round->version);
    }
    if (entry != NULL || kept_tallies_next(shard, NULL) != NULL) {
        tally_write(shard, round);
    }
    round->entry_id = 0;
    retry_budget_note_commit(&shard->retry_budget);
}

void round_abandon(struct henge_shard *shard, struct round *round) {
    if (round->entry_id != 0) { /* the write has not committed */
        retry_budget_note_miss(&shard->retry_budget, shard->now_ns);
        if (MUTANT(ABANDONED_WRITE_SETTLES)) {
            tally_write(shard, round);
        }
    }
    for (uint32_t i = 0; i < round->quorum.count; i++) {
        struct ballot *ballot = &round->ballots[i];
        if (ballot->state == BALLOT_SKIPPED || is_blocked(ballot)) {
            note_missed(shard, ballot);
        }
        call_abandon(&ballot->call);
        list_remove(&ballot->link);
    }
    list_remove(&round->link);
    if (round->request.kind == REQUEST_READ) {
        byte_buffer_free(&shard->blocks, &round->result.newer);
        byte_buffer_free(&shard->blocks, &round->findings.newer);
    }
    blocks_release(&shard->blocks, round, round_bytes(round->quorum.count));
}

void rounds_fail(struct henge_shard *shard, struct hash_range range) {
    LIST_FOR_EACH(link, &shard->rounds) {
        struct round *round = LIST_ITEM(link, struct round, link);
        if (range.first <= round->hash && round->hash <= range.last) {
            round->storage_status = HENGE_OK;
            decide(shard, round, false);
        }
    }
}

bool rounds_complete(struct henge_shard *shard) {
    const bool has_any = !list_is_empty(&shard->ended_rounds);
    while (!list_is_empty(&shard->ended_rounds)) {
        struct round *round = LIST_ITEM(shard->ended_rounds.next, struct round, link);
        const struct list_link *next = round->link.next;
        if (round->entry_id != 0 && next != &shard->ended_rounds) {
            unsettled_prefetch_entry(&shard->unsettled,
                                     LIST_ITEM(next, struct round, link)->entry_id);
        }
        if (round->entry_id != 0 && round->result.status == HENGE_OK) {
            commit_write_round(shard, round);
        }
        round->ended(shard, round->owner, &round->result);
        round_abandon(shard, round);
    }
    return has_any;
}

bool rounds_have_old_write(const struct henge_shard *shard, uint64_t epoch) {
    LIST_FOR_EACH(link, &shard->rounds) {
        const struct round *round = LIST_ITEM(link, struct round, link);
        uint64_t token = 0;
        if (round->request.kind == REQUEST_WRITE && round->quorum.epoch < epoch &&
            (henge_view_primary(shard->view, round->hash, &token) != shard->self ||
             token != round->quorum.since_epoch)) {
            return true;
        }
    }
    return false;
}

void rounds_init(struct henge_shard *shard) {
    list_init(&shard->rounds);
    list_init(&shard->ended_rounds);
    barriers_init(shard, count_barrier);
}

void rounds_free(struct henge_shard *shard) {
    struct list_link *lists[] = {&shard->rounds, &shard->ended_rounds};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        LIST_FOR_EACH(link, lists[i]) {
            round_abandon(shard, LIST_ITEM(link, struct round, link));
        }
    }
    barriers_free(shard);
}
