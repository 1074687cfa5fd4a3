/* The daemon's replies as text for people. */
#include "tools/henge/cli/show.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

static char *shown(void (*show)(const json_t *document, FILE *out), const char *json) {
    json_error_t error;
    char *text = NULL;
    size_t bytes = 0;
    json_t *document = json_loads(json, 0, &error);
    cr_assert_not_null(document, "%s", error.text);
    FILE *out = open_memstream(&text, &bytes);
    show(document, out);
    fclose(out);
    json_decref(document);
    return text;
}

Test(show, members) {
    char *text = shown(
        show_members,
        "{\"members\":[{\"name\":\"n1\",\"address\":\"127.0.0.1:1\",\"status\":\"ALIVE\","
        "\"ring_state\":\"active\",\"zone\":\"a\",\"role\":\"\",\"generation\":5,\"version\":0,"
        "\"rtt_us\":0,\"last_seen_ms\":null},"
        "{\"name\":\"n2\",\"address\":\"127.0.0.1:20\",\"status\":\"SUSPECT\","
        "\"ring_state\":\"active\",\"zone\":\"\",\"role\":\"db\",\"generation\":6,\"version\":2,"
        "\"rtt_us\":1250,\"last_seen_ms\":4500},"
        "{\"name\":\"n3\",\"address\":\"127.0.0.1:3\",\"status\":\"DEAD\","
        "\"ring_state\":\"active\",\"zone\":\"\",\"role\":\"\",\"generation\":6,\"version\":2,"
        "\"rtt_us\":800,\"last_seen_ms\":null}],\"view\":9,\"self\":\"n1\"}");
    cr_expect_str_eq(text,
                     "NAME  ADDRESS       STATUS   RING    ZONE  ROLE  INCARNATION     RTT   SEEN\n"
                     "n1    127.0.0.1:1   ALIVE    active  a     -     5.0               -   self\n"
                     "n2    127.0.0.1:20  SUSPECT  active  -     db    6.2          1.2 ms  4.5 s\n"
                     "n3    127.0.0.1:3   DEAD     active  -     -     6.2          800 us  never\n"
                     "1 alive, 1 suspect in view 9 of n1\n");
    free(text);
}

/* n1, n10 and n2 are alive. Seven members are gone; n7 is the latest and still in "members". */
static char *crowd(void) {
    static const char *const alive[] = {"n1", "n10", "n2"};
    static const char *const gone[] = {"n7", "g2", "g3", "g4", "g5", "g6", "g7"};
    json_t *members = json_array();
    json_t *former = json_array();
    for (size_t i = 0; i < 3; i++) {
        json_array_append_new(members, json_pack("{ss ss}", "name", alive[i], "status", "ALIVE"));
    }
    json_array_append_new(members, json_pack("{ss ss}", "name", "n7", "status", "DEAD"));
    for (size_t i = 0; i < 7; i++) {
        json_array_append_new(former,
                              json_pack("{ss ss ss ss ss ss}", "name", gone[i], "address",
                                        "127.0.0.1:9", "zone", "a", "status", "DEAD", "since",
                                        "2026-12-19T18:32:18.870Z", "reason", "no answer for 5 s"));
    }
    json_t *document =
        json_pack("{so so si ss}", "members", members, "former", former, "view", 9, "self", "n1");
    char *text = json_dumps(document, 0);
    json_decref(document);
    return text;
}

Test(show, members_are_sorted_and_former_members_are_below) {
    char *document = crowd();
    char *text = shown(show_members, document);
    const char *second = strstr(text, "\nn2 ");
    const char *tenth = strstr(text, "\nn10 ");
    cr_expect(second != NULL && tenth != NULL && second < tenth, "%s", text);
    cr_expect_not_null(strstr(text, "\n3 alive in view 9 of n1\n\nFORMER  ADDRESS"), "%s", text);
    cr_expect_not_null(
        strstr(text, "n7      127.0.0.1:9  DEAD    a     2026-12-19T18:32:18Z  no answer for 5 s"),
        "%s", text);
    cr_expect_null(strstr(text, "g6"), "%s", text);
    cr_expect_not_null(strstr(text, "2 more not shown; use 'henge members --all'\n"), "%s", text);
    free(text);
    text = shown(show_members_all, document);
    cr_expect_not_null(strstr(text, "\ng7 "), "%s", text);
    cr_expect_null(strstr(text, "more"), "%s", text);
    free(text);
    free(document);
}

Test(show, metadata_is_one_escaped_field_after_the_other_columns) {
    char *text =
        shown(show_members, "{\"members\":[{\"name\":\"n1\",\"status\":\"ALIVE\",\"metadata\":"
                            "{\"a\":\"x y,z\",\"b\":\"\\u001b[2J\\nn9\"}},"
                            "{\"name\":\"n2\",\"status\":\"ALIVE\",\"metadata\":{}}]}");
    cr_expect_not_null(strstr(text, "RTT   SEEN  METADATA\n"), "%s", text);
    cr_expect_not_null(strstr(text, "never  a=x\\x20y\\x2cz,b=\\x1b[2J\\x0an9\n"), "%s", text);
    cr_expect_not_null(strstr(text, "never  -\n"), "%s", text);
    free(text);
}

Test(show, a_lookup_with_and_without_owners) {
    char *text =
        shown(show_lookup,
              "{\"key\":\"k\",\"hash\":\"0f\",\"ring_version\":3,\"ring_fingerprint\":"
              "\"ab\",\"owners\":[{\"name\":\"n2\",\"address\":\"127.0.0.1:2\",\"zone\":"
              "\"b\",\"up\":true},{\"name\":\"n1\",\"address\":\"127.0.0.1:1\",\"zone\":"
              "\"\",\"up\":false,\"leaving\":true}],\"pending\":[{\"name\":\"n3\",\"address\":"
              "\"127.0.0.1:3\",\"zone\":\"c\",\"up\":true,\"replaces\":\"n1\"},"
              "{\"name\":\"n4\",\"address\":\"127.0.0.1:4\",\"replaces\":\"\"},"
              "{\"name\":\"n5\",\"address\":\"\",\"replaces\":\"\"}]}");
    cr_expect_str_eq(text, "key k  hash 0f  ring version 3  fingerprint ab\n"
                           "#  OWNER  ADDRESS      ZONE  UP\n"
                           "1  n2     127.0.0.1:2  b     up\n"
                           "2  n1     127.0.0.1:1  -     down, leaving\n"
                           "pending: n3 at 127.0.0.1:3, replaces n1\n"
                           "pending: n4 at 127.0.0.1:4, an additional owner\n"
                           "pending: n5 at an unknown address, an additional owner\n");
    free(text);
    text = shown(show_lookup, "{\"key\":\"k\",\"hash\":\"0f\",\"ring_version\":3,"
                              "\"ring_fingerprint\":\"ab\",\"owners\":[]}");
    cr_expect_not_null(strstr(text, "no owner"));
    free(text);
    text = shown(show_lookup, "{\"owners\":[{\"name\":\"n2\"}],\"ring_pending\":true}");
    cr_expect_not_null(strstr(text, "a ring update is pending"));
    free(text);
    text = shown(show_lookup, "{\"owners\":[{\"name\":\"n2\"}],\"ring_pending\":true,"
                              "\"hint\":\"n2 has left\"}");
    cr_expect_null(strstr(text, "a ring update is pending"));
    free(text);
}

Test(show, each_event_is_one_line) {
    char *text =
        shown(show_event, "{\"event\":\"member-left\",\"number\":4,\"time_ms\":1007,"
                          "\"name\":\"n2\",\"address\":\"127.0.0.1:2\",\"reason\":\"left\"}");
    cr_expect_not_null(
        strstr(text, "1970-01-01T00:00:01.007Z  member-left       n2  127.0.0.1:2\n"));
    free(text);
    text = shown(show_event, "{\"event\":\"member-failed\",\"time_ms\":7,\"name\":\"n2\","
                             "\"address\":\"127.0.0.1:2\",\"reason\":\"no answer for 5 s\"}");
    cr_expect_not_null(strstr(text, "member-failed     n2  no answer for 5 s\n"));
    free(text);
    text = shown(show_event, "{\"event\":\"resync\",\"number\":4,\"time_ms\":7,\"lost\":12}");
    cr_expect_not_null(strstr(text, "12 events were lost\n"));
    free(text);
    text = shown(show_event, "{\"event\":\"partitioned\",\"is_partitioned\":true}");
    cr_expect_not_null(strstr(text, "appears to be partitioned"));
    free(text);
    text = shown(show_event, "{\"event\":\"partitioned\",\"is_partitioned\":false}");
    cr_expect_not_null(strstr(text, "is no longer partitioned"));
    free(text);
    text = shown(show_event, "{\"event\":\"name-conflict\",\"name\":\"n1\",\"address\":"
                             "\"127.0.0.1:3\",\"generation\":9}");
    cr_expect_not_null(
        strstr(text, "another node named n1 is running at 127.0.0.1:3, generation 9\n"));
    free(text);
}

Test(show, missing_keys_do_not_crash) {
    char *text = shown(show_members, "{}");
    cr_expect_not_null(strstr(text, "0 alive"));
    free(text);
    free(shown(show_lookup, "{\"owners\":[1,{}]}"));
    free(shown(show_ring, "{\"members\":[null],\"ranges\":[{}]}"));
    free(shown(show_event, "{}"));
    free(shown(show_info, "{\"a\":null,\"b\":[1],\"c\":1.5}"));
}

Test(show, info_is_short_and_shows_what_is_wrong) {
    static const char document[] =
        "{\"name\":\"n1\",\"status\":\"ALIVE\",\"zone\":\"\",\"members_alive\":3,"
        "\"members_dead\":1,\"is_partitioned\":false,\"packets_forged\":0,\"packets_sent\":7,"
        "\"hint\":\"h\"}";
    char *text = shown(show_info, document);
    cr_expect_str_eq(text, "name                      n1\n"
                           "status                    ALIVE\n"
                           "members_alive             3\n"
                           "members_dead              1\n"
                           "Run 'henge info --all' for all counters.\n");
    free(text);
    text = shown(show_info_all, document);
    cr_expect_not_null(strstr(text, "packets_forged            0\npackets_sent              7\n"));
    cr_expect_null(strstr(text, "hint"));
    free(text);
}

Test(show, an_explained_lookup) {
    char *text = shown(
        show_lookup,
        "{\"key\":\"k\",\"hash\":\"0f\",\"ring_version\":3,\"ring_fingerprint\":\"ab\",\"owners\":[{"
        "\"name\":\"n2\",\"address\":\"127.0.0.1:2\",\"zone\":\"b\",\"up\":true}],\"explain\":{"
        "\"range\":4,\"ranges_count\":9,\"after\":\"0a\",\"until\":\"1f\",\"walk\":[{\"range\":4,"
        "\"until\":\"1f\",\"name\":\"n2\",\"zone\":\"b\",\"verdict\":\"owner 1\"}],\"is_cut\":true}}");
    cr_expect_str_eq(text, "key k  hash 0f  ring version 3  fingerprint ab\n"
                           "#  OWNER  ADDRESS      ZONE  UP\n"
                           "1  n2     127.0.0.1:2  b     up\n"
                           "range 4 of 9: hashes after 0a, up to 1f\n"
                           "RANGE  UNTIL  OWNER  ZONE  VERDICT\n"
                           "    4  1f     n2     b     owner 1\n"
                           "... (walk truncated)\n");
    free(text);
}

Test(show, a_plan) {
    char *text = shown(
        show_ring_plan,
        "{\"count\":2,\"moved\":0.25,\"lists_moved\":0.5,\"copies\":0.5,\"moves\":7,"
        "\"before\":{\"ring_fingerprint\":\"aa\",\"members_count\":1,\"points\":9,"
        "\"owners_per_key\":1,\"zones_per_key\":1,\"balance\":1,\"replica_balance\":1},"
        "\"after\":{\"ring_fingerprint\":\"bb\",\"members_count\":2,\"points\":18,"
        "\"owners_per_key\":2,\"zones_per_key\":1,\"balance\":1.5,\"replica_balance\":1.25},"
        "\"members\":[{\"name\":\"n1\",\"zone\":\"a\",\"weight_before\":1,\"weight_after\":1,"
        "\"share_before\":1,\"share_after\":0.75,\"replicas_before\":1,\"replicas_after\":0.5}]}");
    cr_expect_str_eq(
        text, "NAME  ZONE  WEIGHT  AFTER  SHARE %  AFTER  COPIES %  AFTER\n"
              "n1    a          1      1   100.00  75.00    100.00  50.00\n"
              "before: fingerprint aa  1 members  balance 1.000, replicas 1.000  owners per key "
              "1, zones per key 1\n"
              "after: fingerprint bb  2 members  balance 1.500, replicas 1.250  owners per key "
              "2, zones per key 1: TOO FEW ZONES\n"
              "25.00% of keys change their primary owner; data to copy: 50.00% of the data set, "
              "in 7 moves\n");
    free(text);
}

Test(show, a_diff_of_rings) {
    char *text = shown(
        show_ring_diff,
        "{\"count\":2,\"moved\":0.25,\"copies\":0.5,\"moves\":2,\"from\":{\"file\":\"a.ring\","
        "\"ring_fingerprint\":\"0a\",\"members_count\":2,\"points\":8},\"to\":{\"file\":\"b.ring\","
        "\"ring_fingerprint\":\"0b\",\"members_count\":3,\"points\":12},\"ranges\":["
        "{\"after\":\"01\",\"until\":\"02\",\"old\":[\"n1\",\"n2\"],\"new\":[\"n3\",\"n1\"],"
        "\"lost\":[\"n2\"],\"gained\":[\"n3\"]},"
        "{\"after\":\"02\",\"until\":\"03\",\"old\":[],\"new\":[\"n3\"],\"lost\":[],"
        "\"gained\":[\"n3\"]}]}");
    cr_expect_str_eq(text,
                     "AFTER  UNTIL  OLD     NEW\n"
                     "01     02     n1 -n2  +n3 n1\n"
                     "02     03     -       +n3\n"
                     "from a.ring: fingerprint 0a  2 members  8 points\n"
                     "to b.ring: fingerprint 0b  3 members  12 points\n"
                     "25.00% of keys change their primary owner; data to copy: 50.00% of the data "
                     "set, in 2 moves\n");
    free(text);
}

static void show_topology_in_eleven_lines(const json_t *document, FILE *out) {
    show_topology_screen(document, 11, out);
}

Test(show, a_change_is_described_with_its_bytes_and_estimate) {
    char *text =
        shown(show_topology,
              "{\"is_managed\":true,\"change\":{\"epoch\":8,\"description\":\"c is joining\","
              "\"transfer\":\"2.0 KiB moved, about 5 s left\"},\"members\":[{\"name\":\"c\","
              "\"next_weight\":1,\"is_fetching\":true,\"progress\":0.5,\"fetched_bytes\":2048}]}");
    cr_expect(strstr(text, "\n           c is joining: 2.0 KiB moved, about 5 s left\n") != NULL,
              "%s", text);
    cr_expect(strstr(text, "joining, fetching 50% (2.0 KiB)\n") != NULL, "%s", text);
    free(text);
}

Test(show, an_abort_names_the_joiners_that_hold_data) {
    char *text = shown(show_topology_change, "{\"epoch\":9,\"request\":\"abort\",\"plan\":"
                                             "{\"ranges\":0},\"note\":\"c holds data\"}");
    cr_expect_str_eq(text, "recorded in epoch 9: abort\nc holds data\n");
    free(text);
}

Test(show, a_topology_on_a_small_screen_has_the_members_that_move_data) {
    char *text = shown(
        show_topology_in_eleven_lines,
        "{\"is_managed\":true,\"epoch\":9,\"cluster_id\":\"ab\",\"replicas\":3,\"members_count\":3,"
        "\"change\":{\"epoch\":8,\"progress\":0.999,\"waiting_for\":1},\"queued\":2,"
        "\"store\":\"ok\",\"coordinator\":\"a\",\"members\":["
        "{\"name\":\"a\",\"status\":\"UP\",\"status_epoch\":1,\"weight\":1,\"next_weight\":1},"
        "{\"name\":\"b\",\"status\":\"UP\",\"status_epoch\":1,\"weight\":1,\"next_weight\":1},"
        "{\"name\":\"c\",\"status\":\"UP\",\"status_epoch\":8,\"weight\":0,\"next_weight\":1,"
        "\"is_fetching\":true,\"progress\":0.29}]}");
    cr_expect_str_eq(text, "topology   epoch 9; 3 members\n"
                           "change     since epoch 8: 99% done, waiting for 1 member; 2 queued\n"
                           "store      ok; coordinator a\n"
                           "cluster    ab, 3 replicas per key\n\n"
                           "NAME  ZONE  STATUS  SINCE EPOCH  WEIGHT  NOTES\n"
                           "c     -     UP                8  0 -> 1  joining, fetching 29%\n"
                           "a     -     UP                1       1  -\n"
                           "and 1 more\n");
    free(text);
}
