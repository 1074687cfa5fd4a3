/* core/roles/node_prefetch.c - see node_prefetch.h. */
#include "core/roles/node_prefetch.h"
#include "base/prefetch.h"
#include "membership/wire/message.h"

/* Two stages lead from the node to its half. The rest are those of the detector, which has more
 * than the membership. */
enum { HALF_STAGES = 2, STAGES = HALF_STAGES + DETECTOR_PREFETCH_STAGES };

/* Returns the name hash of a packet's sender, or 0 if the message is not a packet. */
static uint64_t sender_of(const struct role_message *message) {
    if (message->kind != ROLE_PACKET) {
        return 0;
    }
    const struct buffer *buffer = message->as.buffer;
    struct bytes_reader reader =
        bytes_reader_of(buffer->packet + SEAL_HEADER_BYTES, buffer->payload_bytes);
    struct message_header header;
    return message_header_get(&reader, &header) ? header.source_name_hash : 0;
}

static void detector_stage(const struct node_work *work, uint32_t stage) {
    const struct henge_node *node = work->node;
    if (stage == 0) {
        PREFETCH_FIELDS(node, id, endpoint);
        PREFETCH_FIELDS(node, networks.count, networks.count);
        PREFETCH_FIELDS(node, live_status, live_status);
        PREFETCH_FIELDS(node, detector, replay_guard.run);
    } else if (stage == 1) {
        prefetch_bytes(node->detector, sizeof(*node->detector));
    } else {
        const uint32_t slot = detector_prefetch(node->detector->detector, sender_of(&work->message),
                                                stage - HALF_STAGES);
        if (work->message.kind == ROLE_PACKET) {
            live_status_contact_prefetch(&node->live_status, slot, stage == STAGES - 1);
        }
    }
}

static void gossip_stage(const struct node_work *work, uint32_t stage) {
    const struct henge_node *node = work->node;
    const bool is_report = work->message.kind == ROLE_REPORT;
    if (stage == 0) {
        PREFETCH_FIELDS(node, gossip, wall_due_ns);
    } else if (stage == 1 && is_report) {
        PREFETCH_FIELDS(node->gossip, membership, membership);
        PREFETCH_FIELDS(node->gossip, now_ns, now_ns);
    } else if (stage == 1) {
        prefetch_bytes(node->gossip, sizeof(*node->gossip));
    } else {
        membership_prefetch(node->gossip->membership, is_report ? &work->message.as.report : NULL,
                            stage - HALF_STAGES);
    }
}

void nodes_prefetch(enum buffer_holder holder, const struct node_work *works, uint32_t count) {
    for (uint32_t stage = 0; stage < STAGES && count > 1; stage++) {
        for (uint32_t i = 0; i < count; i++) {
            if (holder == BUFFER_HOLDER_DETECTOR) {
                detector_stage(&works[i], stage);
            } else {
                gossip_stage(&works[i], stage);
            }
        }
    }
}
