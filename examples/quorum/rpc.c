/* rpc.c - see rpc.h. henge's messenger provides the connections, encryption and timeouts. */
#include "rpc.h"

#include <err.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { REQUEST_TIMEOUT_MS = 2000, WAIT_MS_MAX = 100 };

uint64_t monotonic_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 * NS_PER_MS + (uint64_t)now.tv_nsec;
}

bool rpc_parse(const struct henge_message_event *event, void *header_out, size_t header_size,
               struct slice *records_out) {
    if (event->payload_bytes < header_size) {
        return false;
    }
    memcpy(header_out, event->payload, header_size);
    *records_out = (struct slice){(const char *)event->payload + header_size,
                                  event->payload_bytes - header_size};
    return true;
}

/* --- Rounds --- */

struct round *rpc_open(struct worker *worker, void *waiter) {
    struct round *round = allocate(sizeof(*round));
    *round = (struct round){.worker = worker, .waiter = waiter};
    worker->rounds++;
    return round;
}

static void free_if_over(struct round *round) {
    if (round->waiter == NULL && round->outstanding == 0) {
        round->worker->rounds--;
        free(round);
    }
}

void rpc_send(struct round *round, uint32_t slot, const struct request *request,
              struct slice records) {
    const struct henge_message message = {.size_bytes = sizeof(message),
                                          .target = HENGE_TO_MEMBER,
                                          .slot = slot,
                                          .timeout_ms = REQUEST_TIMEOUT_MS,
                                          .payload = records.bytes,
                                          .payload_bytes = records.size,
                                          .context = round};
    if (henge_request_with_header(round->worker->messenger, &message, request, sizeof(*request),
                                  NULL) == HENGE_OK) {
        round->outstanding++;
    }
}

void *rpc_receive(const struct henge_message_event *event, struct response *response_out) {
    struct round *round = event->context;
    void *waiter = round->waiter;
    round->outstanding--;
    free_if_over(round);

    *response_out = (struct response){.slot = event->slot};
    response_out->has_reply =
        event->status == HENGE_OK &&
        rpc_parse(event, &response_out->reply, sizeof(struct reply), &response_out->records);
    return waiter;
}

void rpc_close(struct round *round) {
    round->waiter = NULL;
    free_if_over(round);
}

/* --- Waiting --- */

static void check(enum henge_status status) {
    if (status != HENGE_OK) {
        errx(EXIT_FAILURE, "cannot run a messenger: %s", henge_status_text(status));
    }
}

/* Rounds up, so that a thread does not spin just before a deadline. */
static int milliseconds_until(uint64_t deadline_ns) {
    const uint64_t now_ns = monotonic_ns();
    const uint64_t wait_ms = deadline_ns > now_ns ? (deadline_ns - now_ns) / NS_PER_MS + 1 : 0;
    return wait_ms < WAIT_MS_MAX ? (int)wait_ms : WAIT_MS_MAX;
}

void rpc_wait(struct worker *worker, int fd, uint64_t deadline_ns) {
    struct pollfd fds[] = {{.fd = henge_messenger_fd(worker->messenger), .events = POLLIN},
                           {.fd = worker->mailbox.fd, .events = POLLIN},
                           {.fd = fd, .events = POLLIN}};
    uint64_t due_ns;
    check(henge_messenger_flush(worker->messenger, monotonic_ns(), &due_ns));
    poll(fds, 3, milliseconds_until(deadline_ns < due_ns ? deadline_ns : due_ns));

    const uint64_t now_ns = monotonic_ns();
    if (fds[0].revents != 0 || now_ns >= due_ns) {
        check(henge_messenger_poll(worker->messenger, now_ns, &due_ns));
    }
    if (fds[1].revents != 0) {
        mailbox_clear_signal(&worker->mailbox);
    }
}

/* --- Copying --- */

struct round *pull_ask(struct worker *worker, struct pull *pull) {
    struct request page = pull->request;
    page.span.last = disk_read_page(&worker->disk, page.span, &worker->scratch);
    page.digest = henge_ring_hash(worker->scratch.bytes, worker->scratch.size);

    struct round *round = rpc_open(worker, pull);
    rpc_send(round, pull->slot, &page, (struct slice){0});
    return round;
}

bool pull_advance(struct pull *pull, const struct reply *reply) {
    pull->request.span.first = reply->last + 1;
    return reply->last != pull->request.span.last;
}
