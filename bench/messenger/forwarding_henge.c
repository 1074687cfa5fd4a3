/* bench/messenger/forwarding_henge.c - a channel over one messenger with default options, driven as
 * docs/messaging.md shows. */
#include "base/clock.h"
#include "base/min_max.h"
#include "bench/messenger/forwarding.h"
#include <stdlib.h>

enum { TIMEOUT_MS = 30000 };

struct channel {
    struct henge_messenger *messenger;
    uint64_t next_ns;
};

static void channel_open(struct worker *worker) {
    const struct henge_messenger_options options = {.size_bytes = sizeof(options),
                                                    .service = worker->index};
    struct channel *channel = calloc(1, sizeof(*channel));
    require(channel != NULL &&
                henge_messenger_create(worker->node, &options, &channel->messenger) == HENGE_OK,
            "cannot create a messenger");
    worker->channel = channel;
    worker_watch(worker, henge_messenger_fd(channel->messenger), channel);
}

static void channel_request(struct worker *worker, uint32_t slot, uint32_t thread,
                            const struct payload *payload) {
    const struct channel *channel = worker->channel;
    const struct henge_message message = {.size_bytes = sizeof(message),
                                          .target = HENGE_TO_MEMBER,
                                          .slot = slot,
                                          .has_service = true,
                                          .service = thread,
                                          .payload = payload,
                                          .payload_bytes = sizeof(*payload),
                                          .timeout_ms = TIMEOUT_MS};
    worker_require(worker, henge_request(channel->messenger, &message, NULL) == HENGE_OK,
                   "cannot send a request");
}

static int channel_flush(struct worker *worker) {
    struct channel *channel = worker->channel;
    const uint64_t now_ns = clock_monotonic_ns();
    require(henge_messenger_flush(channel->messenger, now_ns, &channel->next_ns) == HENGE_OK,
            "cannot flush a messenger");
    const uint64_t sleep_ns = min_of(channel->next_ns - now_ns, SLEEP_MS_MAX * NS_PER_MS);
    return (int)((sleep_ns + NS_PER_MS - 1) / NS_PER_MS);
}

static void channel_receive(struct worker *worker, void *const *ready, int count) {
    struct channel *channel = worker->channel;
    struct henge_messenger *messenger = channel->messenger;
    struct henge_message_event event;
    const uint64_t now_ns = clock_monotonic_ns();
    (void)ready;
    if (count == 0 && now_ns < channel->next_ns) {
        return;
    }
    require(henge_messenger_poll(messenger, now_ns, &channel->next_ns) == HENGE_OK,
            "cannot poll a messenger");
    while (henge_messenger_next(messenger, &event) == HENGE_OK) {
        const bool is_intact = event.payload_bytes == sizeof(struct payload);
        worker_require(worker, is_intact, "a request has failed");
        if (event.type == HENGE_REQUEST_RECEIVED) {
            const enum henge_status status =
                henge_reply(messenger, event.id, event.payload, event.payload_bytes);
            worker_require(worker, status == HENGE_OK, "cannot reply");
        } else if (is_intact) {
            worker_replied(worker, event.payload);
        }
    }
}

static void channel_close(struct worker *worker) {
    struct channel *channel = worker->channel;
    henge_messenger_destroy(channel->messenger);
    free(channel);
}

const struct channel_calls messenger_calls = {channel_open, channel_request, channel_flush,
                                              channel_receive, channel_close};
