/* membership/departures.h - evicts members that are no longer in the table, and discovers the
 * evictions, leaves and replacements that this node missed.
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
#ifndef MEMBERSHIP_DEPARTURES_H
#define MEMBERSHIP_DEPARTURES_H

#include "membership/membership.h"

struct incoming_message;
struct node_state;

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
/* Applies the validated items of an OWNERS_REPLACEMENTS. */
void departures_receive_replacements(struct node_state *state, struct incoming_message *incoming);

/* Evicts a member that is not in the table, in the latest generation that this node knows. Returns
 * HENGE_NOT_FOUND if the member has already left, or is unknown. */
enum henge_status membership_evict_forgotten(struct membership *membership, uint64_t name_hash,
                                             uint64_t now_ns);

#endif
