/* bench/messenger/forwarding_member.c - a member process. It has a plaintext and an encrypted node,
 * and starts new threads and connections for each run. */
#include "base/clock.h"
#include "base/min_max.h"
#include "bench/messenger/forwarding.h"
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum {
    JOIN_TIMEOUT_MS = 30000,
    EVENTS_MAX = 64,
    TIMED_EVERY = 13 /* a prime, so that all positions in a batch are timed */
};

struct cluster {
    struct henge_node *node;
    uint32_t slots[MEMBERS];
};

static pthread_barrier_t threads_barrier; /* the workers and the main thread */
static int stop_descriptor;

void fail(const char *what) {
    fprintf(stderr, "henge bench forwarding: %s\n", what);
    _exit(1);
}

void worker_require(const struct worker *worker, bool holds, const char *what) {
    require(holds || worker->board->phase == PHASE_ENDING, what);
}

void worker_watch(const struct worker *worker, int descriptor, void *data) {
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = data};
    require(epoll_ctl(worker->epoll, EPOLL_CTL_ADD, descriptor, &event) == 0, "epoll_ctl failed");
}

void worker_replied(struct worker *worker, const struct payload *payload) {
    struct tally *tally = worker->tally;
    worker->in_flight--;
    if (payload->sent_ns != 0 && worker->board->phase == PHASE_MEASURING) {
        tally->latencies_ns[tally->timed++ % LATENCIES_MAX] =
            (uint32_t)min_of(clock_monotonic_ns() - payload->sent_ns, UINT32_MAX);
    }
}

/* Sends each key to the member and the thread that own it, and skips those of this member. */
static void send_requests(struct worker *worker, const struct channel_calls *calls,
                          struct henge_reader *reader) {
    const uint32_t in_flight = worker->board->in_flight, threads = worker->board->threads;
    const struct henge_view *view;
    struct payload payload = {0};
    henge_reader_begin(reader, &view);
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    while (worker->in_flight < in_flight) {
        const uint64_t key = worker->next_key++;
        const uint64_t hash = henge_ring_hash(&key, sizeof(key));
        const uint32_t slot = henge_ring_owner_hash(ring, hash);
        if (slot != worker->slots[worker->member]) {
            payload.sent_ns = ++worker->sent % TIMED_EVERY == 0 ? clock_monotonic_ns() : 0;
            calls->request(worker, slot, (uint32_t)hash % threads, &payload);
            worker->in_flight++;
        }
    }
    henge_reader_end(reader);
}

static void event_loop(struct worker *worker, const struct channel_calls *calls,
                       struct henge_reader *reader) {
    struct epoll_event events[EVENTS_MAX];
    void *ready[EVENTS_MAX];
    for (;;) {
        send_requests(worker, calls, reader);
        const int count = epoll_wait(worker->epoll, events, EVENTS_MAX, calls->flush(worker));
        if (worker->board->phase == PHASE_ENDING) {
            return;
        }
        for (int i = 0; i < count; i++) {
            ready[i] = events[i].data.ptr;
        }
        calls->receive(worker, ready, count > 0 ? count : 0);
        atomic_store_explicit(&worker->tally->completed, worker->sent - worker->in_flight,
                              memory_order_relaxed);
        atomic_store_explicit(&worker->tally->calls, calls_made(), memory_order_relaxed);
    }
}

static void *work(void *argument) {
    struct worker *worker = argument;
    const struct channel_calls *calls = worker->board->calls;
    struct henge_reader *reader;
    require(henge_reader_create(worker->node, "worker", &reader) == HENGE_OK,
            "cannot create a reader");
    worker->epoll = epoll_create1(0);
    worker_watch(worker, stop_descriptor, NULL);
    calls->open(worker);
    pthread_barrier_wait(&threads_barrier); /* this member listens */
    pthread_barrier_wait(&threads_barrier); /* all members do */
    event_loop(worker, calls, reader);
    calls->close(worker);
    close(worker->epoll);
    henge_reader_destroy(reader);
    return NULL;
}

static void run(struct board *board, uint32_t member, const struct cluster *cluster) {
    struct worker workers[THREADS_MAX] = {0};
    stop_descriptor = eventfd(0, 0);
    pthread_barrier_init(&threads_barrier, NULL, board->threads + 1);
    for (uint32_t i = 0; i < board->threads; i++) {
        workers[i] = (struct worker){.board = board,
                                     .tally = &board->tallies[member][i],
                                     .node = cluster->node,
                                     .member = member,
                                     .index = i,
                                     .slots = cluster->slots,
                                     .next_key = (uint64_t)(member * THREADS_MAX + i) << 40};
        require(pthread_create(&workers[i].thread, NULL, work, &workers[i]) == 0,
                "cannot start a thread");
    }
    pthread_barrier_wait(&threads_barrier);
    pthread_barrier_wait(&board->barrier);
    pthread_barrier_wait(&threads_barrier);

    pthread_barrier_wait(&board->barrier);
    require(eventfd_write(stop_descriptor, 1) == 0, "cannot stop the threads");
    for (uint32_t i = 0; i < board->threads; i++) {
        pthread_join(workers[i].thread, NULL);
    }
    close(stop_descriptor);
    pthread_barrier_destroy(&threads_barrier);
    pthread_barrier_wait(&board->barrier);
}

static struct henge_node *node_open(uint32_t member, enum carrier carrier, const char *seed) {
    static const char key[] = "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f";
    const char name[] = {(char)('a' + member), '\0'};
    const bool is_encrypted = carrier == CARRIER_ENCRYPTED;
    const char *const settings[][2] = {
        {"name", name},
        {"bind", "127.0.0.1:0"},
        {"join", seed},
        {"suspicion.tolerance_ms", "30000"},
        {is_encrypted ? "key" : "insecure", is_encrypted ? key : "yes"}};
    char reason[HENGE_REASON_BYTES] = "cannot start a node";
    struct henge_config config;
    struct henge_node *node = NULL;
    henge_config_init(&config, HENGE_PRESET_LAN);
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        require(henge_config_set(&config, settings[i][0], settings[i][1], reason, sizeof(reason)) ==
                    HENGE_OK,
                reason);
    }
    require(henge_open(&config, NULL, JOIN_TIMEOUT_MS, &node, reason, sizeof(reason)) == HENGE_OK,
            reason);
    return node;
}

/* Returns false until the ring has all members. */
static bool find_slots(struct henge_reader *reader, uint32_t slots_out[MEMBERS]) {
    const struct henge_view *view;
    struct henge_member found = {0};
    henge_reader_begin(reader, &view);
    bool has_all = henge_ring_members_count(henge_view_ring(view, HENGE_RING_CURRENT)) == MEMBERS;
    for (uint32_t member = 0; member < MEMBERS && has_all; member++) {
        const char name[] = {(char)('a' + member), '\0'};
        has_all = henge_members_find(view, name, &found) == HENGE_OK;
        require(found.slot < MEMBERS, "a member has an unexpected slot");
        slots_out[member] = found.slot;
    }
    henge_reader_end(reader);
    return has_all;
}

/* Member 0 is the seed. Passes the barrier once. */
static struct cluster cluster_join(struct board *board, uint32_t member, enum carrier carrier) {
    struct cluster cluster = {0};
    struct henge_reader *reader = NULL;
    if (member == 0) {
        cluster.node = node_open(member, carrier, "");
        const struct henge_address address = henge_node_address(cluster.node);
        (void)henge_address_format(&address, board->seeds[carrier]);
    }
    pthread_barrier_wait(&board->barrier);
    if (member != 0) {
        cluster.node = node_open(member, carrier, board->seeds[carrier]);
    }
    require(henge_reader_create(cluster.node, "main", &reader) == HENGE_OK,
            "cannot create a reader");
    while (!find_slots(reader, cluster.slots)) {
        usleep(1000);
    }
    henge_reader_destroy(reader);
    return cluster;
}

void member_run(struct board *board, uint32_t member) {
    const struct cluster plain = cluster_join(board, member, CARRIER_PLAIN);
    const struct cluster encrypted = cluster_join(board, member, CARRIER_ENCRYPTED);
    for (;;) {
        pthread_barrier_wait(&board->barrier);
        run(board, member, board->carrier == CARRIER_ENCRYPTED ? &encrypted : &plain);
    }
}
