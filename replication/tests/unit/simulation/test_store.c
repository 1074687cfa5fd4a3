/* replication/tests/unit/simulation/test_store.c - the simulated topology store fails as it is told
 * to. */
#include "base/clock.h"
#include "replication/lib/simulation/store.h"
#include <criterion/criterion.h>
#include <string.h>

static struct simstore_fate next_fate;

static struct simstore_fate take_fate(void *context, uint32_t client,
                                      const struct henge_store_request *request) {
    const struct simstore_fate fate = next_fate;
    (void)context, (void)client, (void)request;
    next_fate = (struct simstore_fate){0};
    return fate;
}

static struct simstore store = {.fate = take_fate};
static struct henge_store_result result;

static void clear(void) {
    simstore_clear(&store);
}

TestSuite(store, .fini = clear);

/* Reads if there is no record. */
static struct henge_topology_store begin(uint32_t index, const char *revision, const char *record) {
    const struct henge_topology_store client = simstore_connect(&store, index);
    client.begin(client.context, &(struct henge_store_request){
                                     .is_swap = record != NULL,
                                     .revision = revision,
                                     .record = record,
                                     .record_bytes = record != NULL ? strlen(record) + 1 : 0});
    return client;
}

static enum henge_status call(const char *revision, const char *record) {
    const struct henge_topology_store client = begin(0, revision, record);
    cr_assert(client.take_result(client.context, &result));
    return result.status;
}

static const char *stored(void) {
    return call("", NULL) == HENGE_OK ? result.record : "";
}

Test(store, is_a_compare_and_swap_register) {
    cr_assert_eq(call("", NULL), HENGE_NOT_FOUND);
    cr_assert_eq(call("", "a"), HENGE_OK);
    cr_assert_eq(call("", "b"), HENGE_STALE);
    cr_assert_str_eq(stored(), "a");
    cr_assert(call("1", NULL) == HENGE_OK && result.record == NULL);
    next_fate = simstore_rejection(HENGE_REFUSED);
    cr_assert_eq(call("1", "c"), HENGE_REFUSED);
    cr_assert_str_eq(stored(), "a");
    simstore_overwrite(&store, "d", 2);
    cr_assert(strcmp(stored(), "d") == 0 && strcmp(result.revision, "1") == 0);
}

Test(store, applies_a_swap_after_its_timeout) {
    next_fate = (struct simstore_fate){.error = HENGE_TIMEOUT, .effect_ns = NS_PER_S};
    cr_assert_eq(call("", "late"), HENGE_TIMEOUT);
    cr_assert_str_eq(stored(), "");
    simstore_set_time(&store, NS_PER_S);
    cr_assert_str_eq(stored(), "late");
}

Test(store, a_rollback_loses_the_requests_in_flight) {
    cr_assert(call("", "a") == HENGE_OK && call("1", "b") == HENGE_OK);
    next_fate = (struct simstore_fate){.effect_ns = NS_PER_S, .reply_ns = NS_PER_S};
    const struct henge_topology_store slow = begin(1, "1", "c");
    cr_assert_not(slow.take_result(slow.context, &result));
    simstore_roll_back(&store, 1);
    simstore_set_time(&store, NS_PER_S);
    cr_assert(slow.take_result(slow.context, &result) && result.status == HENGE_TIMEOUT);
    cr_assert_str_eq(stored(), "a");
}
