/* loop.c - an event loop. It coordinates the requests of its clients, and serves those of members.
 *
 * Every loop can read every key, so no request moves between loops. A loop never waits for a member
 * or for the writer. Whatever it sends in one iteration leaves in one batch for each receiver, so
 * a request gets cheaper as the load grows. */
#include "http.h"
#include "quorum.h"
#include "replica.h"

#include <stdlib.h>

struct loop {
    struct worker *worker;
    struct coordinator coordinator;
    struct replica replica;
};

static void take_messages(struct loop *loop) {
    struct henge_message_event event;
    while (henge_messenger_next(loop->worker->messenger, &event) == HENGE_OK) {
        if (event.type == HENGE_REQUEST_RECEIVED) {
            replica_serve(&loop->replica, &event);
        } else if (event.type == HENGE_REQUEST_ENDED) {
            quorum_receive(&event);
        }
    }
}

static bool has_work(const struct loop *loop) {
    return loop->worker->rounds > 0 || loop->coordinator.retries != NULL ||
           loop->replica.backlog_bytes > 0 || loop->replica.durable.first != NULL;
}

void loop_run(struct worker *worker) {
    struct loop loop = {
        .worker = worker,
        .coordinator = {.worker = worker, .replica = &loop.replica, .retry_ns = NEVER},
        .replica = {.worker = worker}};
    struct http *http = http_start(&loop.coordinator);

    while (!worker->store->is_stopping || has_work(&loop)) {
        replica_acknowledge(&loop.replica);
        take_messages(&loop);
        replica_submit(&loop.replica);
        quorum_retry(&loop.coordinator);
        const uint64_t http_ns = http_run(http);
        const uint64_t retry_ns = loop.coordinator.retry_ns;
        rpc_wait(worker, http_fd(http), http_ns < retry_ns ? http_ns : retry_ns);
    }
    http_stop(http);
    free(loop.coordinator.payload.bytes);
}
