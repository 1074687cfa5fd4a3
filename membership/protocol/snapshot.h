/* membership/protocol/snapshot.h - writes this node's table, or what a peer lacks of it, as RECORDS
 * messages.
 *
 *     table -> 64 buckets (SYNC: one sum each) -> 16 sub-buckets each (PULL: one byte each)
 *
 * So a PULL fetches little more than the difference. The idea is a Merkle tree (Merkle 1987) of two
 * levels. A PULL has one byte per sub-bucket of each bucket that differs. The answer has the
 * members of the sub-buckets whose bytes differ. A byte hides a difference with probability 1/256.
 * If no sub-bucket of a bucket differs, the whole bucket is sent. The request id salts the bytes,
 * so the next request does not hide the same difference again.
 *
 * Members are written in slot order. Live and DEAD members come with their records, because a node
 * that has lost them all needs their addresses. LEFT members and tombstones come without. The same
 * pass makes the datagrams and the payload of a stream (packed_snapshot.h). */
#ifndef MEMBERSHIP_PROTOCOL_SNAPSHOT_H
#define MEMBERSHIP_PROTOCOL_SNAPSHOT_H

#include "membership/wire/wire.h"

struct node_state;
struct table;

/* A part of the table: some sub-buckets, a bit for each, and all members from a slot on. */
struct sub_buckets {
    uint16_t of_bucket[SYNC_BUCKETS];
    uint32_t from_slot; /* NO_SLOT: only the sub-buckets */
};

#define BUCKETS_ALL UINT64_MAX

/* All sub-buckets of these buckets. */
struct sub_buckets sub_buckets_of(uint64_t buckets);
bool sub_buckets_have(const struct sub_buckets *sub_buckets, uint64_t name_hash);
/* Calculates the digests of these buckets. Those of other buckets stay as they are. O(slots). */
void sub_buckets_sum(const struct table *table, uint64_t buckets, uint32_t salt,
                     struct sub_bucket_sums *sums_out);
/* The sub-buckets of these buckets whose digests differ from the received ones. If none of a bucket
 * differs, all of them. */
struct sub_buckets sub_buckets_that_differ(const struct table *table, uint64_t buckets,
                                           uint32_t salt, const struct sub_bucket_sums *received);
/* What a peer lacks that holds about the first slots of this table. Digests of all buckets are
 * needed. Once a fifth of a large table is new, nearly all sub-buckets differ. But new members take
 * the last slots, and a pull keeps their order. So the digests are compared with those of the first
 * n slots, for each n. The n that leaves the fewest members to send is taken. O(slots). */
struct sub_buckets sub_buckets_lacking(const struct table *table, uint32_t salt,
                                       const struct sub_bucket_sums *received);

struct snapshot {
    const struct node_state *state;
    struct sub_buckets sub_buckets; /* the sub-buckets to write */
    bool is_of_changes;             /* only members with is_changed */
    uint32_t slot, tombstone;       /* the next slot and tombstone to look at */
    bool has_next;
    bool has_skipped; /* a member fits into no message of this size and needs a stream */
    /* The next update: an interned member that is ALIVE, or MEMBER_ID_NONE and `next`. */
    uint32_t next_id;
    struct update next;
    size_t next_bytes; /* on the wire */
};

void snapshot_start(struct snapshot *snapshot, const struct node_state *state,
                    const struct sub_buckets *sub_buckets, bool is_of_changes);
/* True if the next update fits into a message that has `count` updates and room for so many more
 * bytes. An update that fits into no message is left out, which sets has_skipped. */
bool snapshot_next_fits(struct snapshot *snapshot, uint16_t count, size_t room);
void snapshot_advance(struct snapshot *snapshot);
/* An ALIVE member has neither accusers nor a proof, so its update needs no table. */
static inline struct update snapshot_alive_update(const struct member *member) {
    return (struct update){.name_hash = member->record->name_hash,
                           .liveness = member_liveness(member),
                           .encoded = member->record->encoded,
                           .encoded_bytes = member->record->encoded_bytes};
}
/* Writes as many updates as there is room for. Returns their number. The snapshot is complete when
 * has_next is false. */
uint16_t snapshot_put(struct snapshot *snapshot, struct bytes_writer *writer);
/* Writes one RECORDS message with head and flags. Returns its size. The last message has the flag
 * LAST. */
size_t snapshot_message(struct snapshot *snapshot, uint8_t *message, size_t room,
                        uint32_t request_id, uint16_t part);

#endif
