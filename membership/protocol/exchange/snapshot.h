/* snapshot.h - writes this node's table, or the part that a peer lacks, as
 * RECORDS messages.
 *
 *     table -> 64 buckets (SYNC: one sum each) -> 16 sub-buckets each (PULL: one byte each)
 *
 * This two-level Merkle tree (Merkle 1987) lets a PULL fetch little more than the difference. A
 * PULL has a one-byte digest for each sub-bucket of each differing bucket, and the reply contains
 * the members of the sub-buckets whose digests differ. A digest hides a difference with probability
 * 1/256, so if no sub-bucket of a bucket differs, the whole bucket is sent. Digests are salted with
 * the request ID, so the next request does not hide the same difference.
 *
 * Members are written in slot order. Live and DEAD members include their records, because a node
 * that has lost contact with all of them needs their addresses. LEFT members and tombstones do not.
 * The same iterator produces both datagrams and stream payloads (packed_snapshot.h). */
#ifndef MEMBERSHIP_PROTOCOL_EXCHANGE_SNAPSHOT_H
#define MEMBERSHIP_PROTOCOL_EXCHANGE_SNAPSHOT_H

#include "membership/wire/wire.h"

struct node_state;
struct table;

/* A subset of the table: a bitmap of sub-buckets, plus all members from a given slot on. */
struct sub_buckets {
    uint16_t of_bucket[SYNC_BUCKETS];
    uint32_t from_slot; /* NO_SLOT for the sub-buckets only */
};

#define BUCKETS_ALL UINT64_MAX

/* All sub-buckets of these buckets. */
struct sub_buckets sub_buckets_of(uint64_t buckets);
bool sub_buckets_have(const struct sub_buckets *sub_buckets, uint64_t name_hash);
/* Computes the digests of these buckets, leaving the others unchanged. O(slots). */
void sub_buckets_sum(const struct table *table, uint64_t buckets, uint32_t salt,
                     struct sub_bucket_sums *sums_out);
/* The sub-buckets of these buckets whose digests differ from the received ones. If none of a
 * bucket's sub-buckets differs, all of them are included. */
struct sub_buckets differing_sub_buckets(const struct table *table, uint64_t buckets, uint32_t salt,
                                         const struct sub_bucket_sums *received);
/* The members missing from a peer that holds roughly a prefix of this table. Requires the digests
 * of all buckets. Once a fifth of a large table is new, nearly all sub-buckets differ. However, new
 * members take the last slots and a pull preserves their order, so the digests are compared with
 * those of the first n slots for every n, and the n that leaves the fewest members to send is
 * chosen. O(slots). */
struct sub_buckets sub_buckets_lacking(const struct table *table, uint32_t salt,
                                       const struct sub_bucket_sums *received);

struct snapshot {
    const struct node_state *state;
    struct sub_buckets sub_buckets; /* the sub-buckets to write */
    bool changes_only;              /* only members with is_changed */
    uint32_t slot, tombstone;       /* the next slot and tombstone to visit */
    bool has_next;
    bool has_skipped; /* a member is too large for this message size, and needs a stream */
    /* The next update: either an interned ALIVE member, or MEMBER_ID_NONE and `next`. */
    uint32_t next_id;
    struct update next;
    size_t next_bytes; /* on the wire */
};

void snapshot_start(struct snapshot *snapshot, const struct node_state *state,
                    const struct sub_buckets *sub_buckets, bool changes_only);
/* True if the next update fits in a message that has `count` updates and the given free space. An
 * update that is too large for any message is skipped, which sets has_skipped. */
bool snapshot_next_fits(struct snapshot *snapshot, uint16_t count, size_t capacity);
void snapshot_advance(struct snapshot *snapshot);
/* An ALIVE member has neither reporters nor a proof, so its update does not need the table. */
static inline struct update snapshot_alive_update(const struct member *member) {
    return (struct update){.name_hash = member->record->name_hash,
                           .liveness = member_liveness(member),
                           .encoded = member->record->encoded,
                           .encoded_bytes = member->record->encoded_bytes};
}
/* Writes as many updates as fit, and returns their number. The snapshot is complete when has_next
 * is false. */
uint16_t snapshot_put(struct snapshot *snapshot, struct bytes_writer *writer);
/* Writes one RECORDS message, including its header, and returns its size. The last message has the
 * LAST flag. */
size_t snapshot_message(struct snapshot *snapshot, uint8_t *message, size_t capacity,
                        uint32_t request_id, uint16_t part);

#endif
