/* core/roles/messenger_io.h - what a messenger shares with the I/O role of its node.
 *
 * A messenger has dedicated connections, but it opens them from the node's address, secures them
 * with the node's cluster keys, and gets the incoming ones from the I/O role (inbox.h). With
 * `threads = 0`, it also shares the runtime's transport. The messenger's thread calls these
 * functions. */
#ifndef CORE_ROLES_MESSENGER_IO_H
#define CORE_ROLES_MESSENGER_IO_H

#include "base/networks.h"
#include "core/queues/inbox.h"
#include "core/storage/key_set.h"
#include "core/threads/app_loop.h"
#include "henge/node.h"

/* Constant while the node exists, so each messenger keeps a copy. */
struct messenger_io {
    struct shared_keys *keys;
    const struct networks *networks; /* that members may be in */
    const struct henge_address *bound;
    uint32_t link;               /* the interface of link-local addresses, 0: none */
    uint32_t endpoint;           /* the node's, in `transport` */
    struct transport *transport; /* the runtime's */
    struct app_loop *loop;       /* NULL unless `threads = 0` */
    uint64_t random_seed;        /* for the jitter of retries */
};

struct messenger_io messenger_io_of(const struct henge_node *node);
/* Returns the node's inbox table, which the first call creates, or NULL if out of memory. */
struct inboxes *messenger_io_inboxes(struct henge_node *node);
/* A hint that all threads of the runtime are asleep, and none has been woken. */
bool messenger_io_is_idle(const struct henge_node *node);
/* A hint that a thread that answers probes has been woken, but has not run yet. */
bool messenger_io_should_yield(const struct henge_node *node);

/* With `threads = 0`: whether messengers may open one more stream on the shared transport. */
bool messenger_io_has_stream(const struct henge_node *node);
/* With `threads = 0`: routes the events of a stream to `sink` until the stream has ended. */
void messenger_io_claim_stream(const struct henge_node *node, uint32_t stream,
                               const struct transport_sink *sink);

#endif
