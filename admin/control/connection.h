/* connection.h - one connection to the control socket: a request in, a reply or a stream of events
 * out. Never blocks, and each buffer has a limit. Only server.c uses it. */
#ifndef ADMIN_CONTROL_CONNECTION_H
#define ADMIN_CONTROL_CONNECTION_H

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

enum connection_state {
    CONNECTION_READING = 0, /* the request is not complete */
    CONNECTION_WAITING,     /* for control_server_answer */
    CONNECTION_REPLYING,    /* closes when all output is sent */
    CONNECTION_FOLLOWING    /* sends events until the client closes */
};

struct control_connection {
    int fd; /* -1: not in use */
    enum connection_state state;
    uint64_t number;
    uint64_t deadline_ms; /* when it is closed; UINT64_MAX: never */
    uint64_t active_ms;   /* when it was accepted, or last sent something */
    char *input;
    size_t input_bytes, input_size;
    bool is_oversized;
    char *output; /* bytes output_begin .. output_end are unsent */
    size_t output_begin, output_end, output_size;
    uint64_t lost; /* events dropped on a full buffer since the last resync line */
};

void control_connection_open(struct control_connection *client, int fd, uint64_t number,
                             uint64_t now_ms);
/* Does nothing if it is not in use. */
void control_connection_close(struct control_connection *client);

/* True while it waits for its peer to send the request or to read the reply. */
bool control_connection_is_idle(const struct control_connection *client);

/* The events for poll(2). */
short control_connection_events(const struct control_connection *client);

/* Reads and sends what is possible without waiting. Closes the connection when the peer has closed
 * it or the reply is sent. True when `input` holds a complete request. */
bool control_connection_turn(struct control_connection *client, short revents, uint64_t now_ms);

/* Returns how long the request that is being read may be. */
size_t control_connection_request_limit(const struct control_connection *client);
/* Frees the request's buffer. */
void control_connection_forget_request(struct control_connection *client);
/* The reply comes later: no deadline until then. */
void control_connection_wait(struct control_connection *client);

/* Takes over `reply`. NULL, which means out of memory, closes the connection. */
void control_connection_reply(struct control_connection *client, json_t *reply, bool is_following,
                              uint64_t now_ms);

/* Sends one event if the connection follows events. */
void control_connection_follow(struct control_connection *client, const char *line, size_t bytes,
                               uint64_t now_ms);

#endif
