/* replication/tests/integration/kv/store_groups.c - runs the conformance rules for scan_group on
 * kv's storage.
 *
 * The rules choose their own hashes, whereas kv's files recompute them. So the store is in memory,
 * and the rules about anything else do not count. */
#include "replication/servers/kv/kv.h"

#include <henge/storage_check.h>
#include <stdio.h>
#include <string.h>

static struct store store;
static struct storage storage;
static unsigned passed;

/* The store only uses it to divide long writes. */
uint64_t now_ns(void) {
    return 1;
}

static enum henge_status open_store(void *context, const char *directory,
                                    struct henge_storage *storage_out) {
    (void)context, (void)directory;
    *storage_out = storage_open(&storage, &store);
    return HENGE_OK;
}

static void close_store(void *engine) {
    (void)engine;
    buffer_free(&storage.scratch);
}

static void poll_store(void *engine) {
    storage_poll(engine);
}

/* The next rule needs an empty store. */
static void report(void *context, const char *rule, const char *problem) {
    (void)context;
    if (strstr(rule, "scan_group") != NULL) {
        printf("%s: %s\n", rule, problem != NULL ? problem : "holds");
        passed += problem == NULL;
    }
    table_clear(store.tables);
    store.state = (struct store_state){0};
}

int main(void) {
    const struct henge_storage_check check = {.size_bytes = sizeof(check),
                                              .open = open_store,
                                              .close = close_store,
                                              .poll = poll_store,
                                              .report = report};
    (void)henge_storage_check(&check);
    return passed != 2;
}
