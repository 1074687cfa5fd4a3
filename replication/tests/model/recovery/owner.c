/* owner.c - an owner's side of rounds, and the copying that repair, joins and refills share. A
 * rejected request gets no answer, which the sender cannot tell from a lost one.
 *
 * --- Rule 8: Collect only settled tombstones ---
 *
 * The primary sends FORGET, without writing the tombstone again, if the tombstone is settled by
 * rule 2 and its own range is not moving or being refilled. Three rules of the library remain
 * necessary: an owner rejects a FORGET while it is copying the key, a FORGET never overtakes a
 * direct write on the same link, and an owner rejects a relayed write that is no newer than a
 * tombstone it has removed, or is from before its start.
 *
 * Tier: long. */
#include "replication/tests/model/recovery/model.h"

enum { PULL_STEPS = 60 };

/* Rule 1: a record that the shard could still lose must not spread, or be built upon. */
static void reveal(struct message answer, bool skips_sync) {
    if (skips_sync || member_of(answer.from)->is_legacy) {
        post(answer);
    } else {
        storage_confirm(answer.from, answer);
    }
}

/* --- Copying --- */

void pull(struct shard *shard, int key, int source) {
    struct key_state *state = &shard->keys[key];
    if (source == shard->member || !is_owner(shard) || !has(view_of(shard)->owners, source)) {
        return;
    }
    state->pull = ++world.ids;
    state->pull_deadline = world.step + PULL_STEPS;
    broadcast(
        (struct message){
            .type = PULL, .from = shard, .key = key, .id = state->pull, .token = shard->epoch},
        bit(source));
}

static bool is_pulling(const struct shard *shard, int key) {
    return shard->keys[key].pull != 0 && world.step < shard->keys[key].pull_deadline;
}

static bool has_queued_copy(const struct shard *shard, int key) {
    bool has_copy = false;
    for (int i = 0; i < shard->storage.queue_count; i++) {
        const struct message *reply = &shard->storage.queue[i].reply;
        has_copy |= reply->type == COPY_MERGED && reply->key == key;
    }
    return has_copy;
}

static void serve_pull(const struct message *request) {
    struct shard *shard = request->to;
    const struct epoch *view = view_of(shard);
    if (ready_epoch(shard->member) < request->token || awaits_detection(shard->member) ||
        !has(view->owners & ~view->empty, shard->member)) {
        return;
    }
    struct message copy = reply_to(request, COPY);
    copy.record = shard->storage.visible.records[request->key];
    copy.number = shard->floor;
    copy.is_quiet = !has_writes_in_flight(shard, request->key);
    reveal(copy, WEAKENED(COPY_OF_UNSYNCED));
}

static void receive_copy(const struct message *copy) {
    struct shard *shard = copy->to;
    if (!is_pulling(shard, copy->key) || shard->keys[copy->key].pull != copy->id) {
        return;
    }
    TRACE("%c%d copies k%d @%d from %c%d\n", NAME(shard), copy->key, copy->record.version,
          NAME(copy->from));
    struct job job = {.kind = MERGE, .record = copy->record, .reply = *copy};
    job.is_listed = copy->record.version != 0 && copy->record.version >= copy->number &&
                    !WEAKENED(COPIES_NOT_LISTED);
    job.reply.type = COPY_MERGED;
    job.reply.from = shard;
    job.reply.number = copy->from->member;
    shard->keys[copy->key].pull = 0;
    storage_merge(shard, job);
}

/* Returns whether the key has been copied from enough owners to include every quorum. */
static bool continue_fetch(struct shard *shard, int key) {
    const struct epoch *view = view_of(shard);
    const unsigned fetched = shard->keys[key].fetched;
    const unsigned sources = view->owners & ~fetched & ~bit(shard->member);
    const unsigned unverified =
        WEAKENED(UNVERIFIED_SOURCE_COUNTS) ? 0 : shard->keys[key].unverified;
    const int needed = (settings.owners + 1) / 2;
    if (__builtin_popcount(fetched) >= needed && votes_suffice(view, fetched, unverified, needed)) {
        return true;
    }
    if (has((view->next & ~view->owners) | view->empty, shard->member) && sources != 0) {
        pull(shard, key, pick_member(sources));
    }
    return false;
}

static void copy_merged(const struct message *message) {
    struct shard *shard = message->to;
    unsigned *fetched = &shard->keys[message->key].fetched;
    shard->keys[message->key].compared |= message->is_quiet ? bit(message->number) : 0;
    if (message->token >= view_of(shard)->gained[shard->member] &&
        !has(*fetched, message->number)) {
        *fetched |= bit(message->number);
        shard->keys[message->key].unverified |= message->is_unverified ? bit(message->number) : 0;
        (void)continue_fetch(shard, message->key);
    }
}

void fetch(void) {
    const unsigned fetching = (latest()->next & ~latest()->owners) | latest()->empty;
    if (fetching == 0) {
        return;
    }
    const int member = __builtin_ctz(fetching);
    bool has_all = true;
    for (int key = 0; key < KEYS; key++) {
        struct shard *shard = shard_for(member, key);
        has_all &= shard->epoch >= latest()->gained[member] && continue_fetch(shard, key);
    }
    if (!has_all) {
        return;
    }
    TRACE("%c has fetched everything\n", 'A' + member);
    struct epoch *epoch = new_epoch();
    epoch->empty = 0;
    if (epoch->next != 0) {
        epoch->owners = epoch->next;
        epoch->next = 0;
        for (int key = 0; key < KEYS; key++) {
            elect(epoch, key, ~0U);
        }
    }
}

/* --- Fenced requests --- */

static void serve_write(const struct message *request, int epoch) {
    struct shard *shard = request->to;
    const int version = request->record.version;
    /* A relay can delay a write until the tombstone that superseded it has been removed. */
    if (request->is_relayed && !WEAKENED(RELAY_OUTLIVES_TOMBSTONE) &&
        (version <= shard->forgotten || version / EPOCH < member_of(shard)->born)) {
        return;
    }
    storage_merge(shard,
                  (struct job){MERGE, request->record, true, epoch, reply_to(request, WRITTEN)});
}

static void serve_check(const struct message *request, struct message answer) {
    struct shard *shard = request->to;
    /* Rule 3: a copy that is on its way may bring a newer version. */
    if (member_of(shard)->is_legacy ||
        (is_pulling(shard, request->key) && !WEAKENED(CHECK_DURING_PULL)) ||
        (has_queued_copy(shard, request->key) && !WEAKENED(CHECK_BEFORE_MERGE))) {
        return;
    }
    reveal(answer, WEAKENED(CHECK_OF_UNSYNCED));
}

static void serve_forget(const struct message *request, int epoch) {
    struct shard *shard = request->to;
    if (is_pulling(shard, request->key) && !WEAKENED(FORGET_DURING_PULL)) {
        return;
    }
    shard->forgotten = max_of(shard->forgotten, request->record.version);
    (void)storage_enqueue(
        shard, (struct job){REMOVE, request->record, false, epoch, reply_to(request, NO_MESSAGE)});
    /* Rule 8: the sender's earlier direct writes have arrived by now, or never will. */
    for (int i = world.messages_count - 1; i >= 0 && !WEAKENED(FORGET_OVERTAKES_WRITE); i--) {
        const struct message *other = &world.messages[i];
        if (other->type == WRITE && !other->is_relayed && other->from == request->from &&
            other->to == shard && other->id < request->id) {
            drop_message(i);
        }
    }
}

static void serve_fenced(const struct message *request) {
    const int epoch = admit(request);
    struct message answer = reply_to(request, ANSWER);
    answer.record = request->to->storage.visible.records[request->key];
    if (epoch == 0) {
        return;
    }
    if (request->type == WRITE) {
        serve_write(request, epoch);
    } else if (request->type == CHECK) {
        serve_check(request, answer);
    } else if (request->type == FORGET) {
        serve_forget(request, epoch);
    } else if (request->type == READ && answer.record.version > request->record.version) {
        reveal(answer, WEAKENED(READ_OF_UNSYNCED));
    } else {
        post(answer);
    }
}

/* --- Unfenced notifications --- */

static void receive_settled(const struct message *message) {
    delist(message->to, message->key, message->record.version);
}

static void receive_report(const struct message *report) {
    if (is_primary(report->to, report->key) && report->from != report->to) {
        enlist(report->to, report->key, report->record.version);
    }
}

static void receive_serial(const struct message *message) {
    struct link *link = link_to(message->to, message->from);
    link->serial = max_of(link->serial, message->number);
}

void receive(const struct message *message) {
    static void (*const handlers[MESSAGE_TYPES])(const struct message *) = {
        [BARRIER] = serve_fenced,   [READ] = serve_fenced,       [CHECK] = serve_fenced,
        [WRITE] = serve_fenced,     [FORGET] = serve_fenced,     [ANSWER] = receive_answer,
        [WRITTEN] = receive_answer, [SETTLED] = receive_settled, [REPORT] = receive_report,
        [SERIAL] = receive_serial,  [LIST] = serve_list,         [LIST_PAGE] = receive_list_page,
        [PULL] = serve_pull,        [COPY] = receive_copy,       [LEASE] = receive_lease,
        [PROMISE] = receive_lease,  [LOADED] = receive_load,     [COPY_MERGED] = copy_merged,
        [FLUSHED] = rescan_flushed};
    handlers[message->type](message);
}
