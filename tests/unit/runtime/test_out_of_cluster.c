/* A node that is out of its cluster without its owner's doing says so, and how to come back; and a
 * join that nobody answers is no success, though the node has other members. */
#include "tests/support/nodes.h"
#include "tests/unit/runtime/observe.h"
#include <criterion/criterion.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

struct heard {
    _Atomic unsigned evictions, unanswered, conflicts;
};

static void hear(void *context, enum henge_log_level level, const char *line) {
    struct heard *heard = context;
    heard->evictions +=
        level == HENGE_LOG_ERROR &&
        strstr(line, "b: evicted by an operator on a: this node is no longer in the cluster; to "
                     "rejoin, run 'henge join HOST:PORT' or call henge_node_join; if it has no "
                     "control socket, restart it") != NULL;
    heard->conflicts +=
        level == HENGE_LOG_ERROR && strstr(line, "b: name conflict: another process at ") != NULL;
    heard->unanswered +=
        strstr(line,
               "b: join failed: 127.0.0.1:1 does not answer: check that it is running with "
               "the same key, label and kind of transport, and that UDP port 1 is open") != NULL;
}

static struct henge_runtime *begin(const struct henge_config *config, struct heard *heard) {
    struct henge_log log = {sizeof(log), heard, HENGE_LOG_INFO, hear};
    struct henge_runtime_options options = {.size_bytes = sizeof(options), .log = &log};
    struct henge_runtime *runtime;
    char reason[HENGE_REASON_BYTES];
    cr_assert_eq(henge_runtime_create(config, &options, &runtime, reason, sizeof(reason)), HENGE_OK,
                 "%s", reason);
    cr_assert_eq(henge_runtime_start(runtime), HENGE_OK);
    return runtime;
}

static void join(struct henge_node *node, const struct henge_node *seed) {
    char text[HENGE_ADDRESS_TEXT_BYTES];
    const struct henge_address address = henge_node_address(seed);
    const char *seeds[] = {henge_address_format(&address, text)};
    cr_assert_eq(henge_node_join(node, seeds, 1, NODES_WAIT_MS), HENGE_OK);
}

Test(out_of_cluster, an_evicted_node_logs_it_once_and_may_join_again, .timeout = 120) {
    const struct henge_config config = nodes_config("a", 3);
    struct heard heard = {0};
    struct henge_runtime *runtime = begin(&config, &heard);
    struct henge_node *a = nodes_start(runtime, &config, "a", NULL);
    struct henge_node *b = nodes_start(runtime, &config, "b", a);
    cr_assert_eq(stats_of(b).is_joined, 1);
    cr_assert_eq(henge_node_evict(a, "b"), HENGE_OK);
    AWAIT(atomic_load(&heard.evictions) != 0);
    cr_expect_eq(stats_of(b).is_evicted, 1);
    cr_expect_eq(stats_of(b).is_joined, 0);
    join(b, a);
    cr_expect_eq(stats_of(b).is_evicted, 0);
    cr_expect_eq(stats_of(b).is_joined, 1);
    cr_expect_eq(atomic_load(&heard.evictions), 1);
    henge_runtime_stop(runtime);
    henge_runtime_destroy(runtime);
}

Test(out_of_cluster, a_join_that_nobody_answers_fails_on_a_joined_node_too, .timeout = 120) {
    const struct henge_config config = nodes_config("a", 3);
    struct heard heard = {0};
    struct henge_runtime *runtime = begin(&config, &heard);
    struct henge_node *a = nodes_start(runtime, &config, "a", NULL);
    struct henge_node *b = nodes_start(runtime, &config, "b", a);
    const char *nobody[] = {"127.0.0.1:1", "127.0.0.1:2"};
    char report[512], first_line[24];
    cr_expect_eq(henge_node_join(b, nobody, 2, 1000), HENGE_TIMEOUT);
    cr_expect_eq(henge_node_join_report(b, report, sizeof(report)), HENGE_OK);
    cr_expect_eq(strncmp(report, "127.0.0.1:1 does not answer: ", 29), 0, "%s", report);
    cr_expect_not_null(strstr(report, "\n127.0.0.1:2 does not answer: "), "%s", report);
    cr_expect_eq(henge_node_join_report(b, first_line, sizeof(first_line)), HENGE_OK);
    cr_expect_str_eq(first_line, "127.0.0.1:1 does not an", "cut where the room ends");
    cr_expect_eq(atomic_load(&heard.unanswered), 1);
    const char *nameless[] = {"no.such.host.invalid:1"};
    cr_expect_eq(henge_node_join(b, nameless, 1, 100), HENGE_TIMEOUT);
    cr_expect_eq(henge_node_join_report(b, report, sizeof(report)), HENGE_OK);
    cr_expect_str_eq(report, "", "not that of the join before");
    cr_expect_eq(stats_of(b).is_joined, 1, "it is where it was");
    join(b, a);
    henge_runtime_stop(runtime);
    henge_runtime_destroy(runtime);
}

/* Each process has a runtime here, and real sockets. */
Test(out_of_cluster, a_node_that_has_lost_its_name_logs_it_once, .timeout = 120) {
    struct henge_config config = nodes_config("a", 1);
    config.transport = HENGE_TRANSPORT_EPOLL;
    struct heard heard = {0};
    struct henge_runtime *first = begin(&config, &heard), *second = begin(&config, &heard);
    struct henge_node *a = nodes_start(first, &config, "a", NULL);
    struct henge_node *twins[] = {nodes_start(first, &config, "b", a), NULL};
    char text[HENGE_ADDRESS_TEXT_BYTES];
    const struct henge_address address = henge_node_address(a);
    const char *seeds[] = {henge_address_format(&address, text)};
    snprintf(config.name, sizeof(config.name), "b");
    cr_assert_eq(henge_node_create(second, &config, &twins[1], NULL, 0), HENGE_OK);
    (void)!henge_node_join(twins[1], seeds, 1, NODES_WAIT_MS); /* it may win or lose */
    AWAIT(atomic_load(&heard.conflicts) != 0);
    const struct henge_stats one = stats_of(twins[0]), other = stats_of(twins[1]);
    cr_expect_eq(one.has_name_conflict + other.has_name_conflict, 1);
    cr_expect_eq(one.is_joined + other.is_joined, 1);
    cr_expect_eq(atomic_load(&heard.conflicts), 1);
    henge_runtime_stop(first);
    henge_runtime_stop(second);
    henge_runtime_destroy(first);
    henge_runtime_destroy(second);
}
