/* io/transport/tcp_datagrams.h - carries datagrams as frames on pooled TCP connections, for
 * networks without UDP.
 *
 * The connecting side starts with a handshake that states the connection's purpose:
 *
 *     [u8 0xff]["henge"][u8 version][u8 purpose][u16 port]
 *       purpose 'd'   datagrams: [u16 bytes][datagram]...; `port` is the sender's
 *       purpose 's'   a stream of the transport's caller
 *
 * A node that uses UDP reads the first two bytes as a frame length, finds it too large, and closes
 * the connection. Both sides log the mismatch.
 *
 * Replies go to a datagram's source. A proxy or a NAT gateway hides the sender's host, and the
 * receiver cannot tell whether there is one. So if the version is at least 2, the receiver writes
 * the byte 'a', and holds the datagrams back until this frame names their source:
 *
 *     [u16 0xffff][u8 family][16 address][u16 port]    the sender's advertised address
 *
 * Like the source of a UDP packet, that address is not authenticated. Without the frame, the source
 * is the connection's host with `port`.
 *
 * A connection carries datagrams in one direction. When the pool is exhausted, the least recently
 * used connection is closed. Those that have never delivered an authentic datagram go first, except
 * for a small share of the pool, which gives new peers the time to answer.
 * As with UDP, a datagram is dropped if no connection is available or its buffer is full.
 *
 * The pool has dedicated transport streams, in addition to streams_max. I/O thread only. */
#ifndef IO_TRANSPORT_TCP_DATAGRAMS_H
#define IO_TRANSPORT_TCP_DATAGRAMS_H

#include "io/transport/proactor.h"

enum { TCP_CONNECTIONS_MAX = 768 };

/* The number of streams that the pool needs. */
uint32_t tcp_connections_for(const struct transport_settings *settings);
/* The pool uses the stream slots from first_slot on. Returns NULL if out of memory. */
struct tcp_datagrams *tcp_create(struct transport *transport, uint32_t first_slot,
                                 uint32_t connections, uint32_t receive_buffers);
/* The sink for the pool's streams. */
struct transport_sink tcp_sink(struct tcp_datagrams *tcp);

#endif
