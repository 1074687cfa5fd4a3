/* core/events/node_event.c - see node_event.h. */
#include "core/events/node_event.h"
#include <stdio.h>

void node_event_emit(struct henge_node *node, enum henge_event_type type, enum henge_status result,
                     uint64_t now_ns) {
    struct gossip_node *gossip = node->gossip;
    const struct member *self = membership_member(gossip->membership, 0);
    (void)gossip_node_publish(gossip, now_ns);
    gossip_node_events_flush(gossip);
    struct henge_event event = {.type = type,
                                .address = node->address,
                                .generation = member_generation(self),
                                .version = self->version,
                                .result = (uint8_t)result};
    snprintf(event.name, sizeof(event.name), "%s", node->config.name);
    gossip_node_event_emit_own(gossip, &event);
}
