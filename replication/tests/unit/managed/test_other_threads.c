/* replication/tests/unit/managed/test_other_threads.c - henge_topology_call. */
#include "replication/tests/unit/managed/fleet.h"
#include <criterion/criterion.h>
#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

TestSuite(managed_other_threads, .timeout = 240);

struct caller {
    struct henge_topology *topology;
    void (*function)(void *context, struct henge_topology *topology);
    enum henge_status status, inner_status;
    atomic_bool has_returned;
    pthread_t ran_on;
    uint32_t runs;
    uint64_t change_id;
    struct henge_topology_event event;
};

static void request_hold(void *context, struct henge_topology *topology) {
    const struct henge_change hold = {.size_bytes = sizeof(hold), .kind = HENGE_CHANGE_HOLD};
    struct caller *caller = context;
    caller->runs++;
    caller->ran_on = pthread_self();
    caller->inner_status =
        henge_topology_change(topology, 0, &hold, 1, 0, &caller->change_id, NULL, 0);
}

static void take_event(void *context, struct henge_topology *topology) {
    struct caller *caller = context;
    caller->inner_status = henge_topology_next(topology, &caller->event);
}

static void *caller_main(void *argument) {
    struct caller *caller = argument;
    caller->status = henge_topology_call(caller->topology, caller->function, caller, 60000);
    caller->has_returned = true;
    return NULL;
}

static void call(struct fleet *fleet, struct caller *caller,
                 void (*function)(void *context, struct henge_topology *topology)) {
    pthread_t thread;
    caller->function = function;
    caller->has_returned = false;
    cr_assert_eq(pthread_create(&thread, NULL, caller_main, caller), 0);
    while (!caller->has_returned) {
        fleet_run(fleet, 10);
        usleep(1000);
    }
    pthread_join(thread, NULL);
    cr_assert_eq(caller->status, HENGE_OK);
}

Test(managed_other_threads, a_change_ends_for_the_thread_that_requested_it) {
    struct fleet *fleet = fleet_settled(3);
    struct caller caller = {.topology = fleet->members[0].topology};
    const uint64_t own_id = fleet->members[0].change_ended.id;
    call(fleet, &caller, request_hold);
    cr_expect(caller.inner_status == HENGE_OK && pthread_equal(caller.ran_on, pthread_self()));
    FLEET_AWAIT(fleet, fleet_status(fleet, 1).is_held);
    cr_expect_eq(fleet->members[0].change_ended.id, own_id);

    /* The uncollected result neither blocks the application's change nor is replaced by it. */
    cr_expect_eq(fleet_change(fleet, 0, HENGE_CHANGE_RELEASE, NULL, NULL), HENGE_OK);
    call(fleet, &caller, take_event);
    cr_assert_eq(caller.inner_status, HENGE_OK);
    cr_expect(caller.event.type == HENGE_TOPOLOGY_CHANGE_ENDED && caller.event.status == HENGE_OK);
    cr_expect_eq(caller.event.id, caller.change_id);
    call(fleet, &caller, take_event);
    cr_expect_eq(caller.inner_status, HENGE_EMPTY);
    fleet_destroy(fleet);
}

Test(managed_other_threads, a_call_that_has_timed_out_never_runs) {
    struct fleet *fleet = fleet_settled(3);
    struct caller caller = {.topology = fleet->members[0].topology};
    cr_expect_eq(henge_topology_call(caller.topology, request_hold, &caller, 10), HENGE_TIMEOUT);
    fleet_run(fleet, 2000);
    cr_expect_eq(caller.runs, 0);
    fleet_destroy(fleet);
}
