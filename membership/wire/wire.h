/* membership/wire/wire.h - encodes and decodes the message bodies of the gossip channel.
 *
 * The layout of each body is shown above its struct. Integers are little-endian. The header that
 * precedes each body is in message.h, and docs/internals/protocol.md describes the exchanges.
 *
 * The functions are stateless. They read and write through a bounded cursor (base/bytes.h), and
 * return false on malformed input. Updates are decoded in place, one at a time. Nothing is copied
 * or allocated, and no count on the wire determines an allocation size, so a receiver can validate
 * a whole message first and apply it in a second pass. */
#ifndef MEMBERSHIP_WIRE_WIRE_H
#define MEMBERSHIP_WIRE_WIRE_H

#include "membership/rules/limits.h"
#include "membership/state/record.h"
#include "membership/state/store_ids.h"
#include "membership/state/update.h"
#include "membership/wire/message.h"
#include <stdint.h>

/* Update: the sender's view of one member.
 *
 *     u16  bytes that follow
 *     u8   bits 0..1 status; bit 2 a record follows; bit 3 evicted; bit 4 a proof follows;
 *          bit 5 an age follows; bit 6 a notice follows; bit 7 its flags follow
 *          bit 2 set:    u16 record bytes, record
 *          bit 2 clear:  u64 name hash, u64 generation
 *     u32  version
 *     u8   reporters, then u64 name hash of each; only SUSPECT has any
 *          bit 4 set:    16 bytes proof; only with LEFT
 *          bit 3 set:    u64 name hash of the member on which the eviction was issued;
 *                        may be absent
 *          bit 5 set:    u32 ms for which the sender has considered the member dead or evicted
 *          bit 6 set:    u8 kind, u16 0, u32 id, u32 ms since the member returned
 *          bit 7 set:    u16 0, u8 flags; only with bit 6. Flag 1: the sender's ring kept the
 *                        member; 2: always set; 4: the sender had a majority; 8: a majority had
 *                        removed the member
 *     u8   only with DEAD and without bit 6, and absent if 0. Flag 1: the member is removed
 *
 * Trailing bytes belong to a later version and are skipped. */
size_t wire_update_bytes(const struct update *update);
void wire_update_put(struct bytes_writer *writer, const struct update *update);
/* Decodes an update. *fields_out is written only if the update has a record. If the record is in
 * `pool`, which may be NULL, it is not decoded again. */
bool wire_update_get(struct bytes_reader *reader, struct record_pool *pool,
                     struct update *update_out, struct record_fields *fields_out);
/* Like wire_update_get, but without the fields, which most updates do not need because they repeat
 * a known record. */
bool wire_update_check(struct bytes_reader *reader, struct record_pool *pool,
                       struct update *update_out);

/* GOSSIP, GOSSIP_REPLY, LEAVE: updates.
 *
 *     u16  count
 *     ...  updates; LEAVE has exactly one, about its sender */
enum { WIRE_COUNT_BYTES = 2 };

/* u8 family (4, 6, or 0 for none), 16 bytes of which the unused ones are 0, u16 port. */
enum { WIRE_ADDRESS_BYTES = 19 };
void wire_address_put(struct bytes_writer *writer, const struct henge_address *address);
void wire_address_get(struct bytes_reader *reader, struct henge_address *address);

/* JOIN: asks a seed to admit the sender.
 *
 *     u64  hash of the ring parameters
 *     u32  request id
 *     ...  one update with record: the joiner */
struct wire_join {
    uint64_t ring_parameters;
    uint32_t request_id;
};
void wire_join_put(struct bytes_writer *writer, const struct wire_join *join);
bool wire_join_get(struct bytes_reader *reader, struct wire_join *join_out);

/* JOIN_REPLY: the seed's decision, and the members that it knows.
 *
 *     u8   result
 *     u8   bits 0..1 held kind; bit 2: the token choices of the one held follow below;
 *          bit 3: a join burst is in progress; bits 4..5: the fate of the joiner's predecessor;
 *          bit 6: the seed knows that it is in a minority
 *     u8   1: the updates are the whole table
 *     u32  request id
 *     13   liveness held: u64 generation, u32 version, u8 status
 *     19   address held: u8 family, 16 bytes, u16 port
 *     u32  live members in the seed's table
 *     u16  count
 *          bit 2 set: u8 n, n bytes   choices
 *     ...  updates: the seed's own first if accepted; other members to ask if busy
 *
 * The "held" fields describe what the seed knew under the joiner's name, and are 0 if nothing. */
enum join_result {
    JOIN_ACCEPTED = 0,
    JOIN_REFUSED_RING,   /* the ring parameters differ */
    JOIN_REFUSED_FULL,   /* the table is full, or the generation is too far ahead */
    JOIN_BUSY,           /* the seed is busy; the updates name other members to ask */
    JOIN_REFUSED_RELEASE /* the joiner's release is not supported: release_check.h */
};
/* A tombstone counts as HELD_OTHER_BOOT. */
enum held_kind { HELD_NOTHING = 0, HELD_OTHER_BOOT, HELD_SAME_BOOT };

/* What became of the process that had a joiner's name before it: predecessors.h. */
enum predecessor_fate {
    PREDECESSOR_UNKNOWN = 0, /* there may have been none */
    PREDECESSOR_MAY_RUN,
    PREDECESSOR_ENDED /* the majority's side considered it dead, or saw it leave or be evicted */
};

struct wire_join_reply {
    uint8_t result;      /* enum join_result; unknown values are rejections */
    uint8_t held_kind;   /* enum held_kind: what the seed knew under this name before */
    uint8_t predecessor; /* enum predecessor_fate */
    uint8_t is_complete; /* otherwise the joiner pulls the table over a stream */
    bool has_join_burst; /* the seed is batching new members: lazy_push.h */
    bool is_minority;    /* owners_know_minority */
    uint32_t request_id;
    struct liveness held;
    struct henge_address held_address; /* family 0 if unknown */
    uint32_t members_total;
    uint16_t count;
    bool has_tokens; /* the known member had tokens in the ring, with these choices */
    uint8_t choices_bytes;
    uint8_t choices[HENGE_RING_CHOICES_BYTES];
};
enum { WIRE_JOIN_REPLY_BYTES = 1 + 1 + 1 + 4 + 13 + 19 + 4 + 2 }; /* without choices */
void wire_join_reply_put(struct bytes_writer *writer, const struct wire_join_reply *reply);
bool wire_join_reply_get(struct bytes_reader *reader, struct wire_join_reply *reply_out);

/* SYNC: a digest of the sender's table. It shows whether two tables differ, and in which buckets.
 *
 *     u8   flags
 *     u64  hash of the ring parameters
 *     u64  fingerprint of the table
 *     u32  sum of each bucket, SYNC_BUCKETS times */
enum {
    SYNC_IS_ANSWER = 1,
    SYNC_IS_FULL = 2 /* no comparison: each side pulls the whole table of the other over a stream */
};

struct wire_sync {
    uint8_t flags;
    uint64_t ring_parameters;
    uint64_t fingerprint;
    uint32_t sums[SYNC_BUCKETS]; /* folded: table_sum_folded */
};
void wire_sync_put(struct bytes_writer *writer, const struct wire_sync *sync);
bool wire_sync_get(struct bytes_reader *reader, struct wire_sync *sync_out);

/* PULL: asks for the records of the buckets that differ.
 *
 *     u32  request id
 *     u64  buckets, a bit each
 *     u8   bit 0: digests follow; bit 1: the sender follows an OFFER
 *     16   if bit 0 is set: for each bucket asked for, one byte per sub-bucket */
enum { SUB_BUCKETS = 16 };

/* The digests of the sub-buckets: snapshot.h. */
struct sub_bucket_sums {
    uint8_t of_bucket[SYNC_BUCKETS][SUB_BUCKETS];
};

struct wire_pull {
    uint32_t request_id;
    uint64_t buckets;
    bool has_sums;               /* else whole buckets are asked for */
    bool is_for_offer;           /* the sender probably holds an earlier state of the table */
    struct sub_bucket_sums sums; /* on the wire only for the buckets asked for */
};
enum { WIRE_PULL_BYTES = 13, WIRE_PULL_BYTES_MAX = WIRE_PULL_BYTES + SYNC_BUCKETS * SUB_BUCKETS };
size_t wire_pull_bytes(const struct wire_pull *pull);
void wire_pull_put(struct bytes_writer *writer, const struct wire_pull *pull);
bool wire_pull_get(struct bytes_reader *reader, struct wire_pull *pull_out);

/* RECORDS: one part of the reply to a PULL.
 *
 *     u32  request id
 *     u8   flags
 *     u16  part, counts up from 0
 *     u16  count
 *     ...  updates */
enum {
    RECORDS_LAST = 1,       /* nothing follows this part */
    RECORDS_USE_STREAM = 2, /* too much for datagrams: send the PULL again over a stream */
    RECORDS_BUSY = 4        /* the sender cannot serve another PULL now */
};

struct wire_records {
    uint32_t request_id;
    uint8_t flags;
    uint16_t part;
    uint16_t count;
};
enum { WIRE_RECORDS_BYTES = 4 + 1 + 2 + 2 };
void wire_records_put(struct bytes_writer *writer, const struct wire_records *records);
bool wire_records_get(struct bytes_reader *reader, struct wire_records *records_out);

/* OFFER: the sender holds new members that it does not gossip (lazy_push.h).
 *
 *     u64  hash of the ring parameters
 *     u32  a lower bound on the sender's live members, at most 65535 */
struct wire_offer {
    uint64_t ring_parameters;
    uint32_t members;
};
void wire_offer_put(struct bytes_writer *writer, const struct wire_offer *offer);
bool wire_offer_get(struct bytes_reader *reader, struct wire_offer *offer_out);

/* A process's claim to its name (name_conflict.h), in the two messages below.
 *
 *     u8   bit 0: it has been a member of a cluster; bit 1: it has given up the name;
 *          bit 2: it is a successor (succession.h)
 *     u64  seniority: its first generation, or the wall clock in ms after a pause or a leave.
 *          With bit 2: CLAIM_TERMS_END_MS minus its term
 *     16   boot id
 *
 * A successor's seniority is below any date on which a process can have started, and falls as the
 * term rises. */
enum { CLAIM_IS_SETTLED = 1, CLAIM_HAS_YIELDED = 2, CLAIM_IS_SUCCESSOR = 4 };
#define CLAIM_TERMS_END_MS UINT64_C(3500000000000) /* in 2080 */

struct wire_claim {
    uint8_t flags;
    uint64_t seniority;
    uint8_t boot_id[RECORD_BOOT_BYTES];
};

/* IDENTITY_QUERY: asks whether the member of this name is alive at this address.
 *
 *     u64  nonce
 *     u64  name hash of the member asked for
 *     25   claim of the sender */
struct wire_identity_query {
    uint64_t nonce;
    uint64_t name_hash;
    struct wire_claim claim;
};
void wire_identity_query_put(struct bytes_writer *writer, const struct wire_identity_query *query);
bool wire_identity_query_get(struct bytes_reader *reader, struct wire_identity_query *query_out);

/* IDENTITY_REPLY: confirms that it is.
 *
 *     u64  nonce of the query
 *     25   claim of the sender
 *     ...  one update with record: the sender */
struct wire_identity_reply {
    uint64_t nonce;
    struct wire_claim claim;
};
void wire_identity_reply_put(struct bytes_writer *writer, const struct wire_identity_reply *reply);
bool wire_identity_reply_get(struct bytes_reader *reader, struct wire_identity_reply *reply_out);

/* BROADCAST: short application messages for all members (broadcast.h).
 *
 *     u16  count
 *     ...  broadcasts, each:
 *          u16  bytes that follow
 *          u64  name hash of the origin
 *          u64  generation of the origin
 *          u64  sequence number, from 1
 *          u16  payload bytes, at most BROADCAST_BYTES_MAX; payload
 *
 * Trailing bytes belong to a later version and are skipped. */
struct wire_broadcast {
    uint64_t origin;
    uint64_t generation;
    uint64_t sequence;
    const uint8_t *payload; /* within the message */
    uint16_t payload_bytes;
};
enum { WIRE_BROADCAST_BYTES = 2 + 8 + 8 + 8 + 2 }; /* without payload */
void wire_broadcast_put(struct bytes_writer *writer, const struct wire_broadcast *broadcast);
bool wire_broadcast_get(struct bytes_reader *reader, struct wire_broadcast *broadcast_out);

/* STORE_IDS: answers a message that was dropped because of its sender's stores (store_check.h).
 *
 *     u8   bit 0: that message was a JOIN; bit 1: is_copy; bit 2: the receiver's name is known
 *     u32  live members in the sender's table
 *     u8   count
 *     ...  stores, each a u32 key and a u64 origin */
struct wire_store_ids {
    struct store_ids ids;
    uint32_t members;
    bool answers_join, knows_receiver;
};
void wire_store_ids_put(struct bytes_writer *writer, const struct wire_store_ids *message);
bool wire_store_ids_get(struct bytes_reader *reader, struct wire_store_ids *message_out);
/* Takes the sender's stores off the end of a body. `stores` is the header's, and not 0. */
bool wire_store_ids_strip(struct bytes_reader *body, uint8_t stores, struct store_ids *ids_out);

/* LEAVE_ACK: acknowledges a LEAVE.
 *
 *     u64  generation that leaves */

#endif
