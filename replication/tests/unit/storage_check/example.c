/* replication/tests/unit/storage_check/example.c - tests the storage and the update function of
 * replication/examples/replica.c, which the build puts in front of this file with its `main`
 * renamed. */
#undef main
#include <henge/storage_check.h>

/* The example has one engine, and a simulation needs one for each member. */
static enum henge_status open_example(void *context, const char *directory,
                                      struct henge_storage *storage_out) {
    (void)context;
    struct engine *engine = malloc(sizeof(*engine));
    return engine != NULL ? engine_open(engine, directory, storage_out) : HENGE_NO_MEMORY;
}

/* This loses all uncommitted writes, so as a crash it shows that `sync` commits. */
static void close_example(void *engine) {
    engine_close(engine);
    free(engine);
}

int main(void) {
    const struct henge_storage_check hooks = {.size_bytes = sizeof(hooks),
                                              .open = open_example,
                                              .close = close_example,
                                              .crash = close_example,
                                              .key_bytes_max = KEY_MAX,
                                              .value_bytes_max = VALUE_MAX};
    const struct henge_simulation simulation = {
        .size_bytes = sizeof(simulation), .seed = 1, .duration_s = 20, .update = append};
    return henge_storage_check(&hooks) + henge_storage_simulate(&hooks, &simulation, NULL) != 0;
}
