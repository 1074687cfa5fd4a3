/* io/transport/tcp_handshake.h - the first bytes of a connection between nodes that have no UDP.
 * tcp_datagrams.h describes the format. */
#ifndef IO_TRANSPORT_TCP_HANDSHAKE_H
#define IO_TRANSPORT_TCP_HANDSHAKE_H

#include <stdint.h>
#include <string.h>

enum {
    TCP_HANDSHAKE_BYTES = 10,
    TCP_HANDSHAKE_VERSION = 1,
    TCP_HANDSHAKE_HAS_ADDRESS =
        2, /* the version from which the sender's address can be requested */
    VERSION_AT = 6,
    PURPOSE_AT = 7,
    PORT_AT = 8,
    PURPOSE_DATAGRAMS = 'd',
    PURPOSE_STREAM = 's'
};

#define TCP_HANDSHAKE(purpose)                                                                     \
    { 0xff, 'h', 'e', 'n', 'g', 'e', TCP_HANDSHAKE_VERSION, (purpose), 0, 0 }

/* The handshake of a stream that belongs to the transport's caller. */
static const uint8_t tcp_stream_handshake[TCP_HANDSHAKE_BYTES] = TCP_HANDSHAKE(PURPOSE_STREAM);

/* True if these bytes are the start of a handshake. */
static inline bool tcp_is_handshake(const uint8_t *bytes, uint32_t count) {
    return count >= PURPOSE_AT - 1 && memcmp(bytes, tcp_stream_handshake, PURPOSE_AT - 1) == 0;
}

#endif
