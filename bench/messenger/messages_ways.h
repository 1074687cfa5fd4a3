/* bench/messenger/messages_ways.h - what bench/messenger/messages.c asks of a program that carries
 * messages.
 *
 * A way runs in two processes on this machine: one serves, the other one is the client and is
 * measured. The server answers each request with as many bytes as it had. Both sides sleep while
 * they wait, in a system call and without spinning first.
 *
 * To measure one more program, write a `struct message_way` and name it in message_subjects. */
#ifndef BENCH_MESSENGER_MESSAGES_WAYS_H
#define BENCH_MESSENGER_MESSAGES_WAYS_H

#include "bench/common/report.h"
#include <stddef.h>
#include <stdint.h>

enum { MESSAGE_BYTES_MAX = 65536, MESSAGE_ADDRESS_BYTES = 64, MESSAGE_ROUNDS_MAX = 100 };

struct message_way {
    /* The server. Writes MESSAGE_ADDRESS_BYTES that `connect` understands to `ready`, then serves
     * until the client has gone or the process is killed. */
    void (*serve)(int ready);
    /* The client. NULL: it has printed the reason. */
    void *(*connect)(const char *address);
    /* Sends `count` messages that are not answered, and returns when the server has them all.
     * False: one was lost. */
    bool (*send)(void *client, uint32_t bytes, uint32_t count);
    /* Sends `count` requests, `in_flight` of them at a time. times_ns, for one at a time: how long
     * each of them took; may be NULL. False: a wrong answer, or none. NULL if only
     * one-way messages are measured. */
    bool (*request)(void *client, uint32_t bytes, uint32_t count, uint32_t in_flight,
                    uint64_t *times_ns);
    void (*disconnect)(void *client);
};

extern const struct message_way message_bare, message_bare_sealed;   /* messages_bare.c */
extern const struct message_way message_henge, message_henge_sealed; /* messages_henge.c */
extern const struct message_way message_henge_batched;               /* with early_flush_bytes */
extern const struct message_way message_tls;                         /* messages_tls.c */
/* The ends of a loopback connection, for `serve` and `connect`. -1: the reason is printed. */
int bare_accept(int ready);
int bare_connect(const char *address);
/* The threads of henge's nodes get this priority over others: nice -N, realtime_priority. */
extern size_t message_henge_nice, message_henge_realtime;

/* A way in the table. */
struct message_subject {
    const char *name;
    const struct message_way *way;
    int reference;    /* an earlier subject that it is compared with; -1: none */
    double rate_goal; /* at least so many times the reference's rate; 0: none */
    double p99_goal;  /* at most so many times the reference's p99; 0: none */
};

extern const struct message_subject message_subjects[];
extern const size_t message_subjects_count; /* at most MESSAGE_SUBJECTS_MAX */
enum { MESSAGE_SUBJECTS_MAX = 8 };

enum message_figure {
    SEND_RATE,
    SEND_BYTES,
    SEND_CPU,
    MANY_RATE,
    MANY_CPU,
    ONE_P50,
    ONE_P99,
    ONE_CPU,
    MESSAGE_FIGURES
};

/* A goal for the ratio of one subject's result to another's. */
struct message_target {
    const char *name; /* NULL after the last */
    int subject, reference;
    enum message_figure figure;
    double goal;
};
extern const struct message_target message_targets[];
enum { MESSAGE_TARGETS_MAX = 5 };

/* What messages do to others. Its processes are those of a way. */
struct message_effects {
    void (*serve)(int ready);
    /* Adds at most MESSAGE_EFFECTS_MAX rows and returns how many; 0: it has failed. With `probes`
     * it measures only what messages do to so many probes, in as many rounds as that takes. */
    size_t (*measure)(const char *address, size_t rounds, size_t probes, struct report_row *rows);
};
enum { MESSAGE_EFFECTS_MAX = 16, MESSAGE_PROBES_MAX = 10000 };

extern const struct message_effects message_effects; /* messages_beside.c */

#endif
