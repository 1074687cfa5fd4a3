/* frontend.h - the Redis front end, from the bottom up.
 *
 * The front end parses commands, keeps the state of each connection, and replies in order. It knows
 * nothing about storage or the cluster: a struct engine executes the operations. One thread owns a
 * struct clients and all of its connections, and the engine calls back on that thread.
 *
 * The folders, each of which uses only those above it in this list:
 *
 *     support/      buffers, the clock, the log and other utilities
 *     protocol/     parses commands, and orders the replies
 *     access/       passwords and TLS
 *     routing/      Redis Cluster's slots and redirections
 *     scripting/    runs Lua in a sandbox
 *     updates/      what each command does to a key, and the part of that which runs on its primary
 *     commands/     dispatches a client's commands, and starts their operations
 *     connections/  listeners and client sockets
 *     process/      settings, workers, signals and shutdown; start with process.h
 *
 * Every queue belongs to one client. A command that cannot start stays in its client's input, and
 * that socket is not read meanwhile, so no other client waits for it. */
#ifndef REPLICATION_SERVERS_FRONTEND_FRONTEND_H
#define REPLICATION_SERVERS_FRONTEND_FRONTEND_H

#include <henge/storage.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/queue.h>
#include <sys/types.h>

/* --- buffer.c: a growable FIFO byte buffer, and the budget of a thread's buffers --- */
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
void buffer_make_space(struct buffer *buffer, size_t more); /* the slow path of buffer_reserve */
/* Returns space for `more` bytes. After writing, commit them with `buffer->end += written`. */
static inline char *buffer_reserve(struct buffer *buffer, size_t more) {
    if (buffer->room - buffer->end < more) {
        buffer_make_space(buffer, more);
    }
    return buffer->memory + buffer->end;
}
/* Sets the capacity, which must hold the contents. Returns false if there is no memory. */
bool buffer_resize(struct buffer *buffer, size_t room);
void buffer_append(struct buffer *buffer, const void *bytes, size_t size);
void buffer_take(struct buffer *buffer, size_t size);
void buffer_free(struct buffer *buffer);
void *allocate(size_t size); /* zeroed; release with free() */
void *allocate_uninitialized(size_t size);

/* Without the empty statement, GCC drops the calls of a function that only prefetches. */
static inline void prefetch(const void *address) {
    __builtin_prefetch(address);
    __asm__ volatile("");
}

/* A thread's buffers have a budget of 512 MiB. Each of CLIENTS_MAX clients can always have
 * INPUT_MIN bytes of input and twice REPLIES_MIN of replies, and they share the rest. */
enum { INPUT_MIN = 16 * 1024, REPLIES_MIN = 8 * 1024, SHARED_BYTES = 384 * 1024 * 1024 };

size_t buffers_total(void);          /* bytes allocated by this thread's buffers */
void buffers_count(ptrdiff_t bytes); /* adds other memory to that */
size_t buffers_unused(void);         /* of SHARED_BYTES */
/* The most that one client may hold now. The limit falls as memory fills up, so the heaviest
 * clients reach it first (Choudhury and Hahne, "Dynamic queue length thresholds", 1998). */
static inline size_t buffers_share(void) {
    return buffers_unused() / 4;
}
/* A failed allocation releases a reserve and tries again. This restores the reserve, and returns
 * false for as long as the system has no memory for it. */
bool buffers_restore_reserve(void);

/* --- resp.c: the Redis protocol --- */
enum {
    RESP_VALUE_MAX = 16 * 1024 * 1024, /* maximum size of a key or value */
    RESP_COMMAND_MAX = 2 * RESP_VALUE_MAX + 1024 * 1024,
    RESP_FRAME_MAX = 16, /* the bytes around a value */
    RESP_INLINE_MAX = 64 * 1024,
    RESP_ARGUMENTS_MAX = 256 * 1024,
    RESP_INTEGER_BYTES = 20,
    RESP_ERROR_BYTES = 256 /* of an error that shows a name */
};

struct slice {
    const char *bytes;
    size_t size;
};

static inline bool slices_are_equal(struct slice a, struct slice b) {
    return a.size == b.size && (a.size == 0 || memcmp(a.bytes, b.bytes, a.size) == 0);
}

struct command {
    struct slice *arguments; /* RESP_ARGUMENTS_MAX, which point into the input buffer */
    size_t count;            /* 0 for an empty line, which gets no reply */
    bool is_inline;          /* a line of text, as opposed to an array */
    size_t missing; /* if it is incomplete: the bytes that its current argument lacks, or 0 */
};

/* Parses one command and returns its size in bytes, or 0 if it is incomplete. The result is
 * negative if it is malformed or too large, after which the stream cannot be resynchronized. The
 * caller provides command_out->arguments. Quoted arguments of an inline command are decoded in
 * place. */
ssize_t resp_read(char *bytes, size_t size, struct command *command_out);
ssize_t resp_read_array(struct slice text, struct command *command_out); /* not an inline one */
const char *resp_read_error(ssize_t result); /* the reply after a negative result */
size_t resp_command_size_max(const struct command *command);
void resp_write_command(struct buffer *out, const struct command *command);
/* Writes a status or an error whose text may contain line breaks. */
void resp_write_line(struct buffer *out, const char *prefix, const char *text);
void resp_write_integer(struct buffer *out, int64_t number);
void resp_write_text(struct buffer *out, const char *text);           /* appends CRLF to `text` */
void resp_write_number(struct buffer *out, char type, size_t number); /* ':', or '*' for an array */
void resp_write_value(struct buffer *out, const void *bytes, size_t size);
void resp_write_string(struct buffer *out, const char *text);
void resp_write_null(struct buffer *out, bool is_resp3);
void resp_write_null_array(struct buffer *out, bool is_resp3);
void resp_write_map(struct buffer *out, size_t pairs, bool is_resp3); /* the header */
/* Like Redis, accepts only the canonical decimal form of a 64-bit integer. */
bool resp_parse_integer(struct slice text, int64_t *number_out);
bool resp_is_word(struct slice argument, const char *word); /* in lower case; ignores case */
struct slice resp_format_integer(int64_t number, char text[RESP_INTEGER_BYTES]);
int resp_shown_size(struct slice name); /* how much of it an error can show, with "%.*s" */
const char *resp_unsupported_option(struct slice name); /* valid until the thread's next call */

/* --- The engine: operations on one key --- */
/* The replica's value_bytes_max, which also limits an update's argument and its reply. */
enum { UPDATE_ARGUMENT_MAX = RESP_VALUE_MAX + 4096 };

/* The kinds from SET_NX on are sent between members, as update commands. Only append to them. */
enum operation_kind {
    GET = 0,
    EXISTS,
    GET_EXPIRY,  /* EXISTS, and also the times */
    GET_VERSION, /* for a WATCHED_BLOCK; an absent key has one too */
    SCAN,        /* see scans.h */
    LIST,        /* a page of keys; the value is a struct henge_scan without a callback */
    SET,
    DELETE,
    SET_NX,
    INCR,
    INCR_BY,
    CHANGE,
    BLOCK,        /* see block.h */
    WATCHED_BLOCK /* sent as a BLOCK; the value ends with the version that the key must have */
};

static inline bool is_read(enum operation_kind kind) {
    return kind < SET;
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
        NEEDS_UPGRADE, /* a member does not support the operation; nothing was changed */
        TOO_LARGE,
        REPLY_TOO_LARGE,
        PATTERN_TOO_SLOW,
        NO_MEMORY,          /* GET: there was none for the value, of which only the size is set */
        NO_MEMORY_IN_DOUBT, /* likewise, for the value that a write has returned */
        STOPPING,           /* this member is; nothing was changed */
        STORAGE_FAILED      /* or the key is damaged; nothing was changed */
    } outcome;
    bool existed;           /* the key had a value before the operation; not set for SET */
    bool is_applied;        /* SET_NX, CHANGE, blocks: its conditions held */
    union {                 /* valid only during the callback */
        struct slice value; /* GET, SCAN, INCR, INCR_BY, CHANGE, BLOCK */
        const struct henge_page *page; /* LIST */
    };
    struct buffer *read_ahead;   /* SCAN: further replies, which the callback may take; or NULL */
    uint64_t expires_ms, now_ms; /* GET_EXPIRY: in Unix time, or 0 for never; the primary's clock */
    const struct henge_record_version *version; /* GET_VERSION; valid only during the callback */
};

/* An operation in flight. The caller embeds it in its own struct. */
struct submission {
    enum operation_kind kind;
    void (*done)(struct submission *submission, const struct result *result); /* called once */
    struct henge_ticket *ticket; /* set by the engine while it can cancel the operation */
};

/* As in struct henge_operation. */
struct time_limits {
    uint32_t timeout_ms, delay_ms_max;
};

enum admission {
    STARTED,
    MUST_WAIT, /* try again after another operation has completed */
    OVERLOADED /* it would be queued for longer than delay_ms_max */
};

struct engine {
    void *self; /* passed to each function */
    const char *version;
    /* Starts an operation, and may call `done` before it returns. `value` is the new value for SET
     * and SET_NX, the decimal increment for INCR_BY, and an encoded struct change for CHANGE. The
     * slices are valid during the call. */
    enum admission (*execute)(void *self, struct submission *submission, struct slice key,
                              struct slice value, struct time_limits limits);
    void (*cancel)(void *self, struct henge_ticket *ticket); /* `done` is called later */
    uint64_t (*count_keys)(void *self);
    uint64_t (*now_ms)(void *self);                    /* see henge_shard_now_ms */
    void (*describe)(void *self, struct buffer *text); /* continues INFO, in the section Memory */
    /* Appends the name of the key's primary, or nothing if it has none. */
    void (*name_primary)(void *self, struct slice key, struct buffer *name);
    /* Appends the value of a setting, or nothing if there is no such setting. */
    void (*config_get)(void *self, struct slice name, struct buffer *value);
    /* These return the reply, such as "+OK". */
    const char *(*config_set)(void *self, struct slice name, struct slice value);
    const char *(*repair)(void *self);
};

/* --- replies.c: the replies to one connection, in the order of its commands --- */
enum reply_kind {
    VALUE,
    VALUES, /* an array with one for each key */
    STATUS,
    NUMBER, /* of the keys that existed */
    STATUS_IF_APPLIED,
    NUMBER_IF_APPLIED,
    INTEGER, /* the result's value, which is a decimal number */
    LENGTH,
    TYPE_NAME,
    TTL_S,
    TTL_MS,
    EXPIRY_S,
    EXPIRY_MS,
    PAGE,   /* the result's value, which is a whole reply */
    ENCODED /* likewise, from a block */
};

enum {
    OUTPUT_MAX = 1024 * 1024,          /* no command runs while this much is unsent */
    ARRAY_BYTES_MAX = 64 * 1024 * 1024 /* of the reply to MGET or KEYS */
};

/* A command has one part per key. If any of them fails, its reply is an error. */
struct part {
    struct submission submission; /* must be first */
    struct reply *reply;
    uint64_t key_hash;
    uint32_t charge; /* its share of reply->charge */
    uint32_t offset; /* VALUES: of its element in reply->text, until all have arrived */
};

struct reply {
    struct reply *next;
    struct replies *queue; /* NULL once the client has disconnected */
    struct clients *clients;
    struct buffer text;
    size_t rejections;     /* of the commands between this one and the next reply */
    size_t size, counted;  /* of this allocation; its share of queue->held */
    size_t charge;         /* its share of queue->in_flight */
    size_t argument_bytes; /* its share of queue->argument_bytes */
    size_t keys;
    size_t open, sum; /* parts that have not completed; keys found or set */
    struct slice key; /* a copy; without bytes if the key is long or there are several */
    /* A read is executed again if a result does not fit: see operations.c. */
    enum { WANTED = 0, STALE /* in flight, but its result will be dropped */, DROPPED } state;
    size_t value_size;    /* of the dropped result */
    uint64_t deadline_ms; /* of its wait for memory */
    uint64_t started_ms;
    enum reply_kind kind;
    enum outcome outcome; /* the last error */
    bool writes, is_in_doubt, is_watched;
    bool is_resp3; /* when the command was received: a later HELLO does not affect this reply */
    struct part parts[];
};

struct replies {
    struct buffer out;          /* ready to be sent */
    size_t rejections;          /* that follow `out`, and precede `first` */
    struct reply *first, *last; /* replies that are incomplete, or are not in `out` yet */
    size_t count;
    uint64_t flushed;      /* the replies that have left that list */
    size_t held;           /* the memory of that list */
    size_t in_flight;      /* the bytes of its writes, and the expected results of its reads */
    size_t argument_bytes; /* of the commands in that list, including the complete ones */
    bool is_resp3;
    bool is_cluster_port;                       /* the client follows redirections: see routing.h */
    void (*completed)(struct replies *replies); /* replies_flush may have work to do */
};

/* Returns the buffer for an immediate reply. Call replies_recount after the command. */
struct buffer *replies_now(struct replies *replies);
void replies_adopt(struct replies *replies, struct buffer *text); /* takes its memory */
bool replies_are_complete(const struct replies *replies);
void replies_reject(struct replies *replies); /* as overloaded; allocates nothing */
/* Adds a reply that is complete once reply_part has been called for each key. */
struct reply *replies_add(struct replies *replies, enum reply_kind kind, size_t keys,
                          struct slice key);
/* Undoes the last replies_add. `previous` was `last` before it. */
void replies_retract(struct replies *replies, struct reply *previous);
void replies_recount(struct reply *reply);                          /* after its text has changed */
bool reply_reserve(struct reply *reply, size_t value_size);         /* false: there is no memory */
void reply_element(struct part *part, const struct result *result); /* VALUES: before reply_part */
void reply_part(struct reply *reply, const struct result *result);
/* Appends the reply to a command whose last key has had this result. `sum` keys have existed. */
void reply_write_result(enum reply_kind kind, const struct result *result, size_t sum,
                        bool is_resp3, struct buffer *out);
const char *reply_error(enum outcome outcome);
void replies_flush(struct replies *replies); /* moves leading complete replies to `out` */
void replies_free(struct replies *replies);  /* incomplete replies are freed by their last part */
static inline size_t replies_bytes(const struct replies *replies) {
    return buffer_size(&replies->out) + replies->held;
}

/* --- session.c: commands that set up a connection --- */
enum { CLIENTS_MAX = 4096, GET_BUCKETS = 2048 };

struct clients {
    struct engine engine;
    /* With delay_ms_max, pipelined commands are rejected under overload instead of waiting. */
    struct time_limits limits;
    struct routing *routing; /* NULL without a cluster port */
    struct slice *arguments; /* of the command that is running */
    int epoll;
    LIST_HEAD(all_clients, client) all;
    size_t count;
    size_t last_id;
    size_t rejected, evicted;  /* commands; clients */
    _Atomic uint64_t commands; /* so far; other threads read it for INFO */
    bool pipelines_blocks;     /* multi_across_keys = pipeline */
    uint64_t now_ms;           /* when this turn began */
    bool is_dismissing;        /* no further command starts */
    bool is_out_of_memory;     /* the system is, whatever the budget says */
    struct ready_queue {       /* clients with work for clients_turn */
        STAILQ_HEAD(ready_list, client) list;
        size_t count;
    } ready, ready_newcomers;
    /* Clients that wait for the engine or for memory, oldest first. They try again when an
     * operation has completed, when more than unused_bytes are unused, and at retry_ms. */
    TAILQ_HEAD(client_list, client) waiting;
    bool has_completed;
    size_t unused_bytes;
    uint64_t retry_ms;
    uint64_t eviction_ms; /* when to look for a stalled client again */
    struct newcomers *newcomers;
    struct window { /* see window.h */
        size_t bytes, commands_max;
        size_t users, load; /* the clients that share it, and the sum of their loads */
        uint64_t used_ms;
        uint64_t base_ms; /* the latency of a pipeline of the minimum depth */
    } window;
};

/* A command on keys, some of whose operations have not started. It points into the input. */
struct command_job {
    enum operation_kind operation;
    enum reply_kind kind;
    const struct slice *keys;
    size_t count, started; /* equal if there is no job */
    struct slice value;
    size_t result_bytes; /* what its result may have, whatever the recent ones had */
    bool writes;
    struct reply *reply;  /* once the first operation has started */
    uint64_t deadline_ms; /* once the engine has been asked */
    uint32_t delay_ms_max;
    struct buffer saved_keys; /* while it waits */
};

/* See transactions.h. */
struct transaction {
    enum { NOT_IN_TRANSACTION = 0, QUEUING, REPLAYING } state;
    struct buffer commands; /* in RESP */
    size_t count;
    size_t replayed; /* the size of the first command, if that has been started */
    struct buffer key;
    bool has_key, writes;
    bool is_atomic;    /* it can run as one update */
    const char *error; /* with which EXEC will fail, or NULL */
    struct watched_key {
        enum { UNWATCHED = 0, WATCHED, WATCHED_CHANGED } state;
        struct henge_record_version version;
    } watched; /* it is `key` */
};

struct session {
    struct replies replies; /* must be first */
    struct clients *clients;
    size_t id;
    struct buffer name;
    struct command_job job;
    struct task *task; /* see task.h; NULL: none */
    struct transaction transaction;
    struct buffer argument;   /* the job's value, if that is not in the input */
    size_t expected_bytes;    /* of a GET's result, judging by the recent ones */
    size_t dropped;           /* replies that are STALE or DROPPED */
    size_t newcomer_commands; /* sent while needs_password */
    uint64_t table_members;   /* a digest of those in its last table of slots; 0: it has none */
    struct read_ahead {       /* see read_ahead.h */
        struct buffer replies;
        uint32_t pages; /* of its last read; 0: its last command was not a SCAN */
        uint64_t began_ms;
    } read_ahead;
    struct window_share {            /* see window.h */
        size_t load;                 /* after its last turn; 0: it does not use the window */
        uint64_t last_unsized_reply; /* numbered like replies.flushed */
        size_t blocks, blocks_max;   /* in flight */
        uint64_t block_base_ms;      /* the lowest latency of one */
        struct window_sample {
            size_t bytes; /* the worker's load; 0: no sample is being taken */
            bool is_minimal;
            uint64_t last_reply, latency_ms;
            uint64_t oldest_ms; /* when the oldest command that is still pending started */
        } sample;
    } window;
    /* What the client waits for after its turn, other than its socket and its own operations. */
    struct wait {
        enum { FOR_NOTHING = 0, FOR_ENGINE, FOR_MEMORY } cause;
        uint64_t deadline_ms;
    } wait;
    /* Commands that have arrived together: see routing.c. */
    struct command_batches {
        bool is_preceded, is_followed; /* the current command, within its batch */
        bool mix_slots;                /* one of them has had keys in different slots */
        uint32_t last_slot;
        uint64_t redirected_until_ms;
    } batches;
    bool needs_password;        /* it may only authenticate or quit */
    bool is_pipelining;         /* it has sent a command without waiting for the previous reply */
    bool is_late;               /* the input has waited for longer than delay_ms_max */
    bool is_gone;               /* replies can no longer be sent */
    bool wants_other_database;  /* its last SELECT was refused */
    bool is_node_redis;         /* according to CLIENT SETINFO */
    bool is_ioredis;            /* likewise */
    int64_t library_major;      /* likewise, the first number of the version; 0: unknown */
    bool is_ending;             /* accept no more commands; close after the last reply */
    uint16_t gets[GET_BUCKETS]; /* in flight, by the hash of their keys */
};

void session_reply(struct session *session, const char *text); /* a status or an error */
void session_reject_option(struct session *session, struct slice name);
/* Bounds the memory and time that a client without the password can take. `complete` is the size of
 * its next command, or 0 if that needs at least `expected` bytes. Returns the error with which to
 * close the connection, or NULL. */
const char *session_limit_newcomer(struct session *session, size_t complete, size_t expected);
void session_hello(struct session *session, const struct command *command);
void session_client(struct session *session, const struct command *command);
void session_select(struct session *session, const struct command *command);
void session_auth(struct session *session, const struct command *command);
void session_close(struct session *session);

/* --- operations.c: starts one client's operations, within its budget --- */
void operations_open(struct session *session);
/* Starts a command on keys, or leaves the rest of it in session->job. SET ignores `value`, and
 * takes the slice that follows each key. */
void operations_start(struct session *session, enum operation_kind operation, enum reply_kind kind,
                      const struct slice *keys, size_t count, struct slice value);
/* The same for a block, which reserves `result_bytes` of the client's budget. */
void operations_start_block(struct session *session, enum operation_kind operation,
                            const struct slice *key, struct slice block, bool writes,
                            size_t result_bytes);
/* Continues the job and repeats dropped reads. Returns false if a new command has to wait. */
bool operations_resume(struct session *session);
bool operations_have_capacity(const struct session *session); /* for another command */
static inline bool operations_have_job(const struct session *session) {
    return session->job.started < session->job.count;
}
void operations_cancel(struct session *session); /* and fails the job */
void operations_close(struct session *session);  /* those in flight continue */

/* --- commands.c: the command table --- */
void command_run(struct session *session, const struct command *command);
/* Whether the last command has further steps, which must precede the client's next command. */
static inline bool command_is_unfinished(const struct session *session) {
    return session->task != NULL || session->transaction.state == REPLAYING;
}
bool command_continue(struct session *session); /* takes a step; returns false if it has to wait */
void command_abandon(struct session *session);
#define TOO_LARGE_ERROR "-ERR string exceeds maximum allowed size (16 MiB); nothing was changed"
#define LONG_REPLY_ERROR                                                                           \
    "-ERR the reply exceeds the limit of 16 MiB for a script or block; nothing was changed"
#define NOT_AN_INTEGER_ERROR "-ERR value is not an integer or out of range"
#define NO_PASSWORD_ERROR "-NOAUTH Authentication required."
#define MISSING_ARGUMENT_ERROR "-ERR syntax error: the last option lacks its argument"
#define OUT_OF_MEMORY "-OOM command not allowed when used memory > 'maxmemory'; nothing was changed"

/* --- client.c: the sockets --- */
void clients_open(struct clients *clients, int epoll, struct engine engine,
                  struct time_limits limits);
/* Takes over a non-blocking socket, unless epoll cannot watch it. */
bool client_open(struct clients *clients, int fd, bool is_cluster_port);
/* Reads commands, executes them and writes the replies, batching system calls. */
void clients_turn(struct clients *clients);
/* Starts no further command, and ends each connection after its last reply. */
void clients_dismiss(struct clients *clients);
void clients_finish(struct clients *clients); /* a last turn, for all clients */
/* Returns when to call clients_turn again, on CLOCK_MONOTONIC. Ask after polling the engine. */
uint64_t clients_due_ns(const struct clients *clients);

/* --- closing.c and half_close.c: the end of the process --- */
enum { CLOSING_MS = 2000 };

/* Returns whether all commands that have started are complete. */
bool clients_are_served(const struct clients *clients);
/* Sends the replies that are complete, and closes the connections. Blocks for at most CLOSING_MS,
 * or until interrupt_fd is readable. The engine is not called, and must not call back again. */
void clients_close(struct clients *clients, int interrupt_fd);
#endif
