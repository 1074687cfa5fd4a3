/* standalone.c - the backend of a single server, which does not use henge. See backend.h. */
#include "backend.h"
#include "table.h"

#include <poll.h>
#include <stdlib.h>
#include <xxhash.h>

void backend_start(void) {
}

void backend_run(void) {
    while (!is_stopping) {
        poll(NULL, 0, 100);
    }
}

void backend_stop(void) {
}

struct backend *backend_open(void) {
    return NULL;
}

uint64_t backend_hash(const struct record *record) {
    return XXH3_64bits(record->bytes, record->key_size);
}

void backend_submit(struct backend *backend, uint64_t hash, struct record *request,
                    struct command *command) {
    (void)backend;
    command_finish(command, table_execute(table, hash, request));
    free(request);
}

int backend_poll(struct backend *backend) {
    (void)backend;
    return 100;
}

int backend_fd(const struct backend *backend) {
    (void)backend;
    return -1;
}

void backend_close(struct backend *backend) {
    (void)backend;
}
