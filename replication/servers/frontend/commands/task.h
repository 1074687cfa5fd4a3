/* task.h - a command that takes several steps, each of which depends on the results of the last.
 *
 * A task begins once the client's earlier commands have completed, and the client's next command
 * waits for it. It runs on the session's thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_COMMANDS_TASK_H
#define REPLICATION_SERVERS_FRONTEND_COMMANDS_TASK_H

#include "replication/servers/frontend/frontend.h"

struct task_kind {
    /* Called whenever no operation is in flight. Starts more of them, or replies and returns
     * true. */
    bool (*step)(struct task *task, struct session *session);
    void (*take_result)(struct task *task, enum operation_kind kind, const struct result *result);
    void (*release)(struct task *task); /* what it holds, but not the task itself; may be NULL */
};

/* It is the first member of a larger struct, which is allocated. */
struct task {
    const struct task_kind *kind;
    enum outcome outcome;    /* the first error; take_result sees only successes */
    struct session *session; /* NULL once the client has disconnected */
    struct clients *clients;
    size_t in_flight;
    uint64_t deadline_ms; /* of its wait for the engine, or 0 */
};

void task_begin(struct session *session, struct task *task, const struct task_kind *kind);
/* Starts an operation. Returns false if the step has to try again later, or the task has failed. */
bool task_execute(struct task *task, enum operation_kind kind, struct slice key,
                  struct slice value);
bool task_continue(struct session *session); /* returns false if it has to wait */
void task_abandon(struct session *session);  /* the operations in flight continue */
#endif
