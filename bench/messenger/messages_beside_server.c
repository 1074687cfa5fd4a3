/* bench/messenger/messages_beside_server.c - the server of messages_beside.c: a member with two
 * messengers, each on a dedicated thread. */
#include "bench/messenger/messages_beside.h"
#include "base/clock.h"
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

static _Atomic bool is_asleep;

/* Sends what was answered, and takes nothing until it is woken. */
static void sleep_until_woken(struct henge_messenger *messenger) {
    const struct timespec nap = {.tv_nsec = 200 * NS_PER_MS}; /* the other one has this CPU, too */
    henge_messenger_wait(messenger, 0);
    while (atomic_load(&is_asleep)) {
        (void)nanosleep(&nap, NULL);
    }
}

/* An answer begins with the address of the messenger that has given it. */
static void answer_all(struct henge_messenger *messenger) {
    uint8_t answer[BESIDE_BYTES] = {0};
    struct henge_message_event event;
    enum order order;
    memcpy(answer, &messenger, sizeof(messenger));
    for (;;) {
        while (henge_messenger_next(messenger, &event) == HENGE_OK) {
            if (event.payload_bytes < sizeof(order)) {
                continue; /* a client has gone */
            }
            memcpy(&order, event.payload, sizeof(order));
            if (order != ANSWER) {
                atomic_store(&is_asleep, order == SLEEP);
            }
            if (event.type == HENGE_REQUEST_RECEIVED) {
                (void)!henge_reply(messenger, event.id, answer, sizeof(answer));
            }
            if (order == SLEEP) {
                sleep_until_woken(messenger);
            }
        }
        henge_messenger_wait(messenger, MEMBER_WAIT_MS);
    }
}

struct second {
    const struct member *server;
    int ready;
};

/* The server is ready when it has both messengers. */
static void *second_serve(void *argument) {
    const struct second *second = argument;
    struct henge_messenger *messenger;
    if (henge_messenger_create(second->server->node, NULL, &messenger) == HENGE_OK &&
        member_announce(second->server, second->ready)) {
        answer_all(messenger);
    }
    exit(1);
}

bool beside_open(struct member *member, const char *name, const char *seed) {
    const char *const settings[][2] = {{"name", name},
                                       {"insecure", "yes"},
                                       {"probe.period_ms", "10"},
                                       {"probe.timeout_min_ms", "10"},
                                       {"probe.timeout_max_ms", "10"},
                                       {seed != NULL ? "join" : NULL, seed},
                                       {NULL}};
    return member_open(member, settings);
}

void beside_serve(int ready) {
    struct member server = {0};
    struct second second = {.server = &server, .ready = ready};
    pthread_t thread;
    if (beside_open(&server, "server", NULL) &&
        pthread_create(&thread, NULL, second_serve, &second) == 0) {
        answer_all(server.messenger);
    }
}
