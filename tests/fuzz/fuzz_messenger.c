/* The input as the records on a connection between two messengers; its first byte says which of
 * them receives it. Every record counts as authentic. The client has requests under way, and each
 * of them must end, once. */
#include "io/crypto/seal_session.h"
#include "tests/fuzz/fuzz.h"
#include "tests/support/hosts.h"

enum { CLIENT = 0, SERVER = 1, REQUESTS = 3, TIMEOUT_MS = 20 };

static struct henge_messenger *messengers[2];
static int open_requests, received;

void __wrap_seal_session_close(void);
void __wrap_seal_session_close(void) {
}

bool __wrap_seal_session_open(void);
bool __wrap_seal_session_open(void) {
    return true;
}

static void turn(bool answers) {
    struct henge_message_event event;
    for (int side = CLIENT; side <= SERVER; side++) {
        (void)henge_messenger_wait(messengers[side], 1);
        while (henge_messenger_next(messengers[side], &event) == HENGE_OK) {
            touch(event.payload, event.payload_bytes);
            open_requests -= event.type == HENGE_REQUEST_ENDED;
            received += event.type == HENGE_REQUEST_RECEIVED;
            if (event.type == HENGE_REQUEST_RECEIVED && answers) {
                (void)!henge_reply(messengers[side], event.id, "ok", 2);
            }
        }
    }
    ASSERT(open_requests >= 0);
}

static uint32_t cluster_begin(void) {
    const struct henge_view *view;
    struct henge_reader *reader;
    struct henge_member server;
    hosts_begin(1);
    ASSERT(host_start(CLIENT) == HENGE_OK && host_start(SERVER) == HENGE_OK);
    ASSERT(henge_reader_create(hosts[CLIENT].node, "fuzz", &reader) == HENGE_OK);
    ASSERT(host_join(CLIENT, SERVER, 1000) == HENGE_OK);
    hosts_run(5000);
    henge_reader_begin(reader, &view);
    ASSERT(henge_members_find(view, "h1", &server) == HENGE_OK);
    henge_reader_end(reader);
    return server.slot;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const struct henge_messenger_options options = {.size_bytes = sizeof(options),
                                                           .connections_max = 4,
                                                           .requests_max = 4,
                                                           .message_bytes_max = 1024};
    static struct henge_message message = {
        .size_bytes = sizeof(message), .target = HENGE_TO_MEMBER, .timeout_ms = TIMEOUT_MS};
    if (hosts[CLIENT].node == NULL) {
        message.slot = cluster_begin();
    }
    for (int side = CLIENT; side <= SERVER; side++) {
        ASSERT(henge_messenger_create(hosts[side].node, &options, &messengers[side]) == HENGE_OK);
    }
    for (received = 0; open_requests < REQUESTS; open_requests++) {
        ASSERT(henge_request(messengers[CLIENT], &message, NULL) == HENGE_OK);
    }
    while (received < REQUESTS) {
        turn(false);
        ASSERT(open_requests == REQUESTS);
    }
    if (size > 1) {
        const int side = data[0] % 2;
        ASSERT(host_write(side, hosts_last_stream + side, data + 1, size - 1) == (int)size - 1);
    }
    turn(true);
    turn(true);
    hosts_run(TIMEOUT_MS);
    turn(true);
    ASSERT(open_requests == 0);
    henge_messenger_destroy(messengers[CLIENT]);
    henge_messenger_destroy(messengers[SERVER]);
    return 0;
}
