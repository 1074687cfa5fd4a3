/* The metric table, and the Prometheus text that is rendered from it. */
#include "tests/support/nodes.h"
#include <criterion/criterion.h>
#include <henge/conditions.h>
#include <stdio.h>
#include <string.h>

static const struct henge_metric *metric_named(const char *name) {
    const struct henge_metric *metric;
    for (size_t i = 0; (metric = henge_metric_at(i)) != NULL; i++) {
        if (metric->name != NULL && strcmp(metric->name, name) == 0) {
            break;
        }
    }
    cr_assert_not_null(metric, "%s is not in the table", name);
    return metric;
}

Test(metrics, values_come_from_their_fields_within_size_bytes) {
    struct henge_stats stats = {.size_bytes = sizeof(stats),
                                .members_alive = 3,
                                .members_suspect = 4,
                                .packets_challenged = UINT64_C(1) << 40};
    const struct henge_metric *challenged = metric_named("henge_packets_challenged_total");
    cr_expect_eq(henge_metric_value(metric_named("henge_members_alive"), &stats), 3u);
    cr_expect_eq(henge_metric_value(challenged, &stats), UINT64_C(1) << 40);
    stats.size_bytes = offsetof(struct henge_stats, packets_challenged);
    cr_expect_eq(henge_metric_value(challenged, &stats), 0u);
}

Test(metrics, every_row_is_rendered_with_one_header, .timeout = 60) {
    struct henge_config config = nodes_config("a", 1);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *node = nodes_start(runtime, &config, "a", NULL);
    static char text[32 * 1024];
    size_t bytes;
    cr_assert_eq(henge_stats_prometheus(node, text, sizeof(text), &bytes), HENGE_OK);
    const struct henge_metric *metric;
    for (size_t i = 0; (metric = henge_metric_at(i)) != NULL; i++) {
        if (metric->name == NULL) {
            cr_expect_not_null(metric->json_key, "row %zu is exported nowhere", i);
            continue;
        }
        char header[256];
        snprintf(header, sizeof(header), "# HELP %s %s\n", metric->name, metric->help);
        const char *found = strstr(text, header);
        if (strstr(metric->name, "henge_replica_") != NULL ||
            strstr(metric->name, "henge_transfers_") != NULL) {
            cr_expect_null(found, "a node without that service has %s", header);
            continue;
        }
        cr_assert_not_null(found, "missing: %s", header);
        cr_expect_null(strstr(found + 1, header), "repeated: %s", header);
    }
    cr_expect(strstr(
        text, "\nhenge_condition{node=\"a\",name=\"no_majority\",severity=\"critical\"} 0\n"));
    henge_runtime_destroy(runtime);
}

Test(metrics, the_topology_never_displaces_the_conditions, .timeout = 60) {
    struct henge_config config = nodes_config("a", 1);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *node = nodes_start(runtime, &config, "a", NULL);
    static char text[36 * 1024];
    size_t bytes, with_topology = 0;
    for (size_t size = (size_t)16 * 1024; size <= sizeof(text); size += 64) {
        cr_assert_eq(henge_stats_prometheus(node, text, size, &bytes), HENGE_OK);
        if (strstr(text, "# HELP henge_topology_epoch") != NULL) {
            with_topology++;
            cr_assert_not_null(strstr(text, "# HELP henge_condition "), "in %zu bytes", size);
        }
    }
    cr_assert_gt(with_topology, 0);
    henge_runtime_destroy(runtime);
}

static struct henge_stats stats_of(const struct henge_node *node) {
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    cr_assert_eq(henge_stats_get(node, &stats), HENGE_OK);
    return stats;
}

/* Large metadata makes the member list too long for a datagram, so joiners fetch it in streams. */
Test(metrics, every_byte_received_was_counted_as_sent, .timeout = 120) {
    enum { NODES = 12, POLL_MS = 10 };
    struct henge_config config = nodes_config("a", 1);
    struct henge_node *nodes[NODES];
    char text[256];
    snprintf(text, sizeof(text), "padding=%0200d", 0);
    cr_assert_eq(henge_config_set(&config, "meta", text, NULL, 0), HENGE_OK);
    config.nodes_max = NODES;
    struct henge_runtime *runtime = nodes_runtime(&config);
    for (int i = 0; i < NODES; i++) {
        snprintf(text, sizeof(text), "n%d", i);
        nodes[i] = nodes_start(runtime, &config, text, i > 0 ? nodes[0] : NULL);
    }
    cr_assert_gt(stats_of(nodes[0]).streams_accepted, 0u);
    int64_t uncounted = 1;
    for (int ms = 0; uncounted > 0 && ms < NODES_WAIT_MS; ms += POLL_MS) {
        nodes_sleep_ms(POLL_MS);
        uncounted = 0;
        for (int i = 0; i < NODES; i++) {
            const struct henge_stats stats = stats_of(nodes[i]);
            uncounted += (int64_t)stats.bytes_received - (int64_t)stats.bytes_sent;
        }
    }
    cr_expect_leq(uncounted, 0);
    henge_runtime_destroy(runtime);
}

static size_t count_samples(const char *text, const char *condition) {
    char label[128];
    snprintf(label, sizeof(label), ",name=\"%s\",", condition);
    size_t count = 0;
    for (; (text = strstr(text, label)) != NULL; text++) {
        count++;
    }
    return count;
}

Test(metrics, a_small_buffer_omits_inactive_conditions_first, .timeout = 60) {
    struct henge_config config = nodes_config("a", 1);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *node = nodes_start(runtime, &config, "a", NULL);
    static char text[64 * 1024];
    size_t bytes, count = 0;
    cr_assert_eq(henge_stats_prometheus(node, text, sizeof(text), &bytes), HENGE_OK);
    struct henge_condition_state condition = {.size_bytes = sizeof(condition)};
    for (; henge_condition_catalog_at(count, &condition) == HENGE_OK; count++) {
        cr_expect_eq(count_samples(text, condition.name), 1u, "%s", condition.name);
    }

    /* An application's conditions come last in the catalog, but an active one is listed first. */
    cr_assert_eq(henge_condition_define(node, "app.full", HENGE_SEVERITY_WARNING, false), HENGE_OK);
    cr_assert_eq(henge_condition_raise(node, "app.full", "cause", "remedy"), HENGE_OK);
    const size_t tight = (size_t)(strstr(text, "\nhenge_condition{") - text) + 1024;
    cr_assert_eq(henge_stats_prometheus(node, text, tight, &bytes), HENGE_OK);
    cr_expect_eq(strlen(text), bytes);
    cr_expect_str_eq(text + bytes - 4, "} 0\n");
    cr_expect(strstr(text, "\nhenge_topology_epoch{"));
    cr_expect(strstr(text, ",name=\"app.full\",severity=\"warning\"} 1\n"));
    cr_expect_eq(count_samples(text, condition.name), 0u, "%s", condition.name);
    henge_runtime_destroy(runtime);
}
