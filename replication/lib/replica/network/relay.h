/* relay.h - sends requests around a failing link, through one other member.
 *
 *     sender --RELAY--> relay --RELAYED--> target
 *
 * Setting members aside cannot help every range. If {a, b} and {c, d} lose each other but all reach
 * e, the range {a, c, d} needs c or d as its primary, whereas {c, a, b} needs a or b. So forwarded
 * operations, and rounds that would lack a quorum, take a detour (Alfatafta et al., "Toward a
 * Generic Fault Tolerance Technique for Partial Network Partitioning", 2020).
 *
 * The target fences a relayed request like a direct one. But a relay can delay a write for any
 * time, so that later requests overtake it; struct relaying has the state that keeps
 * such a write from undoing a deletion. Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_NETWORK_RELAY_H
#define REPLICATION_LIB_REPLICA_NETWORK_RELAY_H

#include "replication/lib/replica/network/answers.h"

/* --- The sender --- */

bool link_is_failing(struct henge_shard *shard, uint32_t slot);
/* Returns whether a round may depend on owners whose links are failing. */
bool relay_is_needed(struct henge_shard *shard, const struct henge_quorum *quorum);
/* Like call_send, but uses a relay if the link is failing and one works. It also fails for a moment
 * while it looks for one, and the caller should then retry. */
struct call *relay_send(struct henge_shard *shard, struct peer_link *target,
                        const struct request *request,
                        void (*ended)(struct henge_shard *, void *, const struct answer *),
                        void *owner);
/* Returns whether a call, which may be NULL, is stuck on a path that relay_send now avoids. */
bool relay_has_better_path(struct henge_shard *shard, const struct call *call);

/* --- The relay --- */

void relay_receive(struct henge_shard *shard, uint32_t sender, const struct request *request,
                   uint64_t id);
/* The sender is collecting a tombstone, so its older relayed writes are rejected from now on. */
void relay_note_forget(struct henge_shard *shard, uint32_t sender,
                       struct henge_record_version tombstone);
void relay_init(struct henge_shard *shard);
void relay_free(struct henge_shard *shard);

/* --- The target --- */

/* Replaces a RELAYED with the original request, unless its envelope is invalid. Returns the slot of
 * the sender or, for a write that may be too late, HENGE_NO_SLOT, which the fence rejects. */
uint32_t relay_unwrap(const struct henge_shard *shard, struct request *request);

#endif
