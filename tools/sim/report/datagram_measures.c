/* tools/sim/report/datagram_measures.c - see datagram_measures.h. */
#include "tools/sim/report/datagram_measures.h"
#include "membership/wire/message.h"

static const char *const NAMES[DATAGRAM_TYPES] = {
    [MESSAGE_JOIN] = "JOIN",
    [MESSAGE_JOIN_REPLY] = "JOIN_REPLY",
    [MESSAGE_GOSSIP] = "GOSSIP",
    [MESSAGE_GOSSIP_REPLY] = "GOSSIP_REPLY",
    [MESSAGE_SYNC] = "SYNC",
    [MESSAGE_PULL] = "PULL",
    [MESSAGE_RECORDS] = "RECORDS",
    [MESSAGE_LEAVE] = "LEAVE",
    [MESSAGE_LEAVE_ACK] = "LEAVE_ACK",
    [MESSAGE_IDENTITY_QUERY] = "IDENTITY_QUERY",
    [MESSAGE_IDENTITY_REPLY] = "IDENTITY_REPLY",
    [MESSAGE_BROADCAST] = "BROADCAST",
    [MESSAGE_RING] = "RING",
    [MESSAGE_OFFER] = "OFFER",
    [MESSAGE_SLOW] = "SLOW",
    [MESSAGE_COMPARE] = "COMPARE",
    [MESSAGE_TOPOLOGY] = "TOPOLOGY",
    [MESSAGE_OWNERS] = "OWNERS",
    [MESSAGE_TREE] = "TREE",
    [MESSAGE_PING] = "PING",
    [MESSAGE_ACK] = "ACK",
    [MESSAGE_PING_REQ] = "PING_REQ",
    [MESSAGE_NACK] = "NACK",
    [MESSAGE_NOT_ME] = "NOT_ME",
};

static void on_send(void *context, struct sim *sim, uint32_t from, uint32_t to, uint8_t channel,
                    const uint8_t *message, size_t bytes) {
    struct datagram_counts *counts = context;
    (void)sim;
    (void)from;
    (void)to;
    (void)channel;
    (void)bytes;
    counts->of_type[message[0] == MESSAGE_SHORT_ACK ? MESSAGE_ACK : message[0]]++;
}

void datagram_measures_start(struct sim *sim, struct datagram_counts *counts) {
    sim_observe(sim, &(struct sim_observer){.context = counts, .on_send = on_send});
}

const char *datagram_type_name(uint32_t type) {
    return NAMES[type];
}
