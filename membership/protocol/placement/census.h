/* census.h - queries a list of members for the topology record that they hold.
 *
 * Queries and replies are TOPOLOGY messages with a random nonce, so every reply was produced after
 * the census started. Queries are paced, and retried with exponential backoff until the owner ends
 * the census. A member that is ALIVE but silent may be unreachable by datagram, so it is also
 * queried over a stream. Replying is stateless. While many members are suspected, a member also
 * replies with the suspicions that it has reported.
 *
 * A member's new record can wait for a thin link for longer than the dissemination bound. So with
 * CENSUS_WITH_RECORDS, a reply also names the version of that record, and counts only once it has
 * arrived. Gossip thread only. */
#ifndef MEMBERSHIP_PROTOCOL_PLACEMENT_CENSUS_H
#define MEMBERSHIP_PROTOCOL_PLACEMENT_CENSUS_H

#include "membership/protocol/exchange/bulk_transfer.h"
#include "membership/state/settings.h"

struct census;

/* Copies the name hashes. Returns NULL if out of memory. */
struct census *census_create(struct node_state *state, enum census_kind kind,
                             const uint64_t *name_hashes, uint32_t count,
                             census_answer_function *on_answer, void *context);
/* NULL is ignored. */
void census_destroy(struct census *census, const struct node_state *state);

/* In these functions, `census` may be NULL, and `held` is this node's record. */
void census_receive(struct census *census, struct node_state *state,
                    struct stream_payloads *payloads, const struct topology_id *held,
                    const struct incoming_message *incoming, const struct wire_ring *body);
void census_stream_ended(struct census *census, uint64_t request_token);
void census_step(struct census *census, struct node_state *state, struct stream_payloads *payloads,
                 const struct topology_id *held);
uint64_t census_deadline(const struct census *census);

#endif
