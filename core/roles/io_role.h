/* core/roles/io_role.h - the io role: sockets, encryption, and the routing of packets to and from
 * the other two roles. It knows no protocol: a decrypted packet is routed by its channel byte. */
#ifndef CORE_ROLES_IO_ROLE_H
#define CORE_ROLES_IO_ROLE_H

#include "core/runtime/runtime_internal.h"

struct io_role *io_role_create(struct henge_runtime *runtime);
void io_role_destroy(struct io_role *role);
struct thread_role io_role_thread_role(struct io_role *role);

/* With `threads = 0`: events of a stream go to `sink` until the stream has ended. I/O thread. */
void io_role_stream_claim(struct io_role *role, uint32_t stream, const struct transport_sink *sink);
/* With `threads = 0`: whether messengers may use one more stream. The remaining streams are
 * reserved for gossip and the detector. I/O thread. */
bool io_role_has_messenger_stream(const struct io_role *role);

#endif
