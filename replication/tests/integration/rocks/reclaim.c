/* On a full disk, replication/servers/rocks must reclaim garbage however small a part of the shard
 * it is, because henge stops writing until some space returns. */
#include "replication/servers/rocks/storage.h"
#include "replication/lib/replica/storage/call_handler.h"

#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { KEYS = 150, OVERWRITTEN = 2, VALUE_BYTES = 100000, POLLS = 12000, POLL_US = 10000 };

static struct henge_storage storage;
static sem_t done;

static void on_done(void *call, enum henge_status status) {
    (void)call;
    if (status != HENGE_OK) {
        abort();
    }
    sem_post(&done);
}

static void write_keys(uint32_t count, uint64_t version) {
    static const struct call_handler handler = {.done = on_done};
    static unsigned random_state;
    static char value[VALUE_BYTES];
    const struct call_handler *call = &handler;
    for (uint32_t key = 0; key < count; key++) {
        for (size_t i = 0; i < VALUE_BYTES; i++) {
            value[i] = (char)rand_r(&random_state);
        }
        const struct henge_record record = {.hash = key,
                                            .version = {.low = version},
                                            .key = &key,
                                            .key_bytes = sizeof(key),
                                            .value = value,
                                            .value_bytes = VALUE_BYTES};
        storage.merge(storage.context, (void *)&call, &record, 1);
        sem_wait(&done);
    }
    storage.sync(storage.context, (void *)&call);
    sem_wait(&done);
}

/* Reports a full disk until at least half of the garbage is gone. */
static bool reclaims(void) {
    for (int i = 0; i < POLLS; i++) {
        struct usage usage = {0};
        storage_measure(storage.context, 0, &usage);
        if (usage.stored_bytes < (uint64_t)(KEYS + 1) * VALUE_BYTES) {
            return true;
        }
        usleep(POLL_US);
    }
    printf("the garbage was not reclaimed\n");
    return false;
}

int main(void) {
    char directory[] = "/tmp/henge-rocks-XXXXXX", command[64];
    if (sem_init(&done, 0, 0) != 0 || mkdtemp(directory) == NULL ||
        !storage_open(directory, DEFAULT_SIZING, &storage)) {
        return 1;
    }
    write_keys(KEYS, 1);
    write_keys(OVERWRITTEN, 2);
    const bool is_ok = reclaims();
    storage_close(storage.context);
    snprintf(command, sizeof(command), "rm -r %s", directory);
    return system(command) != 0 || !is_ok; /* NOLINT(cert-env33-c) */
}
