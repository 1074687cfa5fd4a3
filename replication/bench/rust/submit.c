/* submit.c - `submit get|put IN_FLIGHT COUNT` prints the operations per second of one thread that
 * calls henge_replica_submit, on storage that does nothing. submit.rs does the same in Rust. */
#include <henge/server.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

static void require(bool is_ok, const char *problem) {
    if (!is_ok) {
        fprintf(stderr, "submit: %s\n", problem);
        _exit(1);
    }
}

static void finish(void *engine, struct henge_storage_call *call) {
    (void)engine;
    henge_storage_done(call, HENGE_OK);
}

static void get(void *engine, struct henge_storage_call *call, const struct henge_record *key) {
    (void)key;
    finish(engine, call);
}

static void scan(void *engine, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    (void)first, (void)last;
    finish(engine, call);
}

static void change(void *engine, struct henge_storage_call *call,
                   const struct henge_record *records, size_t count) {
    (void)records, (void)count;
    finish(engine, call);
}

static void save(void *engine, struct henge_storage_call *call,
                 const struct henge_storage_state *state) {
    (void)state;
    finish(engine, call);
}

static enum henge_status open_storage(void *context, const char *directory,
                                      struct henge_storage *storage_out) {
    (void)context, (void)directory;
    *storage_out = (struct henge_storage){.size_bytes = sizeof(*storage_out),
                                          .get = get,
                                          .scan = scan,
                                          .merge = change,
                                          .remove = change,
                                          .save = save,
                                          .sync = finish};
    return HENGE_OK;
}

static void done(void *window, const struct henge_result *result) {
    require(result->outcome == HENGE_DONE, "an operation has failed");
    sem_post(window);
}

static void run(struct henge_replica *replica, bool puts, unsigned in_flight, uint64_t count) {
    static const char value[100];
    sem_t window;
    sem_init(&window, 0, in_flight);
    for (uint64_t key = 0; key < count; key++) {
        const struct henge_operation operation = {.size_bytes = sizeof(operation),
                                                  .kind = puts ? HENGE_OP_PUT : HENGE_OP_GET,
                                                  .key = &key,
                                                  .key_bytes = sizeof(key),
                                                  .value = value,
                                                  .value_bytes = puts ? sizeof(value) : 0,
                                                  .done = done,
                                                  .context = &window};
        sem_wait(&window);
        require(henge_replica_submit(replica, &operation) == HENGE_OK, "cannot submit");
    }
    for (unsigned i = 0; i < in_flight; i++) {
        sem_wait(&window);
    }
    sem_destroy(&window);
}

static double now_s(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

int main(int argc, char **argv) {
    const struct henge_server_options options = {.size_bytes = sizeof(options),
                                                 .open = open_storage};
    struct henge_server *server = NULL;
    char reason[HENGE_REASON_BYTES];
    require(argc == 4, "usage: submit get|put IN_FLIGHT COUNT");
    const unsigned in_flight = (unsigned)strtoul(argv[2], NULL, 10);
    const uint64_t count = strtoull(argv[3], NULL, 10);
    require(in_flight > 0, "IN_FLIGHT must be positive");
    require(henge_server_open(&options, &server, reason, sizeof(reason)) == HENGE_OK, reason);
    run(henge_server_replica(server), true, 1, 1); /* waits for the topology */
    const double start_s = now_s();
    run(henge_server_replica(server), strcmp(argv[1], "put") == 0, in_flight, count);
    printf("%.0f\n", (double)count / (now_s() - start_s));
    henge_server_close(server);
    return 0;
}
