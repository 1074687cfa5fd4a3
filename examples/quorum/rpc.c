/* rpc.c - see rpc.h. henge's messenger provides the connections, encryption and timeouts. */
#include "rpc.h"

#include <err.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { REQUEST_TIMEOUT_MS = 2000 };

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

static struct round start_round(struct worker *worker) {
    worker->round++;
    return (struct round){.worker = worker};
}

/* A member that is dead, or whose queue is full, simply does not reply. */
static void send_request(struct round *round, uint32_t slot, const struct request *request,
                         struct slice records) {
    const struct henge_message message = {.size_bytes = sizeof(message),
                                          .target = HENGE_TO_MEMBER,
                                          .slot = slot,
                                          .timeout_ms = REQUEST_TIMEOUT_MS,
                                          .payload = records.bytes,
                                          .payload_bytes = records.size,
                                          .context = (void *)round->worker->round};
    if (henge_request_with_header(round->worker->messenger, &message, request, sizeof(*request),
                                  NULL) == HENGE_OK) {
        round->outstanding++;
    }
}

struct round rpc_ask(struct worker *worker, uint32_t slot, const struct request *request) {
    struct round round = start_round(worker);
    send_request(&round, slot, request, (struct slice){0});
    return round;
}

struct round rpc_ask_owners(struct worker *worker, const struct henge_owners *route,
                            const struct request *request, struct slice records) {
    struct round round = start_round(worker);
    for (uint32_t i = 0; i < route->owners_count + route->pending_count; i++) {
        send_request(&round, route->owners[i].endpoint.slot, request, records);
    }
    return round;
}

bool rpc_await(struct round *round, struct response *response_out) {
    struct worker *worker = round->worker;
    struct henge_message_event event;
    while (round->outstanding > 0) {
        if (henge_messenger_next(worker->messenger, &event) != HENGE_OK) {
            henge_messenger_wait(worker->messenger, REQUEST_TIMEOUT_MS);
        } else if (event.type == HENGE_REQUEST_ENDED && event.context == (void *)worker->round) {
            round->outstanding--;
            response_out->slot = event.slot;
            if (event.status == HENGE_OK &&
                rpc_parse(&event, &response_out->reply, sizeof(struct reply),
                          &response_out->records)) {
                return true;
            }
        }
    }
    return false;
}

/* --- Between rounds --- */

void rpc_idle(struct worker *worker, int fd, uint64_t deadline_ns) {
    const uint64_t now_ns = monotonic_ns();
    struct henge_message_event late;
    uint64_t due_ns;
    if (henge_messenger_poll(worker->messenger, now_ns, &due_ns) != HENGE_OK) {
        errx(EXIT_FAILURE, "cannot poll a messenger");
    }
    while (henge_messenger_next(worker->messenger, &late) == HENGE_OK) {
        /* Its round has been decided. */
    }
    due_ns = deadline_ns < due_ns ? deadline_ns : due_ns;
    const uint64_t wait_ms = due_ns > now_ns ? (due_ns - now_ns) / NS_PER_MS + 1 : 0;
    struct pollfd fds[] = {{.fd = henge_messenger_fd(worker->messenger), .events = POLLIN},
                           {.fd = fd, .events = POLLIN}};
    poll(fds, 2, wait_ms < TICK_MS ? (int)wait_ms : TICK_MS);
}

bool rpc_sleep(struct worker *worker, unsigned duration_ms) {
    const uint64_t deadline_ns = monotonic_ns() + duration_ms * NS_PER_MS;
    while (!worker->store->is_stopping && monotonic_ns() < deadline_ns) {
        rpc_idle(worker, -1, deadline_ns);
    }
    return !worker->store->is_stopping;
}

/* --- Copying --- */

enum pull_result rpc_pull_page(struct worker *worker, struct pull *pull) {
    struct store *store = worker->store;
    struct request page = pull->request;
    page.span.last = disk_read_page(&store->disk, page.span, &worker->scratch);
    page.digest = henge_ring_hash(worker->scratch.bytes, worker->scratch.size);

    struct round round = rpc_ask(worker, pull->slot, &page);
    struct response response;
    if (!rpc_await(&round, &response)) {
        return PULL_FAILED;
    }
    if (response.records.size > 0) {
        store->copied_records += disk_merge(&store->disk, response.records);
    }
    pull->is_complete &= response.reply.is_complete != 0;
    pull->request.span.first = response.reply.last + 1;
    return response.reply.last == pull->request.span.last ? PULL_DONE : PULL_MORE;
}
