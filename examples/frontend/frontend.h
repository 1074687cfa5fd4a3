/* frontend.h - the Redis front end, from the bottom up.
 *
 * The front end parses commands, keeps the state of each connection, and replies in order. It knows
 * nothing about storage or the cluster: a struct engine executes the operations. One thread owns a
 * struct clients and all of its connections, and the engine calls back on that thread. */
#ifndef EXAMPLES_FRONTEND_FRONTEND_H
#define EXAMPLES_FRONTEND_FRONTEND_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/* --- buffer.c: a growable FIFO byte buffer --- */
/* A zeroed struct is an empty buffer. The contents are memory[begin .. end - 1]. */
struct buffer {
    char *memory;
    size_t begin, end, room;
};

static inline char *buffer_bytes(const struct buffer *buffer) {
    return buffer->begin == 0 ? buffer->memory : buffer->memory + buffer->begin; /* no NULL + 0 */
}
static inline size_t buffer_size(const struct buffer *buffer) {
    return buffer->end - buffer->begin;
}
/* Returns space for `more` bytes. After writing, commit them with `buffer->end += written`. */
char *buffer_reserve(struct buffer *buffer, size_t more);
void buffer_append(struct buffer *buffer, const void *bytes, size_t size);
void buffer_take(struct buffer *buffer, size_t size);
void buffer_free(struct buffer *buffer);
size_t buffers_total(void);  /* bytes allocated by this thread's buffers */
void *allocate(size_t size); /* zeroed; release with free() */

/* --- resp.c: the Redis protocol --- */
enum {
    RESP_VALUE_MAX = 16 * 1024 * 1024, /* maximum size of a key or value */
    RESP_COMMAND_MAX = 2 * RESP_VALUE_MAX + 1024 * 1024,
    RESP_INLINE_MAX = 64 * 1024,
    RESP_ARGUMENTS_MAX = 1024
};

struct slice {
    const char *bytes;
    size_t size;
};

struct command {
    struct slice arguments[RESP_ARGUMENTS_MAX]; /* point into the input buffer */
    size_t count;                               /* 0 for an empty line, which gets no reply */
    bool is_inline;                             /* a line of text, as opposed to an array */
};

/* Parses one command and returns its size in bytes, or 0 if it is incomplete. Returns -1 if it is
 * malformed or too large, after which the stream cannot be resynchronized.
 * Quoted arguments of an inline command are decoded in place. */
ssize_t resp_read(char *bytes, size_t size, struct command *command_out);
void resp_write_text(struct buffer *out, const char *text);           /* appends CRLF to `text` */
void resp_write_number(struct buffer *out, char type, size_t number); /* ':', or '*' for an array */
void resp_write_value(struct buffer *out, const void *bytes, size_t size);
void resp_write_string(struct buffer *out, const char *text);
void resp_write_null(struct buffer *out, bool is_resp3);
void resp_write_map(struct buffer *out, size_t pairs, bool is_resp3); /* the header */
/* Like Redis, accepts only the canonical decimal form of a 64-bit integer. */
bool resp_parse_integer(struct slice text, int64_t *number_out);
bool resp_is_word(struct slice argument, const char *word); /* ignores case */

/* --- The engine: operations on one key --- */
/* The kinds from SET_NX on are sent between members, as update commands. Only append to them. */
enum operation_kind { GET = 0, EXISTS, SET, DELETE, SET_NX, INCR, INCR_BY };

static inline bool is_read(enum operation_kind kind) {
    return kind <= EXISTS;
}

static inline bool is_increment(enum operation_kind kind) {
    return kind == INCR || kind == INCR_BY;
}

struct result {
    enum outcome {
        SUCCEEDED = 0,
        UNAVAILABLE, /* nothing was changed */
        IN_DOUBT,    /* the change may have happened */
        FULL,
        FULL_IN_DOUBT,
        NOT_AN_INTEGER,
        WOULD_OVERFLOW,
        NEEDS_TOPOLOGY,
        NEEDS_UPGRADE /* the primary does not know the operation; nothing was changed */
    } outcome;
    bool existed;       /* the key had a value before the operation; not set for SET */
    struct slice value; /* GET, INCR, INCR_BY; valid only during the callback */
};

typedef void (*operation_done)(void *context, const struct result *result); /* called once */

struct engine {
    void *self; /* passed to each function */
    const char *version;
    /* Starts an operation, and may call `done` before it returns. `value` is the new value for SET
     * and SET_NX, and the decimal increment for INCR_BY. The slices are valid during the call.
     * Returns false if the engine is congested. The operation has still been accepted, but the
     * client is not read from until all of its operations have completed. */
    bool (*execute)(void *self, enum operation_kind kind, struct slice key, struct slice value,
                    operation_done done, void *context);
    uint64_t (*count_keys)(void *self);
    void (*describe)(void *self, struct buffer *text); /* appends sections of INFO */
    /* Appends the name of the key's primary, or nothing if it has none. */
    void (*name_primary)(void *self, struct slice key, struct buffer *name);
    /* Appends the value of a setting, or nothing if there is no such setting. */
    void (*config_get)(void *self, struct slice name, struct buffer *value);
    /* These return the reply, such as "+OK". */
    const char *(*config_set)(void *self, struct slice name, struct slice value);
    const char *(*repair)(void *self);
};

/* --- replies.c: the replies to one connection, in the order of its commands --- */
enum reply_kind { VALUE, STATUS, NUMBER, STATUS_IF_SET, NUMBER_IF_SET, INTEGER };

struct replies {
    struct buffer out;          /* ready to be sent */
    struct reply *first, *last; /* replies that are incomplete, or follow one that is */
    size_t count;
    bool is_resp3;
    bool is_cluster_port;                       /* the client follows redirections: see routing.h */
    void (*completed)(struct replies *replies); /* replies_flush may have work to do */
};

/* Returns the buffer for an immediate reply. */
struct buffer *replies_now(struct replies *replies);
/* Adds a reply that is complete once reply_part has been called `parts` times, once per key. */
struct reply *replies_add(struct replies *replies, enum reply_kind kind, size_t parts,
                          bool deletes);
void reply_part(void *context, const struct result *result); /* `context` is the reply */
void replies_flush(struct replies *replies); /* moves the leading complete replies to `out` */
void replies_free(struct replies *replies);  /* incomplete replies are freed by their last part */

/* --- session.c: commands that set up a connection --- */
enum { CLIENTS_MAX = 4096, DESCRIPTORS_MAX = CLIENTS_MAX + 128 };

struct clients {
    struct engine engine;
    struct routing *routing; /* NULL without a cluster port */
    struct client *by_fd[DESCRIPTORS_MAX];
    struct client *ready; /* clients with work for clients_turn */
    size_t count;
    size_t last_id;
};

struct session {
    struct replies replies; /* must be first */
    struct clients *clients;
    size_t id;
    struct buffer name;
    bool is_in_transaction; /* after MULTI */
    bool is_throttled;      /* the engine was congested; cleared once no reply is pending */
    bool is_ending;         /* accept no more commands; close after the last reply */
};

void session_hello(struct session *session, const struct command *command);
void session_client(struct session *session, const struct command *command);
void session_select(struct session *session, const struct command *command);
void session_auth(struct session *session, const struct command *command);

/* --- commands.c: the command table --- */
void command_run(struct session *session, const struct command *command);
bool commands_lack_memory(void); /* the buffers have reached their limit */
void command_reject_for_memory(struct session *session);

/* --- client.c: the sockets --- */
/* Takes over a non-blocking socket, which the caller watches with edge-triggered epoll. */
void client_open(struct clients *clients, int fd, bool is_cluster_port);
void client_ready(struct client *client, bool has_hung_up);
/* Reads commands, executes them and writes the replies, batching system calls. */
void clients_turn(struct clients *clients);
size_t clients_total(void); /* in the whole process; any thread */
#endif
