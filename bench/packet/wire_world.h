/* bench/packet/wire_world.h - what bench/packet/wire.c measures on: two nodes that know the same
 * members, and sets of packets about these members in turn. */
#ifndef BENCH_PACKET_WIRE_WORLD_H
#define BENCH_PACKET_WIRE_WORLD_H

#include "membership/membership.h"
#include "membership/membership_internal.h"

enum {
    MEMBERS = 1000,
    PACKETS = 64,       /* of a set */
    PACKET_BYTES = 1348 /* a datagram of 1400 without its sealing */
};

/* PINGs, ACKs, full GOSSIPs with records and with liveness only, and single words. */
enum kind { PINGS, ACKS, RECORDS, LIVENESS, WORDS, KINDS };

struct packet {
    uint8_t bytes[PACKET_BYTES];
    size_t size;
    uint32_t updates;
};

struct wire_world {
    struct memory memory;
    struct record_pool *record_pool;
    struct membership *quiet; /* hears what it knows */
    struct membership *busy;  /* hears news */
    struct packet sets[KINDS][PACKETS];
    struct update words[MEMBERS]; /* decoded */
    uint32_t slots[MEMBERS];      /* in both */
    uint32_t version;             /* of the latest news */
};

/* False: no memory. */
bool wire_world_create(struct wire_world *world);
void wire_world_destroy(struct wire_world *world);

/* Fills the packet with what `quiet` holds of the members from *next on. is_news: each of them has
 * a version of liveness that nobody has heard yet. */
void wire_gossip_put(struct wire_world *world, struct packet *packet, bool is_full, bool is_news,
                     uint32_t *next);
void wire_set_make(struct wire_world *world, enum kind kind, bool is_news);

#endif
