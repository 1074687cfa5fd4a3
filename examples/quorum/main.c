/* main.c - starts and stops a member of the quorum store. README.md describes the store.
 * Build: cc *.c $(pkg-config --cflags --libs henge-admin lmdb) -pthread -o quorum-store */
#include "store.h"

#include <err.h>
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

enum { HTTP_THREADS = 8, REPLICA_THREADS = 4, THREADS = HTTP_THREADS + REPLICA_THREADS + 2 };
enum { STOP_TIMEOUT_MS = 10000, REPAIR_INTERVAL_S = 60, REPAIR_INTERVAL_S_MAX = 86400 };
enum { EXIT_USAGE = 2 };

/* --- Settings --- */

static void load_config(struct henge_config *config) {
    char reason[HENGE_REASON_BYTES];
    henge_config_init(config, HENGE_PRESET_LAN);
    if (henge_config_load_environment(config, reason, sizeof(reason)) != HENGE_OK ||
        henge_config_set(config, "ring.policy", "storage", reason, sizeof(reason)) != HENGE_OK ||
        henge_config_set(config, "ring.await_data", "yes", reason, sizeof(reason)) != HENGE_OK) {
        errx(EXIT_USAGE, "%s", reason);
    }
    if (config->data_dir[0] == '\0') {
        errx(EXIT_USAGE, "set HENGE_DATA_DIR to a directory for this member's data");
    }
    if (mkdir(config->data_dir, 0700) != 0 && errno != EEXIST) {
        err(EXIT_FAILURE, "cannot create %s", config->data_dir);
    }
}

static unsigned repair_interval_ms(void) {
    const char *text = getenv("STORE_REPAIR_INTERVAL_S");
    if (text == NULL) {
        return REPAIR_INTERVAL_S * 1000;
    }
    char *end;
    const long seconds = strtol(text, &end, 10);
    if (*end != '\0' || seconds < 1 || seconds > REPAIR_INTERVAL_S_MAX) {
        errx(EXIT_USAGE, "STORE_REPAIR_INTERVAL_S must be from 1 to %d", REPAIR_INTERVAL_S_MAX);
    }
    return (unsigned)seconds * 1000;
}

static const char *client_token(void) {
    const char *token = getenv("STORE_TOKEN");
    if (token != NULL && (token[0] == '\0' || strpbrk(token, " \t\r\n") != NULL)) {
        errx(EXIT_USAGE, "set STORE_TOKEN to one word, such as that of 'openssl rand -hex 32'");
    }
    return token;
}

/* --- Threads --- */

struct job {
    const char *name;
    void (*run)(struct worker *worker);
    unsigned threads;
};

static const struct job jobs[] = {
    {"replica", replica_run, REPLICA_THREADS},
    {"mover", mover_run, 1},
    {"repair", repair_run, 1},
    {"http", http_run, HTTP_THREADS},
};

/* A messenger belongs to the thread that creates it. */
static void *work(void *argument) {
    struct worker *worker = argument;
    const struct job *job = worker->job;
    const struct henge_messenger_options options = {
        .size_bytes = sizeof(options), .name = job->name, .is_client = job->run != replica_run};
    if (henge_reader_create(worker->store->node, job->name, &worker->reader) != HENGE_OK ||
        henge_messenger_create(worker->store->node, &options, &worker->messenger) != HENGE_OK) {
        errx(EXIT_FAILURE, "cannot start a thread: out of memory, descriptors or readers");
    }
    job->run(worker);
    henge_messenger_destroy(worker->messenger);
    henge_reader_destroy(worker->reader);
    free(worker->scratch.bytes);
    return NULL;
}

static void start_workers(struct store *store, struct worker workers[THREADS]) {
    struct worker *worker = workers;
    for (const struct job *job = jobs; worker < workers + THREADS; job++) {
        for (unsigned i = 0; i < job->threads; i++, worker++) {
            *worker = (struct worker){.store = store, .job = job};
            if (pthread_create(&worker->thread, NULL, work, worker) != 0) {
                errx(EXIT_FAILURE, "cannot start a thread");
            }
        }
    }
}

/* --- The member --- */

static struct henge_node *open_node(const struct henge_config *config,
                                    const struct henge_log *log) {
    const struct henge_runtime_options options = {.size_bytes = sizeof(options), .log = log};
    struct henge_node *node;
    char reason[HENGE_REASON_BYTES];
    /* The join continues in the background. */
    const enum henge_status status = henge_open(config, &options, 0, &node, reason, sizeof(reason));
    if (status != HENGE_OK && status != HENGE_TIMEOUT) {
        errx(EXIT_FAILURE, "%s", reason);
    }
    return node;
}

/* Serves until a signal arrives, which the mover also sends when the member has to leave. */
static void serve(struct store *store, const sigset_t *signals) {
    struct worker workers[THREADS];
    int received;
    store->transfers = mover_create_transfers(store);
    if (store->transfers == NULL) {
        store->ending = DISK_REFUSED;
        return;
    }
    start_workers(store, workers);
    sigwait(signals, &received);

    if (store->ending == RESTARTING &&
        henge_node_prepare_restart(store->node, STOP_TIMEOUT_MS) != HENGE_OK) {
        warnx("stopping, although requests may still arrive");
    }
    store->is_stopping = true;
    for (size_t i = 0; i < THREADS; i++) {
        pthread_join(workers[i].thread, NULL);
    }
}

int main(int argc, char **argv) {
    const bool is_restored = argc == 3 && strcmp(argv[1], "--restored") == 0;
    struct henge_address address;
    if (argc != 2 + is_restored || henge_address_parse(argv[argc - 1], &address) != HENGE_OK) {
        errx(EXIT_USAGE, "usage: quorum-store [--restored] IP:PORT, with settings in HENGE_*");
    }
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &signals, NULL);
    signal(SIGPIPE, SIG_IGN);

    const struct henge_log log = {
        .size_bytes = sizeof(log), .level = HENGE_LOG_INFO, .write = henge_log_to_stderr};
    struct henge_config config;
    struct store store = {.repair_interval_ms = repair_interval_ms(),
                          .token = client_token(),
                          .is_restored = is_restored};
    load_config(&config);
    store.node = open_node(&config, &log);
    disk_open(&store.disk, config.data_dir);
    struct henge_admin *admin = admin_open(&store, &config, &log);

    store.listener = http_listen(&address);
    serve(&store, &signals);

    admin_close(admin);
    if (store.transfers != NULL) {
        henge_transfers_destroy(store.transfers);
    }
    disk_close(&store.disk);
    /* A member that restarts does not leave, and so keeps its keys. */
    henge_close(store.node, store.ending == RESTARTING ? 0 : STOP_TIMEOUT_MS);

    /* Merging the disk could bring deleted keys back, and erasing it could lose the only copy of a
     * write. That choice is the operator's. */
    if (store.ending == DISK_REFUSED) {
        errx(EXIT_FAILURE,
             "the data_dir %s is refused, for the reason above. Start with an empty one, or with "
             "--restored to merge its keys, including deleted ones",
             config.data_dir);
    }
    return EXIT_SUCCESS;
}
