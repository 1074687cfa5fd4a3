/* workers.c - worker threads that look up keys while the cluster changes.
 * Build: cc workers.c -pthread $(pkg-config --cflags --libs henge)
 *
 * Joins a cluster without owning keys, and reports every second how many keys its threads have
 * routed, until it is interrupted. The settings come from the environment:
 *
 *     HENGE_JOIN=HOST:PORT HENGE_KEY_FILE=cluster.key HENGE_BIND=127.0.0.1:0 ./workers */
#include <henge/henge.h>
#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <time.h>

enum { WORKERS = 2, REPLICAS = 3, BATCH = 32, JOIN_TIMEOUT_MS = 30000, LEAVE_TIMEOUT_MS = 1000 };

enum outcome { FIRST_OWNER, OTHER_OWNER, NO_OWNER, OUTCOMES };

struct worker {
    _Alignas(64) pthread_t thread; /* workers share no cache line */
    struct henge_reader *reader;
    _Atomic uint64_t lookups[OUTCOMES]; /* since the last report */
    _Atomic bool is_stopping;
};

/* Finds the first of a key's owners that is up. A router would send its request there. */
static enum outcome outcome_of(const struct henge_owners *found) {
    for (uint32_t i = 0; i < found->owners_count; i++) {
        if ((found->owners[i].flags & HENGE_OWNER_UP) != 0) {
            return i == 0 ? FIRST_OWNER : OTHER_OWNER;
        }
    }
    return NO_OWNER;
}

/* Routes a batch of consecutive keys. This never waits for henge's threads. */
static void route_batch(struct worker *worker, uint64_t first_key) {
    uint64_t numbers[BATCH];
    struct henge_key keys[BATCH];
    for (uint64_t i = 0; i < BATCH; i++) {
        numbers[i] = first_key + i;
        keys[i] = (struct henge_key){&numbers[i], sizeof(numbers[i])};
    }

    const struct henge_view *view;
    struct henge_owners found[BATCH];
    henge_reader_begin(worker->reader, &view);
    const enum henge_status status =
        henge_view_locate_all_keys(view, keys, BATCH, REPLICAS, found, NULL);
    henge_reader_end(worker->reader);

    for (int i = 0; i < BATCH; i++) {
        const enum outcome outcome = status == HENGE_OK ? outcome_of(&found[i]) : NO_OWNER;
        atomic_fetch_add_explicit(&worker->lookups[outcome], 1, memory_order_relaxed);
    }
}

static void *work(void *argument) {
    struct worker *worker = argument;
    for (uint64_t key = 0; !atomic_load(&worker->is_stopping); key += BATCH) {
        route_batch(worker, key);
    }
    return NULL;
}

static bool worker_start(struct worker *worker, struct henge_node *node) {
    if (henge_reader_create(node, "worker", &worker->reader) != HENGE_OK) {
        return false;
    }
    if (pthread_create(&worker->thread, NULL, work, worker) != 0) {
        henge_reader_destroy(worker->reader);
        return false;
    }
    return true;
}

static void worker_stop(struct worker *worker) {
    atomic_store(&worker->is_stopping, true);
    pthread_join(worker->thread, NULL);
    henge_reader_destroy(worker->reader);
}

static void report_until_signal(struct worker workers[WORKERS], const sigset_t *signals) {
    const struct timespec interval = {.tv_sec = 1};
    printf("%4s %16s %16s %16s\n", "sec", "to first owner", "to next owner", "no owner up");
    for (int second = 1; sigtimedwait(signals, NULL, &interval) < 0; second++) {
        printf("%4d", second);
        for (int outcome = 0; outcome < OUTCOMES; outcome++) {
            uint64_t lookups = 0;
            for (int i = 0; i < WORKERS; i++) {
                lookups += atomic_exchange(&workers[i].lookups[outcome], 0);
            }
            printf(" %16" PRIu64, lookups);
        }
        printf("\n");
        fflush(stdout);
    }
}

static struct henge_node *join_cluster(void) {
    struct henge_config config;
    struct henge_node *node = NULL;
    char reason[HENGE_REASON_BYTES] = "";

    henge_config_init(&config, HENGE_PRESET_LAN);
    enum henge_status status = henge_config_load_environment(&config, reason, sizeof(reason));
    if (status == HENGE_OK) {
        config.weight = 0;
        status = henge_open(&config, NULL, JOIN_TIMEOUT_MS, &node, reason, sizeof(reason));
    }
    if (status == HENGE_OK) {
        return node;
    }
    fprintf(stderr, "workers: cannot join (%s): %s\n", henge_status_text(status), reason);
    if (node != NULL) { /* no seed has answered */
        henge_close(node, 0);
    }
    return NULL;
}

int main(void) {
    static struct worker workers[WORKERS];
    struct henge_node *node = join_cluster();
    if (node == NULL) {
        return 1;
    }

    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &signals, NULL);

    int started = 0;
    while (started < WORKERS && worker_start(&workers[started], node)) {
        started++;
    }
    if (started == WORKERS) {
        report_until_signal(workers, &signals);
    } else {
        fprintf(stderr, "workers: cannot start a worker thread\n");
    }
    for (int i = 0; i < started; i++) {
        worker_stop(&workers[i]);
    }
    henge_close(node, LEAVE_TIMEOUT_MS);
    return started == WORKERS ? 0 : 1;
}
