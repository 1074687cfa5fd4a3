/* bench/packet/net_bare.c - liburing and nothing around it: a multishot receive for each socket
 * into one ring of buffers, sends by address, one system call for all that is there to be sent.
 *
 * It leaves out what io/transport/transport.h promises beyond that: streams, errors of earlier
 * datagrams, want of buffers, closing, and being woken. */
#include "bench/packet/net_bare.h"
#include <errno.h>
#include <liburing.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

enum {
    SUBMISSIONS = 512,
    COMPLETIONS = 4096,
    NAME_BYTES = sizeof(struct sockaddr_in),
    HEADROOM = (int)sizeof(struct io_uring_recvmsg_out) + NAME_BYTES,
    BUFFER_BYTES = 1600, /* a packet of 1500 must fit, as in any transport */
    SENDS_MAX = 2 * NET_PINGS
};
static_assert(HEADROOM + NET_PACKET_MAX <= BUFFER_BYTES, "a packet fits");

#define IS_SEND (UINT64_C(1) << 32) /* of user_data: the send's number, else the socket's */

struct send {
    struct sockaddr_in to;
    uint8_t bytes[BUFFER_BYTES];
};

struct net_bare {
    struct io_uring ring;
    struct io_uring_buf_ring *provided; /* page-aligned, as all that follows */
    uint8_t (*buffers)[BUFFER_BYTES];
    struct msghdr form;
    struct send sends[SENDS_MAX];
    uint32_t free_sends[SENDS_MAX];
    uint32_t free_count;
    uint32_t prepared; /* sends for the next system call */
    uint32_t answers;  /* that have come, of this batch */
    uint64_t pings;
    uint32_t failures;
    uint32_t count;
    int *sockets;
    struct sockaddr_in *names;
    const struct seal_keyring *keyring; /* NULL: packets are not sealed */
    struct seal_sender sender;
};

static void provide(struct net_bare *bare, uint32_t index) {
    io_uring_buf_ring_add(bare->provided, bare->buffers[index], BUFFER_BYTES, (unsigned short)index,
                          io_uring_buf_ring_mask(NET_BUFFERS), 0);
    io_uring_buf_ring_advance(bare->provided, 1);
}

static struct io_uring_sqe *entry_of(struct net_bare *bare) {
    struct io_uring_sqe *sqe = io_uring_get_sqe(&bare->ring);
    if (sqe == NULL) {
        (void)io_uring_submit(&bare->ring);
        sqe = io_uring_get_sqe(&bare->ring);
    }
    return sqe;
}

static void receive_start(struct net_bare *bare, uint32_t socket) {
    struct io_uring_sqe *sqe = entry_of(bare);
    io_uring_prep_recvmsg_multishot(sqe, bare->sockets[socket], &bare->form, 0);
    sqe->flags |= IOSQE_BUFFER_SELECT;
    sqe->buf_group = 0;
    io_uring_sqe_set_data64(sqe, socket);
}

static void send_start(struct net_bare *bare, uint32_t from, const struct sockaddr_in *to,
                       enum net_type type, uint32_t bytes) {
    const uint32_t index = bare->free_sends[--bare->free_count];
    struct send *send = &bare->sends[index];
    send->to = *to;
    send->bytes[bare->keyring != NULL ? SEAL_HEADER_BYTES : 0] = (uint8_t)type;
    if (bare->keyring != NULL) {
        const struct seal_envelope envelope = {0};
        (void)seal_close(bare->keyring, &bare->sender, &envelope, send->bytes,
                         bytes - SEAL_OVERHEAD_BYTES);
    }
    struct io_uring_sqe *sqe = entry_of(bare);
    io_uring_prep_send(sqe, bare->sockets[from], send->bytes, bytes, MSG_NOSIGNAL);
    sqe->addr2 = (uint64_t)(uintptr_t)&send->to;
    sqe->addr_len = sizeof(send->to);
    io_uring_sqe_set_data64(sqe, IS_SEND | index);
    bare->prepared++;
}

static bool is_ping(struct net_bare *bare, uint8_t *packet, uint32_t bytes) {
    struct seal_opened opened;
    if (bare->keyring == NULL) {
        return packet[0] == NET_PING;
    }
    bare->failures += !seal_open(bare->keyring, packet, bytes, &opened);
    return packet[SEAL_HEADER_BYTES] == NET_PING;
}

static void completed(struct net_bare *bare, const struct io_uring_cqe *cqe) {
    bare->failures += cqe->res < 0;
    if ((cqe->user_data & IS_SEND) != 0) {
        bare->free_sends[bare->free_count++] = (uint32_t)cqe->user_data;
        return;
    }
    const uint32_t socket = (uint32_t)cqe->user_data;
    if ((cqe->flags & IORING_CQE_F_MORE) == 0) {
        receive_start(bare, socket);
    }
    if ((cqe->flags & IORING_CQE_F_BUFFER) == 0) {
        return;
    }
    const uint32_t index = cqe->flags >> IORING_CQE_BUFFER_SHIFT;
    uint8_t *buffer = bare->buffers[index];
    if (is_ping(bare, buffer + HEADROOM, (uint32_t)cqe->res - HEADROOM)) {
        struct sockaddr_in peer;
        memcpy(&peer, buffer + sizeof(struct io_uring_recvmsg_out), sizeof(peer));
        send_start(bare, socket, &peer, NET_ACK, (uint32_t)cqe->res - HEADROOM);
    } else {
        bare->answers++;
    }
    provide(bare, index);
}

bool net_bare_exchange(struct net_bare *bare, const struct net_ping *pings, uint32_t count) {
    bare->answers = 0;
    for (uint32_t i = 0; i < count; i++) {
        send_start(bare, pings[i].from, &bare->names[pings[i].to], NET_PING, pings[i].bytes);
    }
    while ((bare->answers < count || bare->free_count < SENDS_MAX) && bare->failures == 0) {
        struct __kernel_timespec limit = {.tv_sec = NET_WAIT_MS / 1000};
        struct io_uring_cqe *cqe = NULL;
        /* Sends complete immediately, and their completions alone are no reason to wake up. */
        const unsigned wanted = 1 + bare->prepared;
        bare->prepared = 0;
        if (io_uring_submit_and_wait_timeout(&bare->ring, &cqe, wanted, &limit, NULL) < 0) {
            return false;
        }
        for (uint32_t ready = io_uring_cq_ready(&bare->ring); ready > 0; ready--) {
            if (io_uring_peek_cqe(&bare->ring, &cqe) != 0) {
                break;
            }
            completed(bare, cqe);
            io_uring_cqe_seen(&bare->ring, cqe);
        }
    }
    return bare->failures == 0;
}

bool net_bare_batch(struct net_bare *bare) {
    struct net_ping pings[NET_PINGS];
    for (int i = 0; i < NET_PINGS; i++) {
        pings[i] = net_ping_of(bare->pings++, bare->count);
    }
    return net_bare_exchange(bare, pings, NET_PINGS);
}

void net_bare_seal(struct net_bare *bare, const struct seal_keyring *keyring) {
    bare->keyring = keyring;
}

static bool socket_open(struct net_bare *bare, struct in_addr address, uint32_t index) {
    struct sockaddr_in *name = &bare->names[index];
    socklen_t name_bytes = sizeof(*name);
    *name = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr = address};
    bare->sockets[index] = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    return bare->sockets[index] >= 0 &&
           bind(bare->sockets[index], (const struct sockaddr *)name, name_bytes) == 0 &&
           getsockname(bare->sockets[index], (struct sockaddr *)name, &name_bytes) == 0;
}

static bool ring_open(struct net_bare *bare) {
    struct io_uring_params params = {.flags = IORING_SETUP_SINGLE_ISSUER | IORING_SETUP_SUBMIT_ALL |
                                              IORING_SETUP_DEFER_TASKRUN | IORING_SETUP_CQSIZE,
                                     .cq_entries = COMPLETIONS};
    const int result = io_uring_queue_init_params(SUBMISSIONS, &bare->ring, &params);
    if (result < 0) {
        bare->ring.ring_fd = -1;
        errno = -result;
        return false;
    }
    struct io_uring_buf_reg registration = {.ring_addr = (uint64_t)(uintptr_t)bare->provided,
                                            .ring_entries = NET_BUFFERS};
    if (io_uring_register_buf_ring(&bare->ring, &registration, 0) < 0) {
        return false;
    }
    io_uring_buf_ring_init(bare->provided);
    for (uint32_t i = 0; i < NET_BUFFERS; i++) {
        provide(bare, i);
    }
    return true;
}

struct net_bare *net_bare_create(struct in_addr address, uint32_t sockets) {
    struct net_bare *bare = calloc(1, sizeof(*bare));
    if (bare == NULL) {
        return NULL;
    }
    const size_t page = (size_t)sysconf(_SC_PAGESIZE);
    bare->ring.ring_fd = -1;
    bare->form.msg_namelen = NAME_BYTES;
    bare->provided = aligned_alloc(page, NET_BUFFERS * sizeof(struct io_uring_buf));
    bare->buffers = aligned_alloc(page, (size_t)NET_BUFFERS * BUFFER_BYTES);
    bare->sockets = calloc(sockets, sizeof(*bare->sockets));
    bare->names = calloc(sockets, sizeof(*bare->names));
    bool ok = bare->provided != NULL && bare->buffers != NULL && bare->sockets != NULL &&
              bare->names != NULL && ring_open(bare);
    for (; ok && bare->count < sockets; bare->count++) {
        ok = socket_open(bare, address, bare->count);
        if (ok) {
            receive_start(bare, bare->count);
        }
    }
    for (uint32_t i = 0; i < SENDS_MAX; i++) {
        bare->free_sends[bare->free_count++] = i;
    }
    if (!ok) {
        net_bare_destroy(bare);
        return NULL;
    }
    return bare;
}

void net_bare_destroy(struct net_bare *bare) {
    const int error = errno;
    if (bare->ring.ring_fd >= 0) {
        io_uring_queue_exit(&bare->ring);
    }
    for (uint32_t i = 0; i < bare->count; i++) {
        close(bare->sockets[i]);
    }
    free(bare->provided);
    free(bare->buffers);
    free(bare->sockets);
    free(bare->names);
    free(bare);
    errno = error;
}

void net_descriptors_raise(void) {
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
        limit.rlim_cur = limit.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &limit);
    }
}
