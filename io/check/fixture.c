/* io/check/fixture.c - setup, teardown and failure handling for the test cases. */
#include "io/check/check.h"
#include <stdio.h>

void check_fail(void *context, const char *problem) {
    struct check *check = context;
    (void)snprintf(check->problem, sizeof(check->problem), "%s", problem);
    longjmp(check->failed, 1);
}

struct world *check_begin(struct check *check, const struct transport_settings *settings) {
    check->world = world_open(settings, check_fail, check);
    return check->world;
}

void check_end(struct check *check) {
    struct world *world = check->world;
    check->world = NULL;
    world_destroy(world);
}

void check_thread(struct check *check, void *(*run)(void *check)) {
    EXPECT(check, pthread_create(&check->threads[check->threads_count], NULL, run, check) == 0);
    check->threads_count++;
}

void check_join(struct check *check) {
    while (check->threads_count > 0) {
        (void)pthread_join(check->threads[--check->threads_count], NULL);
    }
}
