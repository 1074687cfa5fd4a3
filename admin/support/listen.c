/* listen.c - see listen.h. */
#include "admin/support/listen.h"
#include "base/parent_only.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* A connection that overflows the backlog waits a second for its SYN to be retransmitted. */
enum { BACKLOG = 1024 };

union socket_address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

bool http_address_parse(const char *text, struct henge_address *address_out) {
    char full[HENGE_ADDRESS_TEXT_BYTES];
    const char *host = strchr(text, ':') == NULL ? "127.0.0.1:" : "";
    return (size_t)snprintf(full, sizeof(full), "%s%s", host, text) < sizeof(full) &&
           henge_address_parse(full, address_out) == HENGE_OK;
}

/* Returns the size of the address, or 0 if the text is none. */
static socklen_t address_read(const char *text, union socket_address *out) {
    struct henge_address parsed;
    memset(out, 0, sizeof(*out));
    if (!http_address_parse(text, &parsed)) {
        return 0;
    }
    if (parsed.family == 6) {
        out->v6.sin6_family = AF_INET6;
        out->v6.sin6_port = htons(parsed.port);
        memcpy(&out->v6.sin6_addr, parsed.bytes, 16);
        return sizeof(out->v6);
    }
    out->v4.sin_family = AF_INET;
    out->v4.sin_port = htons(parsed.port);
    memcpy(&out->v4.sin_addr, parsed.bytes, 4);
    return sizeof(out->v4);
}

bool http_address_check(const char *address, struct reason *reason) {
    union socket_address parsed;
    return address_read(address, &parsed) != 0 ||
           reason_set(reason,
                      "\"%.64s\" is neither a port nor ADDRESS:PORT; write 7980 for this host "
                      "only, or 0.0.0.0:7980 for all interfaces",
                      address);
}

int http_listen(const char *address, struct reason *reason) {
    static const int on = 1;
    union socket_address parsed;
    const socklen_t bytes = address_read(address, &parsed);
    if (bytes == 0) {
        (void)http_address_check(address, reason);
        errno = EINVAL;
        return -1;
    }
    const int fd = parent_only_socket(parsed.any.sa_family, SOCK_STREAM | SOCK_NONBLOCK, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) != 0 ||
        bind(fd, &parsed.any, bytes) != 0 || listen(fd, BACKLOG) != 0) {
        const int error = errno;
        reason_set(reason, "cannot listen on %.64s: %s", address, strerror(error));
        if (fd >= 0) {
            parent_only_close(fd);
        }
        errno = error;
        return -1;
    }
    return fd;
}

static bool own_address(int fd, union socket_address *out) {
    socklen_t bytes = sizeof(*out);
    memset(out, 0, sizeof(*out));
    return getsockname(fd, &out->any, &bytes) == 0 &&
           (out->any.sa_family == AF_INET || out->any.sa_family == AF_INET6);
}

bool http_url(int fd, char url_out[HTTP_URL_BYTES]) {
    union socket_address own;
    char host[INET6_ADDRSTRLEN];
    if (!own_address(fd, &own)) {
        return false;
    }
    if (own.any.sa_family == AF_INET6) {
        (void)inet_ntop(AF_INET6, &own.v6.sin6_addr, host, sizeof(host));
        snprintf(url_out, HTTP_URL_BYTES, "http://[%s]:%u/", host, ntohs(own.v6.sin6_port));
    } else {
        (void)inet_ntop(AF_INET, &own.v4.sin_addr, host, sizeof(host));
        snprintf(url_out, HTTP_URL_BYTES, "http://%s:%u/", host, ntohs(own.v4.sin_port));
    }
    return true;
}

bool http_is_local(int fd) {
    enum { LOOPBACK_NET = 127 };
    union socket_address own;
    if (!own_address(fd, &own)) {
        return false;
    }
    return own.any.sa_family == AF_INET6 ? IN6_IS_ADDR_LOOPBACK(&own.v6.sin6_addr)
                                         : ntohl(own.v4.sin_addr.s_addr) >> 24 == LOOPBACK_NET;
}
