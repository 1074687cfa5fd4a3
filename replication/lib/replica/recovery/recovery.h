/* recovery.h - the list of keys that may be unsettled, and what a primary concludes from it.
 *
 * A version is settled once it has committed and every owner durably has it or a newer one. The
 * invariant is that a stored record is settled, listed or in the gap (gap.h). The rules are
 * numbered as in replication/tests/model/recovery/README.md. Only the shard's thread may call these
 * functions.
 *
 * Records that are passed to them need a hash, a key and, unless noted, a version. */
#ifndef REPLICATION_LIB_REPLICA_RECOVERY_RECOVERY_H
#define REPLICATION_LIB_REPLICA_RECOVERY_RECOVERY_H

#include "replication/lib/replica/state/fence.h"
#include "replication/lib/replica/storage/commit.h"
#include "replication/lib/replica/storage/engine.h"
#include "replication/lib/replica/tasks/tasks.h"

/* The owners of a key in both rings. */
struct owner_slots {
    uint32_t count;
    uint16_t slots[HENGE_QUORUM_SLOTS_MAX];
};

static inline bool owner_slots_have(const struct owner_slots *owners, uint32_t slot) {
    for (uint32_t i = 0; i < owners->count; i++) {
        if (owners->slots[i] == slot) {
            return true;
        }
    }
    return false;
}

/* --- track.c --- */

/* Lists a version, and may evict other entries. LINE_WAITING is for a write in flight, and LINE_DUE
 * for any other. Without memory, the version counts as evicted, and NULL is returned. */
struct entry *track_version(struct henge_shard *shard, const struct henge_record *record,
                            enum line line);
/* The key's versions up to this one are settled. Frees the entry unless it has a newer one. */
void track_settled(struct henge_shard *shard, struct entry *entry,
                   struct henge_record_version version);

/* --- checkpoint.c --- */

static inline bool is_up_since_start(const struct henge_shard *shard) {
    return fence_start_epoch(shard) != 0 && shard->epoch >= fence_start_epoch(shard) &&
           roster_is_up(shard->view, shard->self);
}

/* Takes the floor and the serial from the storage's state. If runs.previous is 0, the stamp is new
 * and both start at zero. */
void checkpoint_init(struct henge_shard *shard, uint32_t stamp, struct topology_runs runs);
void checkpoint_step(struct henge_shard *shard);
#define CLOSE_WAIT_NS NS_PER_S /* for the last save of a graceful stop */
/* Stops admitting requests, seals the storage if it is verified, and saves an infinite floor if the
 * list is empty. Returns false while a stop should wait for that. */
bool checkpoint_close(struct henge_shard *shard);
void serial_receive(struct henge_shard *shard, uint32_t sender, const struct request *request,
                    uint64_t id);
/* Takes the serial that a peer remembers of this shard. Returns false, and has the replica ended,
 * if it shows that the storage is a copy that is too old to be repaired. */
bool serial_verify(struct henge_shard *shard, uint64_t remembered);

/* --- witness.c --- */

void witness_receive(struct henge_shard *shard, uint32_t sender, const struct request *request,
                     uint64_t id);
/* Returns whether this member may have removed a tombstone that is not below the floor. */
bool has_collected_since(const struct henge_shard *shard, uint64_t floor);
/* Like serial_verify. On a disk without receipts, it goes by the peer's has_collected_since. */
bool witness_take_serial(struct henge_shard *shard, uint64_t serial, bool has_collected);
bool witness_ask(struct henge_shard *shard, struct peer_link *link);
/* Returns whether the shard may send its records to the peer, or count its votes. If not, it asks
 * the peer, and the answer unblocks the link. `link` may be NULL. */
static inline bool witness_has_heard(struct henge_shard *shard, struct peer_link *link) {
    return link != NULL ? link->receipts.is_heard || witness_ask(shard, link)
                        : shard->receipt_file.origin == ORIGIN_NEW;
}
bool witnesses_hear(struct henge_shard *shard, uint64_t hash);
/* Returns whether the shard has waited long enough for all owners of this hash. */
static inline bool may_reveal(struct henge_shard *shard, uint64_t hash) {
    return shard->collection.has_returned || shard->receipt_file.origin == ORIGIN_NEW ||
           witnesses_hear(shard, hash);
}

/* --- trust.c --- */

/* The view must have a topology. */
struct owner_slots all_owners(const struct henge_view *view, uint64_t hash);
/* Returns whether this shard has written the version as the primary with this token, and knows that
 * it has committed. `entry` is the key's, or NULL. */
bool is_committed_here(const struct henge_shard *shard, const struct entry *entry,
                       struct henge_record_version version, uint64_t token);
/* Returns whether the owner is worth waiting for. One that is catching up is. */
bool owner_is_available(struct henge_shard *shard, uint32_t slot);
/* Returns the votes of the current owners that have been added to the quorum. In the sets,
 * bit i stands for slots[i]. */
struct votes votes_in(struct henge_shard *shard, const struct henge_quorum *quorum,
                      uint32_t unverified);
/* What is known about a key's current owners without asking them, in the same kind of sets. */
struct standing {
    uint32_t holders;  /* they are not empty */
    uint32_t running;  /* of those; even one that is marked down may answer */
    uint32_t outdated; /* possibly, according to their last answers in or after `epoch` */
};
struct standing standing_of(struct henge_shard *shard, const struct henge_quorum *quorum,
                            uint64_t hash, uint64_t epoch);
/* Rule 10: returns whether the other owners may have a write that this shard's storage has lost. */
static inline bool may_have_lost_writes(const struct henge_shard *shard,
                                        const struct henge_quorum *quorum) {
    return !continuity_is_verified(&shard->continuity) && quorum->needed[HENGE_RING_CURRENT] > 1 &&
           !MUTANT(UNVERIFIED_COPY_TRUSTED);
}

enum list_grade {
    LIST_MISSING = 0,
    /* The peer has crashed, and has no complete list yet. It is not waited for, because its
     * catch-up is waiting for a primary that is ready. */
    LIST_LOST,
    LIST_UNVERIFIED,
    LIST_VERIFIED
};
/* Grades the best complete list that the peer has sent since the token. `link` may be NULL. */
enum list_grade trust_grade_list(const struct peer_link *link, uint64_t token);
/* `grades` has one for each slot of the quorum, except that this shard's own is ignored. */
bool trust_has_lists(struct henge_shard *shard, struct henge_quorum quorum,
                     const enum list_grade *grades);
/* The peer has sent its complete list in this epoch. Returns false if that has changed nothing. */
bool trust_note_list(const struct henge_shard *shard, struct peer_link *link, bool is_verified);
/* A quorum has done so for every key. That counts only if readiness.resets is still `resets`. */
void trust_note_all_lists(struct henge_shard *shard, uint64_t resets);
/* Rule 4: returns whether the list has every write of this key that was committed under an earlier
 * token, and that this shard may lack. */
bool is_ready_for(struct henge_shard *shard, const struct henge_quorum *quorum, uint64_t hash);
enum trust {
    TRUST_NONE = 0,
    TRUST_COMMITTED, /* here; some owner may lack it */
    TRUST_SETTLED
};
/* Rule 2, for the primary's copy of a key. An absent key has version zero. The copy must have been
 * loaded in the key's current turn, outside damaged ranges and with no storage failure since. If
 * may_have_lost_writes, a settled copy may still be outdated. */
enum trust trust_of(struct henge_shard *shard, const struct henge_quorum *quorum,
                    const struct henge_record *copy);
/* Returns whether evicting the entry would cost the shard its readiness. */
bool trust_depends_on(const struct henge_shard *shard, const struct entry *entry);
/* Rule 6: call this when such an entry is evicted. */
void trust_forget(struct henge_shard *shard);

/* --- notices.c --- */

/* The acknowledgments of a committed write, which are counted beyond the end of its round. */
struct tally {
    struct list_link link;
    uint64_t entry_id;
    struct henge_record_version version;
    uint8_t count, acks, awaited; /* owners; `awaited` are those whose calls are in flight */
    bool may_settle;
    uint16_t missed; /* a bit for each owner that will not acknowledge it */
    uint16_t owners[HENGE_QUORUM_SLOTS_MAX];
    uint8_t indexes[HENGE_QUORUM_SLOTS_MAX]; /* see tally_await */
};

void notices_init(struct henge_shard *shard);
/* Adds a record without a value to the next SETTLED or REPORT for that member. It may be lost. */
void notice_send(struct henge_shard *shard, uint32_t slot, enum request_kind kind,
                 const struct henge_record *record);
/* Sends SETTLED to the other owners. */
void notify_settled(struct henge_shard *shard, const struct henge_record *record,
                    const uint16_t *owners, uint32_t count);
void notices_receive(struct henge_shard *shard, const struct request *request, uint64_t id);
/* Rule 3: returns false while an owner runs on a new disk and its former one may yet return. That
 * disk would count as intact, without the writes that the new one has acknowledged. */
bool may_settle(const struct henge_shard *shard, const struct henge_quorum *quorum);
/* Settles the version once all owners have acknowledged it. Returns NULL if no calls are
 * awaited, or if out of memory. */
struct tally *tally_begin(struct henge_shard *shard, const struct tally *fields);
void tally_count(struct henge_shard *shard, void *owner, const struct answer *answer);
/* Takes over the call to owners[index]. Its pointer identifies both the tally and that owner. */
static inline void tally_await(struct tally *tally, uint32_t index, struct call *call) {
    tally->indexes[index] = (uint8_t)index;
    call->ended = tally_count;
    call->owner = &tally->indexes[index];
}
void notices_free(struct henge_shard *shard);

/* --- collect.c --- */

void collect_init(struct henge_shard *shard);
/* Requests the peer's entries of the keys whose primary is this shard, unless a transfer is in
 * progress. With `is_catching_up` it also requests those of the peer's keys, which can then set the
 * link's authoritative_epoch. A transfer that fails is not repeated. */
void collect_from(struct henge_shard *shard, struct peer_link *link, bool is_catching_up);
void collect_receive(struct henge_shard *shard, uint32_t sender, const struct request *request,
                     uint64_t id);
/* Call this before the shard switches to a view with another epoch. */
void collect_end_epoch(struct henge_shard *shard);
void collect_step(struct henge_shard *shard);

/* --- catch_up.c --- */

void catch_up_init(struct henge_shard *shard);
/* Returns whether the list has every key that this shard has missed from `first` on, and then
 * lowers *last to where that ends. It remains true until the next eviction. */
bool catch_up_covers(struct henge_shard *shard, uint64_t first, uint64_t *last);
void catch_up_step(struct henge_shard *shard);

#endif
