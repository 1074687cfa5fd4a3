/* io/transport/socket.c - see socket.h. */
#include "io/transport/socket.h"
#include "base/address.h"
#include "base/parent_only.h"
#include "io/transport/reply_source.h"
#include "io/transport/reason.h"
#include <errno.h>
#include <fcntl.h>
#include <linux/pkt_sched.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <linux/errqueue.h> /* needs time.h */

enum {
    /* All members may connect at the same moment. The kernel caps it at net.core.somaxconn. */
    LISTEN_BACKLOG = 4096,
    DEFER_ACCEPT_S = 7, /* the kernel rounds up to a SYN-ACK retransmission: 1, 3, 7, 15 s */
    /* Best effort. The queue must absorb a loop iteration of several milliseconds at 100,000
     * packets/s, even if scheduling is delayed. The kernel caps it at net.core.rmem_max. */
    RECEIVE_QUEUE_BYTES = 4 << 20,
    /* A datagram to a dead host on the same subnet counts against this for 3 s, while the kernel
     * waits for ARP. 256 of them fill the default size, which then blocks sends to live hosts too.
     * The kernel caps it at net.core.wmem_max. */
    SEND_QUEUE_BYTES = 4 << 20,
    /* A port that is free for UDP may be taken for TCP. Each attempt is independent. */
    FREE_PORT_TRIES = 64,
    BUSY_PORT_TRIES = 50,
    BUSY_PORT_WAIT_NS = 20 * 1000 * 1000,
    /* A peer that is unresponsive for this long may have restarted, so it gets a new connection. */
    POOLED_TIMEOUT_MS = 3000,
    POOLED_CONNECT_RETRIES = 1, /* the second attempt follows after one second */
    DISCARDS_MAX = 512,         /* 8 MiB, more than Linux buffers for a socket by default */
    DISCARD_BYTES = 16 * 1024   /* never written, but sanitizers require it to exist */
};

/* The last failure, for the error message. */
struct failure {
    const char *step;
    int error;
};

socklen_t sockaddr_of_address(const struct henge_address *address, uint32_t link,
                              struct sockaddr_storage *socket_address_out) {
    /* Clear only what the largest family needs, since this runs for every datagram. */
    memset(socket_address_out, 0, sizeof(struct sockaddr_in6));
    if (address->family == 4) {
        struct sockaddr_in *in = (struct sockaddr_in *)(void *)socket_address_out;
        in->sin_family = AF_INET;
        in->sin_port = htons(address->port);
        memcpy(&in->sin_addr, address->bytes, 4);
        return sizeof(*in);
    }
    if (address->family == 6) {
        struct sockaddr_in6 *in6 = (struct sockaddr_in6 *)(void *)socket_address_out;
        in6->sin6_family = AF_INET6;
        in6->sin6_port = htons(address->port);
        in6->sin6_scope_id = address_is_link_local(address) ? link : 0;
        memcpy(&in6->sin6_addr, address->bytes, 16);
        return sizeof(*in6);
    }
    return 0;
}

bool address_of_sockaddr(const struct sockaddr_storage *socket_address,
                         struct henge_address *address_out) {
    memset(address_out, 0, sizeof(*address_out));
    if (socket_address->ss_family == AF_INET) {
        const struct sockaddr_in *in = (const struct sockaddr_in *)(const void *)socket_address;
        address_out->family = 4;
        address_out->port = ntohs(in->sin_port);
        memcpy(address_out->bytes, &in->sin_addr, 4);
        return true;
    }
    if (socket_address->ss_family == AF_INET6) {
        const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)(const void *)socket_address;
        address_out->family = 6;
        address_out->port = ntohs(in6->sin6_port);
        memcpy(address_out->bytes, &in6->sin6_addr, 16);
        return true;
    }
    return false;
}

uint32_t link_of_sockaddr(const struct sockaddr_storage *socket_address) {
    const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)(const void *)socket_address;
    return socket_address->ss_family == AF_INET6 && IN6_IS_ADDR_LINKLOCAL(&in6->sin6_addr)
               ? in6->sin6_scope_id
               : 0;
}

static bool fail(struct failure *failure, const char *step) {
    *failure = (struct failure){.step = step, .error = errno};
    return false;
}

bool socket_address_is_absent(const struct henge_address *address, uint32_t link) {
    struct henge_address any_port = *address;
    struct sockaddr_storage name;
    any_port.port = 0;
    const socklen_t length = sockaddr_of_address(&any_port, link, &name);
    const int descriptor = length > 0 ? parent_only_socket(name.ss_family, SOCK_DGRAM, 0) : -1;
    if (descriptor < 0) {
        return false;
    }
    const bool is_absent = bind(descriptor, (const struct sockaddr *)&name, length) != 0 &&
                           (errno == EADDRNOTAVAIL || errno == ENODEV);
    parent_only_close(descriptor);
    return is_absent;
}

void close_descriptor(int *descriptor) {
    const int closing = *descriptor;
    if (closing >= 0) {
        *descriptor = -1;
        parent_only_close(closing);
    }
}

/* Opens and binds a socket of `type`, and sets address->port to the bound port. */
static bool open_bound(struct henge_address *address, uint32_t link, int type, int *descriptor_out,
                       struct failure *failure) {
    struct sockaddr_storage wanted;
    socklen_t wanted_bytes = sockaddr_of_address(address, link, &wanted);
    const int one = 1;
    int descriptor = parent_only_socket(wanted.ss_family, type | SOCK_NONBLOCK, 0);
    *descriptor_out = descriptor;
    if (descriptor < 0) {
        return fail(failure, "socket");
    }
    /* Otherwise an IPv6 wildcard would also take the IPv4 port. */
    if (address->family == 6 &&
        setsockopt(descriptor, IPPROTO_IPV6, IPV6_V6ONLY, &one, sizeof(one)) != 0) {
        return fail(failure, "setsockopt IPV6_V6ONLY");
    }
    /* For TCP, this lets a restarted node rebind despite connections in TIME_WAIT. For UDP it would
     * let two nodes share a port, with each receiving half of the traffic. */
    if (type == SOCK_STREAM &&
        setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one)) != 0) {
        return fail(failure, "setsockopt SO_REUSEADDR");
    }
    if (bind(descriptor, (const struct sockaddr *)&wanted, wanted_bytes) != 0) {
        return fail(failure, type == SOCK_STREAM ? "bind TCP" : "bind UDP");
    }
    struct sockaddr_storage taken = {0};
    socklen_t taken_bytes = sizeof(taken);
    struct henge_address taken_address;
    if (getsockname(descriptor, (struct sockaddr *)&taken, &taken_bytes) != 0 ||
        !address_of_sockaddr(&taken, &taken_address)) {
        return fail(failure, "getsockname");
    }
    address->port = taken_address.port;
    return true;
}

/* All of this is best effort. */
static void prepare_udp(int descriptor, const struct henge_address *address) {
    const int one = 1;
    const int receive_bytes = RECEIVE_QUEUE_BYTES, send_bytes = SEND_QUEUE_BYTES;
    const int priority = TC_PRIO_INTERACTIVE;
    /* Queue ICMP errors, with the peer's address, on the error queue. */
    (void)setsockopt(descriptor, address->family == 6 ? IPPROTO_IPV6 : IPPROTO_IP,
                     address->family == 6 ? IPV6_RECVERR : IP_RECVERR, &one, sizeof(one));
    if (address_is_wildcard(address)) {
        reply_source_enable(descriptor, address->family);
    }
    (void)setsockopt(descriptor, SOL_SOCKET, SO_RCVBUF, &receive_bytes, sizeof(receive_bytes));
    (void)setsockopt(descriptor, SOL_SOCKET, SO_SNDBUF, &send_bytes, sizeof(send_bytes));
    /* Keep probes from waiting behind streams that fill the interface's transmit queue. */
    (void)setsockopt(descriptor, SOL_SOCKET, SO_PRIORITY, &priority, sizeof(priority));
}

/* Opens both sockets on address->port or, if that is 0, on the port assigned to UDP. */
static bool open_pair(struct henge_address *address, uint32_t link, int *udp_out, int *tcp_out,
                      struct failure *failure) {
    *tcp_out = -1;
    if ((udp_out != NULL && !open_bound(address, link, SOCK_DGRAM, udp_out, failure)) ||
        !open_bound(address, link, SOCK_STREAM, tcp_out, failure)) {
        return false;
    }
    if (listen(*tcp_out, LISTEN_BACKLOG) != 0) {
        return fail(failure, "listen");
    }
    if (udp_out != NULL) {
        prepare_udp(*udp_out, address);
    }
    return true;
}

/* If a killed process used io_uring, its sockets stay open until the kernel has torn down the ring,
 * some time after the exit. Its successor on the same port has to wait. */
static void busy_port_wait(void) {
    const struct timespec pause = {.tv_nsec = BUSY_PORT_WAIT_NS};
    nanosleep(&pause, NULL);
}

static void failure_explain(const struct henge_address *bind, uint32_t link,
                            const struct failure *failure, char *reason, size_t reason_bytes) {
    char text[HENGE_ADDRESS_TEXT_BYTES];
    const char *more = "";
    if (bind->port == 0 && failure->error == EADDRINUSE) {
        more = " (no port is free for both UDP and TCP)";
    } else if (link == 0 && address_is_link_local(bind)) {
        more = " (a link-local address needs its interface, as in [fe80::1%eth0]:7946)";
    } else if (failure->error == EADDRINUSE) {
        more = " (another process is using this port; stop it or bind to another port)";
    } else if (failure->error == EADDRNOTAVAIL) {
        more = " (no interface of this host has this address; see 'ip address')";
    }
    reason_write(reason, reason_bytes, "%s: %s: %s%s", henge_address_format(bind, text),
                 failure->step, error_text(failure->error), more);
}

enum henge_status sockets_open(const struct henge_address *bind, uint32_t link, int *udp_out,
                               int *tcp_out, struct henge_address *bound_out, char *reason,
                               size_t reason_bytes) {
    struct failure failure = {.step = "socket", .error = EAFNOSUPPORT};
    bool is_any_port = bind->port == 0;
    int tries = is_any_port ? FREE_PORT_TRIES : BUSY_PORT_TRIES;
    for (int i = 0; i < tries && (bind->family == 4 || bind->family == 6); i++) {
        struct henge_address address = *bind;
        int udp = -1, tcp = -1;
        if (open_pair(&address, link, udp_out != NULL ? &udp : NULL, &tcp, &failure)) {
            if (udp_out != NULL) {
                *udp_out = udp;
            }
            *tcp_out = tcp;
            *bound_out = address;
            return HENGE_OK;
        }
        close_descriptor(&udp);
        close_descriptor(&tcp);
        if (failure.error != EADDRINUSE) {
            break;
        }
        if (!is_any_port) {
            busy_port_wait();
        }
    }
    failure_explain(bind, link, &failure, reason, reason_bytes);
    return failure.error == EAFNOSUPPORT ? HENGE_INVALID : HENGE_SYSTEM;
}

/* True if the extended error is an ICMP port unreachable. */
static bool is_refusal(struct msghdr *message) {
    for (struct cmsghdr *at = CMSG_FIRSTHDR(message); at != NULL; at = CMSG_NXTHDR(message, at)) {
        bool is_error = (at->cmsg_level == IPPROTO_IP && at->cmsg_type == IP_RECVERR) ||
                        (at->cmsg_level == IPPROTO_IPV6 && at->cmsg_type == IPV6_RECVERR);
        struct sock_extended_err error;
        if (is_error && at->cmsg_len >= CMSG_LEN(sizeof(error))) {
            memcpy(&error, CMSG_DATA(at), sizeof(error));
            return error.ee_errno == ECONNREFUSED && error.ee_origin != SO_EE_ORIGIN_LOCAL;
        }
    }
    return false;
}

uint32_t socket_refusals(int descriptor, struct henge_address *peers_out, uint32_t max) {
    uint32_t count = 0;
    while (count < max) {
        uint8_t nowhere;
        alignas(struct cmsghdr) uint8_t control[512];
        struct sockaddr_storage name = {0};
        struct iovec vector = {.iov_base = &nowhere, .iov_len = sizeof(nowhere)};
        struct msghdr message = {.msg_name = &name,
                                 .msg_namelen = sizeof(name),
                                 .msg_iov = &vector,
                                 .msg_iovlen = 1,
                                 .msg_control = control,
                                 .msg_controllen = sizeof(control)};
        if (recvmsg(descriptor, &message, MSG_ERRQUEUE | MSG_DONTWAIT) < 0) {
            break;
        }
        if (is_refusal(&message) && address_of_sockaddr(&name, &peers_out[count])) {
            count++;
        }
    }
    return count;
}

uint32_t socket_drops(int descriptor) {
    uint32_t values[SK_MEMINFO_VARS] = {0};
    socklen_t bytes = sizeof(values);
    if (getsockopt(descriptor, SOL_SOCKET, SO_MEMINFO, values, &bytes) != 0) {
        return 0;
    }
    return values[SK_MEMINFO_DROPS];
}

/* Linux: icmp_err_convert in net/ipv4/icmp.c, icmpv6_err_convert in net/ipv6/icmp.c. */
bool socket_error_is_earlier(int error) {
    static const int reported[] = {ECONNREFUSED, EHOSTUNREACH, ENETUNREACH, EHOSTDOWN, ENONET,
                                   ENOPROTOOPT,  EMSGSIZE,     EOPNOTSUPP,  EACCES,    EPROTO};
    for (size_t i = 0; i < sizeof(reported) / sizeof(reported[0]); i++) {
        if (reported[i] == error) {
            return true;
        }
    }
    return false;
}

bool socket_set_blocking(int descriptor, bool is_blocking) {
    const int flags = fcntl(descriptor, F_GETFL);
    const int wanted = is_blocking ? flags & ~O_NONBLOCK : flags | O_NONBLOCK;
    return flags >= 0 && (flags == wanted || fcntl(descriptor, F_SETFL, wanted) == 0);
}

void socket_defer_accept(int listener) {
    const int seconds = DEFER_ACCEPT_S;
    (void)setsockopt(listener, IPPROTO_TCP, TCP_DEFER_ACCEPT, &seconds, sizeof(seconds));
}

void socket_set_no_delay(int descriptor) {
    const int one = 1;
    (void)setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
}

void socket_limit_unsent(int descriptor, uint32_t bytes) {
    (void)setsockopt(descriptor, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof(bytes));
}

int socket_prepare_pooled(int descriptor, const struct henge_address *from) {
    const int one = 1, timeout_ms = POOLED_TIMEOUT_MS, retries = POOLED_CONNECT_RETRIES;
    struct sockaddr_storage name;
    struct henge_address any_port = *from;
    any_port.port = 0;
    const socklen_t name_bytes = sockaddr_of_address(&any_port, 0, &name);
    (void)setsockopt(descriptor, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms, sizeof(timeout_ms));
    (void)setsockopt(descriptor, IPPROTO_TCP, TCP_SYNCNT, &retries, sizeof(retries));
    (void)setsockopt(descriptor, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &one, sizeof(one));
    if (address_is_wildcard(from) || address_is_link_local(from)) {
        return 0;
    }
    return bind(descriptor, (const struct sockaddr *)&name, name_bytes) == 0 ? 0 : errno;
}

void socket_discard_input(int descriptor) {
    uint8_t nowhere[DISCARD_BYTES]; /* with MSG_TRUNC, TCP discards without copying */
    for (int i = 0; i < DISCARDS_MAX; i++) {
        if (recv(descriptor, nowhere, sizeof(nowhere), MSG_TRUNC | MSG_DONTWAIT) <= 0) {
            break;
        }
    }
}
