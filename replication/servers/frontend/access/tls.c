/* tls.c - see tls.h.
 *
 * OpenSSL reaches the socket through a BIO of ours, which avoids SIGPIPE, and bounds the work that
 * a peer can cause without sending any plaintext. Sessions are not resumed, so every connection is
 * checked against the current CA, and nothing is cached on behalf of a client that has left. */
#include "replication/servers/frontend/access/tls.h"

#include "replication/servers/frontend/frontend.h"

#include <errno.h>
#include <henge/config.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

enum { OVERHEAD_MAX = 64 * 1024 }; /* a handshake with a long chain fits, as does any record */
enum { HELLO_BYTES_MAX = 16 * 1024, OPENING_BYTES = 9 /* the record's and the message's header */ };

struct tls {
    SSL *ssl;
    int fd;
    unsigned char opening[OPENING_BYTES];
    size_t received;     /* from the socket, in total */
    size_t overhead;     /* received since the last plaintext */
    bool is_drained;     /* during this tls_read, the socket has run out of input */
    bool has_input;      /* see tls_has_input */
    bool is_at_end;      /* the peer has closed its side */
    bool has_failed;     /* OpenSSL must not be called again */
    bool is_established; /* unlike SSL_is_init_finished, also during a key update */
};

static BIO_METHOD *socket_method;
static atomic_uint_fast64_t failures;
static _Atomic(const char *) last_failure = "";

static void note_failure(const char *cause) {
    last_failure = cause != NULL ? cause : "unknown error";
    failures++;
}

uint64_t tls_failures(const char **cause_out) {
    const uint64_t count = failures;
    *cause_out = last_failure;
    return count;
}

/* --- The socket --- */
/* Checks the first bytes of a connection. OpenSSL allocates and clears as much as the header of a
 * ClientHello announces, up to 128 KiB, before the message has arrived. */
static bool accepts_opening(struct tls *tls, const char *bytes, size_t size) {
    static const char advice[] = "-ERR this port requires TLS\r\n";
    const unsigned char *opening = tls->opening;
    const size_t lacking = OPENING_BYTES - tls->received;
    memcpy(tls->opening + tls->received, bytes, size < lacking ? size : lacking);
    if (opening[0] != SSL3_RT_HANDSHAKE) {
        (void)send(tls->fd, advice, sizeof(advice) - 1, MSG_NOSIGNAL);
        note_failure("the client does not use TLS");
        return false;
    }
    if (size >= lacking && ((opening[3] << 8 | opening[4]) < SSL3_HM_HEADER_LENGTH ||
                            (opening[6] << 16 | opening[7] << 8) > HELLO_BYTES_MAX)) {
        note_failure("malformed or oversized ClientHello");
        return false;
    }
    return true;
}

static int socket_read(BIO *bio, char *bytes, int size) {
    struct tls *tls = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    if (tls->overhead > OVERHEAD_MAX) {
        return -1;
    }
    const ssize_t got = recv(tls->fd, bytes, (size_t)size, 0);
    if (got < 0 && errno == EAGAIN) {
        BIO_set_retry_read(bio);
    }
    if (got > 0 && tls->received < OPENING_BYTES && !accepts_opening(tls, bytes, (size_t)got)) {
        return -1;
    }
    tls->received += got > 0 ? (size_t)got : 0;
    tls->overhead += got > 0 ? (size_t)got : 0;
    tls->is_drained = got < size;
    tls->is_at_end |= got == 0;
    return (int)got;
}

static int socket_write(BIO *bio, const char *bytes, int size) {
    const struct tls *tls = BIO_get_data(bio);
    const ssize_t sent = send(tls->fd, bytes, (size_t)size, MSG_NOSIGNAL);
    BIO_clear_retry_flags(bio);
    if (sent < 0 && errno == EAGAIN) {
        BIO_set_retry_write(bio);
    }
    return (int)sent;
}

static long socket_control(BIO *bio, int command, long number, void *pointer) {
    const struct tls *tls = BIO_get_data(bio);
    (void)number;
    (void)pointer;
    return command == BIO_CTRL_FLUSH || (command == BIO_CTRL_EOF && tls->is_at_end);
}

static void create_socket_method(void) {
    BIO_METHOD *method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "client socket");
    if (method != NULL && BIO_meth_set_read(method, socket_read) == 1 &&
        BIO_meth_set_write(method, socket_write) == 1 &&
        BIO_meth_set_ctrl(method, socket_control) == 1) {
        socket_method = method;
    }
}

/* --- Contexts --- */
bool tls_context_load(struct tls_files files, enum if_exposed if_exposed, struct tls_context *out,
                      char *reason) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, create_socket_method);
    SSL_CTX *ssl = socket_method != NULL ? SSL_CTX_new(TLS_server_method()) : NULL;
    if (ssl == NULL) {
        snprintf(reason, HENGE_REASON_BYTES, "OpenSSL cannot create a TLS context");
        return false;
    }
    if (!tls_files_use(ssl, files, if_exposed, out->validity, reason)) {
        SSL_CTX_free(ssl);
        return false;
    }
    if (SSL_CTX_get_min_proto_version(ssl) < TLS1_2_VERSION) { /* openssl.cnf may require more */
        SSL_CTX_set_min_proto_version(ssl, TLS1_2_VERSION);
    }
    /* Many clients close without close_notify, and a truncated command is never executed. */
    SSL_CTX_set_options(ssl,
                        SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET | SSL_OP_IGNORE_UNEXPECTED_EOF);
    SSL_CTX_set_mode(ssl, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                              SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(ssl, 0);
    SSL_CTX_set_read_ahead(ssl, 1);
    out->ssl = ssl;
    return true;
}

void tls_context_free(struct tls_context *context) {
    SSL_CTX_free(context->ssl);
    context->ssl = NULL;
}

/* --- Connections --- */
struct tls *tls_open(const struct tls_context *context, int fd) {
    SSL *ssl = SSL_new(context->ssl);
    BIO *bio = ssl != NULL ? BIO_new(socket_method) : NULL;
    if (bio == NULL) {
        SSL_free(ssl);
        return NULL;
    }
    struct tls *tls = allocate(sizeof(*tls));
    *tls = (struct tls){.ssl = ssl, .fd = fd};
    BIO_set_data(bio, tls);
    BIO_set_init(bio, 1);
    SSL_set_bio(ssl, bio, bio);
    SSL_set_accept_state(ssl);
    return tls;
}

void tls_close(struct tls *tls) {
    if (tls->is_established && !tls->has_failed) {
        (void)SSL_shutdown(tls->ssl);
    }
    SSL_free(tls->ssl);
    free(tls);
}

bool tls_is_established(const struct tls *tls) {
    return tls->is_established;
}

bool tls_has_input(const struct tls *tls) {
    return tls->has_input;
}

/* Call it when OpenSSL has moved no data. Returns the result for a system call, and sets errno. */
static ssize_t interpret(struct tls *tls) {
    const int error = SSL_get_error(tls->ssl, 0);
    if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE) {
        errno = EAGAIN;
        return -1;
    }
    if (error == SSL_ERROR_SSL && !tls->is_established) {
        note_failure(ERR_reason_error_string(ERR_peek_error()));
    }
    tls->has_failed = error != SSL_ERROR_ZERO_RETURN;
    errno = ECONNRESET;
    return tls->has_failed ? -1 : 0;
}

ssize_t tls_read(struct tls *tls, char *bytes, size_t size) {
    const size_t received_max = tls->received + size;
    size_t total = 0;
    tls->is_drained = tls->has_input = false;
    if (tls->has_failed) {
        errno = ECONNRESET;
        return -1;
    }
    ERR_clear_error();
    do {
        size_t got;
        const bool has_read = SSL_read_ex(tls->ssl, bytes + total, size - total, &got) == 1;
        tls->is_established |= has_read || SSL_is_init_finished(tls->ssl);
        if (!has_read) {
            const ssize_t result = interpret(tls);
            /* The next call reports an error or the end that follows some plaintext. */
            tls->has_input = total > 0 && errno != EAGAIN;
            return total > 0 ? (ssize_t)total : result;
        }
        total += got;
        tls->overhead = 0;
        tls->has_input = !tls->is_drained || SSL_has_pending(tls->ssl);
    } while (tls->has_input && total < size && tls->received < received_max);
    return (ssize_t)total;
}

ssize_t tls_send(struct tls *tls, const char *bytes, size_t size) {
    size_t total = 0, sent;
    ERR_clear_error();
    while (total < size && !tls->has_failed) {
        if (SSL_write_ex(tls->ssl, bytes + total, size - total, &sent) == 1) {
            total += sent;
        } else if (interpret(tls) < 0 && errno == EAGAIN) {
            return total > 0 ? (ssize_t)total : -1;
        } else {
            tls->has_failed = true;
        }
    }
    errno = ECONNRESET;
    return tls->has_failed ? -1 : (ssize_t)total;
}
