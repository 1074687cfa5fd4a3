/* replication/lib/replica/execute.c - the public function that waits for an operation's result. */
#include "replication/lib/replica/intake.h"
#include <semaphore.h>
#include <stdlib.h>

struct waiter {
    sem_t completed;
    bool is_read;
    struct henge_result result;
};

static void complete(void *context, const struct henge_result *result) {
    struct waiter *waiter = context;
    /* The replica's allocator is of no use here, because the result may outlive the replica. */
    char *value = result->value != NULL ? malloc(result->value_bytes + 1) : NULL;
    waiter->result = *result;
    waiter->result.value = value;
    if (value != NULL) {
        memcpy(value, result->value, result->value_bytes);
        value[result->value_bytes] = '\0';
    } else if (result->value != NULL) {
        waiter->result =
            (struct henge_result){.outcome = waiter->is_read ? HENGE_NOT_EXECUTED : HENGE_IN_DOUBT,
                                  .status = HENGE_NO_MEMORY};
    }
    sem_post(&waiter->completed);
}

static enum henge_status submit(struct henge_replica *replica, const struct henge_operation *given,
                                const struct henge_terms *terms, struct waiter *waiter) {
    struct henge_operation operation;
    if (is_polling_shard || replica->env->config->threads == 0 ||
        !operation_copy(given, &operation) || operation.done != NULL) {
        return HENGE_INVALID;
    }
    operation.done = complete;
    operation.context = waiter;
    waiter->is_read = operation.kind == HENGE_OP_GET;
    const enum henge_status status = terms != NULL
                                         ? henge_replica_submit_with(replica, &operation, terms)
                                         : henge_replica_submit(replica, &operation);
    return status == HENGE_FULL ? HENGE_BUSY : status; /* in a result, FULL means disk space */
}

struct henge_result henge_replica_execute(struct henge_replica *replica,
                                          const struct henge_operation *operation,
                                          const struct henge_terms *terms) {
    struct waiter waiter;
    int cancel_state; /* the shard holds a pointer to this stack */
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    sem_init(&waiter.completed, 0, 0);
    const enum henge_status status = submit(replica, operation, terms, &waiter);
    if (status != HENGE_OK) {
        waiter.result = (struct henge_result){.outcome = HENGE_NOT_EXECUTED, .status = status};
    }
    while (status == HENGE_OK && sem_wait(&waiter.completed) != 0) {
        /* a signal has interrupted the wait */
    }
    sem_destroy(&waiter.completed);
    pthread_setcancelstate(cancel_state, NULL);
    return waiter.result;
}

void henge_result_release(struct henge_result *result) {
    free((void *)(uintptr_t)result->value);
    result->value = NULL;
    result->value_bytes = 0;
}
