/* What `henge load` makes of the members' reports. */
#include "admin/common/json_tools.h"
#include "replication/admin/load/summary.h"
#include "replication/admin/load/timeline.h"
#include "replication/tools/henge/commands.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

/* A member that has executed `puts` in 10 seconds, each of which took put_ms. */
static json_t *member_add(json_t *members, int puts, int put_ms) {
    struct henge_durations histogram = {.sum_ns = (uint64_t)puts * (uint64_t)put_ms * 1000000};
    histogram.counts[put_ms <= 1 ? 3 : 8] = (uint64_t)puts;
    json_t *report = json_pack("{si s{so} s{so} si ss si si}", "window_ms", 10000, "executed",
                               "put", load_histogram_json(&histogram, 0), "submitted", "put",
                               load_histogram_json(&histogram, 0), "keys", 900, "key_count",
                               "counted", "capacity_bytes", 4096, "free_bytes", 1024);
    json_t *member =
        json_pack("{so ss si so}", "name", json_sprintf("n%zu", json_array_size(members)), "status",
                  "UP", "weight", 1, "report", report);
    cr_assert_eq(json_array_append_new(members, member), 0);
    return member;
}

static char *shown(json_t *members) {
    char *text = NULL;
    size_t bytes;
    FILE *out = open_memstream(&text, &bytes);
    json_t *summary = load_summary(members);
    load_summary_count_keys(summary, 3, 3);
    show_load(summary, out);
    cr_assert_eq(fclose(out), 0);
    json_decref(summary);
    json_decref(members);
    return text;
}

Test(load, outliers_among_a_thousand_members_come_first) {
    json_t *members = json_array();
    for (int i = 0; i < 1000; i++) {
        json_t *member = member_add(members, i == 800 ? 30000 : 10000, i == 700 ? 30 : 1);
        json_put_bool(json_object_get(member, "report"), "is_nearly_full", i == 900);
    }
    char *text = shown(members);
    cr_expect(strstr(text, "\nn700 is slow: writes take 30 ms (median 1.0 ms)\n"
                           "n800 is hot: 3000 operations/s (median 1000)\n"
                           "n900 is nearly full: 1.0 KiB of 4.0 KiB free\n"),
              "%s", text);
    cr_expect(strstr(text, "keys       300k\n") && strstr(text, "and 980 more"), "%s", text);
    free(text);
}

Test(load, a_heavier_or_restarted_member_is_not_hot_and_a_slow_cluster_has_no_slow_member) {
    json_t *members = json_array();
    member_add(members, 10000, 30);
    member_add(members, 10000, 40);
    json_put_u64(member_add(members, 40000, 50), "weight", 4);
    json_put_u64(json_object_get(member_add(members, 10000, 30), "report"), "window_ms", 2000);
    char *text = shown(members);
    cr_expect(!strstr(text, "slow") && !strstr(text, "hot"), "%s", text);
    free(text);
}

Test(load, the_keys_of_the_cluster_are_estimated_or_unknown_without_some_members) {
    static const char *const expected[] = {"counted", "estimated", "unknown"};
    for (int missing = 0; missing < 3; missing++) {
        json_t *members = json_array();
        for (int i = 0; i < 3; i++) {
            (void)json_object_del(member_add(members, 1, 1), i < missing ? "report" : "");
        }
        json_t *summary = load_summary(members);
        load_summary_count_keys(summary, 3 - missing, 3);
        cr_expect_str_eq(json_text(summary, "key_count", ""), expected[missing]);
        cr_expect_eq(json_number(summary, "keys", -1), missing < 2 ? 900 : -1);
        json_decref(summary);
        json_decref(members);
    }
}

Test(load, failures_are_not_throughput_and_a_percentile_beyond_the_last_bound_is_no_number) {
    struct henge_durations histogram = {.sum_ns = UINT64_C(200) * 19 * 1000000000};
    histogram.counts[HENGE_DURATION_BUCKETS - 1] = 200;
    json_t *members = json_array();
    json_t *report = json_object_get(member_add(members, 0, 0), "report");
    json_put(json_object_get(report, "submitted"), "put", load_histogram_json(&histogram, 200));
    json_put(json_object_get(report, "executed"), "put", load_histogram_json(&histogram, 170));
    char *text = shown(members);
    cr_expect(strstr(text, " 0 writes/s (0 B/s)\nfailures   0 reads/s, 20 writes/s\n"), "%s", text);
    cr_expect(strstr(text, "\nput            0        20  19.0 s  >10 s  >10 s\n"), "%s", text);
    cr_expect(strstr(text, "\nn0    UP          3         -      >10 s"), "%s", text);
    free(text);
}

Test(load, a_malformed_report_is_shown_without_harm) {
    json_t *members = json_array();
    member_add(members, 100, 1);
    json_put(member_add(members, 100, 1), "report",
             json_loads("{\"window_ms\":1,\"keys\":9223372036854775807,\"capacity_bytes\":\"x\","
                        "\"executed\":{\"put\":[-5,7,9223372036854775807,null],\"get\":7},"
                        "\"syncs\":1,\"sync_ns\":1e300,\"hot_keys\":[3,{\"operations_per_s\":1e300,"
                        "\"key\":\"\\u001b[2J\"}]}",
                        0, NULL));
    char *text = shown(members);
    cr_expect(strstr(text, "keys       unknown\n") && !strchr(text, '\033'), "%s", text);
    free(text);
}

Test(load, the_timeline_requests_each_point_once_and_adds_up_rates) {
    static struct load_timeline timeline;
    json_t *history = json_loads("[[5000,10,[0,50,550],[0]],[2500,10,[0,0,500],[0]]]", 0, NULL);
    load_timeline_advance(&timeline, 100002000, 2);
    cr_expect_eq(timeline.wanted, LOAD_POINTS);
    load_timeline_add(&timeline, history);
    load_timeline_add(&timeline, history);
    load_timeline_advance(&timeline, 100007000, 2);
    cr_expect_eq(timeline.wanted, 1);
    load_timeline_add(&timeline, history);
    json_t *document = load_timeline_json(&timeline);
    char *text = json_dumps(json_object_get(document, "samples"), JSON_COMPACT);
    cr_expect_str_eq(text, "[[99995,2,20,400,50,99,0,null,null,0],"
                           "[100000,2,20,200,50,99,0,null,null,20],"
                           "[100005,1,10,100,50,99,0,null,null,10]]");
    free(text);
    json_decref(document);
    json_decref(history);
}
