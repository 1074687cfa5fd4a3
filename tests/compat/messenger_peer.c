/* tests/compat/messenger_peer.c - one side of tests/compat/messengers.sh. It is compiled against
 * the released headers and runs with the libhenge.so of either version.
 *
 *     messenger_peer           serves, and prints its address
 *     messenger_peer ADDRESS   joins that server and checks it; exit code 0: all is well */
#include <henge/henge.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { WAIT_MS = 60000, LIFETIME_S = 300, MESSAGES = 5000, LARGEST = 3 << 20, IDLE_S = 100 };

/* The first byte of a payload. */
enum command { ECHO = 0, COUNT, REPORT, REJECT, HOLD, RELEASE, GIVE_UP_KEYS };

static struct henge_node *node;
static struct henge_reader *reader;
static struct henge_messenger *messenger;
static uint8_t payload[LARGEST];

static void check(bool holds, const char *what) {
    if (!holds) {
        fprintf(stderr, "messenger_peer: FAILED: %s\n", what);
        exit(1);
    }
}

static void start(const char *name, const char *seed) {
    const char *const settings[][2] = {
        {"name", name},
        {"bind", "127.0.0.1:0"},
        {"join", seed},
        {"key", "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"}};
    struct henge_config config;
    henge_config_init(&config, HENGE_PRESET_LAN);
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        check(henge_config_set(&config, settings[i][0], settings[i][1], NULL, 0) == HENGE_OK,
              settings[i][0]);
    }
    check(henge_open(&config, NULL, WAIT_MS, &node, NULL, 0) == HENGE_OK &&
              henge_reader_create(node, "peer", &reader) == HENGE_OK &&
              henge_messenger_create(node, NULL, &messenger) == HENGE_OK,
          "start");
}

static void await_owners(size_t count) {
    for (size_t owners = 0; owners != count; usleep(1000)) { /* bounded by the alarm */
        const struct henge_view *view;
        henge_reader_begin(reader, &view);
        owners = henge_ring_members_count(henge_view_ring(view, HENGE_RING_CURRENT));
        henge_reader_end(reader);
    }
}

static void serve(const struct henge_message_event *event) {
    static uint64_t held_id;
    static uint32_t counted;
    const uint8_t *bytes = event->payload;
    const enum command command = event->payload_bytes > 0 ? bytes[0] : ECHO;
    if (command == COUNT) {
        check(bytes[1] == (uint8_t)counted++, "messages arrive in order");
    } else if (command == REPORT) {
        (void)!henge_reply(messenger, event->id, &counted, sizeof(counted));
    } else if (command == REJECT) {
        (void)!henge_reject(messenger, event->id);
    } else if (command == HOLD) {
        held_id = event->id;
    } else if (command == RELEASE) {
        const uint8_t is_same_connection = henge_reply(messenger, held_id, NULL, 0) == HENGE_OK;
        (void)!henge_reply(messenger, event->id, &is_same_connection, 1);
    } else if (command == GIVE_UP_KEYS) {
        await_owners(2);
        check(henge_node_set_weight(node, 0) == HENGE_OK, "weight change");
        await_owners(1);
    } else {
        (void)!henge_reply(messenger, event->id, bytes, event->payload_bytes);
    }
}

static struct henge_message_event await_completion(struct henge_messenger *own) {
    struct henge_message_event event;
    for (;; henge_messenger_wait(own, 100)) { /* bounded by the request's deadline */
        while (henge_messenger_next(own, &event) == HENGE_OK) {
            if (event.type == HENGE_REQUEST_ENDED) {
                return event;
            }
            if (event.type == HENGE_REQUEST_RECEIVED) {
                serve(&event);
            }
        }
    }
}

static struct henge_message message_of(enum command command, size_t bytes) {
    const struct henge_view *view;
    struct henge_member server;
    henge_reader_begin(reader, &view);
    check(henge_members_find(view, "server", &server) == HENGE_OK, "the server is a member");
    henge_reader_end(reader);
    payload[0] = (uint8_t)command;
    return (struct henge_message){.size_bytes = sizeof(struct henge_message),
                                  .target = HENGE_TO_MEMBER,
                                  .slot = server.slot,
                                  .timeout_ms = WAIT_MS,
                                  .payload = payload,
                                  .payload_bytes = bytes};
}

static struct henge_message_event ask(struct henge_messenger *own, struct henge_message message) {
    check(henge_request(own, &message, NULL) == HENGE_OK, "request");
    return await_completion(own);
}

static void check_requests(void) {
    static const size_t sizes[] = {0, 1, 100, 2040, 65536, 67560, 131072, LARGEST};
    for (size_t i = 0; i < sizeof(payload); i++) {
        payload[i] = (uint8_t)(i * 31 + i / 251);
    }
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        const struct henge_message_event event = ask(messenger, message_of(ECHO, sizes[i]));
        check(event.status == HENGE_OK && event.payload_bytes == sizes[i] &&
                  memcmp(event.payload, payload, sizes[i]) == 0,
              "a request is echoed");
    }
    const struct henge_message_event event = ask(messenger, message_of(REJECT, 1));
    check(event.status == HENGE_REFUSED && !event.in_doubt, "a request is rejected");
}

/* Requests time out in the queue between the messages, and leave gaps in their records. */
static void check_messages(void) {
    const uint32_t count = MESSAGES;
    for (uint32_t i = 0; i < count; i++) {
        struct henge_message message = message_of(COUNT, 2 + i % 300);
        payload[1] = (uint8_t)i;
        check(henge_send(messenger, &message) == HENGE_OK, "send");
        if (i % 1000 == 0) {
            message = message_of(HOLD, 1);
            message.timeout_ms = 1;
            check(henge_request(messenger, &message, NULL) == HENGE_OK, "request");
            usleep(2000);
            check(await_completion(messenger).status == HENGE_TIMEOUT, "a request times out");
        }
    }
    const struct henge_message_event event = ask(messenger, message_of(REPORT, 1));
    check(event.status == HENGE_OK && memcmp(event.payload, &count, sizeof(count)) == 0,
          "all messages arrive");
}

static void check_refusal(void) {
    const struct henge_messenger_options options = {.size_bytes = sizeof(options), .service = 7};
    struct henge_messenger *other;
    check(henge_messenger_create(node, &options, &other) == HENGE_OK, "messenger creation");
    const struct henge_message_event event = ask(other, message_of(ECHO, 1));
    check(event.status == HENGE_REFUSED && !event.in_doubt, "another service is refused");
    henge_messenger_destroy(other);
}

static void check_targets(void) {
    const struct henge_messenger_options options = {
        .size_bytes = sizeof(options), .service = 7, .is_client = true};
    struct henge_message message = message_of(ECHO, 1);
    struct henge_messenger *other;
    const struct henge_view *view;
    check(henge_messenger_create(node, &options, &other) == HENGE_OK, "messenger creation");
    message.has_service = true;
    check(ask(other, message).status == HENGE_OK, "a request names the server's service");

    henge_reader_begin(reader, &view);
    while (henge_ring_owner_hash(henge_view_ring(view, HENGE_RING_CURRENT), message.hash) !=
           message.slot) {
        message.hash += UINT64_MAX / 1000;
    }
    henge_reader_end(reader);
    message.target = HENGE_TO_LIVE_OWNER;
    message.owners = 2;
    const struct henge_message_event event = ask(other, message);
    check(event.status == HENGE_OK && event.slot == message.slot, "the live owner answers");
    henge_messenger_destroy(other);
}

/* Pings keep a connection open while a request is unanswered. */
static void check_idle_connection(void) {
    const struct henge_message hold = message_of(HOLD, 1);
    struct timespec now;
    uint64_t id, next_ns;
    check(henge_request(messenger, &hold, &id) == HENGE_OK &&
              henge_cancel(messenger, id) == HENGE_OK,
          "cancellation");
    clock_gettime(CLOCK_MONOTONIC, &now);
    for (uint64_t second = 1; second <= IDLE_S; second++, usleep(2000)) {
        const uint64_t now_ns = ((uint64_t)now.tv_sec + second) * UINT64_C(1000000000);
        check(henge_messenger_poll(messenger, now_ns, &next_ns) == HENGE_OK, "poll");
    }
    const struct henge_message_event event = ask(messenger, message_of(RELEASE, 1));
    check(event.status == HENGE_OK && *(const uint8_t *)event.payload == 1,
          "an idle connection between versions stays open");
}

/* The server gives up its keys before it reads the request, and returns it to their new owner. */
static void check_redirect(void) {
    const struct henge_view *view;
    struct henge_message message = message_of(GIVE_UP_KEYS, 1);
    const uint32_t server_slot = message.slot;
    await_owners(2);
    henge_reader_begin(reader, &view);
    while (henge_ring_owner_hash(henge_view_ring(view, HENGE_RING_CURRENT), message.hash) !=
           server_slot) {
        message.hash += UINT64_MAX / 1000;
    }
    henge_reader_end(reader);
    check(henge_send(messenger, &message) == HENGE_OK, "send");
    payload[0] = ECHO;
    message.target = HENGE_TO_OWNER;
    const struct henge_message_event event = ask(messenger, message);
    /* Stale: this member's own ring was still the old one when the request came back. */
    check((event.status == HENGE_OK || event.status == HENGE_STALE) && event.slot != server_slot,
          "a request is redirected");
}

int main(int argc, char **argv) {
    alarm(LIFETIME_S);
    if (argc > 1) {
        start("client", argv[1]);
        await_owners(2);
        check_requests();
        check_messages();
        check_refusal();
        check_targets();
        check_idle_connection();
        check_redirect();
        henge_messenger_destroy(messenger);
        henge_reader_destroy(reader);
        henge_close(node, 1000);
        return 0;
    }
    struct henge_message_event event;
    char text[HENGE_ADDRESS_TEXT_BYTES];
    start("server", "");
    const struct henge_address address = henge_node_address(node);
    printf("%s\n", henge_address_format(&address, text));
    fflush(stdout);
    for (;; henge_messenger_wait(messenger, 1000)) {
        while (henge_messenger_next(messenger, &event) == HENGE_OK) {
            if (event.type != HENGE_MESSAGE_WRITABLE) {
                serve(&event);
            }
        }
    }
}
