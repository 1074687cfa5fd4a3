/* ring_spread.h - disseminates the newest installed ring to every member.
 *
 *     A holds version 17                  B holds version 16, or none
 *     |--- RING: I hold 17 ------------->|   a datagram
 *     |<== RING: send me yours ==========|   over a stream
 *     |=== RING, RING, ... =============>|   the content, in parts
 *                                        |--- RING: I hold 17 ---> some others
 *
 * A node that adopts a ring advertises it to a few random members immediately, repeats that for a
 * few gossip ticks, and then advertises it to one member periodically. A member that holds a newer
 * ring replies with its version. A ring therefore also reaches members that were down or
 * partitioned, or lost the datagrams. A joining member is notified by its seed.
 *
 * Nothing is sent until the first ring is installed. */
#ifndef MEMBERSHIP_PROTOCOL_PLACEMENT_RING_SPREAD_H
#define MEMBERSHIP_PROTOCOL_PLACEMENT_RING_SPREAD_H

#include "membership/protocol/exchange/bulk_transfer.h"
#include "membership/protocol/exchange/pull.h"
#include "membership/state/installed_ring.h"
#include "membership/wire/ring_wire.h"

struct ring_spread {
    struct memory *memory;
    struct pulls *pulls;         /* shares its stream payloads */
    struct installed_ring *ring; /* the newest, or NULL if none was ever installed */
    struct ring_id refused;      /* the last one that the observer could not parse */
    uint32_t ticks_left;         /* at which it is advertised to several members */
    uint64_t advertise_ns;       /* TIME_NEVER if there is nothing to advertise */
    struct bulk_fetch *fetch;    /* one at a time; NULL if idle */
    uint32_t fetches;            /* started so far */
    /* The encoded content, cached briefly because many members request it together. May be NULL. */
    struct stream_payload *payload;
    uint64_t payload_until_ns;
    struct bulk_empty busy;
};

/* The node's own record must already exist. */
void ring_spread_init(struct ring_spread *spread, const struct node_state *state,
                      struct pulls *pulls);
void ring_spread_deinit(struct ring_spread *spread);
/* Stops advertising and fetching, because a topology record has superseded installed rings. */
void ring_spread_stop(struct ring_spread *spread);

/* Installs a ring from this node's application.
 *
 *   HENGE_OK       It was adopted, or was already held.
 *   HENGE_STALE    A later version is held.
 *   HENGE_REFUSED  This version is held with different content.
 *   HENGE_FULL     It is larger than ring_bytes_max.
 *
 * Otherwise returns the observer's result, or HENGE_NO_MEMORY. */
enum henge_status ring_spread_install(struct ring_spread *spread, struct node_state *state,
                                      uint64_t version, const void *bytes, size_t size);

/* Advertises the installed ring, if any, to the sender of a JOIN. */
void ring_spread_notify_joiner(const struct ring_spread *spread, const struct node_state *state,
                               const struct incoming_message *incoming);
void ring_spread_receive(struct ring_spread *spread, struct node_state *state,
                         struct incoming_message *incoming);
void ring_spread_stream_ended(struct ring_spread *spread, const struct node_state *state,
                              uint64_t request_token, bool failed);
void ring_spread_step(struct ring_spread *spread, struct node_state *state);
uint64_t ring_spread_deadline(const struct ring_spread *spread);

#endif
