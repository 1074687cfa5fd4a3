/* connection.c - see connection.h. */
#include "admin/control/connection.h"
#include "admin/control/protocol.h"
#include "admin/common/json_tools.h"
#include "admin/common/clock.h"
#include "base/parent_only.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

void control_connection_open(struct control_connection *client, int fd, uint64_t number,
                             uint64_t now_ms) {
    *client = (struct control_connection){.fd = fd,
                                          .number = number,
                                          .deadline_ms = now_ms + CONTROL_REQUEST_MS,
                                          .active_ms = now_ms};
}

void control_connection_close(struct control_connection *client) {
    if (client->fd < 0) {
        return;
    }
    parent_only_close(client->fd);
    free(client->input);
    free(client->output);
    *client = (struct control_connection){.fd = -1};
}

bool control_connection_is_idle(const struct control_connection *client) {
    return client->fd >= 0 &&
           (client->state == CONNECTION_READING || client->state == CONNECTION_REPLYING);
}

short control_connection_events(const struct control_connection *client) {
    short events = 0; /* POLLHUP and POLLERR always come */
    if (client->state == CONNECTION_READING) {
        events |= POLLIN;
    }
    if (client->output_begin < client->output_end) {
        events |= POLLOUT;
    }
    return events;
}

/* Reserves `bytes` more. Returns false if that would exceed `limit` unsent bytes. */
static bool output_reserve(struct control_connection *client, size_t bytes, size_t limit) {
    size_t unsent = client->output_end - client->output_begin;
    if (bytes > limit || unsent > limit - bytes) {
        return false;
    }
    if (client->output_begin > 0) {
        memmove(client->output, client->output + client->output_begin, unsent);
        client->output_begin = 0;
        client->output_end = unsent;
    }
    if (client->output_size - client->output_end >= bytes) {
        return true;
    }
    size_t size = client->output_end + bytes;
    size = size < 4096 ? 4096 : size;
    char *output = realloc(client->output, size);
    if (output == NULL) {
        return false;
    }
    client->output = output;
    client->output_size = size;
    return true;
}

static bool output_append(struct control_connection *client, const char *bytes, size_t count,
                          size_t limit) {
    if (!output_reserve(client, count, limit)) {
        return false;
    }
    memcpy(client->output + client->output_end, bytes, count);
    client->output_end += count;
    return true;
}

/* Reports how many events a follower has missed, once it reads again. */
static void resync_append(struct control_connection *client) {
    size_t unsent = client->output_end - client->output_begin;
    if (client->lost == 0 || unsent > CONTROL_FOLLOW_BYTES_MAX / 2) {
        return;
    }
    char line[128];
    char time[TIME_TEXT_BYTES];
    int bytes = snprintf(line, sizeof(line),
                         "{\"event\": \"resync\", \"lost\": %" PRIu64 ", \"time\": \"%s\"}\n",
                         client->lost, time_text(time_now_ms(), time));
    if (output_append(client, line, (size_t)bytes, CONTROL_FOLLOW_BYTES_MAX)) {
        client->lost = 0;
    }
}

/* Sends what the socket accepts. Closes on an error, and at the end of a reply. */
static void output_send(struct control_connection *client, uint64_t now_ms) {
    while (client->output_begin < client->output_end) {
        ssize_t sent = send(client->fd, client->output + client->output_begin,
                            client->output_end - client->output_begin, MSG_NOSIGNAL);
        if (sent < 0 && errno == EINTR) {
            continue;
        }
        if (sent < 0 && errno == EAGAIN) {
            return;
        }
        if (sent <= 0) {
            control_connection_close(client);
            return;
        }
        client->output_begin += (size_t)sent;
        client->active_ms = now_ms;
        if (client->state == CONNECTION_REPLYING) {
            client->deadline_ms = now_ms + CONTROL_IDLE_MS; /* it makes progress */
        } else {
            resync_append(client);
        }
    }
    if (client->state == CONNECTION_REPLYING) {
        control_connection_close(client);
    }
}

size_t control_connection_request_limit(const struct control_connection *client) {
    const size_t bytes = strlen(CONTROL_LONG_REQUEST);
    return client->input_bytes >= bytes && memcmp(client->input, CONTROL_LONG_REQUEST, bytes) == 0
               ? CONTROL_REPLY_BYTES_MAX
               : CONTROL_REQUEST_BYTES_MAX;
}

/* Reads once. True when the request is complete: a newline, or the peer has shut down writing. */
static bool input_read(struct control_connection *client) {
    if (client->input_bytes == client->input_size) {
        const size_t size =
            client->input == NULL ? CONTROL_REQUEST_BYTES_MAX : 2 * client->input_size;
        char *input = realloc(client->input, size);
        if (input == NULL) {
            control_connection_close(client);
            return false;
        }
        client->input = input;
        client->input_size = size;
    }
    size_t available = client->input_size - client->input_bytes;
    char *at = client->input + client->input_bytes;
    ssize_t got = recv(client->fd, at, available, 0);
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) {
        return false;
    }
    if (got < 0 || (got == 0 && client->input_bytes == 0)) {
        control_connection_close(client);
        return false;
    }
    /* Part of a request is not progress, or a trickle of bytes could hold the connection. */
    const char *newline = got > 0 ? memchr(at, '\n', (size_t)got) : NULL;
    if (newline != NULL) {
        client->input_bytes = (size_t)(newline - client->input);
        return true;
    }
    client->input_bytes += (size_t)got;
    client->is_oversized = client->input_bytes == control_connection_request_limit(client);
    return got == 0 || client->is_oversized;
}

bool control_connection_turn(struct control_connection *client, short revents, uint64_t now_ms) {
    /* POLLHUP means that the peer has closed the connection and cannot read a reply, so the request
     * is not executed. */
    if (client->state == CONNECTION_READING && (revents & (POLLIN | POLLHUP)) == POLLIN) {
        return input_read(client);
    }
    if ((revents & (POLLHUP | POLLERR | POLLNVAL)) != 0) {
        control_connection_close(client);
    } else if ((revents & POLLOUT) != 0) {
        output_send(client, now_ms);
    }
    return false;
}

void control_connection_forget_request(struct control_connection *client) {
    free(client->input);
    client->input = NULL;
    client->input_bytes = client->input_size = 0;
}

void control_connection_wait(struct control_connection *client) {
    client->state = CONNECTION_WAITING;
    client->deadline_ms = UINT64_MAX; /* the job enforces its deadline */
}

void control_connection_reply(struct control_connection *client, json_t *reply, bool is_following,
                              uint64_t now_ms) {
    size_t bytes = 0;
    char *line = reply != NULL ? json_line(reply, &bytes) : NULL;
    json_decref(reply);
    if (bytes > CONTROL_REPLY_BYTES_MAX) {
        free(line);
        json_t *error = control_error("a limit is reached", "the reply is longer than %d bytes",
                                      CONTROL_REPLY_BYTES_MAX);
        line = json_line(error, &bytes);
        json_decref(error);
    }
    if (line == NULL) {
        control_connection_close(client);
        return;
    }
    client->state = is_following ? CONNECTION_FOLLOWING : CONNECTION_REPLYING;
    client->deadline_ms = is_following ? UINT64_MAX : now_ms + CONTROL_IDLE_MS;
    client->active_ms = now_ms;
    bool fits = output_append(client, line, bytes, CONTROL_REPLY_BYTES_MAX);
    free(line);
    if (!fits) {
        control_connection_close(client);
        return;
    }
    output_send(client, now_ms);
}

void control_connection_follow(struct control_connection *client, const char *line, size_t bytes,
                               uint64_t now_ms) {
    if (client->state != CONNECTION_FOLLOWING) {
        return;
    }
    resync_append(client);
    /* After a lost event all are dropped until the resync line is out: the order stays. */
    if (client->lost > 0 || !output_append(client, line, bytes, CONTROL_FOLLOW_BYTES_MAX)) {
        client->lost++;
        if (client->lost > CONTROL_LOST_MAX) {
            control_connection_close(client);
        }
        return;
    }
    output_send(client, now_ms);
}
