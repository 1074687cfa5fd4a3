/* primary.c - executes operations on a key's primary, and settles the key.
 *
 * A key has one operation at a time in its queue. A scan page and a CHECK round run outside it. A
 * round that cannot succeed simply waits until the schedule abandons it.
 *
 * --- Rule 1: List a version before it can be stored ---
 *
 * - The primary lists a version before it sends it, and sets `uncommitted` unless that is set. Its
 *   own storage may reject or drop the write while other owners store it. A commit clears
 *   `uncommitted`; a timeout or a cancellation does not.
 * - An owner lists a write when it admits it.
 * - A copied record is listed unless it is below the source's floor, which the source sends with
 *   it. An older release has a floor of zero.
 * - An owner reveals only durable records. It waits for a sync before it answers a COPY, a CHECK,
 *   or a READ for which it has a newer version. It does not answer if its storage has failed since
 *   it began to read. Otherwise a fork could spread after a check has found no trace of it.
 *
 * --- Rule 2: Trust a copy that is committed here, or settled ---
 *
 * - Committed here: it is an own version above the doubt, and `uncommitted` is unset or newer.
 * - Settled: the primary is ready for the key (rule 4), the key is not listed, and the version is
 *   not in the gap. An absent key is never in the gap.
 *
 * A trusted copy can be read after a barrier or under a lease, and is a valid base for an update.
 * Any own version is a valid base too. Otherwise the primary reads a quorum and writes the newest
 * value under a new version, unless the whole quorum lacks the key and the operation changes
 * nothing.
 *
 * A load that overlaps a failure of the storage is repeated. So is a page of a scan. A page can
 * vouch for a key, present or absent, only if it is settled and was not listed at any time while
 * the page was open. It then needs one barrier or a lease, and leaves the other keys to gets.
 *
 * --- Rule 3: Only the primary settles a key ---
 *
 * To settle a version, the primary sends SETTLED to the owners. Each of them, like the primary,
 * drops the entry if `newest` is no newer, and otherwise raises `oldest` above that version. An
 * owner sends a REPORT of its remaining entries to the primary, which lists them. Neither message
 * is fenced, and both may be lost.
 *
 * Normally a version is settled when it has committed and all owners have acknowledged it.
 * Acknowledgments are counted for each write, and not only for the newest, or a hot key would hold
 * the floor down. Those of an abandoned write do not count, because an owner that has a fork
 * acknowledges it too.
 *
 * The library settles nothing while an owner runs on a new disk and its former one may still
 * return, because that disk would lack the write. The model has no such disks.
 *
 * For an entry that remains, the primary takes a turn in the key's queue and loads its copy:
 *
 * 1. If `uncommitted` is set, or the doubt is from this token and no older than the copy, a failed
 *    write may still be in flight. It rewrites the key as in rule 2.
 * 2. Otherwise it notes the entry's `newest`, and sends a fenced CHECK to all owners in both rings.
 *    The queue goes on meanwhile.
 * 3. An owner rejects the CHECK from the time that it requests a copy of the key until that copy
 *    has been merged. An older release never answers.
 * 4. If all have the primary's version, or all lack the key, it settles that version or the noted
 *    one, whichever is newer. If not, it rewrites the key.
 *
 * Tier: long. */
#include "replication/tests/model/recovery/model.h"

uint32_t updated(uint32_t value, uint32_t argument) {
    return (uint32_t)mix((uint64_t)value << 32 | argument) % 99999989 + 1000;
}

bool is_trusted(struct shard *shard, int key, int version) {
    if (WEAKENED(DOUBT_IS_PERMANENT) && is_own_version(shard, key, version)) {
        return is_committed_here(shard, key, version);
    }
    return is_committed_here(shard, key, version) || is_settled(shard, key, version);
}

static struct message request_of(struct shard *shard, int key, const struct operation *op) {
    return (struct message){.type = op->request,
                            .from = shard,
                            .key = key,
                            .id = op->id,
                            .token = world.epochs[op->epoch].token[key],
                            .record = op->record};
}

static void start_round(struct shard *shard, int key, struct operation *op,
                        enum message_type request) {
    struct key_state *state = &shard->keys[key];
    const unsigned owners = all_owners(&world.epochs[op->epoch]);
    op->phase = request == FORGET ? IDLE : IN_ROUND;
    op->request = request;
    op->id = ++world.ids;
    op->votes = op->unverified = 0;
    op->is_same = true;
    if (request == WRITE) {
        const int slot = WEAKENED(ACKS_OF_NEWEST_ONLY) ? 0 : state->writes++ % TALLIES;
        state->tallies[slot] = (struct tally){op->id, op->record.version, owners, false};
    }
    broadcast(request_of(shard, key, op), owners);
}

static void finish(int key, struct operation *op) {
    op->phase = IDLE;
    if (op->kind <= PAGE) {
        struct call *call = &world.histories[key].calls[op->call];
        call->ended = ++world.ticks;
        call->result = op->record.value;
        TRACE("call %d on k%d returns %u\n", op->call, key, call->result);
    }
}

static bool changes(const struct operation *op) {
    return op->kind == PUT || op->kind == UPDATE || op->kind == REWRITE ||
           (op->kind == DELETE && op->record.value != 0);
}

/* Applies the operation to op->record, and sends the result under a new version. */
static void write_version(struct shard *shard, int key, struct operation *op) {
    struct history *history = &world.histories[key];
    struct entry *entry = &shard->keys[key].entry;
    const int base = op->kind == PUT ? -1 : op->record.write;
    if (history->writes_count == WRITES_MAX - 1) {
        op->phase = IDLE;
        return;
    }
    if (op->kind >= PUT && op->kind <= DELETE) {
        const uint32_t argument = history->calls[op->call].argument;
        op->record.value = op->kind == PUT      ? argument
                           : op->kind == UPDATE ? updated(op->record.value, argument)
                                                : 0;
    }
    op->record.version = op->epoch * EPOCH + ++shard->sequence;
    op->record.write = ++history->writes_count;
    history->writes[op->record.write] = (struct write){op->record, base, false};
    TRACE("  %c%d sends k%d = %u @%d\n", NAME(shard), key, op->record.value, op->record.version);
    /* Rule 1: the others may store a write that this shard's storage rejects or drops. */
    if (!WEAKENED(LISTED_ONLY_IF_STORED) || has(world.network.reached, shard->member)) {
        enlist(shard, key, op->record.version);
        entry->uncommitted = entry->uncommitted != 0 ? entry->uncommitted : op->record.version;
    }
    start_round(shard, key, op, WRITE);
}

static void confirm_read(struct shard *shard, int key, struct operation *op) {
    expect_committed(key, op->record);
    if (leases_cover(shard, key)) {
        coverage.leased_reads++;
        finish(key, op);
    } else {
        start_round(shard, key, op, BARRIER);
    }
}

static void forget(struct shard *shard, int key, struct operation *op) {
    struct history *history = &world.histories[key];
    expect_committed(key, op->record);
    history->collected = max_of(history->collected, op->record.version);
    coverage.collections++;
    start_round(shard, key, op, FORGET);
}

/* --- Deciding what an operation needs --- */

static void collect(struct shard *shard, int key, struct operation *op) {
    const int version = op->record.version;
    op->phase = IDLE;
    if (version == 0 || op->record.value != 0 || view_of(shard)->next != 0 ||
        view_of(shard)->empty != 0) {
        return;
    }
    if (world.collects_early &&
        !(is_settled(shard, key, version) && has_aged(shard, key, version))) {
        return;
    }
    const bool may_be_lost = has_unverified_owner(view_of(shard), key) &&
                             is_settled(shard, key, version) && !WEAKENED(FORGETS_ON_UNVERIFIED);
    if (may_be_lost || (member_of(shard)->is_legacy && is_committed_here(shard, key, version))) {
        start_round(shard, key, op, WRITE);
    } else if (is_settled(shard, key, version) ||
               (WEAKENED(COLLECTS_UNSETTLED) && is_trusted(shard, key, version))) {
        forget(shard, key, op);
    }
}

/* Rule 3: a failed write of this shard may still be on its way, so agreement proves nothing. */
static bool may_check(const struct shard *shard, int key, int version) {
    const bool has_doubt =
        shard->doubt / EPOCH >= view_of(shard)->token[key] && shard->doubt >= version;
    return (shard->keys[key].entry.uncommitted == 0 || WEAKENED(CHECK_IGNORES_FAILURE)) &&
           (!has_doubt || WEAKENED(CHECK_IGNORES_DOUBT));
}

static void execute(struct shard *shard, int key, struct operation *op) {
    const int version = op->record.version;
    /* A failed write under this token is a valid base, since the new version commits it. */
    if (changes(op) && is_own_version(shard, key, version)) {
        write_version(shard, key, op);
    } else if (!is_trusted(shard, key, version) ||
               (op->is_unverified && !is_own_version(shard, key, version))) {
        start_round(shard, key, op, READ);
    } else if (changes(op)) {
        expect_committed(key, op->record);
        write_version(shard, key, op);
    } else {
        coverage.old_reads += version != 0 && !is_own_version(shard, key, version);
        coverage.absent_reads += version == 0;
        confirm_read(shard, key, op);
    }
}

void receive_load(const struct message *load) {
    struct shard *shard = load->to;
    const int key = load->key;
    struct key_state *state = &shard->keys[key];
    struct operation *op = &state->queue;
    if (op->phase != LOADING || op->id != load->id) {
        return;
    }
    if (op->record.version / EPOCH > op->epoch ||
        (op->failures != shard->storage.failures && !WEAKENED(LOAD_SURVIVES_FAILURE))) {
        op->phase = IDLE;
    } else if (op->kind == COLLECT) {
        collect(shard, key, op);
    } else if (op->kind == SETTLE && may_check(shard, key, op->record.version)) {
        state->check = *op;
        state->check.listed = state->entry.newest;
        op->phase = IDLE;
        start_round(shard, key, &state->check, CHECK);
    } else {
        op->kind = op->kind == SETTLE ? REWRITE : op->kind;
        execute(shard, key, op);
    }
}

void begin(struct shard *shard, int key, enum kind kind) {
    static const char *const names[] = {"get",  "put",    "update",  "delete",
                                        "page", "settle", "rewrite", "collect"};
    struct key_state *state = &shard->keys[key];
    struct history *history = &world.histories[key];
    struct operation *op = kind == PAGE ? &state->page : &state->queue;
    if (!is_primary(shard, key) || ready_epoch(shard->member) < view_of(shard)->token[key] ||
        op->phase != IDLE || (kind <= PAGE && history->calls_count == CALLS_MAX) ||
        (kind == SETTLE && state->entry.newest == 0) || awaits_detection(shard->member)) {
        return;
    }
    *op = (struct operation){.kind = kind,
                             .phase = kind == PAGE ? OPENED : LOADING,
                             .id = ++world.ids,
                             .epoch = shard->epoch,
                             .call = history->calls_count,
                             .failures = shard->storage.failures,
                             .record = shard->storage.visible.records[key],
                             .was_listed = state->entry.newest != 0,
                             .is_unverified =
                                 shard->is_unverified && !WEAKENED(UNVERIFIED_COPY_TRUSTED)};
    TRACE("%c%d: %s k%d (call %d)\n", NAME(shard), names[kind], key, op->call);
    if (kind <= PAGE) {
        history->calls[history->calls_count++] =
            (struct call){.kind = kind, .began = ++world.ticks, .argument = (uint32_t)op->call + 1};
    }
    if (kind == PUT) {
        write_version(shard, key, op);
    } else if (kind != PAGE) {
        post(
            (struct message){.type = LOADED, .from = shard, .to = shard, .key = key, .id = op->id});
    }
}

/* A key that the page cannot vouch for is left to a get. */
void continue_page(struct shard *shard, int key) {
    struct operation *op = &shard->keys[key].page;
    if (op->phase == OPENED) {
        op->record = shard->storage.visible.records[key];
        op->phase = SCANNED;
        TRACE("  %c%d scans k%d @%d\n", NAME(shard), key, op->record.version);
    } else if (op->phase == SCANNED) {
        op->phase = IDLE;
        if (!op->is_unverified && is_settled(shard, key, op->record.version) &&
            op->failures == shard->storage.failures &&
            (!op->was_listed || WEAKENED(PAGE_CHECKED_LATE))) {
            coverage.page_reads++;
            confirm_read(shard, key, op);
        }
    }
}

/* --- Answers --- */

static void settle(struct shard *shard, int key, int version) {
    if (member_of(shard)->is_legacy) {
        return;
    }
    TRACE("  %c%d settles k%d @%d\n", NAME(shard), key, version);
    delist(shard, key, version);
    broadcast(
        (struct message){.type = SETTLED, .from = shard, .key = key, .record.version = version},
        all_owners(view_of(shard)) & ~bit(shard->member));
}

static void check_ended(struct shard *shard, int key, struct operation *op) {
    op->phase = IDLE;
    if (op->is_same) {
        coverage.checks++;
        note_committed(key, op->record);
        settle(shard, key, max_of(op->record.version, op->listed));
    } else {
        begin(shard, key, REWRITE);
    }
}

static void write_ended(struct shard *shard, int key, struct operation *op) {
    struct key_state *state = &shard->keys[key];
    note_committed(key, op->record);
    state->entry.uncommitted = 0;
    for (int i = 0; i < TALLIES; i++) {
        state->tallies[i].is_committed |= state->tallies[i].id == op->id;
    }
    finish(key, op);
}

static void vote(struct shard *shard, struct operation *op, const struct message *answer) {
    const struct epoch *epoch = &world.epochs[op->epoch];
    const int key = answer->key;
    const bool needs_all =
        (op->request == CHECK && !WEAKENED(CHECK_BY_QUORUM)) || op->kind == COLLECT;
    op->votes |= bit(answer->from->member);
    op->unverified |= answer->is_unverified ? bit(answer->from->member) : 0;
    if (op->request == READ || op->request == CHECK) {
        op->is_same &= answer->record.version == op->record.version;
        if (answer->record.version > op->record.version &&
            !awaits_detection(answer->from->member)) {
            op->record = answer->record;
        }
    }
    if (needs_all ? op->votes != all_owners(epoch) : !is_quorum(epoch, shard->member, op->votes)) {
        return;
    }
    if (op->request == READ && !votes_suffice(epoch, op->votes, op->unverified, majority()) &&
        !WEAKENED(UNVERIFIED_VOTE_COUNTS)) {
        return;
    }
    if (op->record.version / EPOCH > op->epoch) {
        op->phase = IDLE; /* written by a later primary */
    } else if (op->kind == COLLECT) {
        forget(shard, key, op);
    } else if (op->request == CHECK) {
        check_ended(shard, key, op);
    } else if (op->request == WRITE) {
        write_ended(shard, key, op);
    } else if (op->request == BARRIER || (op->record.version == 0 && !changes(op))) {
        finish(key, op);
    } else {
        write_version(shard, key, op);
    }
}

/* Rule 3: an owner also acknowledges a write if it has a newer one. So the acknowledgments of a
 * write that was abandoned do not settle it. */
static void count_acknowledgment(struct shard *shard, const struct message *answer) {
    for (int i = 0; i < TALLIES; i++) {
        struct tally *tally = &shard->keys[answer->key].tallies[i];
        if (tally->id != answer->id) {
            continue;
        }
        tally->missing &= ~bit(answer->from->member);
        if ((tally->is_committed || WEAKENED(ABANDONED_WRITE_SETTLES)) &&
            (tally->missing == 0 || WEAKENED(SETTLED_BY_QUORUM))) {
            tally->id = 0;
            note_committed(answer->key, answer->record);
            settle(shard, answer->key, tally->version);
        }
    }
}

void receive_answer(const struct message *answer) {
    struct key_state *state = &answer->to->keys[answer->key];
    struct operation *const operations[] = {&state->queue, &state->page, &state->check};
    for (size_t i = 0; i < sizeof(operations) / sizeof(operations[0]); i++) {
        if (operations[i]->phase == IN_ROUND && operations[i]->id == answer->id) {
            vote(answer->to, operations[i], answer);
        }
    }
    if (answer->type == WRITTEN) {
        count_acknowledgment(answer->to, answer);
    }
}
