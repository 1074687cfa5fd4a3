/* missed.c - see missed.h.
 *
 * An owner gets an *account* when it first misses a write, and the key's entry in the list is
 * *marked* with that account. While there are accounts, a periodic walk over the list counts the
 * marks. So a shard whose writes all arrive does no work here.
 *
 * When the list overflows, a few marks survive as kept tallies. Any more are lost, and a restarted
 * or new primary has none. The owner is then behind for as long as the evidence continues: while
 * the gap that the evictions have left is open, and while settle.c keeps finding keys that the
 * owner lacks. */
#include "replication/lib/replica/recovery/missed.h"
#include "core/managed/record/copy_report.h"
#include "replication/lib/replica/recovery/kept_tallies.h"
#include "replication/lib/replica/tasks/tasks.h"

#define WALK_PERIOD_NS NS_PER_S
#define EVIDENCE_NS (COPY_BEHIND_S * NS_PER_S)
enum { BUCKETS_PER_STEP = 4096 };
enum { FIELD_BITS = 24, FIELD_MAX = (1 << FIELD_BITS) - 1 }; /* of a published word */

/* --- Accounts --- */

static uint8_t mark_of(const struct missed *missed, const struct missed_account *account) {
    return (uint8_t)(1U << (account - missed->accounts));
}

/* Returns 0 if the member is not up. */
static uint64_t up_since_epoch(const struct henge_shard *shard, uint32_t slot) {
    const struct topology_member *member = roster_at(shard->view, slot);
    if (MUTANT(MISSES_SURVIVE_CATCH_UP)) {
        return 1;
    }
    return member != NULL && member->status == TOPOLOGY_UP ? max_of(member->status_epoch, 1) : 0;
}

/* Returns NULL if the owner is not up, or if all accounts are in use. */
static struct missed_account *account_for(struct henge_shard *shard, uint32_t slot) {
    struct missed *missed = &shard->missed;
    struct missed_account *unused = NULL;
    const uint64_t epoch = up_since_epoch(shard, slot);
    for (uint32_t i = 0; i < MISSED_ACCOUNTS && epoch != 0; i++) {
        struct missed_account *account = &missed->accounts[i];
        if (account->state == ACCOUNT_OPEN && account->slot == slot &&
            account->status_epoch == epoch) {
            return account;
        }
        unused = account->state == ACCOUNT_FREE ? account : unused;
    }
    if (unused != NULL) {
        *unused = (struct missed_account){.state = ACCOUNT_OPEN,
                                          .slot = slot,
                                          .status_epoch = epoch,
                                          .opened_ns = shard->now_ns,
                                          .oldest_sequence = UINT64_MAX};
        if (!task_is_scheduled(&missed->task)) {
            task_schedule(shard, &missed->task, shard->now_ns + WALK_PERIOD_NS);
        }
    }
    return unused;
}

/* A sequence is a time on its writer's clock. That clock may be another member's, and the version
 * may be unsettled because of another owner, so the account's own age is the limit. */
static uint64_t age_ns(const struct henge_shard *shard, const struct missed_account *account,
                       uint64_t sequence) {
    const uint64_t limit_ns = shard->now_ns - account->opened_ns;
    const uint64_t steady_ns = shard_steady_ns(shard);
    if (sequence > steady_ns + WALK_PERIOD_NS || MUTANT(LAG_SINCE_FIRST_MISS)) {
        return limit_ns;
    }
    return min_of(steady_ns - min_of(sequence, steady_ns), limit_ns);
}

/* --- Evidence --- */

static void note_unmarked(const struct henge_shard *shard, struct missed_account *account,
                          uint64_t since_ns) {
    account->unmarked_first_ns =
        account->unmarked_last_ns != 0 ? min_of(account->unmarked_first_ns, since_ns) : since_ns;
    account->unmarked_last_ns = shard->now_ns;
}

static void note_lost_mark(const struct henge_shard *shard, const struct kept_tally *miss) {
    note_unmarked(shard, miss->account,
                  shard->now_ns - age_ns(shard, miss->account, version_sequence(miss->oldest)));
}

/* Waiting for the gap is the last resort, since any load that fills the list keeps it open. */
static void note_evicted(struct henge_shard *shard, const struct kept_tally *miss) {
    if (!MUTANT(EVICTION_FORGETS_MISS) &&
        (miss->account->has_evictions || !kept_tallies_add(shard, miss))) {
        miss->account->has_evictions = true;
        note_lost_mark(shard, miss);
    }
}

void missed_note_write(struct henge_shard *shard, struct entry *entry, const struct tally *tally,
                       uint64_t hash) {
    const struct henge_record_version version = tally->version;
    /* A later write that has committed decides instead. Without an entry, the key has been settled,
     * unless it is in the gap. */
    if (entry != NULL
            ? henge_record_version_is_newer(entry->newest, version) && entry->uncommitted == 0
            : !gap_has(&shard->gap, shard->floor.value, version)) {
        return;
    }
    uint8_t marks = 0;
    for (uint32_t owners = tally->missed; owners != 0; owners &= owners - 1) {
        struct missed_account *account = account_for(shard, tally->owners[__builtin_ctz(owners)]);
        if (account != NULL && entry == NULL) {
            note_evicted(shard, &(struct kept_tally){*tally, version, hash, account});
        } else if (account != NULL) {
            account->has_new_marks = true;
            marks |= mark_of(&shard->missed, account);
        }
    }
    if (entry != NULL) {
        entry->missed_by = MUTANT(ACK_KEEPS_MISS) ? entry->missed_by | marks : marks;
    }
}

void missed_note_check(struct henge_shard *shard, const struct entry *entry,
                       struct henge_record_version version, const struct henge_quorum *quorum,
                       uint32_t differing) {
    const bool is_outdated = henge_record_version_is_newer(entry->newest, version);
    uint32_t lacking = is_outdated ? ~differing & ((1U << quorum->count) - 1) : differing;
    /* A version that no majority has may never have committed. */
    if ((2 * (uint32_t)__builtin_popcount(lacking) >= quorum->count &&
         !MUTANT(FAILED_WRITE_IS_MISSED)) ||
        MUTANT(CHECK_SHOWS_NO_MISS)) {
        return;
    }
    for (; lacking != 0; lacking &= lacking - 1) {
        struct missed_account *account = account_for(shard, quorum->slots[__builtin_ctz(lacking)]);
        if (account != NULL && (entry->missed_by & mark_of(&shard->missed, account)) == 0) {
            note_unmarked(shard, account, shard->now_ns);
        }
    }
}

void missed_note_eviction(struct henge_shard *shard, const struct entry *entry) {
    for (uint32_t marks = entry->missed_by; marks != 0; marks &= marks - 1) {
        const struct kept_tally miss = {.tally = {.entry_id = entry->id, .version = entry->newest},
                                        .oldest = entry->oldest,
                                        .hash = entry->hash,
                                        .account = &shard->missed.accounts[__builtin_ctz(marks)]};
        note_evicted(shard, &miss);
    }
}

/* --- The walk --- */

static void walk_begin(struct henge_shard *shard) {
    for (uint32_t i = 0; i < MISSED_ACCOUNTS; i++) {
        struct missed_account *account = &shard->missed.accounts[i];
        if (account->state == ACCOUNT_OPEN &&
            account->status_epoch != up_since_epoch(shard, account->slot)) {
            account->state = ACCOUNT_CLOSING;
        }
        account->has_new_marks = false;
        account->keys = 0;
        account->oldest_sequence = UINT64_MAX;
    }
}

static void count_marks(struct missed *missed, struct entry *entry) {
    for (uint32_t marks = entry->missed_by; marks != 0; marks &= marks - 1) {
        struct missed_account *account = &missed->accounts[__builtin_ctz(marks)];
        if (account->state == ACCOUNT_OPEN) {
            account->keys++;
            account->oldest_sequence =
                min_of(account->oldest_sequence, version_sequence(entry->oldest));
        } else {
            entry->missed_by ^= mark_of(missed, account);
        }
    }
}

/* Only the primary hears of a confirmation. Once the gap has closed, the key is listed again.
 * It may be even before that, so it does not add to the number of keys. */
static void count_kept(struct henge_shard *shard, struct kept_tally *kept) {
    struct missed_account *account = kept->account;
    const struct owner_slots owners = all_owners(shard->view, kept->hash);
    if (account->state != ACCOUNT_OPEN || !owner_slots_have(&owners, account->slot)) {
        kept_tallies_remove(shard, kept);
    } else if (account->has_evictions || !gap_is_open(&shard->gap) ||
               henge_view_primary(shard->view, kept->hash, NULL) != shard->self) {
        note_lost_mark(shard, kept);
        kept_tallies_remove(shard, kept);
    } else {
        account->oldest_sequence = min_of(account->oldest_sequence, version_sequence(kept->oldest));
    }
}

static bool has_marks(const struct missed_account *account) {
    return account->state == ACCOUNT_OPEN && account->oldest_sequence != UINT64_MAX;
}

static void account_review(const struct henge_shard *shard, struct missed_account *account) {
    account->has_evictions &= gap_is_open(&shard->gap);
    if (account->has_evictions) {
        account->unmarked_last_ns = shard->now_ns;
    } else if (shard->now_ns >= account->unmarked_last_ns + EVIDENCE_NS) {
        account->unmarked_first_ns = account->unmarked_last_ns = 0;
    }
    if (account->state != ACCOUNT_OPEN ||
        (!has_marks(account) && !account->has_new_marks && account->unmarked_last_ns == 0)) {
        *account = (struct missed_account){.state = ACCOUNT_FREE};
    }
}

/* One word holds the measurement, so that a reader cannot attribute it to the wrong owner. */
static uint64_t word_of(const struct henge_shard *shard, const struct missed_account *account) {
    const uint64_t lag_ns =
        max_of(has_marks(account) ? age_ns(shard, account, account->oldest_sequence) : 0,
               account->unmarked_last_ns - account->unmarked_first_ns);
    return (uint64_t)account->slot << 2 * FIELD_BITS |
           min_of(lag_ns / NS_PER_S, FIELD_MAX) << FIELD_BITS | min_of(account->keys, FIELD_MAX);
}

struct missed_lag missed_lag_at(const struct henge_shard *shard, uint32_t account) {
    const uint64_t word = counter_get(&shard->missed.published[account]);
    return (struct missed_lag){.slot = (uint32_t)(word >> 2 * FIELD_BITS),
                               .seconds = word >> FIELD_BITS & FIELD_MAX,
                               .keys = word & FIELD_MAX};
}

static void walk_end(struct henge_shard *shard) {
    struct missed *missed = &shard->missed;
    uint64_t lag_s = 0;
    for (struct kept_tally *kept = kept_tallies_next(shard, NULL), *next; kept != NULL;
         kept = next) {
        next = kept_tallies_next(shard, kept);
        count_kept(shard, kept);
    }
    for (uint32_t i = 0; i < MISSED_ACCOUNTS; i++) {
        account_review(shard, &missed->accounts[i]);
        counter_set(&missed->published[i], word_of(shard, &missed->accounts[i]));
        lag_s = max_of(lag_s, missed_lag_at(shard, i).seconds);
        if (missed->accounts[i].state != ACCOUNT_FREE) {
            task_schedule(shard, &missed->task, shard->now_ns + WALK_PERIOD_NS);
        }
    }
    counter_set(STAT(shard, peer_lag_seconds), lag_s);
}

static void walk(struct henge_shard *shard, struct task *task) {
    struct missed *missed = &shard->missed;
    if (missed->cursor == 0) {
        walk_begin(shard);
    }
    for (uint32_t i = 0; i < BUCKETS_PER_STEP; i++) {
        for (struct entry *entry = unsettled_next_bucket(&shard->unsettled, &missed->cursor);
             entry != NULL; entry = entry->next_in_bucket) {
            count_marks(missed, entry);
        }
        if (missed->cursor == 0) {
            walk_end(shard);
            return;
        }
    }
    task_schedule(shard, task, 0);
}

void missed_init(struct henge_shard *shard) {
    task_init(&shard->missed.task, walk);
}
