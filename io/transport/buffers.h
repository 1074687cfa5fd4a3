/* io/transport/buffers.h - packet buffers and buffer pools.
 *
 * A buffer has one owning thread at a time, and ownership moves with the queue message that carries
 * it. Only the thread that owns the pool may take buffers from it or return them. `packet` holds a
 * sealed datagram or stream frame: header | payload | tag (io/crypto/seal.h). */
#ifndef IO_TRANSPORT_BUFFERS_H
#define IO_TRANSPORT_BUFFERS_H

#include "base/clock.h"
#include "base/memory.h"
#include "henge/address.h"
#include "io/crypto/seal.h"
#include <stdint.h>
#include <sys/socket.h>

enum {
    PACKET_BYTES_MAX = 1500, /* sealed; larger datagrams are truncated */
};

#define BUFFERS_TRIM_NS (2 * NS_PER_S)

/* The current owner of a buffer, for quotas. */
enum buffer_holder {
    BUFFER_HOLDER_IO = 0,
    BUFFER_HOLDER_GOSSIP,
    BUFFER_HOLDER_DETECTOR,
    BUFFER_HOLDER_COUNT
};

struct buffer {
    struct buffer *next;       /* the pool's free list, or a queue of the current owner */
    struct buffer_pool *pool;  /* the pool that it returns to */
    uint8_t *packet;           /* capacity PACKET_BYTES_MAX */
    uint32_t packet_bytes;     /* used */
    uint32_t index;            /* in the pool */
    uint64_t received_ns;      /* set by the transport */
    struct henge_address peer; /* the source on receive, the destination on send */
    uint32_t link;             /* on receive: the interface of a link-local source, or 0 */
    uint32_t connection;       /* on receive: see io/transport/tcp_datagrams.h */
    /* Set after seal_open, or before seal_close. */
    uint64_t destination_generation;
    uint32_t payload_bytes; /* payload = packet + SEAL_HEADER_BYTES */
    uint32_t endpoint;      /* the transport endpoint ID of the node's sockets */
    uint32_t stream;        /* the stream of a frame, or 0 for a datagram */
    uint32_t run_tag;       /* of the peer (io/crypto/seal.h), or 0 if unknown */
    uint8_t channel;
    bool is_returned;  /* on receive: echo it unchanged to its sender, on `channel` */
    uint8_t key_id;    /* on send, 0 selects the current key */
    uint8_t holder;    /* enum buffer_holder */
    bool has_local;    /* on receive: a wildcard socket has set `local` */
    uint8_t local[16]; /* the local address that the datagram was sent to */
    bool is_provided;  /* io_uring: the kernel may fill it */
    /* Private to the transport while a send is in flight. */
    uint32_t tries;
    struct msghdr message;
    struct iovec vector;
    struct sockaddr_storage socket_address;
    alignas(struct cmsghdr) uint8_t control[48];
};

/* Copies the results of seal_open into the buffer. */
static inline void buffer_opened(struct buffer *buffer, const struct seal_opened *opened) {
    buffer->key_id = opened->envelope.key_id;
    buffer->channel = opened->envelope.channel;
    buffer->destination_generation = opened->envelope.generation;
    buffer->run_tag = seal_run_tag(opened->envelope.run);
    buffer->payload_bytes = (uint32_t)opened->payload_bytes;
    buffer->is_returned = false;
}

/* Buffers are reused in LIFO order, and an unused one is taken only when no other is free, so the
 * resident memory is bounded by the peak number in use.
 *
 * After a load spike, the buffers above a baseline become spares, which are taken last. Once all
 * spares are free, their memory is returned to the kernel and they count as unused again. */
struct buffer_pool {
    struct buffer *buffers;
    uint8_t *area; /* count * stride, page aligned */
    struct buffer *free;
    struct buffer *spares; /* free buffers with an index of baseline_count or more */
    uint32_t spares_count;
    uint32_t baseline_count; /* equal to `count` if there are no spares */
    uint32_t peak_in_use;    /* since the last trim */
    uint64_t trim_ns;
    uint32_t free_count; /* including those that have never been used */
    uint32_t used_count; /* the prefix of `buffers` used since memory was last released */
    uint32_t count;
    uint32_t stride;
    uint32_t headroom;
    const struct memory *memory;
};

/* Reserves `headroom` bytes before each packet, for io_uring's recvmsg header. */
bool buffer_pool_init(struct buffer_pool *pool, struct memory *memory, uint32_t count,
                      uint32_t headroom);
void buffer_pool_deinit(struct buffer_pool *pool, struct memory *memory);
struct buffer *buffer_take(struct buffer_pool *pool); /* NULL if all are in use */
void buffer_give(struct buffer *buffer);              /* returns it to its pool */
/* Call on every loop iteration. Once per BUFFERS_TRIM_NS, it checks whether a load spike is over
 * and returns true. */
bool buffer_pool_trim(struct buffer_pool *pool, uint64_t now_ns);

/* A FIFO queue, linked by `next`. */
struct buffer_queue {
    struct buffer *first;
    struct buffer *last;
};

static inline void buffer_queue_append(struct buffer_queue *queue, struct buffer *buffer) {
    buffer->next = NULL;
    if (queue->first == NULL) {
        queue->first = buffer;
    } else {
        queue->last->next = buffer;
    }
    queue->last = buffer;
}

/* Returns NULL if the queue is empty. */
static inline struct buffer *buffer_queue_take(struct buffer_queue *queue) {
    struct buffer *buffer = queue->first;
    if (buffer != NULL) {
        queue->first = buffer->next;
        buffer->next = NULL;
    }
    return buffer;
}

#endif
