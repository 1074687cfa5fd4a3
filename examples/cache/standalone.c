/* standalone.c - the backend of a single server, which does not use henge. See backend.h. */
#include "backend.h"
#include "table.h"

#include <poll.h>
#include <stdlib.h>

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

/* FNV-1a, with its better half folded into the other. */
uint64_t backend_hash(const struct record *record) {
    uint64_t hash = 0xcbf29ce484222325;
    for (size_t i = 0; i < record->key_size; i++) {
        hash = (hash ^ (uint8_t)record->bytes[i]) * 0x100000001b3;
    }
    return hash ^ hash << 23 ^ hash >> 32;
}

void backend_submit(struct backend *backend, uint64_t hash, struct record *request,
                    struct command *command) {
    (void)backend;
    command_finish(command, table_execute(table, hash, request));
    free(request);
}

int backend_flush(struct backend *backend) {
    (void)backend;
    return 100;
}

void backend_poll(struct backend *backend) {
    (void)backend;
}

int backend_fd(const struct backend *backend) {
    (void)backend;
    return -1;
}

void backend_close(struct backend *backend) {
    (void)backend;
}
