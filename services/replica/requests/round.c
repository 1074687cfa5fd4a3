/* services/replica/requests/round.c - one fenced request from a key's primary to all of its owners.
 *
 * A round succeeds only with the primary's own vote. So the primary's copy is never older than a
 * version that it has acknowledged or returned. The exception is a READ of a key whose local copy
 * may have been lost to damage: the other owners decide it, and the primary rewrites the result.
 *
 * A barrier is a round that involves no storage, like Raft's ReadIndex (Ongaro's dissertation,
 * section 6.4). An owner votes for it by not having moved on to a later epoch than the primary's,
 * so one request to each shard serves all the reads that were waiting when it was sent. */
#include "services/replica/plumbing/relay.h"
#include "services/replica/requests/requests.h"

enum { BARRIER_MS = 2000 };

struct ballot {
    struct list_link link; /* of a barrier: in a list of its peer_link */
    struct round *round;
    struct call *call;
    uint32_t slot;
};

struct round {
    struct list_link link; /* in shard->rounds or, once it is decided, in shard->ended_rounds */
    struct henge_quorum quorum;
    enum request_kind kind;
    uint32_t open_count;
    uint64_t hash;
    void (*ended)(struct henge_shard *shard, void *owner, struct round_result *result);
    void *owner;
    struct round_result result;
    enum henge_status storage_status; /* of the last owner whose storage has failed */
    uint64_t failed_ns;               /* when the first ballot failed; 0: none has */
    bool is_decided, has_rejection, has_own_failure, needs_own_vote, needs_relay;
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
    list_remove(&round->link);
    list_insert_last(&shard->ended_rounds, &round->link);
    COUNT(shard, rounds_failed, !is_ok);
    for (uint32_t i = 0; is_ok && round->kind == REQUEST_WRITE && i < round->quorum.count; i++) {
        struct call *call = round->ballots[i].call;
        if (call != NULL && call->target != NULL) {
            call->is_outrun = true;
            call->target->lag.outrun_ns = shard->now_ns;
        }
    }
}

/* Returns false if there is no memory for the answer's record. */
static bool keep_newest(struct henge_shard *shard, struct round *round,
                        const struct answer *answer) {
    struct bytes_reader reader = bytes_reader_of(answer->body, answer->body_bytes);
    struct henge_record record;
    struct byte_buffer newer = {0};
    if (!wire_get_record(&reader, &record) ||
        !henge_record_version_is_newer(record.version, record_in(&round->result.newer).version)) {
        return true;
    }
    if (!wire_put_record(&shard->blocks, &newer, &record)) {
        return false;
    }
    byte_buffer_move(&shard->blocks, &round->result.newer, &newer);
    return true;
}

static void count(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct ballot *ballot = owner;
    struct round *round = ballot->round;
    const bool is_own = ballot->slot == shard->self;
    ballot->call = NULL;
    round->open_count--;
    round->result.own_call = is_own ? NULL : round->result.own_call;
    round->result.fenced += !is_own && answer->status == ANSWER_REJECTED && answer->next == 1;
    if (round->is_decided) {
        return;
    }
    if (answer->status == ANSWER_DONE &&
        (answer->body_bytes == 0 || keep_newest(shard, round, answer))) {
        round->result.is_same &= answer->next == 0;
        round->result.is_own_same |= is_own && answer->next == 0;
        if (henge_quorum_add(&round->quorum, ballot->slot)) {
            decide(shard, round, true);
        }
    } else {
        if (answer->status == ANSWER_FULL || answer->status == ANSWER_STORAGE_ERROR) {
            round->storage_status = answer->status == ANSWER_FULL ? HENGE_FULL : HENGE_SYSTEM;
            round->has_own_failure |= is_own && round->needs_own_vote;
        }
        round->failed_ns = round->failed_ns != 0 ? round->failed_ns : shard->now_ns;
        round->has_rejection |= answer->status == ANSWER_REJECTED;
        if (henge_quorum_fail(&round->quorum, ballot->slot)) {
            decide(shard, round, false);
        }
    }
    if (!round->is_decided && round->open_count == 0) {
        decide(shard, round, false); /* too few owners have a vote */
    }
}

static void count_status(struct henge_shard *shard, struct ballot *ballot,
                         enum answer_status status) {
    count(shard, ballot, &(struct answer){.status = status});
}

/* --- Barriers --- */

static void barrier_join(struct henge_shard *shard, struct ballot *ballot,
                         struct peer_link *target) {
    if (target == NULL || (!ballot->round->needs_relay && link_is_failing(shard, target->slot))) {
        count_status(shard, ballot, ANSWER_NONE);
        return;
    }
    /* A barrier that was sent before the read arrived says nothing about it. */
    const bool joins_late = target->is_asking && MUTANT(BARRIER_JOINED_LATE);
    list_insert_last(joins_late ? &target->asked : &target->unasked, &ballot->link);
    if (!target->is_asking && list_is_empty(&target->due)) {
        list_insert_last(&shard->barrier_links, &target->due);
    }
}

static void barrier_ended(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct peer_link *target = owner;
    const uint64_t epoch = answer->status == ANSWER_DONE ? answer->next : 0;
    LIST_FOR_EACH(link, &target->asked) {
        struct ballot *ballot = LIST_ITEM(link, struct ballot, link);
        const struct henge_quorum *quorum = &ballot->round->quorum;
        /* The key has the round's token in all of these epochs. */
        const bool is_confirmed = epoch >= quorum->since_epoch &&
                                  (epoch <= quorum->epoch || MUTANT(BARRIER_IGNORES_EPOCH));
        list_remove(link);
        count_status(shard, ballot, is_confirmed ? ANSWER_DONE : ANSWER_REJECTED);
    }
    target->is_asking = false;
    if (!list_is_empty(&target->unasked)) {
        list_insert_last(&shard->barrier_links, &target->due);
    }
}

void rounds_send_barriers(struct henge_shard *shard) {
    const struct request request = {.kind = REQUEST_BARRIER, .timeout_ms = BARRIER_MS};
    LIST_FOR_EACH(link, &shard->barrier_links) {
        struct peer_link *target = LIST_ITEM(link, struct peer_link, due);
        list_remove(link);
        list_take_all(&target->unasked, &target->asked);
        target->is_asking = !list_is_empty(&target->asked);
        if (target->is_asking &&
            relay_send(shard, target, &request, barrier_ended, target) == NULL) {
            barrier_ended(shard, target, &(struct answer){.status = ANSWER_NONE});
        }
    }
}

/* --- Starting and ending --- */

static void ask_self(struct henge_shard *shard, const struct round_options *options,
                     const struct request *request, struct ballot *ballot) {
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

static void ask_other(struct henge_shard *shard, uint64_t hash, const struct request *request,
                      struct ballot *ballot) {
    struct peer_link *target = link_for(shard, ballot->slot, hash);
    const uint64_t regions = request->kind == REQUEST_WRITE ? region_bit(hash) : 0;
    if (request->kind == REQUEST_BARRIER) {
        barrier_join(shard, ballot, target);
        return;
    }
    ballot->call = (ballot->round->needs_relay ? relay_send : call_send)(shard, target, request,
                                                                         count, ballot);
    if (ballot->call != NULL) {
        ballot->call->regions = regions;
        return;
    }
    if (target != NULL && regions != 0) {
        target->missed |= regions;
        shard->peers.has_missed = true;
    }
    COUNT(shard, writes_missed, regions != 0);
    count_status(shard, ballot, ANSWER_NONE);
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
                            .kind = options->kind,
                            .open_count = owners,
                            .hash = options->hash,
                            .ended = options->ended,
                            .owner = options->owner,
                            .needs_own_vote = is_required(shard, options, shard->self),
                            .result.is_same = true};
    /* A round that needs every owner relies on arriving after the earlier direct writes. */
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
    const struct request request = {.kind = options->kind,
                                    .token = round->quorum.since_epoch,
                                    .body = options->record != NULL ? options->record->bytes : NULL,
                                    .body_bytes =
                                        options->record != NULL ? options->record->size : 0,
                                    .timeout_ms = options->timeout_ms};
    for (uint32_t i = 0; i < owners; i++) {
        if (round->ballots[i].slot == shard->self) {
            ask_self(shard, options, &request, &round->ballots[i]);
        } else {
            ask_other(shard, options->hash, &request, &round->ballots[i]);
        }
    }
    return round;
}

bool round_is_stalled(const struct henge_shard *shard, const struct round *round,
                      uint64_t wait_ns) {
    if (round->is_decided || round->failed_ns == 0 || shard->now_ns < round->failed_ns + wait_ns) {
        return false;
    }
    for (uint32_t i = 0; i < round->quorum.count; i++) {
        const struct ballot *ballot = &round->ballots[i];
        const bool is_open = ballot->call != NULL || !list_is_empty(&ballot->link);
        const struct topology_member *owner = roster_at(shard->view, ballot->slot);
        if (is_open && owner != NULL && owner->status == TOPOLOGY_DOWN) {
            return !MUTANT(AWAITS_SILENT_OWNER);
        }
    }
    return false;
}

bool round_has_better_path(struct henge_shard *shard, const struct round *round) {
    bool has_path = false;
    for (uint32_t i = 0; i < round->quorum.count && !round->is_decided; i++) {
        has_path |= relay_has_better_path(shard, round->ballots[i].call);
    }
    return has_path;
}

void round_abandon(struct henge_shard *shard, struct round *round) {
    for (uint32_t i = 0; i < round->quorum.count; i++) {
        call_abandon(&round->ballots[i].call);
        list_remove(&round->ballots[i].link);
    }
    list_remove(&round->link);
    byte_buffer_free(&shard->blocks, &round->result.newer);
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
        round->ended(shard, round->owner, &round->result);
        round_abandon(shard, round);
    }
    return has_any;
}

bool rounds_have_old_write(const struct henge_shard *shard, uint64_t epoch) {
    LIST_FOR_EACH(link, &shard->rounds) {
        const struct round *round = LIST_ITEM(link, struct round, link);
        uint64_t token = 0;
        if (round->kind == REQUEST_WRITE && round->quorum.epoch < epoch &&
            (henge_view_primary(shard->view, round->hash, &token) != shard->self ||
             token != round->quorum.since_epoch)) {
            return true;
        }
    }
    return false;
}

void rounds_free(struct henge_shard *shard) {
    struct list_link *lists[] = {&shard->rounds, &shard->ended_rounds};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        LIST_FOR_EACH(link, lists[i]) {
            round_abandon(shard, LIST_ITEM(link, struct round, link));
        }
    }
}
