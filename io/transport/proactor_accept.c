/* io/transport/proactor_accept.c - accepts connections for the drivers that have sockets.
 *
 * Each poll accepts only a few, and a burst waits in the listener's backlog. Accepting all of it
 * would use up the streams before any first frame had been read, and the rest would be closed. That
 * rules out io_uring's multishot accept. */
#include "base/parent_only.h"
#include "io/transport/proactor.h"
#include "io/transport/socket.h"
#include <errno.h>

enum { ACCEPT_BATCH = 16 };

/* Retrying would spin, since the listener stays readable. Other errors concern a connection that is
 * already gone, and the next may succeed. */
static bool is_lasting(int error) {
    return error == EMFILE || error == ENFILE || error == ENOBUFS || error == ENOMEM ||
           error == EINVAL || error == EBADF;
}

int proactor_accept(struct transport *transport, uint32_t endpoint) {
    const int flags = transport->driver->sockets == SOCKETS_NONBLOCKING ? SOCK_NONBLOCK : 0;
    if (proactor_endpoint_state(transport, endpoint) != ENDPOINT_ATTACHED) {
        return 0;
    }
    for (int i = 0; i < ACCEPT_BATCH; i++) {
        struct sockaddr_storage name = {0};
        socklen_t name_bytes = sizeof(name);
        struct henge_address peer;
        int descriptor = parent_only_accept(transport->endpoints[endpoint].listener,
                                            (struct sockaddr *)&name, &name_bytes, flags);
        if (descriptor < 0 && (errno == EAGAIN || is_lasting(errno))) {
            return errno == EAGAIN ? 0 : errno;
        }
        if (descriptor >= 0 && address_of_sockaddr(&name, &peer)) {
            (void)proactor_accepted(transport, endpoint, &peer, descriptor);
        } else {
            close_descriptor(&descriptor);
        }
    }
    return 0;
}
