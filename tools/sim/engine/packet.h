/* tools/sim/engine/packet.h - packets in flight, and chains for code that delays them. */
#ifndef TOOLS_SIM_ENGINE_PACKET_H
#define TOOLS_SIM_ENGINE_PACKET_H

#include <stddef.h>
#include <stdint.h>

enum { PACKET_BODY_MAX = 1536 };

struct packet {
    struct packet *next;
    uint64_t arrived_ns;             /* virtual; set when it reaches the socket */
    uint64_t destination_generation; /* of the node the sender meant, 0 = not known */
    uint32_t from_host, from_address, to_address;
    uint32_t stream; /* id of the stream that it is a frame of, 0 = datagram */
    uint16_t bytes;
    uint8_t channel;
    bool is_from_client; /* of a stream: its source port has no listener */
    bool is_message;     /* no packet: the body is a struct role_message of this host */
    uint8_t body[];
};

struct packet_chain {
    struct packet *first, *last;
    uint32_t count;
};

/* With this body, the other fields 0. */
struct packet *packet_create(const void *body, size_t bytes);
void packet_free(struct packet *packet);

void packet_chain_push(struct packet_chain *chain, struct packet *packet);
struct packet *packet_chain_pop(struct packet_chain *chain); /* NULL when empty */
void packet_chain_free(struct packet_chain *chain);

#endif
