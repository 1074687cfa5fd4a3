/* core/queues/role_queues.c - see role_queues.h. */
#include "core/queues/role_queues.h"
#include "core/node/role_message.h"

enum {
    SENDS_PER_NODE = 16,
    SENDS_MIN = 128,
    SENDS_MAX = 4096,
    RECEIVED_PER_NODE = 16, /* a wave of gossip reaches all nodes within milliseconds */
    RECEIVED_MAX = 32768,
    STREAMS_PER_NODE = 4,
    STREAMS_MIN = 128,
    STREAMS_MAX = 1024,
    MESSENGER_STREAMS_PER_NODE = 16384, /* the default of connections_max */
    MESSENGER_STREAMS_MAX = 32768,
    /* One iteration of the gossip role can learn of thousands of members, from the tables of many
     * nodes. A node that finds the queue full has to keep retrying. */
    PEERS_PER_NODE = 32,
    PEERS_MAX = 16384,
    RETURNS_WAKE_MAX = 32 /* a wake-up per buffer would cost more than the packet */
};

static uint32_t clamp(uint32_t value, uint32_t low, uint32_t high) {
    if (value < low) {
        return low;
    }
    return value > high ? high : value;
}

/* Returns the smallest power of two that is at least `value`, and at least 4. */
static uint32_t power_of_two(uint32_t value) {
    uint32_t power = 4;
    while (power < value) {
        power *= 2;
    }
    return power;
}

struct pool_sizes pool_sizes_of(const struct henge_config *config) {
    struct pool_sizes sizes = {.nodes = config->nodes_max};
    const uint32_t of_nodes = power_of_two(RECEIVED_PER_NODE * config->nodes_max);
    const uint32_t received = clamp(of_nodes, config->receive_buffers, RECEIVED_MAX);
    sizes.received = received;
    sizes.sends = clamp(SENDS_PER_NODE * config->nodes_max, SENDS_MIN, SENDS_MAX);
    sizes.streams = clamp(STREAMS_PER_NODE * config->nodes_max, STREAMS_MIN, STREAMS_MAX);
    if (config->threads == 0) { /* messengers share the runtime's transport */
        sizes.streams = STREAMS_MAX;
        sizes.messenger_streams =
            clamp(MESSENGER_STREAMS_PER_NODE * config->nodes_max, 0, MESSENGER_STREAMS_MAX);
    }
    sizes.frames_quota[BUFFER_HOLDER_GOSSIP] = sizes.streams;
    sizes.frames_quota[BUFFER_HOLDER_DETECTOR] = sizes.streams / 8;
    /* Complete frames that a role holds or is returning. */
    sizes.frames = sizes.streams + sizes.streams / 8;
    sizes.received_quota[BUFFER_HOLDER_GOSSIP] = gossip_quota(received);
    sizes.received_quota[BUFFER_HOLDER_DETECTOR] = detector_quota(received);
    for (int holder = BUFFER_HOLDER_GOSSIP; holder <= BUFFER_HOLDER_DETECTOR; holder++) {
        sizes.returns_wake[holder] = clamp(sizes.received_quota[holder] / 4, 1, RETURNS_WAKE_MAX);
    }
    return sizes;
}

/* Creates a queue that holds `elements`. A queue's usable capacity is one less than its size. */
static struct queue *queue_for(uint32_t elements, uint32_t element_bytes, struct memory *memory) {
    return queue_create(memory, power_of_two(elements + 1), element_bytes);
}

/* Each queue is sized for all the messages that can be in flight, by kind. A push that is followed
 * by an ASSERT therefore never finds it full. */
bool role_queues_create(struct role_queues *queues, const struct pool_sizes *sizes,
                        struct memory *memory) {
    const uint32_t pointer = sizeof(struct buffer *);
    const uint32_t message = sizeof(struct role_message);
    const uint32_t gossip_received =
        sizes->received_quota[BUFFER_HOLDER_GOSSIP] + sizes->frames_quota[BUFFER_HOLDER_GOSSIP];
    const uint32_t detector_received =
        sizes->received_quota[BUFFER_HOLDER_DETECTOR] + sizes->frames_quota[BUFFER_HOLDER_DETECTOR];
    /* A STREAM_PAYLOAD_DONE and a STREAM_ENDED for each stream and each refused request. */
    const uint32_t of_streams = 4 * sizes->streams + 2 * sizes->sends;
    /* Packets and frames, stream messages, ATTACHED and DETACHED for each node, and WATERMARK. */
    const uint32_t to_gossip = gossip_received + of_streams + 2 * sizes->nodes + 2;
    /* Packets and frames, stream messages, WATERMARK and REFUSED. */
    const uint32_t to_detector = detector_received + of_streams + 2 + IO_REFUSALS_MAX;
    /* SEND, an equal number of STREAM_REQUEST and STREAM_ANSWER (see role_loop.c), and FLUSH. */
    const uint32_t from_gossip = 2 * sizes->sends + 4;
    /* The same, plus ATTACH and DETACH for each node. */
    const uint32_t from_detector = from_gossip + 2 * sizes->nodes;
    const uint32_t peers =
        clamp(power_of_two(PEERS_PER_NODE * sizes->nodes), GOSSIP_DETECTOR_CAPACITY, PEERS_MAX);
    *queues = (struct role_queues){
        .io_to_gossip = queue_for(to_gossip, message, memory),
        .io_to_detector = queue_for(to_detector, message, memory),
        .gossip_to_io = queue_for(from_gossip, message, memory),
        .detector_to_io = queue_for(from_detector, message, memory),
        .gossip_to_detector = queue_create(memory, peers, message),
        .detector_to_gossip = queue_create(memory, GOSSIP_DETECTOR_CAPACITY, message),
        .gossip_returns = queue_for(gossip_received, pointer, memory),
        .detector_returns = queue_for(detector_received, pointer, memory),
        .gossip_sent = queue_for(sizes->sends, pointer, memory),
        .detector_sent = queue_for(sizes->sends, pointer, memory),
    };
    return queues->io_to_gossip != NULL && queues->io_to_detector != NULL &&
           queues->gossip_to_io != NULL && queues->detector_to_io != NULL &&
           queues->gossip_to_detector != NULL && queues->detector_to_gossip != NULL &&
           queues->gossip_returns != NULL && queues->detector_returns != NULL &&
           queues->gossip_sent != NULL && queues->detector_sent != NULL;
}

void role_queues_destroy(struct role_queues *queues) {
    struct queue *all[] = {queues->io_to_gossip,       queues->io_to_detector,
                           queues->gossip_to_io,       queues->detector_to_io,
                           queues->gossip_to_detector, queues->detector_to_gossip,
                           queues->gossip_returns,     queues->detector_returns,
                           queues->gossip_sent,        queues->detector_sent};
    for (size_t index = 0; index < sizeof(all) / sizeof(all[0]); index++) {
        if (all[index] != NULL) {
            queue_destroy(all[index]);
        }
    }
}

void role_queues_trim(const struct role_queues *queues, enum buffer_holder producer) {
    if (producer == BUFFER_HOLDER_GOSSIP) {
        queue_trim(queues->gossip_to_io);
        queue_trim(queues->gossip_to_detector);
        queue_trim(queues->gossip_returns);
    } else if (producer == BUFFER_HOLDER_DETECTOR) {
        queue_trim(queues->detector_to_io);
        queue_trim(queues->detector_to_gossip);
        queue_trim(queues->detector_returns);
    } else {
        queue_trim(queues->io_to_gossip);
        queue_trim(queues->io_to_detector);
        queue_trim(queues->gossip_sent);
        queue_trim(queues->detector_sent);
    }
}
