/* http.c - the interface for clients: GET, PUT and DELETE of /KEY.
 *
 * This is just enough HTTP for curl. A worker serves one connection at a time, and one request on
 * each. The key is the path as it was sent, without decoding. */
#include "quorum.h"
#include "rpc.h"

#include <err.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

enum { LINE_BYTES = 4096, CLIENT_TIMEOUT_S = 5 };

struct http_request {
    char line[LINE_BYTES];
    const char *method; /* this and the key point into `line` */
    struct slice key;
    char token[LINE_BYTES];
    char body[VALUE_BYTES_MAX];
    size_t body_size;
};

/* --- Parsing --- */

/* On a socket with a timeout, a call fails with EINTR if the process is paused and resumed, even
 * without a signal handler. */
static bool read_bytes(FILE *input, char *bytes, size_t size) {
    size_t done = 0;
    do {
        clearerr(input);
        done += fread(bytes + done, 1, size - done, input);
    } while (done < size && ferror(input) && errno == EINTR);
    return done == size;
}

static bool read_line(FILE *input, char line[LINE_BYTES]) {
    for (size_t i = 0; i + 1 < LINE_BYTES && read_bytes(input, &line[i], 1); i++) {
        if (line[i] == '\n') {
            line[i + 1] = '\0';
            return strlen(line) == i + 1;
        }
    }
    return false;
}

static bool has_name(const char *header, const char *name) {
    return strncasecmp(header, name, strlen(name)) == 0;
}

/* Like read_request. */
static const char *read_body(FILE *input, struct http_request *request) {
    char header[LINE_BYTES];
    bool has_length = false;
    request->body_size = 0;
    request->token[0] = '\0';
    while (read_line(input, header)) {
        if (header[strspn(header, "\r")] == '\n') {
            if (!has_length && strcmp(request->method, "PUT") == 0) {
                return "PUT needs a Content-Length; chunked bodies are not supported\n";
            }
            const bool is_whole = read_bytes(input, request->body, request->body_size);
            return is_whole ? NULL : "the body is shorter than Content-Length\n";
        }
        if (has_name(header, "Authorization:")) {
            sscanf(strchr(header, ':') + 1, "%*s %4095s", request->token);
        }
        if (has_name(header, "Content-Length:")) {
            const char *number = strchr(header, ':') + 1;
            char *end;
            has_length = true;
            request->body_size = strtoul(number, &end, 10);
            if (end == number || end[strspn(end, " \t\r")] != '\n' ||
                request->body_size > VALUE_BYTES_MAX) {
                return "Content-Length must be a number from 0 to 65536\n";
            }
        }
    }
    return "a header is incomplete or too long\n";
}

/* Returns NULL, or what is wrong with the request. */
static const char *read_request(FILE *input, struct http_request *request) {
    if (!read_line(input, request->line)) {
        return "the request line is incomplete or too long\n";
    }
    char *rest = request->line;
    request->method = strsep(&rest, " ");
    const char *path = strsep(&rest, " ");
    if (rest == NULL || path[0] != '/' || strncmp(rest, "HTTP/1.", strlen("HTTP/1.")) != 0) {
        return "expected METHOD /KEY HTTP/1.x\n";
    }
    request->key = (struct slice){path + 1, strlen(path + 1)};
    if (request->key.size == 0 || request->key.size > KEY_BYTES_MAX) {
        return "a key must have 1 to 255 bytes\n";
    }
    return read_body(input, request);
}

/* The time that this takes does not reveal how much of a guess is right. */
static bool is_authorized(const char *token, const char *given) {
    if (token == NULL) {
        return true;
    }
    const size_t size = strlen(token);
    unsigned difference = strlen(given) != size;
    for (size_t i = 0; given[i] != '\0'; i++) {
        difference |= (unsigned char)(given[i] ^ token[i % size]);
    }
    return difference == 0;
}

/* --- Responding --- */

static struct slice text(const char *string) {
    return (struct slice){string, strlen(string)};
}

/* A client that has gone away does not need the response, so errors are ignored. */
static void respond(int client, const char *status, struct slice body) {
    dprintf(client, "HTTP/1.0 %s\r\nContent-Length: %zu\r\n\r\n", status, body.size);
    for (size_t done = 0; done < body.size;) { /* see read_bytes */
        const ssize_t sent = send(client, body.bytes + done, body.size - done, 0);
        if (sent < 0 && errno != EINTR) {
            return;
        }
        done += sent > 0 ? (size_t)sent : 0;
    }
}

static void serve_read(struct worker *worker, int client, struct record record) {
    struct buffer space = {0};
    if (!quorum_read(worker, &record, &space)) {
        respond(client, "503 Service Unavailable", text("no quorum; try again\n"));
    } else if (record.is_tombstone) {
        respond(client, "404 Not Found", text("no such key\n"));
    } else {
        respond(client, "200 OK", record.value);
    }
    free(space.bytes);
}

static void serve_write(struct worker *worker, int client, struct record record) {
    if (quorum_write(worker, record)) {
        respond(client, "200 OK", text(""));
    } else {
        respond(client, "503 Service Unavailable",
                text("no quorum; the write may or may not take effect\n"));
    }
}

static void serve(struct worker *worker, int client, FILE *input) {
    struct http_request request;
    const char *problem = read_request(input, &request);
    if (problem != NULL) {
        respond(client, "400 Bad Request", text(problem));
    } else if (!is_authorized(worker->store->token, request.token)) {
        respond(client, "401 Unauthorized\r\nWWW-Authenticate: Bearer",
                text("send the header 'Authorization: Bearer TOKEN', with the store's token\n"));
    } else if (strcmp(request.method, "GET") == 0) {
        serve_read(worker, client, (struct record){.key = request.key});
    } else if (strcmp(request.method, "PUT") == 0) {
        const struct slice value = {request.body, request.body_size};
        serve_write(worker, client, (struct record){.key = request.key, .value = value});
    } else if (strcmp(request.method, "DELETE") == 0) {
        serve_write(worker, client, (struct record){.key = request.key, .is_tombstone = true});
    } else {
        respond(client, "501 Not Implemented", text("use GET, PUT or DELETE\n"));
    }
}

/* --- Connections --- */

int http_listen(const struct henge_address *address) {
    struct sockaddr_storage storage;
    const socklen_t size = henge_address_to_sockaddr(address, &storage);
    const int enabled = 1;
    /* All idle workers wake up for a connection, and those that lose the race must not block. */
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

void http_run(struct worker *worker) {
    const struct timeval timeout = {.tv_sec = CLIENT_TIMEOUT_S};
    while (!worker->store->is_stopping) {
        const int client = accept(worker->store->listener, NULL, NULL);
        if (client < 0) {
            rpc_idle(worker, worker->store->listener, UINT64_MAX);
            continue;
        }
        setsockopt(client, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout));
        setsockopt(client, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout));
        FILE *input = fdopen(client, "r");
        if (input == NULL) {
            close(client);
            continue;
        }
        serve(worker, client, input);
        fclose(input);
    }
}
