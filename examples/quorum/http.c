/* http.c - see http.h.
 *
 * A connection is suspended while its operation runs. The key is the path as it was sent, without
 * decoding. */
#include "http.h"

#include "upload.h"

#include <err.h>
#include <fcntl.h>
#include <microhttpd.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/resource.h>
#include <sys/socket.h>

enum { IDLE_TIMEOUT_S = 60, CONNECTIONS_MAX = 16384 };

/* This limits a request's headers. libmicrohttpd clears all of it after each request. */
enum { CONNECTION_BYTES = 20 * 1024 };

struct http {
    struct MHD_Daemon *daemon;
    struct coordinator *coordinator;
    struct upload_budget budget;
};

enum stage {
    READING_HEADERS = 0,
    READING_BODY,
    UNAUTHORIZED, /* in this stage and the next, the body is being discarded */
    OVER_BUDGET,
    SUCCEEDED,
    FAILED
};

/* A connection's current request, and its response. The connection owns it, because libmicrohttpd
 * does not report the end of every malformed request. */
struct exchange {
    struct MHD_Connection *connection;
    enum stage stage;
    struct upload upload;
    struct operation operation;
    size_t path_size;                 /* as sent, so it may exceed what `path` holds */
    char path[1 + KEY_BYTES_MAX + 1]; /* a slash, the key and a NUL */
};

/* --- Checking requests --- */

static const char *header(const struct exchange *exchange, const char *name) {
    return MHD_lookup_connection_value(exchange->connection, MHD_HEADER_KIND, name);
}

/* libmicrohttpd splits the request line in place, into C strings. So a NUL in the method or the
 * path cuts that string short, and leaves a gap before the version. */
static bool is_line_whole(const struct exchange *exchange, const char *method,
                          const char *version) {
    return (uintptr_t)version - (uintptr_t)method == strlen(method) + 1 + exchange->path_size + 1;
}

/* Returns NULL, or what is wrong with the request. */
static const char *find_problem(const struct exchange *exchange, const char *method,
                                const char *version, const char *length) {
    if (exchange->path[0] != '/' || strchr(exchange->path, ' ') != NULL ||
        !is_line_whole(exchange, method, version)) {
        return "expected METHOD /KEY HTTP/1.x, with no space or NUL in the key\n";
    }
    if (exchange->path_size == 1 || exchange->path_size - 1 > KEY_BYTES_MAX) {
        return "a key must have 1 to 255 bytes\n";
    }
    /* From version 1.0 on, libmicrohttpd takes these for a part of the delimiter. */
    if (strchr("\t\v\f", exchange->path[exchange->path_size - 1]) != NULL &&
        strcmp(method, "PUT") == 0) {
        return "a key must not end in a tab, a vertical tab or a form feed\n";
    }
    if (header(exchange, MHD_HTTP_HEADER_TRANSFER_ENCODING) != NULL ||
        (length == NULL && strcmp(method, "PUT") == 0)) {
        return "PUT needs a Content-Length; chunked bodies are not supported\n";
    }
    if (length != NULL && strtoull(length, NULL, 10) > VALUE_BYTES_MAX) {
        return "Content-Length must be a number from 0 to 65536\n";
    }
    return NULL;
}

/* The time that this takes does not reveal how much of a guess is right. */
static bool is_authorized(const struct exchange *exchange, const char *token) {
    if (token == NULL) {
        return true;
    }
    const char *given = header(exchange, MHD_HTTP_HEADER_AUTHORIZATION);
    if (given == NULL || strncasecmp(given, "Bearer ", strlen("Bearer ")) != 0) {
        return false;
    }
    given += strlen("Bearer");
    given += strspn(given, " ");
    const size_t size = strlen(token), given_size = strcspn(given, " \t");
    unsigned difference = given_size != size;
    for (size_t i = 0; i < given_size; i++) {
        difference |= (unsigned char)(given[i] ^ token[i % size]);
    }
    return difference == 0;
}

/* --- Responding --- */

static struct slice text(const char *string) {
    return (struct slice){string, strlen(string)};
}

/* The body is not copied, so it must last as long as the exchange. A browser would guess a missing
 * type, and so run the scripts in a value that looks like HTML. */
static enum MHD_Result respond_with_type(struct exchange *exchange, unsigned status,
                                         const char *type, struct slice body) {
    struct MHD_Response *response =
        MHD_create_response_from_buffer(body.size, (void *)body.bytes, MHD_RESPMEM_PERSISTENT);
    if (response == NULL) {
        return MHD_NO; /* closes the connection */
    }
    if (status == MHD_HTTP_UNAUTHORIZED) {
        MHD_add_response_header(response, "WWW-Authenticate", "Bearer");
    }
    const bool is_queued =
        MHD_add_response_header(response, "Content-Type", type) == MHD_YES &&
        MHD_add_response_header(response, "X-Content-Type-Options", "nosniff") == MHD_YES &&
        MHD_queue_response(exchange->connection, status, response) == MHD_YES;
    MHD_destroy_response(response);
    return is_queued ? MHD_YES : MHD_NO;
}

static enum MHD_Result respond(struct exchange *exchange, unsigned status, const char *message) {
    return respond_with_type(exchange, status, "text/plain", text(message));
}

static enum MHD_Result respond_with_result(struct exchange *exchange) {
    const struct operation *operation = &exchange->operation;
    if (exchange->stage == FAILED) {
        return respond(exchange, MHD_HTTP_SERVICE_UNAVAILABLE,
                       operation->is_write ? "no quorum; the write may or may not take effect\n"
                                           : "no quorum; try again\n");
    }
    if (operation->is_write) {
        return respond(exchange, MHD_HTTP_OK, "");
    }
    return operation->record.is_tombstone
               ? respond(exchange, MHD_HTTP_NOT_FOUND, "no such key\n")
               : respond_with_type(exchange, MHD_HTTP_OK, "application/octet-stream",
                                   operation->record.value);
}

/* --- Serving --- */

static void finish_operation(void *context, bool has_succeeded) {
    struct exchange *exchange = context;
    exchange->stage = has_succeeded ? SUCCEEDED : FAILED;
    MHD_resume_connection(exchange->connection);
}

static enum MHD_Result start_operation(struct coordinator *coordinator, struct exchange *exchange,
                                       const char *method) {
    struct operation *operation = &exchange->operation;
    if (exchange->upload.missing_bytes > 0) {
        return MHD_NO; /* the request has conflicting lengths */
    }
    if (strcmp(method, "PUT") == 0) {
        operation->is_write = true;
        operation->record.value = buffer_slice(&exchange->upload.body);
    } else if (strcmp(method, "DELETE") == 0) {
        operation->is_write = true;
        operation->record.is_tombstone = true;
    } else if (strcmp(method, "GET") != 0) {
        return respond(exchange, MHD_HTTP_NOT_IMPLEMENTED, "use GET, PUT or DELETE\n");
    }
    operation->record.key = text(exchange->path + 1);
    operation->finish = finish_operation;
    operation->context = exchange;
    MHD_suspend_connection(exchange->connection);
    quorum_start(coordinator, operation);
    return MHD_YES;
}

/* Only an authorized PUT gets memory for its body. A request is refused only after its body,
 * because an earlier response closes the connection, and a client that is sending may miss it. */
static enum MHD_Result take_headers(struct http *http, struct exchange *exchange,
                                    const char *method, const char *version) {
    const char *length = header(exchange, MHD_HTTP_HEADER_CONTENT_LENGTH);
    const char *problem = find_problem(exchange, method, version, length);
    if (problem != NULL) {
        return respond(exchange, MHD_HTTP_BAD_REQUEST, problem);
    }
    upload_begin(&exchange->upload, length != NULL ? strtoull(length, NULL, 10) : 0);
    if (!is_authorized(exchange, http->coordinator->worker->store->token)) {
        exchange->stage = UNAUTHORIZED;
    } else if (strcmp(method, "PUT") == 0 && !upload_reserve(&exchange->upload, &http->budget)) {
        exchange->stage = OVER_BUDGET;
    } else {
        exchange->stage = READING_BODY;
    }
    return MHD_YES;
}

/* libmicrohttpd calls this after the headers, for each part of the body, at the end of the request,
 * and again when the connection has been resumed. */
static enum MHD_Result serve(void *context, struct MHD_Connection *connection, const char *url,
                             const char *method, const char *version, const char *part,
                             size_t *part_size, void **state) {
    struct http *http = context;
    struct exchange *exchange = *state;
    (void)connection, (void)url;
    if (*part_size > 0) {
        const bool is_taken = upload_append(&exchange->upload, (struct slice){part, *part_size});
        *part_size = 0;
        return is_taken ? MHD_YES : MHD_NO;
    }
    switch (exchange->stage) {
    case READING_HEADERS:
        return take_headers(http, exchange, method, version);
    case READING_BODY:
        return start_operation(http->coordinator, exchange, method);
    case UNAUTHORIZED:
        return respond(exchange, MHD_HTTP_UNAUTHORIZED,
                       "send the header 'Authorization: Bearer TOKEN', with the store's token\n");
    case OVER_BUDGET:
        return respond(exchange, MHD_HTTP_SERVICE_UNAVAILABLE,
                       "too many uploads are in progress, so nothing was written; try again\n");
    default:
        return respond_with_result(exchange);
    }
}

/* Replaces libmicrohttpd's decoder. Recent versions reject a path that decodes to a NUL, and would
 * so lock clients out of keys such as "a%00". */
static size_t leave_encoded(void *unused, struct MHD_Connection *connection, char *path) {
    (void)unused, (void)connection;
    return strlen(path);
}

/* libmicrohttpd would parse what follows a '?' as a query, and a key with many '&' would then leave
 * it no memory for the body. It has no option against that, but `path` is in its input buffer. */
static void hide_query(const char *path) {
    char *mark = strchr((char *)(uintptr_t)path, '?');
    if (mark != NULL) {
        mark[1] = '\0';
    }
}

static void clear_exchange(struct exchange *exchange) {
    free(exchange->operation.space.bytes);
    upload_release(&exchange->upload);
    *exchange = (struct exchange){.connection = exchange->connection};
}

/* Only this callback sees the whole path, including what follows a '?'. */
static void *begin_exchange(void *unused, const char *path, struct MHD_Connection *connection) {
    struct exchange *exchange =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
    (void)unused;
    clear_exchange(exchange);
    if (path != NULL) {
        exchange->path_size = strlen(path);
        memcpy(exchange->path, path, strnlen(path, sizeof(exchange->path) - 1));
        hide_query(path);
    }
    return exchange;
}

/* This is never called for a suspended connection, even if the client has gone. */
static void end_exchange(void *unused, struct MHD_Connection *connection, void **state,
                         enum MHD_RequestTerminationCode reason) {
    (void)unused, (void)connection, (void)reason;
    clear_exchange(*state);
}

/* --- Connections --- */

static void track_connection(void *unused, struct MHD_Connection *connection, void **context,
                             enum MHD_ConnectionNotificationCode event) {
    (void)unused;
    if (event == MHD_CONNECTION_NOTIFY_STARTED) {
        struct exchange *exchange = allocate(sizeof(*exchange));
        *exchange = (struct exchange){.connection = connection};
        *context = exchange;
    } else {
        clear_exchange(*context);
        free(*context);
    }
}

int http_listen(const struct henge_address *address) {
    struct sockaddr_storage storage;
    const socklen_t size = henge_address_to_sockaddr(address, &storage);
    const int enabled = 1;
    /* All idle loops wake up for a connection, and those that lose the race must not block. */
    const int listener = socket(storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (listener < 0 ||
        setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &enabled, sizeof(enabled)) != 0 ||
        bind(listener, (const struct sockaddr *)&storage, size) != 0 ||
        listen(listener, SOMAXCONN) != 0) {
        char name[HENGE_ADDRESS_TEXT_BYTES];
        err(EXIT_FAILURE, "cannot listen on %s", henge_address_format(address, name));
    }
    return listener;
}

/* Clients may have half of the descriptors, so that they cannot cut this member off from the others
 * or from its files. Further connections wait until one has closed. */
static unsigned connections_per_loop(const struct store *store) {
    struct rlimit files = {0};
    getrlimit(RLIMIT_NOFILE, &files);
    const rlim_t half = files.rlim_cur / 2;
    return (half < CONNECTIONS_MAX ? (unsigned)half : CONNECTIONS_MAX) / store->loops;
}

/* By default, libmicrohttpd 1.0 rejects keys with a tab or a carriage return, which clients can
 * have stored with an earlier version. It accepts them when it is not strict. */
struct http *http_start(struct coordinator *coordinator) {
    const struct store *store = coordinator->worker->store;
    const int listener = fcntl(store->listener, F_DUPFD_CLOEXEC, 0); /* http_stop closes it */
    if (listener < 0) {
        err(EXIT_FAILURE, "cannot start an event loop");
    }
    struct http *http = allocate(sizeof(*http));
    http->coordinator = coordinator;
    upload_budget_init(&http->budget, UPLOAD_BYTES_MAX / store->loops);
    /* clang-format off */
    http->daemon = MHD_start_daemon(
        MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME, 0, NULL, NULL, serve, http,
        MHD_OPTION_LISTEN_SOCKET, listener,
        MHD_OPTION_NOTIFY_CONNECTION, track_connection, NULL,
        MHD_OPTION_URI_LOG_CALLBACK, begin_exchange, NULL,
        MHD_OPTION_UNESCAPE_CALLBACK, leave_encoded, NULL,
        MHD_OPTION_STRICT_FOR_CLIENT, -1,
        MHD_OPTION_NOTIFY_COMPLETED, end_exchange, NULL,
        MHD_OPTION_CONNECTION_LIMIT, connections_per_loop(store),
        MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)IDLE_TIMEOUT_S,
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)CONNECTION_BYTES,
        MHD_OPTION_END);
    /* clang-format on */
    if (http->daemon == NULL) {
        errx(EXIT_FAILURE, "cannot start libmicrohttpd: out of memory or descriptors");
    }
    return http;
}

void http_stop(struct http *http) {
    MHD_stop_daemon(http->daemon);
    free(http);
}

int http_fd(struct http *http) {
    return MHD_get_daemon_info(http->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
}

uint64_t http_run(struct http *http) {
    MHD_UNSIGNED_LONG_LONG timeout_ms;
    MHD_run(http->daemon);
    return MHD_get_timeout(http->daemon, &timeout_ms) == MHD_YES
               ? monotonic_ns() + timeout_ms * NS_PER_MS
               : NEVER;
}
