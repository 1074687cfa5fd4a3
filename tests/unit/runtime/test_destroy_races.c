/* A node or a runtime is destroyed while other threads are in the middle of something. Each test
 * stops the other thread where it is by chance stopped once in a million times. */
#include "core/runtime/view_holders.h"
#include "core/runtime/registry.h"
#include "tests/support/hooked_allocator.h"
#include "tests/support/nodes.h"
#include <criterion/criterion.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdlib.h>
#include <string.h>

enum { CASE_LIMIT_S = 120, MOMENT_MS = 100 };

static struct henge_config config;

/* ---- a gossip thread that stands still: in the allocator ---- */

static _Atomic bool is_armed;
static sem_t stands, may_go;

static bool pause_if_armed(size_t bytes, enum henge_memory_tag tag) {
    (void)bytes, (void)tag;
    if (atomic_exchange(&is_armed, false)) {
        sem_post(&stands);
        sem_wait(&may_go);
    }
    return false;
}

static const struct henge_allocator allocator = HOOKED_ALLOCATOR(.should_fail = pause_if_armed);

static struct henge_runtime *stallable_runtime(void) {
    const struct henge_runtime_options options = {.size_bytes = sizeof(options),
                                                  .allocator = &allocator};
    struct henge_runtime *runtime;
    cr_assert_eq(sem_init(&stands, 0, 0), 0);
    cr_assert_eq(sem_init(&may_go, 0, 0), 0);
    cr_assert_eq(henge_runtime_create(&config, &options, &runtime, NULL, 0), HENGE_OK);
    cr_assert_eq(henge_runtime_start(runtime), HENGE_OK);
    return runtime;
}

static void setup(void) {
    config = nodes_config("a", 3);
}

TestSuite(destroy_races, .init = setup, .timeout = CASE_LIMIT_S);

static struct henge_reader *reader_of(struct henge_node *node) {
    struct henge_reader *reader;
    cr_assert_eq(henge_reader_create(node, "scan", &reader), HENGE_OK);
    return reader;
}

/* The first and the last instructions of a section count as well. */
Test(destroy_races, a_section_holds_its_node_while_it_begins_and_ends) {
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *node = nodes_start(runtime, &config, "a", NULL);
    struct henge_reader *reader = reader_of(node);
    henge_runtime_stop(runtime);
    cr_assert_not(node_is_held(node));
    epoch_begin(reader->epoch); /* henge_reader_begin has not got further, or henge_reader_end */
    cr_assert(node_is_held(node));
    epoch_end(reader->epoch);
    cr_assert_not(node_is_held(node));
    henge_reader_destroy(reader);
    henge_runtime_destroy(runtime);
}

struct destroyer {
    pthread_t thread;
    struct henge_runtime *runtime;
    _Atomic bool is_done;
};

static void *destroy(void *context) {
    struct destroyer *destroyer = context;
    henge_runtime_destroy(destroyer->runtime);
    atomic_store(&destroyer->is_done, true);
    return NULL;
}

/* Its last section has just ended, which is what the destruction was waiting for. */
Test(destroy_races, a_runtime_waits_for_a_reader_that_is_being_destroyed) {
    struct destroyer destroyer = {.runtime = nodes_runtime(&config)};
    struct henge_reader *reader = reader_of(nodes_start(destroyer.runtime, &config, "a", NULL));
    const struct henge_view *view;
    henge_reader_begin(reader, &view);
    cr_assert_eq(pthread_create(&destroyer.thread, NULL, destroy, &destroyer), 0);
    nodes_sleep_ms(MOMENT_MS);
    henge_reader_end(reader);
    cr_assert_eq(runtime_enter_by_reader(reader), destroyer.runtime); /* henge_reader_destroy */
    nodes_sleep_ms(MOMENT_MS);
    cr_expect_not(atomic_load(&destroyer.is_done), "the reader's memory has been freed");
    if (!atomic_load(&destroyer.is_done)) {
        runtime_exit(destroyer.runtime);
    }
    pthread_join(destroyer.thread, NULL);
}

struct creator {
    pthread_t thread;
    struct henge_node *node;
    struct henge_reader *reader;
    enum henge_status status;
};

static void *create(void *context) {
    struct creator *creator = context;
    creator->status = henge_reader_create(creator->node, "late", &creator->reader);
    return NULL;
}

/* It would read what the destruction frees. */
Test(destroy_races, a_reader_of_a_node_that_ends_is_refused) {
    struct henge_runtime *runtime = stallable_runtime();
    struct creator creator = {.node = nodes_start(runtime, &config, "a", NULL)};
    atomic_store(&is_armed, true);
    cr_assert_eq(pthread_create(&creator.thread, NULL, create, &creator), 0);
    sem_wait(&stands);
    cr_assert(node_end(creator.node)); /* henge_node_destroy */
    sem_post(&may_go);
    pthread_join(creator.thread, NULL);
    cr_expect_eq(creator.status, HENGE_STOPPED, "%s", henge_status_text(creator.status));
    node_exit(creator.node);
    henge_runtime_destroy(runtime);
}
