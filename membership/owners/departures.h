/* departures.h - discovers the evictions, leaves and replacements that this node has missed.
 *
 * Fingerprints cover live members only, so anti-entropy never notices that one node considers a
 * member dead while the others know that it was evicted. A node that still counts dead members
 * therefore queries a random peer about them periodically:
 *
 *     DEPARTURE_QUERY   u8 count, then for each member: u64 name hash, u64 generation
 *
 * The peer replies with a GOSSIP_REPLY that contains its LEFT updates for that generation or a
 * later one, and with an OWNERS that names the members that have been replaced. It omits an empty
 * reply. Gossip thread only. */
#ifndef MEMBERSHIP_OWNERS_DEPARTURES_H
#define MEMBERSHIP_OWNERS_DEPARTURES_H

#include "membership/protocol/exchange/message_io.h"
#include "membership/state/node_state.h"

enum { DEPARTURE_QUERY_MAX = 16 };

struct departure_queries {
    uint64_t sent_ns;
    uint64_t activity; /* as of the last step: see departures.c */
    uint32_t next;     /* the index of the missing member with which the next query starts */
    uint32_t idle;     /* complete passes since the last activity */
};

void departures_step(struct departure_queries *queries, struct node_state *state);
uint64_t departures_deadline(const struct departure_queries *queries,
                             const struct node_state *state);
void departures_receive_query(struct node_state *state, struct incoming_message *incoming);

/* The generation that an eviction of this member must name, or 0 if it is unknown or has left. */
uint64_t departures_evictable_generation(const struct node_state *state, uint64_t name_hash);

#endif
