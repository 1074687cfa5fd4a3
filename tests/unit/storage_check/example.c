/* tests/unit/storage_check/example.c - tests the storage of examples/replica.c. */
int example_main(void);
#define main example_main
#include "../../../examples/replica.c"
#undef main
#include <henge/storage_check.h>

static enum henge_status open_example(void *context, const char *directory,
                                      struct henge_storage *storage_out) {
    *storage_out = storage_open(directory);
    return HENGE_OK;
}

/* This loses all unsynced writes, so it also serves as a crash. */
static void close_example(void *engine) {
    mdb_txn_abort(txn);
    mdb_env_close(env);
}

int main(void) {
    const struct henge_storage_check hooks = {.size_bytes = sizeof(hooks),
                                              .open = open_example,
                                              .close = close_example,
                                              .crash = close_example,
                                              .key_bytes_max = KEY_MAX,
                                              .value_bytes_max = VALUE_MAX};
    return henge_storage_check(&hooks) == 0 ? 0 : 1;
}
