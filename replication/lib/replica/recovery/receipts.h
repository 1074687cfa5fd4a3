/* receipts.h - keeps a restored disk from undoing a deletion whose tombstone has been collected.
 * docs/replication/README.md has the design, and replication/tests/model/receipts.c a model of it.
 *
 * Invariant: a disk that has stored a deletion has either its tombstone, or a receipt (history.h)
 * from each co-owner that no copy without the deletion can honor. witness.c presents the receipts
 * after a restart. A shard holds only the latest receipt of each co-owner.
 *
 * One receipt covers all tombstones of a period (ledger.h), which lasts 1/900 of tombstone_age_s
 * but at least a second. So a copy may be refused although it has the deletion, if it was made
 * within that time, plus the difference between the members' clocks, after the disk last stored the
 * tombstone or its process started. On a disk that was written without receipts (before 0.5.0), a
 * noticed rollback is refused if any tombstone may have been collected.
 *
 * Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_RECOVERY_RECEIPTS_H
#define REPLICATION_LIB_REPLICA_RECOVERY_RECEIPTS_H

#include "replication/lib/replica/recovery/recovery.h"

/* --- receipt_file.c: the shard's history, and the receipts that it holds --- */

/* An operator creates this file in data_dir to run on a disk that has been refused. */
#define ACCEPTANCE_SUFFIX "accept-rollback"

/* Loads the files of all shards, and blocks. Call it after stamp_open. */
enum henge_status receipt_files_open(struct henge_replica *replica,
                                     char reason[HENGE_REASON_BYTES]);
/* Returns a zeroed receipt if the shard holds none from that peer. */
struct receipt receipt_held(const struct henge_shard *shard, uint32_t slot, uint32_t index);
/* Returns false if out of memory. The receipt is durable once `saved` has reached `changes`. */
bool receipt_hold(struct henge_shard *shard, const struct peer_link *link, struct receipt receipt);
struct announcement {
    struct receipt receipt;
    uint64_t epoch; /* in which its issuer had started; 0: there is none */
};
/* The same for announcements, except that only receipt_file_save has them saved. */
struct announcement announcement_held(const struct henge_shard *shard, uint32_t slot,
                                      uint32_t index);
bool announcement_hold(struct henge_shard *shard, uint32_t slot, uint32_t index,
                       struct announcement announcement);
void receipt_file_save(struct henge_shard *shard);
/* Adds a synced serial to the history, which is saved likewise. */
struct receipt receipt_create(struct henge_shard *shard, uint64_t serial);
/* Takes a receipt that a peer holds. Returns false, and has the replica ended, if the disk is a
 * copy from before it. */
bool receipt_honor(struct henge_shard *shard, struct receipt receipt);
void receipt_file_step(struct henge_shard *shard);
void receipt_file_free(struct henge_shard *shard);

/* --- issuer.c: gives receipts to the co-owners --- */

void issuer_init(struct henge_shard *shard);
void issuer_receive(struct henge_shard *shard, uint32_t sender, const struct request *request,
                    uint64_t id);
void issuer_step(struct henge_shard *shard);
void issuer_free(struct henge_shard *shard);

/* --- announcements.c: notices the loss of deletions whose tombstones still exist --- */

void announcements_init(struct henge_shard *shard);
void announcements_publish(struct henge_shard *shard, struct receipt receipt);
void announcement_receive(struct henge_shard *shard, uint32_t sender, const struct request *request,
                          uint64_t id);
void announcements_step(struct henge_shard *shard);

static inline void announcements_note_write(struct henge_shard *shard) {
    struct announcements *state = &shard->announcements;
    state->first_write_ns = state->first_write_ns != 0 ? state->first_write_ns : shard->now_ns;
    state->has_served_alone |= shard->continuity.has_skipped_owner;
}

/* A read has relied on an unverified storage, because an owner has not answered. */
static inline void announcements_note_unverified_read(struct henge_shard *shard) {
    shard->announcements.has_served_alone = true;
}

/* --- announcement_check.c --- */

/* Takes the announcement that a peer holds, when that peer is first heard. */
void announcement_check(struct henge_shard *shard, struct announcement announcement);
/* The epoch in which the last earlier process that has served had started, or 0. */
uint64_t announcement_service_epoch(const struct henge_shard *shard);

/* --- removals.c: delays a FORGET until the shard has saved their receipts --- */

struct forget {
    struct henge_record tombstone; /* with its hash */
    uint32_t sender;
    uint64_t token;
    uint64_t epoch; /* in which the sender knew that every owner had the tombstone */
    struct respondent respondent;
    void (*carry_out)(struct henge_shard *shard, const struct forget *forget);
};

void removals_init(struct henge_shard *shard);
/* Returns false if out of memory. Otherwise the request is later carried out or rejected. */
bool removal_begin(struct henge_shard *shard, const struct forget *forget);
/* The peer may have restarted, so a receipt that is in flight must not count. */
void removals_note_restart(struct henge_shard *shard, struct peer_link *link);
void removals_step(struct henge_shard *shard);
void removals_free(struct henge_shard *shard);

#endif
