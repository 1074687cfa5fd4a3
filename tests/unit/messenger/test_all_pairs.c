/* Two members with 64 threads each, and one messenger per thread. All threads start together, and
 * each sends requests to every thread of the other member, which makes 8,192 connections. */
#include "henge/messenger.h"
#include "tests/support/nodes.h"
#include <criterion/criterion.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

enum {
    MEMBERS = 2,
    THREADS = 64,
    REQUESTS = 4,        /* per pair of threads */
    TIMEOUT_MS = 600000, /* ends a test that hangs */
    /* Both ends of each connection are in this process. */
    DESCRIPTORS = MEMBERS * THREADS * (2 * THREADS + 3) + 256
};

struct note {
    uint32_t from, to, sequence;
};

struct worker {
    pthread_t thread;
    struct henge_node *node;
    uint32_t index, peer_slot;
    uint32_t received[THREADS]; /* by sending thread */
    uint32_t answered, misdelivered;
    enum henge_status failure;
};

static struct worker workers[MEMBERS][THREADS];
static pthread_barrier_t created;
static atomic_uint in_flight = MEMBERS * THREADS * THREADS * REQUESTS;

static void check(struct worker *worker, enum henge_status status) {
    worker->failure = status != HENGE_OK ? status : worker->failure;
}

static void send_all(struct worker *worker, struct henge_messenger *messenger) {
    for (uint32_t i = 0; i < REQUESTS * THREADS; i++) {
        const struct note note = {worker->index, i % THREADS, i / THREADS};
        const struct henge_message message = {.size_bytes = sizeof(message),
                                              .target = HENGE_TO_MEMBER,
                                              .slot = worker->peer_slot,
                                              .has_service = true,
                                              .service = note.to,
                                              .payload = &note,
                                              .payload_bytes = sizeof(note),
                                              .timeout_ms = TIMEOUT_MS};
        const enum henge_status status = henge_request(messenger, &message, NULL);
        check(worker, status);
        in_flight -= status != HENGE_OK;
    }
}

static void handle(struct worker *worker, struct henge_messenger *messenger,
                   const struct henge_message_event *event) {
    struct note note = {0};
    if (event->payload_bytes == sizeof(note)) {
        memcpy(&note, event->payload, sizeof(note));
    }
    if (event->type == HENGE_REQUEST_RECEIVED) {
        worker->misdelivered +=
            note.to != worker->index || note.sequence != worker->received[note.from]++;
        check(worker, henge_reply(messenger, event->id, &note, sizeof(note)));
    } else if (event->type == HENGE_REQUEST_ENDED) {
        check(worker, event->status);
        worker->answered += event->status == HENGE_OK && note.from == worker->index;
        in_flight--;
    }
}

static void *work(void *argument) {
    struct worker *worker = argument;
    const struct henge_messenger_options options = {.size_bytes = sizeof(options),
                                                    .service = worker->index};
    struct henge_messenger *messenger;
    struct henge_message_event event;
    if (henge_messenger_create(worker->node, &options, &messenger) != HENGE_OK) {
        abort();
    }
    pthread_barrier_wait(&created);
    send_all(worker, messenger);
    while (in_flight > 0) {
        check(worker, henge_messenger_wait(messenger, 100));
        while (henge_messenger_next(messenger, &event) == HENGE_OK) {
            handle(worker, messenger, &event);
        }
    }
    henge_messenger_destroy(messenger);
    return NULL;
}

static uint32_t slot_of(struct henge_node *viewer, const char *name) {
    struct henge_reader *reader;
    const struct henge_view *view;
    struct henge_member member;
    cr_assert(nodes_wait_count(viewer, HENGE_ALIVE, MEMBERS));
    cr_assert_eq(henge_reader_create(viewer, "test", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    cr_assert_eq(henge_members_find(view, name, &member), HENGE_OK);
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return member.slot;
}

static void run(struct henge_node *const nodes[MEMBERS], const char *const names[MEMBERS]) {
    cr_assert_eq(pthread_barrier_init(&created, NULL, MEMBERS * THREADS), 0);
    for (uint32_t member = 0; member < MEMBERS; member++) {
        const uint32_t peer_slot = slot_of(nodes[member], names[1 - member]);
        for (uint32_t i = 0; i < THREADS; i++) {
            struct worker *worker = &workers[member][i];
            *worker = (struct worker){.node = nodes[member], .index = i, .peer_slot = peer_slot};
            cr_assert_eq(pthread_create(&worker->thread, NULL, work, worker), 0);
        }
    }
    for (uint32_t i = 0; i < MEMBERS * THREADS; i++) {
        const struct worker *worker = &workers[i / THREADS][i % THREADS];
        cr_assert_eq(pthread_join(worker->thread, NULL), 0);
        cr_expect(worker->answered == THREADS * REQUESTS && worker->failure == HENGE_OK,
                  "thread %u got %u replies: %s", i, worker->answered,
                  henge_status_text(worker->failure));
        cr_expect_eq(worker->misdelivered, 0);
    }
}

Test(messenger_all_pairs, of_64_threads_exchange_requests) {
    static const char *const names[MEMBERS] = {"left", "right"};
    struct henge_runtime *runtimes[MEMBERS];
    struct henge_node *nodes[MEMBERS] = {NULL};
    struct henge_config config;
    struct rlimit limit;
    cr_assert_eq(getrlimit(RLIMIT_NOFILE, &limit), 0);
    limit.rlim_cur = DESCRIPTORS;
    cr_assert_eq(setrlimit(RLIMIT_NOFILE, &limit), 0, "the test needs ulimit -Hn %d", DESCRIPTORS);

    /* The defaults, except that 128 busy threads may keep a probe waiting on a small machine. */
    henge_config_init(&config, HENGE_PRESET_LAN);
    cr_assert_eq(henge_config_set(&config, "name", names[0], NULL, 0), HENGE_OK);
    cr_assert_eq(henge_config_set(&config, "bind", "127.0.0.1:0", NULL, 0), HENGE_OK);
    cr_assert_eq(henge_config_set(&config, "suspicion.tolerance_ms", "60000", NULL, 0), HENGE_OK);
    config.has_key = 1;
    memset(config.key, 7, sizeof(config.key));
    for (uint32_t i = 0; i < MEMBERS; i++) {
        runtimes[i] = nodes_runtime(&config);
        nodes[i] = nodes_start(runtimes[i], &config, names[i], nodes[0]);
    }
    run(nodes, names);
    for (uint32_t i = 0; i < MEMBERS; i++) {
        henge_runtime_destroy(runtimes[i]);
    }
}
