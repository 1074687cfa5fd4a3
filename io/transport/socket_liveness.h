/* io/transport/socket_liveness.h - detects TCP connections that the network has dropped silently,
 * for example because a firewall or NAT has lost its state.
 *
 * Only the peer's kernel can distinguish such a connection from one under backpressure: it
 * acknowledges window probes even while the application reads nothing. An application-level ping
 * would wait behind the unread data, and TCP_USER_TIMEOUT also aborts connections whose window
 * stays closed. These functions therefore look for transmissions that the peer's kernel has not
 * acknowledged. Any thread that owns the socket may call them. */
#ifndef IO_TRANSPORT_SOCKET_LIVENESS_H
#define IO_TRANSPORT_SOCKET_LIVENESS_H

/* For a socket with nothing to send: makes a read fail after 10 s of unanswered keepalives. */
void socket_keep_alive(int descriptor);

/* For a socket with data to send: returns true if repeated retransmissions or window probes are
 * unanswered and nothing has been acknowledged for 4 s. An acknowledgment may be in flight, so call
 * it once a second and act on the second consecutive true. */
bool socket_is_unresponsive(int descriptor);

/* Makes closing the socket discard its unacknowledged data. The kernel would otherwise keep
 * retransmitting that. If only the opposite direction is blocked, the peer takes those packets for
 * signs of life, and keeps its end open with an ever longer backoff. */
void socket_reset_on_close(int descriptor);

/* An earlier warning sign, which packet loss can also cause. Returns true if a retransmission or a
 * probe is unanswered, and nothing has been acknowledged for 0.5 s. */
bool socket_is_retransmitting(int descriptor);

/* Returns true if the peer is acknowledging data while more is queued behind it, so the path works,
 * but is the bottleneck. */
bool socket_is_congested(int descriptor);

/* True if the peer has already closed or reset the connection, and no input is left. */
bool socket_has_ended(int descriptor);

#endif
