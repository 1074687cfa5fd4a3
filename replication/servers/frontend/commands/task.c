/* task.c - see task.h. */
#include "replication/servers/frontend/commands/task.h"

#include <stdlib.h>

struct task_operation {
    struct submission submission; /* must be first */
    struct task *task;
};

static void task_free(struct task *task) {
    if (task->kind->release != NULL) {
        task->kind->release(task);
    }
    free(task);
}

void task_begin(struct session *session, struct task *task, const struct task_kind *kind) {
    *task = (struct task){.kind = kind, .session = session, .clients = session->clients};
    session->task = task;
}

static void operation_completed(struct submission *submission, const struct result *result) {
    struct task *task = ((struct task_operation *)submission)->task;
    task->clients->has_completed = true;
    if (task->outcome == SUCCEEDED && result->outcome != SUCCEEDED) {
        task->outcome = result->outcome;
    } else if (task->outcome == SUCCEEDED) {
        task->kind->take_result(task, submission->kind, result);
    }
    free(submission);
    if (--task->in_flight > 0) {
        return;
    }
    if (task->session != NULL) {
        task->session->replies.completed(&task->session->replies);
    } else {
        task_free(task);
    }
}

bool task_execute(struct task *task, enum operation_kind kind, struct slice key,
                  struct slice value) {
    const struct clients *clients = task->clients;
    if (task->outcome != SUCCEEDED) {
        return false;
    }
    struct task_operation *operation = allocate(sizeof(*operation));
    *operation = (struct task_operation){{.kind = kind, .done = operation_completed}, task};
    task->in_flight++;
    if (clients->engine.execute(clients->engine.self, &operation->submission, key, value,
                                (struct time_limits){.timeout_ms = clients->limits.timeout_ms}) ==
        STARTED) {
        task->deadline_ms = 0;
        return true;
    }
    task->in_flight--;
    free(operation);
    if (task->deadline_ms == 0) {
        task->deadline_ms = clients->now_ms + clients->limits.timeout_ms;
    }
    if (clients->now_ms < task->deadline_ms) {
        task->session->wait = (struct wait){FOR_ENGINE, task->deadline_ms};
    } else {
        task->outcome = UNAVAILABLE;
    }
    return false;
}

bool task_continue(struct session *session) {
    struct task *task = session->task;
    if (task->in_flight > 0 || session->wait.cause != FOR_NOTHING ||
        !replies_are_complete(&session->replies)) {
        return false;
    }
    if (task->kind->step(task, session)) {
        session->task = session->task != task ? session->task : NULL; /* it may have a successor */
        task_free(task);
    }
    return true;
}

void task_abandon(struct session *session) {
    struct task *task = session->task;
    session->task = NULL;
    if (task != NULL && task->in_flight > 0) {
        task->session = NULL;
    } else if (task != NULL) {
        task_free(task);
    }
}
