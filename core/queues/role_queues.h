/* core/queues/role_queues.h - the queues between the three roles, and their sizes.
 *
 * Each pair of roles has one message queue in each direction. The I/O role also has one queue in
 * each direction for the buffers that it exchanges with each of the other two. A buffer queue is
 * never full, because it is as large as the pools that feed it.
 *
 * Gossip may hold half of the received datagrams and the detector three eighths, and the I/O role
 * keeps the rest. A stalled gossip thread therefore cannot starve the detector. */
#ifndef CORE_QUEUES_ROLE_QUEUES_H
#define CORE_QUEUES_ROLE_QUEUES_H

#include "base/memory.h"
#include "base/queue.h"
#include "henge/config.h"
#include "io/transport/buffers.h"
#include <stdint.h>

/* How many ICMP errors may be queued for the detector. Further ones are dropped. */
enum { IO_REFUSALS_MAX = 64 };

/* Derived from the configuration, and constant for the lifetime of the runtime. */
struct pool_sizes {
    uint32_t nodes;
    uint32_t sends;                               /* send buffers for each of gossip and detector */
    uint32_t streams;                             /* concurrent; gossip and the detector */
    uint32_t messenger_streams;                   /* in addition, with `threads = 0` */
    uint32_t frames;                              /* stream frame buffers */
    uint32_t received;                            /* datagrams that may wait in this process */
    uint32_t received_quota[BUFFER_HOLDER_COUNT]; /* received buffers that a role may hold */
    uint32_t frames_quota[BUFFER_HOLDER_COUNT];   /* frames that a role may hold */
    uint32_t returns_wake[BUFFER_HOLDER_COUNT];   /* this many returned buffers wake io */
};

struct pool_sizes pool_sizes_of(const struct henge_config *config);

/* The streams_max of the runtime's transport. */
static inline uint32_t pool_sizes_all_streams(const struct pool_sizes *sizes) {
    return sizes->streams + sizes->messenger_streams;
}

struct role_queues {
    struct queue *io_to_gossip, *io_to_detector;
    struct queue *gossip_to_io, *detector_to_io;
    struct queue *gossip_to_detector, *detector_to_gossip;
    struct queue *gossip_returns, *detector_returns; /* received buffers, back to io */
    struct queue *gossip_sent, *detector_sent;       /* send buffers, back from io */
};

/* Returns false if out of memory. Call role_queues_destroy in either case. */
bool role_queues_create(struct role_queues *queues, const struct pool_sizes *sizes,
                        struct memory *memory);
void role_queues_destroy(struct role_queues *queues);
/* Calls queue_trim for the queues that this role pushes to, on that role's thread. */
void role_queues_trim(const struct role_queues *queues, enum buffer_holder producer);

#endif
