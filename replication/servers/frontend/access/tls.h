/* tls.h - the server side of TLS 1.2 and 1.3 on a non-blocking socket, with OpenSSL.
 *
 * tls_read and tls_send behave like read and send, so the rest of the front end treats both kinds
 * of client alike. The handshake happens within tls_read. A connection belongs to one thread, and
 * any thread may use a context. */
#ifndef REPLICATION_SERVERS_FRONTEND_ACCESS_TLS_H
#define REPLICATION_SERVERS_FRONTEND_ACCESS_TLS_H

#include "replication/servers/frontend/access/tls_files.h"

#include <stdint.h>
#include <sys/types.h>

struct tls_context {
    struct ssl_ctx_st *ssl;
    struct validity validity[TLS_CERTIFICATE_COUNT];
};

/* `reason` has HENGE_REASON_BYTES. */
bool tls_context_load(struct tls_files files, enum if_exposed if_exposed, struct tls_context *out,
                      char *reason);
void tls_context_free(struct tls_context *context); /* its connections remain usable */

struct tls *tls_open(const struct tls_context *context, int fd); /* NULL if there is no memory */
void tls_close(struct tls *tls);                                 /* does not close the socket */
bool tls_is_established(const struct tls *tls);
ssize_t tls_read(struct tls *tls, char *bytes, size_t size);
/* Whether to call tls_read again, even after a short read, because epoll may not report it. */
bool tls_has_input(const struct tls *tls);
/* After a short count or EAGAIN, the next call must begin with the bytes that were not sent. */
ssize_t tls_send(struct tls *tls, const char *bytes, size_t size);

/* Returns the number of failed handshakes in this process, and the cause of the last one. */
uint64_t tls_failures(const char **cause_out);
#endif
