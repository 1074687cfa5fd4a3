/* tests/stress/stress_lives.c - everything that a program can do to a node, at once.
 *
 *     stress_lives [ROUNDS [SEED]]
 *
 * Each round makes a node and ends it again: by henge_close, by destroying the node and the
 * runtime, the runtime alone, or after several threads have stopped it. Meanwhile, and for a while
 * after, other threads join, leave, change, subscribe, read and fork, without asking whether the
 * node still exists. Only readers are waited for, since a section of a destroyed node aborts the
 * program (tests/unit/runtime/test_misuse.c).
 *
 * Every call has to return within its timeout and the slack of a busy machine. A round that hangs
 * is ended by an alarm that names the calls. */
#include "base/clock.h"
#include "base/random.h"
#include "tests/support/nodes.h"
#include "tests/support/fake_resolver.h"
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    ROUNDS = 60,
    ROUND_LIMIT_S = 60,
    CHILD_LIMIT_S = 30,
    CALLS_AFTER_THE_END = 3,
    LONG_MS = 600000,
    STOPPERS = 3
};
/* A call may take so much longer than its timeout on a busy machine. */
#define SLACK_NS (10 * NS_PER_S)

struct life {
    struct henge_node *node;
    struct henge_runtime *runtime;
    bool is_polled;                      /* it has no threads */
    char seed[HENGE_ADDRESS_TEXT_BYTES]; /* of a node that stays */
    pthread_rwlock_t lock;               /* held for writing by the thread that ends the node */
    _Atomic bool is_locking;             /* that thread tries to get the lock */
    _Atomic bool has_ended;
};

struct worker {
    pthread_t thread;
    struct life *life;
    struct random random;
    void (*act)(struct worker *worker);
    _Atomic(const char *) call; /* under way */
    uint64_t calls, longest_ns; /* beyond the timeout */
    const char *longest;
};

static _Atomic uint64_t failures, children, joins;

static unsigned below(struct random *random, unsigned limit) {
    return (unsigned)random_below(random, limit);
}

static void fail(const char *what, const char *call) {
    printf("FAILED: %s: %s\n", call, what);
    atomic_fetch_add(&failures, 1);
}

/* Measures a call against its timeout. The caller checks the status. */
#define TIMED(worker, timeout_ms, call)                                                            \
    (worker_begin(worker, #call), worker_end(worker, timeout_ms, (call)))

static thread_local uint64_t begun_ns;

static void worker_begin(struct worker *worker, const char *call) {
    atomic_store(&worker->call, call);
    begun_ns = clock_monotonic_ns();
}

static enum henge_status worker_end(struct worker *worker, uint64_t timeout_ms,
                                    enum henge_status status) {
    const uint64_t took_ns = clock_monotonic_ns() - begun_ns;
    const uint64_t late_ns =
        took_ns > timeout_ms * NS_PER_MS ? took_ns - timeout_ms * NS_PER_MS : 0;
    const char *call = atomic_load(&worker->call);
    worker->calls++;
    if (late_ns > worker->longest_ns) {
        worker->longest_ns = late_ns;
        worker->longest = call;
    }
    if (late_ns > SLACK_NS) {
        fail("took too long", call);
    }
    atomic_store(&worker->call, NULL);
    return status;
}

static void join_or_leave(struct worker *worker) {
    struct henge_node *node = worker->life->node;
    const char *seeds[] = {worker->life->seed, "127.0.0.1:9", "nowhere.test:7946"};
    enum henge_status status;
    switch (below(&worker->random, 5)) {
    case 0:
        status = TIMED(worker, 500, henge_node_join(node, seeds, 3, 500));
        atomic_fetch_add(&joins, status == HENGE_OK);
        break;
    case 1: /* ended by other threads */
        status = TIMED(worker, 2000, henge_node_join(node, seeds + 1, 1, 2000));
        break;
    case 2:
        status = TIMED(worker, 200, henge_node_join(node, seeds + 2, 1, 200));
        break;
    case 3: /* the configured seeds, which change() changes */
        status = TIMED(worker, 100, henge_node_join(node, NULL, 0, 100));
        status = status == HENGE_INVALID ? HENGE_OK : status; /* there are none yet */
        break;
    default:
        status = TIMED(worker, 100, henge_node_leave(node, 100));
    }
    if (status != HENGE_OK && status != HENGE_TIMEOUT && status != HENGE_STOPPED) {
        fail(henge_status_text(status), "join or leave");
    }
}

/* Other seeds than those that a join is reading, and another pace of gossip. */
static enum henge_status reconfigure(struct worker *worker) {
    const char *const seeds[] = {"nowhere.test:7946", worker->life->seed};
    struct henge_config config = nodes_config("a", 1);
    config.seeds_count = 1 + below(&worker->random, 2);
    for (size_t i = 0; i < config.seeds_count; i++) {
        snprintf(config.seeds[i], sizeof(config.seeds[i]), "%s", seeds[(i + worker->calls) % 2]);
    }
    config.gossip_burst = 1 + below(&worker->random, 64);
    return henge_node_reconfigure(worker->life->node, &config, NULL, 0);
}

static void change(struct worker *worker) {
    struct henge_node *node = worker->life->node;
    const unsigned number = below(&worker->random, 5);
    const enum henge_status status =
        number == 0   ? TIMED(worker, 0, henge_node_set_metadata(node, "key", "value"))
        : number == 1 ? TIMED(worker, 0, henge_node_set_weight(node, 2))
        : number == 2 ? TIMED(worker, 0, henge_node_maintain(node))
        : number == 3 ? TIMED(worker, 0, reconfigure(worker))
                      : TIMED(worker, 0, henge_node_set_ring_state(node, HENGE_RING_ACTIVE));
    if (status != HENGE_OK && status != HENGE_STOPPED) {
        fail(henge_status_text(status), "change");
    }
}

static void subscribe(struct worker *worker) {
    struct henge_events *events;
    struct henge_event event;
    enum henge_status status =
        TIMED(worker, 0, henge_events_subscribe(worker->life->node, HENGE_EVENTS_ALL, 16, &events));
    if (status != HENGE_OK) {
        if (status != HENGE_STOPPED) {
            fail(henge_status_text(status), "subscribe");
        }
        return;
    }
    for (unsigned i = 0; i < 20; i++) {
        status = henge_events_next(events, &event);
        nodes_sleep_ms(status == HENGE_OK ? 0 : 1);
    }
    (void)TIMED(worker, 0, (henge_events_unsubscribe(events), HENGE_OK));
}

static void read_members(struct worker *worker) {
    struct life *life = worker->life;
    struct henge_reader *reader;
    const struct henge_view *view;
    struct henge_member member;
    pthread_rwlock_rdlock(&life->lock);
    const enum henge_status status =
        TIMED(worker, 0, henge_reader_create(life->node, "stress", &reader));
    if (status == HENGE_OK) {
        for (unsigned i = 0; i < 100; i++) {
            henge_reader_begin(reader, &view);
            if (henge_members_find(view, "a", &member) != HENGE_OK) {
                fail("does not find itself", "read");
            }
            henge_reader_end(reader);
        }
        henge_reader_destroy(reader);
    } else if (status != HENGE_STOPPED) {
        fail(henge_status_text(status), "henge_reader_create");
    }
    pthread_rwlock_unlock(&life->lock);
}

/* Nothing that the child does may disturb the parent's node. */
[[noreturn]] static void child_main(struct life *life, unsigned choice) {
    struct henge_reader *reader;
    const char *seeds[] = {"nowhere.test:7946"};
    alarm(CHILD_LIMIT_S);
    signal(SIGALRM, SIG_DFL);
    if (henge_node_join(life->node, seeds, 1, LONG_MS) != HENGE_STOPPED ||
        henge_node_leave(life->node, LONG_MS) != HENGE_STOPPED) {
        _exit(1);
    }
    if (choice > 0 && henge_reader_create(life->node, "child", &reader) == HENGE_OK) {
        henge_reader_destroy(reader);
    }
    if (choice > 1) {
        henge_close(life->node, LONG_MS);
    }
    _exit(0);
}

static void fork_child(struct worker *worker) {
    struct life *life = worker->life;
    const unsigned choice = below(&worker->random, 3);
    int status;
    pthread_rwlock_rdlock(&life->lock);
    const pid_t child = atomic_load(&life->has_ended) ? 0 : fork();
    if (child == 0 && !atomic_load(&life->has_ended)) {
        child_main(life, choice);
    }
    pthread_rwlock_unlock(&life->lock);
    if (child > 0) {
        atomic_fetch_add(&children, 1);
        if (waitpid(child, &status, 0) != child || status != 0) {
            printf("child %u: status %x\n", choice, (unsigned)status);
            fail("a child did not end well", "fork");
        }
    }
    nodes_sleep_ms(5);
}

static void (*const acts[])(struct worker *worker) = {join_or_leave, join_or_leave, change,
                                                      subscribe,     read_members,  fork_child};
enum { WORKERS = sizeof(acts) / sizeof(acts[0]) };
static struct worker workers[WORKERS];

static void *worker_main(void *context) {
    struct worker *worker = context;
    unsigned after = 0;
    while (after < CALLS_AFTER_THE_END) {
        if (atomic_load(&worker->life->is_locking)) {
            nodes_sleep_ms(1); /* else there would always be a reader of the lock */
            continue;
        }
        after += atomic_load(&worker->life->has_ended);
        worker->act(worker);
    }
    return NULL;
}

static void *stop(void *runtime) {
    henge_runtime_stop(runtime);
    return NULL;
}

static void stop_by_several(struct henge_runtime *runtime) {
    pthread_t threads[STOPPERS];
    for (int i = 0; i < STOPPERS; i++) {
        if (pthread_create(&threads[i], NULL, stop, runtime) != 0) {
            abort();
        }
    }
    for (int i = 0; i < STOPPERS; i++) {
        pthread_join(threads[i], NULL);
    }
}

/* Does the work of a runtime without threads, which belongs to this thread. */
static void work(const struct life *life) {
    uint64_t next_ns;
    if (life->is_polled &&
        henge_runtime_poll(life->runtime, clock_monotonic_ns(), &next_ns) == HENGE_INVALID) {
        fail("cannot be polled", "work");
    }
    nodes_sleep_ms(1);
}

static void life_end(struct life *life, unsigned way) {
    const uint64_t now_ns = clock_monotonic_ns();
    if (way == 1 && life->is_polled) {
        henge_runtime_stop(life->runtime);
    } else if (way == 1) {
        stop_by_several(life->runtime);
    }
    atomic_store(&life->is_locking, life->is_polled);
    while (life->is_polled && pthread_rwlock_trywrlock(&life->lock) != 0) {
        work(life); /* those who hold it may wait for this thread */
    }
    if (!life->is_polled) {
        pthread_rwlock_wrlock(&life->lock);
    }
    atomic_store(&life->has_ended, true);
    atomic_store(&life->is_locking, false);
    if (way <= 1) {
        henge_close(life->node, 300);
    } else if (way == 2) {
        henge_node_destroy(life->node);
        henge_runtime_destroy(life->runtime);
    } else {
        henge_runtime_destroy(life->runtime);
    }
    pthread_rwlock_unlock(&life->lock);
    if (clock_monotonic_ns() - now_ns > 300 * NS_PER_MS + SLACK_NS) {
        fail("took too long", "end");
    }
}

static void play(const struct henge_node *seed, struct random *random, unsigned round) {
    static const enum henge_transport transports[] = {HENGE_TRANSPORT_AUTO, HENGE_TRANSPORT_EPOLL,
                                                      HENGE_TRANSPORT_MEMORY};
    struct henge_config config = nodes_config("a", below(random, 4));
    struct life life = {.node = NULL, .is_polled = config.threads == 0};
    const struct henge_address address = henge_node_address(seed);
    config.transport = transports[round % 3];
    henge_address_format(&address, life.seed);
    pthread_rwlock_init(&life.lock, NULL);
    life.runtime = nodes_runtime(&config);
    life.node = nodes_start(life.runtime, &config, "a", NULL);
    for (unsigned i = 0; i < WORKERS; i++) {
        workers[i].life = &life;
        workers[i].act = acts[i];
        workers[i].random = random_of_seed(random_u64(random));
        if (pthread_create(&workers[i].thread, NULL, worker_main, &workers[i]) != 0) {
            abort();
        }
    }
    /* Without threads a call lasts as long as the resolver. */
    fake_resolver_hang(below(random, 2) == 0 && !life.is_polled);
    for (unsigned ms = below(random, 60); ms > 0; ms--) {
        work(&life);
    }
    life_end(&life, round / 3 % 4);
    for (unsigned i = 0; i < WORKERS; i++) {
        pthread_join(workers[i].thread, NULL);
    }
    pthread_rwlock_destroy(&life.lock);
}

static void say(const char *text) {
    (void)!write(STDOUT_FILENO, text, strlen(text));
}

static void on_alarm(int number) {
    (void)number;
    say("FAILED: a round hangs, in these calls:\n");
    for (unsigned i = 0; i < WORKERS; i++) {
        const char *call = atomic_load(&workers[i].call);
        say(call != NULL ? call : "(none)");
        say("\n");
    }
    _exit(1);
}

int main(int count, char **arguments) {
    const unsigned rounds = count > 1 ? (unsigned)strtoul(arguments[1], NULL, 10) : ROUNDS;
    const uint64_t seed = count > 2 ? strtoull(arguments[2], NULL, 10) : 1;
    struct random random = random_of_seed(seed);
    struct henge_config config = nodes_config("seed", 3);
    config.transport = HENGE_TRANSPORT_EPOLL;
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *node = nodes_start(runtime, &config, "seed", NULL);
    const uint64_t begin_ns = clock_monotonic_ns();
    uint64_t calls = 0;
    signal(SIGALRM, on_alarm);
    for (unsigned round = 0; round < rounds; round++) {
        alarm(ROUND_LIMIT_S);
        play(node, &random, round);
    }
    alarm(ROUND_LIMIT_S);
    fake_resolver_hang(false);
    henge_close(node, 0);
    const struct worker *latest = &workers[0];
    for (unsigned i = 0; i < WORKERS; i++) {
        calls += workers[i].calls;
        latest = workers[i].longest_ns > latest->longest_ns ? &workers[i] : latest;
    }
    if (joins == 0 || children == 0) {
        fail("never succeeded", "join or fork");
    }
    printf(
        "seed %llu: %u lives in %.1f s, %llu calls, %llu joins, %llu forks; latest %.0f ms after its "
        "timeout: %s; %llu failures\n",
        (unsigned long long)seed, rounds, (double)(clock_monotonic_ns() - begin_ns) / 1e9,
        (unsigned long long)calls, (unsigned long long)joins, (unsigned long long)children,
        (double)latest->longest_ns / 1e6, latest->longest, (unsigned long long)failures);
    return failures > 0 ? 1 : 0;
}
