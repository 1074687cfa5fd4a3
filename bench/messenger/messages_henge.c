/* bench/messenger/messages_henge.c - messages between two members of a cluster, as a program sends
 * them.
 *
 * Each process has a node and a messenger, and uses the public API only. */
#include "bench/messenger/messages_member.h"
#include "bench/messenger/messages_ways.h"
#include "base/clock.h"
#include "henge/reader.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

enum { JOIN_TIMEOUT_MS = 30000, ANSWER_TIMEOUT_MS = 30000 };

static const char key[] = "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f";
static const uint8_t payload[MESSAGE_BYTES_MAX];

size_t message_henge_nice, message_henge_realtime;

/* On a thread of henge: for Linux the priority is that of the thread. */
static void prefer(void *context, const char *thread_name) {
    (void)context;
    if (setpriority(PRIO_PROCESS, 0, -(int)message_henge_nice) != 0) {
        fprintf(stderr,
                "henge bench messages: cannot raise the priority of %s; this requires "
                "root\n",
                thread_name);
        exit(1);
    }
}

bool member_open(struct member *member, const char *const settings[][2]) {
    static const struct henge_thread_hooks hooks = {.size_bytes = sizeof(hooks), .start = prefer};
    /* Says if the real-time priority is refused. */
    static const struct henge_log log = {
        .size_bytes = sizeof(log), .level = HENGE_LOG_WARN, .write = henge_log_to_stderr};
    const struct henge_runtime_options options = {.size_bytes = sizeof(options),
                                                  .log = message_henge_realtime > 0 ? &log : NULL,
                                                  .thread_hooks =
                                                      message_henge_nice > 0 ? &hooks : NULL};
    char reason[HENGE_REASON_BYTES] = "";
    struct henge_config config;
    henge_config_init(&config, HENGE_PRESET_LAN);
    config.realtime_priority = (uint32_t)message_henge_realtime;
    enum henge_status status =
        henge_config_set(&config, "bind", "127.0.0.1:0", reason, sizeof(reason));
    for (int i = 0; settings[i][0] != NULL && status == HENGE_OK; i++) {
        status = henge_config_set(&config, settings[i][0], settings[i][1], reason, sizeof(reason));
    }
    if (status == HENGE_OK) {
        status =
            henge_open(&config, &options, JOIN_TIMEOUT_MS, &member->node, reason, sizeof(reason));
    }
    if (status == HENGE_OK) {
        const struct henge_messenger_options messenger = {
            .size_bytes = sizeof(messenger), .early_flush_bytes = member->early_flush_bytes};
        status = henge_messenger_create(member->node, &messenger, &member->messenger);
    }
    if (status != HENGE_OK) {
        fprintf(stderr, "henge bench messages: cannot start a node: %s %s\n",
                henge_status_text(status), reason);
    }
    return status == HENGE_OK;
}

bool member_announce(const struct member *member, int ready) {
    char address[MESSAGE_ADDRESS_BYTES] = "";
    static_assert((int)MESSAGE_ADDRESS_BYTES >= (int)HENGE_ADDRESS_TEXT_BYTES, "it fits");
    const struct henge_address own = henge_node_address(member->node);
    henge_address_format(&own, address);
    return write(ready, address, sizeof(address)) == sizeof(address);
}

/* An answer begins with the number of messages that have arrived so far. */
static bool answer(struct henge_messenger *messenger, const struct henge_message_event *event,
                   uint64_t arrived) {
    static uint8_t text[MESSAGE_BYTES_MAX];
    memcpy(text, &arrived, sizeof(arrived));
    return henge_reply(messenger, event->id, text, event->payload_bytes) == HENGE_OK;
}

static void serve(int ready, bool is_sealed) {
    const char *const settings[][2] = {
        {"name", "server"}, {is_sealed ? "key" : "insecure", is_sealed ? key : "yes"}, {NULL}};
    struct member server = {0};
    struct henge_message_event event;
    uint64_t arrived = 0;
    if (!member_open(&server, settings) || !member_announce(&server, ready)) {
        return;
    }
    for (;;) {
        while (henge_messenger_next(server.messenger, &event) == HENGE_OK) {
            arrived += event.type == HENGE_MESSAGE_RECEIVED;
            if (event.type == HENGE_REQUEST_RECEIVED &&
                !answer(server.messenger, &event, arrived)) {
                return;
            }
        }
        henge_messenger_wait(server.messenger, MEMBER_WAIT_MS);
    }
}

static void serve_plain(int ready) {
    serve(ready, false);
}

static void serve_sealed(int ready) {
    serve(ready, true);
}

void member_close(struct member *member) {
    if (member->messenger != NULL) {
        henge_messenger_destroy(member->messenger);
    }
    if (member->node != NULL) {
        henge_close(member->node, MEMBER_WAIT_MS);
    }
}

static void client_disconnect(void *client) {
    member_close(client);
    free(client);
}

bool member_find_server(struct member *member) {
    const struct henge_view *view;
    struct henge_reader *reader;
    struct henge_member server;
    if (henge_reader_create(member->node, "bench", &reader) != HENGE_OK) {
        return false;
    }
    henge_reader_begin(reader, &view);
    const bool is_there = henge_members_find(view, "server", &server) == HENGE_OK;
    member->server_slot = is_there ? server.slot : 0;
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return is_there;
}

static struct henge_message message_of(const struct member *member, uint32_t bytes) {
    return (struct henge_message){.size_bytes = sizeof(struct henge_message),
                                  .target = HENGE_TO_MEMBER,
                                  .slot = member->server_slot,
                                  .timeout_ms = ANSWER_TIMEOUT_MS,
                                  .payload = payload,
                                  .payload_bytes = bytes};
}

/* False: the reason is printed. */
static bool is_right(const struct member *member, const struct henge_message_event *ended,
                     uint32_t bytes) {
    uint64_t arrived = 0;
    if (ended->status != HENGE_OK || ended->payload_bytes != bytes) {
        fprintf(stderr, "henge bench messages: a request completed with %zu bytes: %s\n",
                ended->payload_bytes, henge_status_text(ended->status));
        return false;
    }
    memcpy(&arrived, ended->payload, sizeof(arrived));
    if (arrived != member->sent) {
        fprintf(stderr, "henge bench messages: only %llu of %llu messages arrived\n",
                (unsigned long long)arrived, (unsigned long long)member->sent);
    }
    return arrived == member->sent;
}

/* Sends, sleeps, and takes all events. Returns the number of answers, or -1 if one is wrong. */
static int take_answers(struct member *member, uint32_t bytes) {
    struct henge_message_event event;
    int answers = 0;
    henge_messenger_wait(member->messenger, MEMBER_WAIT_MS);
    while (henge_messenger_next(member->messenger, &event) == HENGE_OK) {
        if (event.type != HENGE_REQUEST_ENDED) {
            continue;
        }
        if (!is_right(member, &event, bytes)) {
            return -1;
        }
        answers++;
    }
    return answers;
}

static bool client_request(void *client, uint32_t bytes, uint32_t count, uint32_t in_flight,
                           uint64_t *times_ns) {
    struct member *member = client;
    const struct henge_message message = message_of(member, bytes);
    uint64_t begin_ns = clock_monotonic_ns();
    for (uint32_t sent = 0, ended = 0; ended < count;) {
        while (sent < count && sent - ended < in_flight &&
               henge_request(member->messenger, &message, NULL) == HENGE_OK) {
            sent++;
        }
        const int answers = take_answers(member, bytes);
        if (answers < 0) {
            return false;
        }
        if (times_ns != NULL && answers > 0) {
            const uint64_t now_ns = clock_monotonic_ns();
            times_ns[ended] = now_ns - begin_ns;
            begin_ns = now_ns;
        }
        ended += (uint32_t)answers;
    }
    return true;
}

static void *client_connect(const char *address, bool is_sealed, uint64_t early_flush_bytes) {
    const char *const settings[][2] = {{"name", "client"},
                                       {is_sealed ? "key" : "insecure", is_sealed ? key : "yes"},
                                       {"join", address},
                                       {NULL}};
    struct member *member = calloc(1, sizeof(*member));
    if (member == NULL) {
        return NULL;
    }
    member->early_flush_bytes = early_flush_bytes;
    /* The first request opens the connection, which is not to be measured. */
    if (!member_open(member, settings) || !member_find_server(member) ||
        !client_request(member, sizeof(member->sent), 1, 1, NULL)) {
        client_disconnect(member);
        return NULL;
    }
    return member;
}

static void *connect_plain(const char *address) {
    return client_connect(address, false, 0);
}

static void *connect_batched(const char *address) {
    return client_connect(address, false, 16384);
}

static void *connect_sealed(const char *address) {
    return client_connect(address, true, 0);
}

/* The answer to a final request reports how many messages arrived before it. */
static bool client_send(void *client, uint32_t bytes, uint32_t count) {
    struct member *member = client;
    const struct henge_message message = message_of(member, bytes);
    for (uint32_t sent = 0; sent < count;) {
        const enum henge_status status = henge_send(member->messenger, &message);
        if (status == HENGE_OK) {
            sent++;
            member->sent++;
        } else if (status != HENGE_FULL || take_answers(member, 0) < 0) {
            return false;
        }
    }
    return client_request(client, sizeof(member->sent), 1, 1, NULL);
}

const struct message_way message_henge = {
    .serve = serve_plain,
    .connect = connect_plain,
    .send = client_send,
    .request = client_request,
    .disconnect = client_disconnect,
};

const struct message_way message_henge_sealed = {
    .serve = serve_sealed,
    .connect = connect_sealed,
    .send = client_send,
    .request = client_request,
    .disconnect = client_disconnect,
};

const struct message_way message_henge_batched = {.serve = serve_plain,
                                                  .connect = connect_batched,
                                                  .send = client_send,
                                                  .request = client_request,
                                                  .disconnect = client_disconnect};
