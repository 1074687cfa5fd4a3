/* services/messenger/messenger.c - creates and destroys a messenger. See messenger_internal.h.
 *
 * An incoming message above message_bytes_max closes its connection. With `threads = 0`, a runtime
 * also has a limit of 16384 connections, or 32768 if nodes_max is above 1, and those within the
 * runtime count twice.
 *
 * A closed connection counts until it has been read to the end, so a stalled server with a low
 * connections_max can refuse new clients. docs/messaging.md gives the bound on memory.
 *
 * Requests fail with HENGE_GONE, not in doubt, if no connection is made within 5 s. A custom
 * transport must report broken streams itself. */
#include "base/clock.h"
#include "base/log.h"
#include "base/min_max.h"
#include "io/transport/reason.h"
#include "services/messenger/closing.h"
#include "services/messenger/messenger_internal.h"
#include <errno.h>
#include <stdio.h>
#include <string.h>

enum { OPTIONS_FIRST_BYTES = CALLER_STRUCT_FIRST_BYTES(struct henge_messenger_options, is_client) };

enum { FULL_QUEUES_MAX = 4 }; /* henge/messenger.h states it */

/* A closed connection stops counting immediately, but keeps its stream for one more poll. */
enum { CLOSING_STREAMS = 64 };

/* One thread often creates the messengers of others, so each gets whole cache lines. */
enum {
    LINE_BYTES = 64,
    MESSENGER_BYTES = (sizeof(struct henge_messenger) + LINE_BYTES - 1) / LINE_BYTES * LINE_BYTES
};

static struct messenger_settings settings_of(const struct henge_messenger_options *options) {
    struct messenger_settings settings = {.connections_max = options->connections_max,
                                          .requests_max = options->requests_max,
                                          .message_bytes_max = options->message_bytes_max,
                                          .queue_bytes_max = options->queue_bytes_max,
                                          .service = (uint16_t)options->service,
                                          .early_flush_bytes = options->early_flush_bytes,
                                          .is_client = options->is_client};
    settings.connections_max = settings.connections_max > 0 ? settings.connections_max : 16384;
    settings.requests_max = settings.requests_max > 0 ? settings.requests_max : 4096;
    settings.message_bytes_max =
        settings.message_bytes_max > 0 ? settings.message_bytes_max : 64u << 20;
    settings.queue_bytes_max = settings.queue_bytes_max > 0 ? settings.queue_bytes_max : 4u << 20;
    settings.total_bytes_max =
        min_of(settings.queue_bytes_max, UINT64_MAX / FULL_QUEUES_MAX) * FULL_QUEUES_MAX;
    return settings;
}

static bool are_valid(const struct messenger_settings *settings) {
    return settings->connections_max <= CONNECTIONS_MAX && settings->requests_max <= REQUESTS_MAX &&
           settings->message_bytes_max <= MESSAGE_BYTES_MAX;
}

/* Logs why the messenger cannot be created, and returns `status`. */
static enum henge_status refuse(const struct henge_messenger *messenger, enum henge_status status,
                                const char *reason) {
    log_write(messenger->env->log, HENGE_LOG_ERROR, "%s: cannot create messenger \"%s\": %s%s",
              messenger->env->config->name, messenger->name,
              reason[0] != '\0' ? reason : henge_status_text(status),
              status == HENGE_SYSTEM ? "; it needs three file descriptors (RLIMIT_NOFILE)" : "");
    return status;
}

/* Creates a dedicated transport, polled by the calling thread. It uses epoll because the
 * application may wait on the descriptor (see uring_descriptor). For streams, epoll is as fast as
 * io_uring. */
static enum henge_status transport_begin(struct henge_messenger *messenger) {
    const struct service_env *env = messenger->env;
    const struct transport_settings settings = {
        .kind = transport_kind_of_streams(messenger->io.transport),
        .endpoints_max = 1,
        .streams_max = messenger->settings.connections_max + CLOSING_STREAMS,
        .receive_buffers = 1,
        .sends_max = 1,
        .has_wake_descriptor = true,
        .wake_descriptor = messenger->inbox->wake_descriptor,
        .log = env->log};
    char reason[HENGE_REASON_BYTES] = "";
    enum henge_status status = transport_create(&settings, messenger->memory, &messenger->transport,
                                                reason, sizeof(reason));
    if (status == HENGE_OK) {
        status = transport_adopt(messenger->transport, &messenger->sink);
    }
    if (status == HENGE_OK) {
        status = endpoint_open_streams(messenger->transport, messenger->io.bound,
                                       messenger->io.link, &messenger->endpoint);
    }
    if (status != HENGE_OK) {
        return refuse(messenger, status, reason);
    }
    endpoint_attach(messenger->transport, messenger->endpoint);
    messenger->descriptor = transport_descriptor(messenger->transport);
    return HENGE_OK;
}

/* With `threads = 0`, the calling thread already polls the runtime's transport, so share it. */
static enum henge_status transport_share(struct henge_messenger *messenger) {
    if (app_loop_is_foreign(messenger->io.loop)) {
        return HENGE_INVALID;
    }
    messenger->shares_transport = true;
    messenger->transport = messenger->io.transport;
    messenger->endpoint = messenger->io.endpoint;
    messenger->descriptor = app_loop_descriptor(messenger->io.loop);
    return HENGE_OK;
}

static_assert(INBOXES_MAX == 192, "parts_create and henge/messenger.h state the limit");

static enum henge_status parts_create(struct henge_messenger *messenger) {
    struct henge_node *node = messenger->node;
    struct inboxes *inboxes = messenger_io_inboxes(node);
    if (inboxes == NULL || !requests_init(messenger)) {
        return HENGE_NO_MEMORY;
    }
    enum henge_status status = henge_reader_create(node, messenger->name, &messenger->reader);
    if (status == HENGE_FULL) {
        return refuse(messenger, status,
                      "it needs a reader, and all are in use; raise the setting readers_max");
    }
    if (status != HENGE_OK) {
        return status;
    }
    status = inbox_open(inboxes, &messenger->inbox);
    if (status != HENGE_OK) {
        return refuse(messenger, status,
                      status == HENGE_FULL
                          ? "a node can have at most 192; create one per thread, and name the "
                            "receiver's service in each message"
                          : error_text(errno));
    }
    return messenger->io.loop != NULL ? transport_share(messenger) : transport_begin(messenger);
}

/* Waits until the runtime's transport has released the closed connections. */
static void streams_return(struct henge_messenger *messenger) {
    for (uint32_t slot = 0; slot < messenger->connections_capacity; slot++) {
        while (messenger->connections[slot] != NULL) {
            if (control_is_open(messenger->env->controls)) {
                app_loop_pause(NS_PER_MS);
            } else { /* the runtime has stopped */
                (void)transport_poll(messenger->transport, clock_monotonic_ns(), NS_PER_MS);
            }
        }
    }
}

static void messenger_free(struct henge_messenger *messenger) {
    struct memory *memory = messenger->memory;
    broadcasts_free(messenger);
    while (!list_is_empty(&messenger->live)) {
        connection_end(messenger, LIST_ITEM(messenger->live.next, struct connection, live));
    }
    const uint32_t count = messenger->connections_capacity;
    if (messenger->inbox != NULL) {
        inbox_close(messenger->inbox, messenger->io.transport);
    }
    if (messenger->shares_transport) {
        streams_return(messenger);
    } else if (messenger->transport != NULL) { /* releases the connections' buffers */
        transport_destroy(messenger->transport);
    }
    for (uint32_t slot = 0; slot < count; slot++) {
        if (messenger->connections[slot] != NULL) {
            connection_closed(messenger, messenger->connections[slot]);
        }
    }
    while (!list_is_empty(&messenger->writable)) {
        struct connection *ended = LIST_ITEM(messenger->writable.next, struct connection, writable);
        list_remove(&ended->writable);
        connection_free(messenger, ended);
    }
    if (messenger->reader != NULL) {
        henge_reader_destroy(messenger->reader);
    }
    messenger_unlend(messenger);
    blocks_free(messenger);
    requests_deinit(messenger);
    aead_deinit(&messenger->aead);
    explicit_bzero(&messenger->keys, sizeof(messenger->keys));
    map_deinit(&messenger->by_member);
    map_deinit(&messenger->by_serial);
    map_deinit(&messenger->sampler.probed_slots);
    map_deinit(&messenger->inbox_of_member);
    memory_release(memory, messenger->connections, count * sizeof(struct connection *),
                   HENGE_MEMORY_NET);
    memory_release(memory, messenger, MESSENGER_BYTES, HENGE_MEMORY_NET);
}

static enum henge_status messenger_create(struct henge_node *node,
                                          const struct henge_messenger_options *options,
                                          struct henge_messenger **messenger_out) {
    struct service_env *env = node_env(node);
    const struct messenger_io io = messenger_io_of(node);
    struct memory *memory = env->memory;
    struct messenger_settings settings = settings_of(options);
    if (!are_valid(&settings) || options->service > UINT16_MAX) {
        return HENGE_INVALID;
    }
    if (io.loop == NULL && !env->has_sockets) {
        return HENGE_UNSUPPORTED; /* its connections cannot be passed between threads */
    }
    struct henge_messenger *messenger =
        memory_alloc_aligned(memory, MESSENGER_BYTES, LINE_BYTES, HENGE_MEMORY_NET);
    if (messenger == NULL) {
        return HENGE_NO_MEMORY;
    }
    memset(messenger, 0, sizeof(*messenger));
    messenger->node = node;
    messenger->env = env;
    messenger->io = io;
    messenger->memory = memory;
    messenger->settings = settings;
    messenger->retry_pool =
        (struct retry_pool){.memory = memory, .large_bytes_max = settings.total_bytes_max};
    messenger->left_ns = TIME_NEVER;
    messenger->forks = registry_forks();
    messenger->run = seal_run_draw(env->config->verify_members != 0);
    messenger->sink = messenger_sink(messenger);
    messenger->by_member = map_of(memory, HENGE_MEMORY_NET);
    messenger->sampler.probed_slots = map_of(memory, HENGE_MEMORY_NET);
    messenger->by_serial = map_of(memory, HENGE_MEMORY_NET);
    messenger->inbox_of_member = map_of(memory, HENGE_MEMORY_NET);
    /* The daemon's own traffic is light, so an idle daemon does not pay for loading libgcrypt. */
    aead_init(&messenger->aead, !env->config->insecure && settings.service != HENGE_SERVICE_DAEMON);
    list_init(&messenger->live);
    list_init(&messenger->sampler.active);
    list_init(&messenger->retrying);
    list_init(&messenger->closing);
    list_init(&messenger->unattended);
    list_init(&messenger->sending);
    list_init(&messenger->receiving);
    list_init(&messenger->writable);
    (void)snprintf(messenger->name, sizeof(messenger->name), "%s",
                   options->name != NULL ? options->name : "messenger");
    enum henge_status status = parts_create(messenger);
    if (status == HENGE_OK) {
        status = broadcasts_subscribe(messenger, options->broadcasts_max);
    }
    if (status != HENGE_OK) {
        messenger_free(messenger);
        return status;
    }
    if (!settings.is_client) {
        inbox_serve(messenger->inbox, settings.service, settings.connections_max,
                    messenger->reader);
    }
    *messenger_out = messenger;
    return HENGE_OK;
}

enum henge_status henge_messenger_create(struct henge_node *node,
                                         const struct henge_messenger_options *options,
                                         struct henge_messenger **messenger_out) {
    struct henge_messenger_options own = {.size_bytes = sizeof(own)};
    if ((options != NULL && !caller_struct_has_size(options, OPTIONS_FIRST_BYTES)) ||
        !caller_struct_read(&own, sizeof(own), OPTIONS_FIRST_BYTES, options)) {
        return HENGE_INVALID;
    }
    if (!node_enter(node)) {
        return HENGE_STOPPED;
    }
    const enum henge_status status = messenger_create(node, &own, messenger_out);
    node_exit(node);
    return status;
}

/* In a forked child, the fork has closed the sockets, and their numbers may have been reused. */
void henge_messenger_destroy(struct henge_messenger *messenger) {
    if (messenger->forks == registry_forks()) {
        messenger_free(messenger);
    }
}
