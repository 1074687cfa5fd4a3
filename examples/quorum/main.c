/* main.c - starts and stops a member of the quorum store. README.md describes the store.
 * Build: cc *.c $(pkg-config --cflags --libs henge-admin lmdb libmicrohttpd) -pthread */
#include "http.h"
#include "mover.h"

#include <err.h>
#include <errno.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

enum { DEFAULT_LOOPS_MAX = 4, LOOPS_MAX = 64 };
enum { STOP_TIMEOUT_MS = 10000, REPAIR_INTERVAL_S = 60, REPAIR_INTERVAL_S_MAX = 86400 };
enum { EXIT_USAGE = 2 };

/* --- Settings --- */

enum henge_status read_settings(void *context, struct henge_config *config, char *reason,
                                size_t bytes) {
    const char *file = getenv("STORE_CONFIG");
    (void)context;
    henge_config_init(config, HENGE_PRESET_LAN);
    const bool is_valid =
        (file == NULL || henge_config_load(config, file, reason, bytes) == HENGE_OK) &&
        henge_config_load_environment(config, reason, bytes) == HENGE_OK &&
        henge_config_set(config, "ring.policy", "storage", reason, bytes) == HENGE_OK &&
        henge_config_set(config, "ring.await_data", "yes", reason, bytes) == HENGE_OK &&
        henge_config_set(config, "meta", HAS_COPIER "=yes", reason, bytes) == HENGE_OK;
    return is_valid ? HENGE_OK : HENGE_INVALID;
}

static void load_config(struct henge_config *config) {
    char reason[HENGE_REASON_BYTES];
    if (read_settings(NULL, config, reason, sizeof(reason)) != HENGE_OK) {
        errx(EXIT_USAGE, "%s", reason);
    }
    if (config->data_dir[0] == '\0') {
        errx(EXIT_USAGE, "set HENGE_DATA_DIR to a directory for this member's data");
    }
    if (mkdir(config->data_dir, 0700) != 0 && errno != EEXIST) {
        err(EXIT_FAILURE, "cannot create %s", config->data_dir);
    }
}

static unsigned number_setting(const char *name, unsigned default_value, long max) {
    const char *text = getenv(name);
    if (text == NULL) {
        return default_value;
    }
    char *end;
    const long value = strtol(text, &end, 10);
    if (*end != '\0' || value < 1 || value > max) {
        errx(EXIT_USAGE, "%s must be from 1 to %ld", name, max);
    }
    return (unsigned)value;
}

static unsigned default_loops(void) {
    const long cpus = sysconf(_SC_NPROCESSORS_ONLN);
    return cpus >= 1 && cpus < DEFAULT_LOOPS_MAX ? (unsigned)cpus : DEFAULT_LOOPS_MAX;
}

static const char *client_token(void) {
    const char *token = getenv("STORE_TOKEN");
    if (token != NULL && (token[0] == '\0' || strpbrk(token, " \t\r\n") != NULL)) {
        errx(EXIT_USAGE, "set STORE_TOKEN to one word, such as that of 'openssl rand -hex 32'");
    }
    return token;
}

static bool yes_no_setting(const char *name) {
    const char *text = getenv(name);
    if (text != NULL && strcmp(text, "yes") != 0 && strcmp(text, "no") != 0) {
        errx(EXIT_USAGE, "%s must be yes or no", name);
    }
    return text != NULL && strcmp(text, "yes") == 0;
}

static bool is_loopback(const struct henge_address *address) {
    return address->family == 4 ? address->bytes[0] == IN_LOOPBACKNET
                                : memcmp(address->bytes, &in6addr_loopback, 16) == 0;
}

/* Other machines must authenticate, unless the operator has opted out. In an insecure cluster they
 * can read and write as members anyway. */
static void check_exposure(const struct henge_address *address, const char *token,
                           const struct henge_config *config) {
    const bool is_insecure = yes_no_setting("STORE_INSECURE_CLIENTS") || config->insecure != 0;
    if (token == NULL && !is_insecure && !is_loopback(address)) {
        char name[HENGE_ADDRESS_TEXT_BYTES];
        errx(EXIT_USAGE,
             "other machines could read and delete all data through %s, because it is not on "
             "loopback and requires no credentials. Set STORE_TOKEN, or listen on 127.0.0.1. On a "
             "trusted network, you can set STORE_INSECURE_CLIENTS=yes instead",
             henge_address_format(address, name));
    }
}

/* Each loop has connections to every member, and to its clients. */
static void raise_descriptor_limit(void) {
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = files.rlim_max;
        setrlimit(RLIMIT_NOFILE, &files);
    }
}

/* --- Threads --- */

/* Requests to a member that has stalled pile up until they time out, although their operations have
 * succeeded without it. There must be capacity for those at a loop's full rate. */
enum { LOOP_REQUESTS_MAX = 256 * 1024 };
enum { EARLY_FLUSH_BYTES = 16 * 1024 }; /* small requests wait for the end of the iteration */

/* A messenger belongs to the thread that creates it. Only the loops serve requests, and henge
 * distributes the incoming connections among them. */
static void *work(void *argument) {
    struct worker *worker = argument;
    struct store *store = worker->store;
    const bool is_loop = worker->run == loop_run;
    const struct henge_messenger_options options = {.size_bytes = sizeof(options),
                                                    .name = worker->name,
                                                    .is_client = !is_loop,
                                                    .requests_max = is_loop ? LOOP_REQUESTS_MAX : 0,
                                                    .early_flush_bytes = EARLY_FLUSH_BYTES};
    if (henge_reader_create(store->node, worker->name, &worker->reader) != HENGE_OK ||
        henge_messenger_create(store->node, &options, &worker->messenger) != HENGE_OK) {
        errx(EXIT_FAILURE, "cannot start a thread: out of memory, descriptors or readers");
    }
    worker->disk = disk_reader_open(&store->disk);
    worker->run(worker);
    disk_reader_close(&worker->disk);
    henge_messenger_destroy(worker->messenger);
    henge_reader_destroy(worker->reader);
    free(worker->scratch.bytes);
    return NULL;
}

static void start_worker(struct worker *worker, struct store *store, const char *name,
                         void (*run)(struct worker *)) {
    *worker = (struct worker){.store = store, .name = name, .run = run};
    mailbox_open(&worker->mailbox);
    if (pthread_create(&worker->thread, NULL, work, worker) != 0) {
        errx(EXIT_FAILURE, "cannot start a thread");
    }
}

enum { WRITER, REPAIRER, FIRST_LOOP, WORKERS_MAX = FIRST_LOOP + LOOPS_MAX };

static void start_workers(struct store *store, struct worker workers[WORKERS_MAX]) {
    store->writer = &workers[WRITER].mailbox;
    start_worker(&workers[WRITER], store, "writer", writer_run);
    start_worker(&workers[REPAIRER], store, "repair", repair_run);
    for (unsigned i = 0; i < store->loops; i++) {
        start_worker(&workers[FIRST_LOOP + i], store, "loop", loop_run);
    }
}

/* The writer stops last, because the others wait for their changes. */
static void stop_workers(struct store *store, struct worker workers[WORKERS_MAX]) {
    const unsigned count = FIRST_LOOP + store->loops;
    store->is_stopping = true;
    for (unsigned i = REPAIRER; i < count; i++) {
        pthread_join(workers[i].thread, NULL);
    }
    store->is_closing = true;
    pthread_join(workers[WRITER].thread, NULL);
    for (unsigned i = 0; i < count; i++) {
        mailbox_close(&workers[i].mailbox);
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

/* henge compares the database with its own files, so it cannot judge one in a new directory. */
static void open_disk(struct store *store, const struct henge_config *config) {
    disk_open(&store->disk, config->data_dir, config->name);
    if (disk_is_foreign(&store->disk) && !store->is_restored) {
        errx(EXIT_FAILURE,
             "the database in %s belongs to another member than %s. Do not erase it. Put this "
             "member's own data back, or start under the other name. To merge its keys anyway, "
             "including deleted ones, start once with --restored",
             config->data_dir, config->name);
    }
}

void stop_member(struct store *store, enum ending ending) {
    store->ending = ending;
    store->is_stopping = true;
    kill(getpid(), SIGTERM); /* wakes the main thread */
}

/* Serves until a signal arrives, which the mover also sends when the member has to leave. */
static void serve(struct store *store, const sigset_t *signals) {
    struct worker workers[WORKERS_MAX];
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
    stop_workers(store, workers);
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
    struct store store = {.loops = number_setting("STORE_LOOPS", default_loops(), LOOPS_MAX),
                          .repair_interval_ms =
                              1000 * number_setting("STORE_REPAIR_INTERVAL_S", REPAIR_INTERVAL_S,
                                                    REPAIR_INTERVAL_S_MAX),
                          .token = client_token(),
                          .is_restored = is_restored};
    load_config(&config);
    check_exposure(&address, store.token, &config);
    raise_descriptor_limit();
    store.node = open_node(&config, &log);
    open_disk(&store, &config);
    struct henge_admin *admin = admin_open(&store, &config, &log);

    store.listener = http_listen(&address);
    serve(&store, &signals);
    close(store.listener);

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
        errx(
            EXIT_FAILURE,
            "the data_dir %s is refused. The message above says why, and what each choice costs. "
            "To start empty, move it aside; do not erase it, because it may have the only copy of "
            "some writes. To start as restored, pass --restored. That merges its keys into the store "
            "of its seeds, including deleted ones. After a name conflict, stop one of the two "
            "processes; if this is a copy of a backup, correct its seeds, and do not rename it",
            config.data_dir);
    }
    return EXIT_SUCCESS;
}
