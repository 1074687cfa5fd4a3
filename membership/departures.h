/* membership/departures.h - evicts members that are no longer in the table, and discovers evictions
 * and leaves that this node missed.
 *
 * Fingerprints cover live members only, so anti-entropy never notices that one node considers a
 * member dead while the others know that it was evicted. A node that still counts dead members
 * therefore queries a random peer about them periodically:
 *
 *     DEPARTURE_QUERY   u8 count, then for each member: u64 name hash, u64 generation
 *
 * The peer replies with a GOSSIP_REPLY that contains its LEFT updates for that generation or a
 * later one, and stays silent if it has none. Gossip thread only. */
#ifndef MEMBERSHIP_DEPARTURES_H
#define MEMBERSHIP_DEPARTURES_H

#include "membership/membership.h"

struct incoming_message;
struct node_state;

enum { DEPARTURE_QUERY_MAX = 16 };

struct dead_member_id {
    uint64_t name_hash;
    uint64_t generation; /* 0: unknown */
};

enum departure { DEPARTURE_NONE = 0, DEPARTURE_LEFT, DEPARTURE_EVICTED };

/* Whether this node knows that the member has left or was evicted, in this generation or later. */
enum departure membership_departure(const struct membership *membership,
                                    const struct dead_member_id *member);

/* Asks a random live peer about up to DEPARTURE_QUERY_MAX members. */
void membership_departures_ask(struct membership *membership, const struct dead_member_id *members,
                               uint32_t count, uint64_t now_ns, struct outbox *outbox);
void departures_receive_query(struct node_state *state, struct incoming_message *incoming);

/* Evicts a member that is not in the table. It uses the given generation, or that of the member's
 * tombstone if that is later. Returns HENGE_NOT_FOUND if the member has already left, or if no
 * generation of it is known. */
enum henge_status membership_evict_forgotten(struct membership *membership,
                                             const struct dead_member_id *member, uint64_t now_ns);

#endif
