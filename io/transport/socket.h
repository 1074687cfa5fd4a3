/* io/transport/socket.h - an endpoint's two sockets, and conversion to and from socket
 * addresses. */
#ifndef IO_TRANSPORT_SOCKET_H
#define IO_TRANSPORT_SOCKET_H

#include "henge/address.h"
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

/* Converts an address for bind, connect and sendto. `link` is the interface of a link-local address
 * (base/address.h). Returns the length, or 0 for "no address". */
socklen_t sockaddr_of_address(const struct henge_address *address, uint32_t link,
                              struct sockaddr_storage *socket_address_out);
/* For families other than IPv4 and IPv6, returns false and stores "no address". */
bool address_of_sockaddr(const struct sockaddr_storage *socket_address,
                         struct henge_address *address_out);
/* The interface of a link-local address, or 0 for any other. */
uint32_t link_of_sockaddr(const struct sockaddr_storage *socket_address);

/* Opens a UDP socket and a listening TCP socket on the same address and port. Port 0 selects one
 * that is free for both, in a bounded number of attempts. If udp_out is NULL, no UDP socket is
 * opened. Both sockets are nonblocking and close-on-exec, and bound_out receives the address with
 * the chosen port. On failure, nothing stays open, and `reason` (which may be NULL or truncated)
 * has the address, the failed step and the system error. Any thread. [may block] */
enum henge_status sockets_open(const struct henge_address *bind, uint32_t link, int *udp_out,
                               int *tcp_out, struct henge_address *bound_out, char *reason,
                               size_t reason_bytes);

/* True if the kernel refuses to bind to this IP address because no interface has it. False if it is
 * local, or if that cannot be determined. */
bool socket_address_is_absent(const struct henge_address *address, uint32_t link);

/* Sets the variable to -1, and does nothing if it already is. Sockets must be closed with this,
 * because they are listed in base/parent_only.h. */
void close_descriptor(int *descriptor);
/* Returns false and sets errno on failure. */
bool socket_set_blocking(int descriptor, bool is_blocking);
/* Sets TCP_NODELAY. Messages are written whole, so waiting for more data would only delay them. */
void socket_set_no_delay(int descriptor);
/* Sets TCP_NOTSENT_LOWAT. Data in flight does not count, so throughput is unaffected. */
void socket_limit_unsent(int descriptor, uint32_t bytes);
/* Prepares a socket that will carry datagrams, before connect. It is bound to the endpoint's own
 * address, by which the peer identifies it, and times out in seconds rather than minutes. Returns 0
 * or an errno. */
int socket_prepare_pooled(int descriptor, const struct henge_address *from);
/* Call before closing a stream. Unread input would make close(2) reset the connection, which
 * discards unsent data. The drain is bounded, so a peer that keeps sending is still reset. */
void socket_discard_input(int descriptor);
/* Reads the socket's error queue, and returns up to `max` peers that reported a closed port (ICMP
 * port unreachable). Entries left in the queue keep signaling EPOLLERR, so call again as long as
 * the result is `max`. */
uint32_t socket_refusals(int descriptor, struct henge_address *peers_out, uint32_t max);
/* The number of datagrams dropped since the socket was opened because its receive queue was
 * full. */
uint32_t socket_drops(int descriptor);
/* True if this error belongs to an earlier datagram. The kernel reports an ICMP error, genuine or
 * forged, once, by failing a later call without performing it. It also leaves an entry in the error
 * queue, which counts against the receive queue until socket_refusals removes it. */
bool socket_error_is_earlier(int error);

/* Makes the kernel withhold a connection until its first bytes arrive, or for 7 s. Best effort. */
void socket_defer_accept(int listener);

#endif
