/* core/roles/io_role_notify.c - what the I/O role hands to the gossip and detector roles: messages,
 * and buffers that have been sent. I/O thread only. */
#include "base/assert.h"
#include "core/roles/io_role_internal.h"

void io_role_notify(struct io_role *role, enum buffer_holder holder,
                    const struct role_message *message) {
    const struct role_queues *queues = &role->runtime->queues;
    const bool is_gossip = holder == BUFFER_HOLDER_GOSSIP;
    bool pushed = queue_push(is_gossip ? queues->io_to_gossip : queues->io_to_detector, message);
    ASSERT(pushed); /* role_queues sizes it for everything that can be in flight */
    role->wakes |= is_gossip ? 1u << ROLE_GOSSIP : 1u << ROLE_DETECTOR;
}

void io_role_return_sent(struct io_role *role, struct buffer *buffer) {
    const struct role_queues *queues = &role->runtime->queues;
    struct queue *sent =
        buffer->holder == BUFFER_HOLDER_GOSSIP ? queues->gossip_sent : queues->detector_sent;
    bool pushed = queue_push(sent, &buffer);
    ASSERT(pushed); /* as large as the pool: role_queues */
}

void io_role_payload_done(struct io_role *role, enum buffer_holder holder, uint32_t node,
                          uint64_t stream_payload_token) {
    struct role_message message = {.kind = ROLE_STREAM_PAYLOAD_DONE, .node = node};
    message.as.token = stream_payload_token;
    io_role_notify(role, holder, &message);
}

void io_role_stream_ended(struct io_role *role, enum buffer_holder holder, uint32_t node,
                          uint64_t request_token, bool failed) {
    struct role_message message = {.kind = ROLE_STREAM_ENDED, .node = node, .flag = failed};
    message.as.token = request_token;
    io_role_notify(role, holder, &message);
}
