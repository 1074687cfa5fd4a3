/* io/transport/socket_liveness.c - see socket_liveness.h. */
#include "io/transport/socket_liveness.h"
#include <errno.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#ifndef TCP_RTO_MAX_MS
#define TCP_RTO_MAX_MS 44 /* Linux 6.15 */
#endif

enum {
    KEEPALIVE_IDLE_S = 4,
    KEEPALIVE_INTERVAL_S = 1,
    KEEPALIVE_PROBES = 6,
    SILENCE_MS = 4000,
    EARLY_SILENCE_MS = 500,
    RETRANSMITS_MIN = 3,
    WINDOW_PROBES_MIN = 2,
    WINDOW_PROBE_INTERVAL_MAX_MS = 2000
};

/* Best effort. */
static void set_option(int descriptor, int level, int option, int value) {
    (void)setsockopt(descriptor, level, option, &value, sizeof(value));
}

void socket_keep_alive(int descriptor) {
    set_option(descriptor, IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_IDLE_S);
    set_option(descriptor, IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_INTERVAL_S);
    set_option(descriptor, IPPROTO_TCP, TCP_KEEPCNT, KEEPALIVE_PROBES);
    set_option(descriptor, SOL_SOCKET, SO_KEEPALIVE, 1);
}

void socket_reset_on_close(int descriptor) {
    const struct linger linger = {.l_onoff = 1, .l_linger = 0};
    (void)setsockopt(descriptor, SOL_SOCKET, SO_LINGER, &linger, sizeof(linger));
}

bool socket_is_unresponsive(int descriptor) {
    struct tcp_info info = {0};
    socklen_t bytes = sizeof(info);
    if (getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, &info, &bytes) != 0) {
        return false;
    }
    const bool is_silent = info.tcpi_last_ack_recv >= SILENCE_MS;
    if (info.tcpi_unacked == 0 && info.tcpi_backoff > 0) {
        /* Limit the backoff of window probes, which are sent while the peer's window is closed. By
         * default, their interval grows to two minutes. */
        set_option(descriptor, IPPROTO_TCP, TCP_RTO_MAX_MS, WINDOW_PROBE_INTERVAL_MAX_MS);
        return is_silent && info.tcpi_probes >= WINDOW_PROBES_MIN;
    }
    /* A peer that is short of memory discards retransmissions, but still answers each of them. */
    return is_silent && info.tcpi_retransmits >= RETRANSMITS_MIN &&
           info.tcpi_last_data_sent < info.tcpi_last_ack_recv;
}

bool socket_is_retransmitting(int descriptor) {
    struct tcp_info info = {0};
    socklen_t bytes = sizeof(info);
    return getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, &info, &bytes) == 0 &&
           (info.tcpi_retransmits > 0 || info.tcpi_probes > 0) &&
           info.tcpi_last_ack_recv >= EARLY_SILENCE_MS;
}

bool socket_is_congested(int descriptor) {
    struct tcp_info info = {0};
    socklen_t bytes = sizeof(info);
    int unsent_bytes = 0;
    return ioctl(descriptor, SIOCOUTQNSD, &unsent_bytes) == 0 && unsent_bytes > 0 &&
           getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, &info, &bytes) == 0 &&
           info.tcpi_unacked > 0 && info.tcpi_retransmits == 0 &&
           info.tcpi_last_ack_recv < EARLY_SILENCE_MS;
}

bool socket_has_ended(int descriptor) {
    char byte;
    const ssize_t result = recv(descriptor, &byte, 1, MSG_PEEK | MSG_DONTWAIT);
    return result == 0 || (result < 0 && errno != EAGAIN && errno != EINTR);
}
