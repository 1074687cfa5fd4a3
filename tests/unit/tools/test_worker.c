/* Requests that change the node, and joining in the background, both in the worker's thread. */
#include "tests/unit/tools/fake_library.h"
#include "admin/common/clock.h"
#include "admin/support/log.h"
#include "admin/common/json_tools.h"
#include "admin/requests/node_changes.h"
#include "admin/support/worker.h"

#include <criterion/criterion.h>
#include <poll.h>
#include <string.h>

enum { DEADLINE_MS = 30000 };

/* On loopback, so that the worker resolves no name. */
static const struct henge_config with_seed = {
    .bind = "127.0.0.1:1", .seeds = {"127.0.0.1:2"}, .seeds_count = 1};

static void setup(void) {
    admin_log_init(HENGE_LOG_ERROR, false);
}
TestSuite(worker, .init = setup);

static json_t *request_of(const char *json) {
    json_error_t error;
    json_t *request = json_loads(json, 0, &error);
    cr_assert_not_null(request, "%s", error.text);
    return request;
}

static bool submit(struct worker *worker, uint64_t client, const json_t *request) {
    static const struct {
        const char *verb;
        worker_function *run;
    } changes[] = {{"join", change_join},         {"leave", change_leave},
                   {"set-meta", change_set_meta}, {"set-weight", change_set_weight},
                   {"evict", change_evict},       {"drain", change_drain},
                   {"activate", change_activate}};
    for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
        if (strcmp(changes[i].verb, json_text(request, "verb", "")) == 0) {
            return worker_submit(worker, client, changes[i].run, request);
        }
    }
    cr_assert_fail("no such verb");
    return false;
}

/* Waits for the next reply. */
static json_t *reply_wait(struct worker *worker, uint64_t *client_out) {
    uint64_t deadline_ms = clock_ms() + DEADLINE_MS;
    json_t *reply = NULL;
    while (!worker_next(worker, client_out, &reply)) {
        struct pollfd fd = {.fd = worker_fd(worker), .events = POLLIN};
        cr_assert_lt(clock_ms(), deadline_ms, "no reply");
        (void)poll(&fd, 1, 1000);
    }
    return reply;
}

static json_t *call(struct worker *worker, const char *json) {
    uint64_t client = 0;
    json_t *request = request_of(json);
    cr_assert(submit(worker, 77, request));
    json_decref(request);
    json_t *reply = reply_wait(worker, &client);
    cr_expect_eq(client, 77);
    return reply;
}

static void expect_call(struct worker *worker, const char *json, const char *error) {
    json_t *reply = call(worker, json);
    cr_expect_eq(json_flag(reply, "ok"), error == NULL, "%s", json);
    if (error != NULL) {
        cr_expect_not_null(strstr(json_text(reply, "error", ""), error), "%s: %s", json,
                           json_text(reply, "error", "no error"));
    }
    json_decref(reply);
}

Test(worker, each_verb_calls_its_library_function) {
    struct worker *worker = worker_start(NULL, NULL, NULL);
    expect_call(worker, "{\"verb\":\"join\",\"addresses\":[\"a:1\",\"b:2\"]}", NULL);
    expect_call(worker, "{\"verb\":\"set-weight\",\"weight\":7}", NULL);
    expect_call(worker, "{\"verb\":\"set-meta\",\"pairs\":{\"a\":\"1\",\"b\":null}}", NULL);
    cr_expect_eq(fake.seeded_joins, 1);
    cr_expect_eq(fake.weight, 7);
    cr_expect_eq(fake.sets, 2);
    cr_expect_eq(fake.removed, 1);
    expect_call(worker, "{\"verb\":\"evict\",\"name\":\"n2\"}", NULL);
    cr_expect_eq(fake.evictions, 1);
    expect_call(worker, "{\"verb\":\"drain\"}", NULL);
    cr_expect_eq(fake.ring_state, HENGE_RING_DRAINING);
    expect_call(worker, "{\"verb\":\"activate\"}", NULL);
    cr_expect_eq(fake.ring_state, HENGE_RING_ACTIVE);
    cr_expect_not(worker_stop(worker));
}

Test(worker, a_change_outside_the_cluster_gets_a_hint) {
    struct worker *worker = worker_start(NULL, NULL, NULL);
    json_t *reply = call(worker, "{\"verb\":\"drain\"}");
    cr_expect_null(json_object_get(reply, "hint"));
    json_decref(reply);
    expect_call(worker, "{\"verb\":\"leave\"}", NULL);
    static const char *const requests[] = {"{\"verb\":\"drain\"}", "{\"verb\":\"activate\"}",
                                           "{\"verb\":\"set-weight\",\"weight\":2}",
                                           "{\"verb\":\"set-meta\",\"pairs\":{\"a\":\"1\"}}"};
    for (size_t i = 0; i < sizeof(requests) / sizeof(requests[0]); i++) {
        reply = call(worker, requests[i]);
        cr_expect(json_flag(reply, "ok"));
        cr_expect_not_null(strstr(json_text(reply, "hint", ""), "has left the cluster"));
        json_decref(reply);
    }
    (void)worker_stop(worker);
}

Test(worker, bad_arguments_are_refused_before_the_call) {
    struct worker *worker = worker_start(NULL, NULL, NULL);
    expect_call(worker, "{\"verb\":\"join\"}", "addresses");
    expect_call(worker, "{\"verb\":\"join\",\"addresses\":[1]}", "is not a \"HOST:PORT\" string");
    expect_call(worker, "{\"verb\":\"set-weight\",\"weight\":101}",
                "weight 101 is out of range: 0 to 100");
    expect_call(worker, "{\"verb\":\"set-weight\",\"weight\":\"1\"}", "missing");
    expect_call(worker, "{\"verb\":\"set-meta\",\"pairs\":{}}", "pairs");
    expect_call(worker, "{\"verb\":\"set-meta\",\"pairs\":{\"a\":1}}", "must be a string or null");
    cr_expect_eq(fake.seeded_joins + fake.sets + fake.weight, 0);
    (void)worker_stop(worker);
}

Test(worker, errors_of_the_library_are_explained) {
    struct worker *worker = worker_start(NULL, NULL, NULL);
    fake.join_status = HENGE_TIMEOUT;
    fake.set_status = HENGE_FULL;
    expect_call(worker, "{\"verb\":\"join\",\"addresses\":[\"a:1\"]}", "will keep retrying");
    json_t *reply = call(worker, "{\"verb\":\"join\",\"addresses\":[\"a:1\"]}");
    const json_t *detail = json_array_get(json_object_get(reply, "details"), 0);
    cr_expect_str_eq(json_string_value(detail), "a:1 does not answer: is it up?");
    json_decref(reply);
    expect_call(worker, "{\"verb\":\"set-meta\",\"pairs\":{\"a\":\"1\"}}",
                "set-meta a: the reason of the library");
    fake.join_status = HENGE_INVALID;
    expect_call(worker, "{\"verb\":\"join\",\"addresses\":[\"a:x\"]}", "must be HOST:PORT");
    fake.set_status = HENGE_NOT_FOUND;
    expect_call(worker, "{\"verb\":\"set-meta\",\"pairs\":{\"a\":null}}", NULL);
    expect_call(worker, "{\"verb\":\"evict\",\"name\":\"n2\"}", "no member is named \"n2\"");
    expect_call(worker, "{\"verb\":\"evict\",\"name\":\"n1\"}", "use 'henge leave'");
    fake.set_status = HENGE_INVALID;
    expect_call(worker, "{\"verb\":\"set-meta\",\"pairs\":{\"zone\":\"b\\n\"}}",
                "set-meta zone: the");
    fake.set_status = HENGE_CONFLICT;
    expect_call(worker, "{\"verb\":\"drain\"}", "restart it with a different --name");
    (void)worker_stop(worker);
}

Test(worker, the_worker_knows_whether_the_node_has_left) {
    struct worker *worker = worker_start(NULL, NULL, NULL);
    expect_call(worker, "{\"verb\":\"leave\"}", NULL);
    cr_expect(worker_stop(worker));
    worker = worker_start(NULL, NULL, NULL);
    expect_call(worker, "{\"verb\":\"leave\"}", NULL);
    expect_call(worker, "{\"verb\":\"join\",\"addresses\":[\"a:1\"]}", NULL);
    cr_expect_not(worker_stop(worker));
    worker = worker_start(NULL, NULL, NULL);
    expect_call(worker, "{\"verb\":\"leave\"}", NULL);
    fake.join_status = HENGE_TIMEOUT;
    expect_call(worker, "{\"verb\":\"join\",\"addresses\":[\"a:1\"]}", "will keep retrying");
    cr_expect_not(worker_stop(worker), "a join in the background may have succeeded");
}

Test(worker, a_waiting_join_does_not_delay_the_end) {
    uint64_t begin_ms = clock_ms();
    fake.join_status = HENGE_TIMEOUT;
    atomic_store(&fake.hold_ms, 200); /* each round of the join; it may take three seconds */
    struct worker *worker = worker_start(NULL, NULL, NULL);
    json_t *request =
        request_of("{\"verb\":\"join\",\"addresses\":[\"a:1\"],\"timeout_ms\":60000}");
    cr_assert(submit(worker, 1, request));
    json_decref(request);
    while (atomic_load(&fake.seeded_joins) == 0) {
        cr_assert_lt(clock_ms() - begin_ms, DEADLINE_MS);
        sleep_ms(5);
    }
    (void)worker_stop(worker);
    cr_expect_lt(clock_ms() - begin_ms, DEADLINE_MS, "although the join may take a minute");
}

static void joins_wait(unsigned count) {
    uint64_t deadline_ms = clock_ms() + DEADLINE_MS;
    while (fake.joins < count) {
        cr_assert_lt(clock_ms(), deadline_ms, "%u joins after all this time", fake.joins);
        sleep_ms(5);
    }
}

Test(worker, the_seeds_are_asked_until_one_answers) {
    fake.join_status = HENGE_TIMEOUT;
    struct worker *worker = worker_start(NULL, &with_seed, NULL);
    joins_wait(2);
    fake.join_status = HENGE_OK;
    unsigned before = fake.joins;
    joins_wait(before + 1);
    sleep_ms(1500); /* longer than the pause between tries */
    cr_expect_geq(fake.upkeeps, 1, "maintenance goes on meanwhile");
    cr_expect_leq(fake.joins, before + 2, "it went on after the answer");
    (void)worker_stop(worker);
}

Test(worker, requested_seeds_are_asked_in_turn_with_configured_ones) {
    fake.join_status = HENGE_TIMEOUT;
    struct worker *worker = worker_start(NULL, &with_seed, NULL);
    expect_call(worker, "{\"verb\":\"join\",\"addresses\":[\"a:1\"],\"timeout_ms\":1}",
                "will keep retrying");
    unsigned named = fake.seeded_joins;
    joins_wait(fake.joins + 2);
    cr_expect_gt(fake.seeded_joins, named);
    (void)worker_stop(worker);
}

Test(worker, after_a_leave_no_seed_is_asked) {
    fake.join_status = HENGE_TIMEOUT;
    struct worker *worker = worker_start(NULL, &with_seed, NULL);
    joins_wait(1);
    expect_call(worker, "{\"verb\":\"leave\"}", NULL);
    unsigned before = fake.joins;
    sleep_ms(1500);
    cr_expect_eq(fake.joins, before);
    (void)worker_stop(worker);
}

Test(worker, requests_beyond_the_limit_are_refused) {
    struct worker *worker = worker_start(NULL, NULL, NULL);
    json_t *request = request_of("{\"verb\":\"leave\"}");
    unsigned accepted = 0;
    fake.hold_ms = 3;
    for (uint64_t i = 0; i < WORKER_JOBS_MAX + 10u; i++) {
        accepted += submit(worker, i, request);
    }
    json_decref(request);
    cr_expect_eq(accepted, WORKER_JOBS_MAX, "replies that are not taken count, too");
    for (unsigned i = 0; i < accepted; i++) {
        uint64_t client = 0;
        json_decref(reply_wait(worker, &client));
        cr_expect_eq(client, i, "in the order of asking");
    }
    (void)worker_stop(worker);
}

Test(worker, stopping_drops_the_waiting_requests) {
    struct worker *worker = worker_start(NULL, NULL, NULL);
    json_t *request = request_of("{\"verb\":\"leave\"}");
    fake.hold_ms = 20;
    for (uint64_t i = 0; i < 20; i++) {
        (void)submit(worker, i, request);
    }
    json_decref(request);
    (void)worker_stop(worker);
    cr_expect_lt(fake.leaves, 20);
}
