/* bench/packet/net_bare.h - the work of bench/packet/net.c, and the shortest io_uring loop that
 * does it.
 *
 * The work is what failure detection sends. A batch is NET_PINGS pings between `sockets` sockets of
 * one thread; each is answered when it has arrived, and the batch ends when all answers have. So it
 * is 2 * NET_PINGS packets, each of them sent and received. */
#ifndef BENCH_PACKET_NET_BARE_H
#define BENCH_PACKET_NET_BARE_H

#include "io/crypto/seal.h"
#include <netinet/in.h>
#include <stdint.h>

enum {
    NET_PINGS = 100,
    NET_PACKET_MIN = 64,
    NET_PACKET_MAX = 200,
    NET_BUFFERS = 512, /* to receive into */
    NET_WAIT_MS = 1000 /* for anything at all to happen: then a packet is lost */
};

enum net_type { NET_PING = 'P', NET_ACK = 'A' }; /* the first byte */

/* The ping of this number: from whom, to whom, how long. */
struct net_ping {
    uint32_t from, to;
    uint32_t bytes;
};
static inline struct net_ping net_ping_of(uint64_t number, uint32_t sockets) {
    return (struct net_ping){
        (uint32_t)(number % sockets), (uint32_t)((number + 1 + number / sockets) % sockets),
        NET_PACKET_MIN + (uint32_t)(number * 37 % (NET_PACKET_MAX - NET_PACKET_MIN + 1))};
}

/* Raises the limit of open descriptors as far as this process may. */
void net_descriptors_raise(void);

struct net_bare;

/* Sockets at ports of the kernel's choice. NULL: what is missing says errno. */
struct net_bare *net_bare_create(struct in_addr address, uint32_t sockets);
void net_bare_destroy(struct net_bare *bare);
/* False: a packet was lost, or refused. */
bool net_bare_batch(struct net_bare *bare);
/* A batch of the caller's own pings, NET_PINGS at most. */
bool net_bare_exchange(struct net_bare *bare, const struct net_ping *pings, uint32_t count);
/* From now on each packet is encrypted and decrypted. The keyring is lent. */
void net_bare_seal(struct net_bare *bare, const struct seal_keyring *keyring);

#endif
