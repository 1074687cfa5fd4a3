/* legacy.h - the older protocols that members of a mixed cluster may speak.
 *
 * The replica layer grew out of the managed mode of servers/kv, and inherited its protocol. What
 * only that kv or release 0.2.0 needs is translated here, so the other files see current requests
 * only, and ask whether a member understands one. These functions have no state. */
#ifndef SERVICES_REPLICA_WIRE_LEGACY_H
#define SERVICES_REPLICA_WIRE_LEGACY_H

#include "henge/members.h"
#include "henge/replica.h"
#include "services/replica/wire/wire.h"

enum shard_protocol {
    /* Has no FORWARD_EXTENDED, and ignores the token of a FORWARD and the flags of all requests. */
    PROTOCOL_0_2 = 0,
    /* A member of 0.3 or later that has no replica now. Any that it had checked a FORWARD's
     * token. */
    PROTOCOL_NO_REPLICA,
    /* Since 0.3. Adds lists, which replace MISSED, and scans. Any shard accepts any FORWARD. */
    PROTOCOL_HANDOFF,
    PROTOCOL_KV /* a kv from before the replica layer */
};

/* What a member offers, according to its gossip record. */
struct shard_offer {
    enum shard_protocol protocol;
    uint16_t shards; /* 0: it runs no replica */
    uint16_t service;
    /* Since 0.4: it refuses a rolled-back storage once a peer has collected a later tombstone, and
     * understands REQUEST_WITNESS. */
    bool detects_collections;
    bool has_receipts; /* it understands REQUEST_RECEIPT */
};

#define REPLICA_HAS_RECEIPTS "r"

/* `shares_messenger` is true if this replica uses the application's messenger. */
struct shard_offer shard_offer_of(const struct henge_member *member, bool shares_messenger);
bool protocol_has_request(enum shard_protocol protocol, enum request_kind kind);
/* Returns whether a request has uninitialized padding in place of its flags. kv's answers have it
 * too, but their flags merely make a primary more cautious. */
bool legacy_has_padding(enum shard_protocol sender, enum request_kind kind);

/* --- Copying a range --- */

enum { LEGACY_PREFIX_BYTES = 32 };

/* Rewrites a request that a protocol lacks as its older equivalent, whose body is `prefix` followed
 * by the new request->body. Returns false if there is none. */
bool legacy_encode(struct request *request, uint8_t prefix[LEGACY_PREFIX_BYTES]);
/* The reverse. The caller frees `body`, which holds the new request->body. Returns false if the
 * request is unknown or malformed, or if out of memory. */
bool legacy_decode(struct blocks *blocks, struct request *request, struct byte_buffer *body);

/* --- Forwarded operations --- */

/* Returns whether all protocols have this kind. They would execute any other as an update. */
bool legacy_has_operation(enum henge_operation_kind kind);
/* Older protocols have one number for both the kind and the command. */
uint64_t legacy_operation_code(enum henge_operation_kind kind, uint32_t command);
void legacy_operation_decode(uint64_t code, struct henge_operation *operation_out);

/* Likewise, one number stands for the outcome, HENGE_FULL and the lowest codes of an update. */
uint64_t legacy_result_code(const struct henge_result *result);
/* Overrides the fields that the number determines, and gives a failure a cause if it has none.
 * Returns false if the number is unknown. */
bool legacy_result_decode(uint64_t code, struct henge_result *result);

#endif
