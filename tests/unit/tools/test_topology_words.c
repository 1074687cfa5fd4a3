/* The words in which the command and the web page describe a managed topology. */
#include "admin/common/topology_words.h"

#include <criterion/criterion.h>
#include <string.h>

static void expect_epoch(json_t *owners, const char *summary, const char *expected) {
    char text[DESCRIPTION_BYTES];
    topology_describe_epoch(summary, owners, text);
    cr_expect_str_eq(text, expected);
}

Test(topology_words, a_summary_becomes_a_sentence) {
    json_t *owners = json_pack("{sbsb}", "a", 1, "b", 1);
    expect_epoch(owners, "down: a", "a was marked down; its primaries moved");
    expect_epoch(owners, "up: a, b", "a, b caught up and took their primaries back");
    expect_epoch(owners, "replace: a; with: c; hold",
                 "a is being replaced by c; a hold was set, so no member is taken out "
                 "automatically");
    expect_epoch(owners, "join: c, d and 40 more", "c, d began joining; and 40 more");
    expect_epoch(owners, "later topic: a; lost: b", "later topic: a; b was declared lost");
    expect_epoch(owners, "", "the details were dropped to keep the record small");
    expect_epoch(NULL, "down: a", "a was marked down");
    expect_epoch(NULL, "switch; joined: a; removed: b", "a joined; b left the ring");
    json_decref(owners);
}

Test(topology_words, primaries_move_only_if_the_member_was_an_owner_at_the_time) {
    json_t *owners = json_pack("{sb}", "new", 1);
    expect_epoch(owners, "down: old", "old was marked down");
    expect_epoch(owners, "switch; joined: new; removed: old", "new joined; old left the ring");
    expect_epoch(owners, "down: new", "new was marked down");
    expect_epoch(owners, "down: old", "old was marked down; its primaries moved");
    json_decref(owners);
}

Test(topology_words, a_description_that_is_too_long_is_truncated) {
    char summary[2 * DESCRIPTION_BYTES] = "", text[DESCRIPTION_BYTES];
    for (size_t used = 0; used + 6 < sizeof(summary); used += 5) {
        memcpy(summary + used, "hold;", 6);
    }
    topology_describe_epoch(summary, NULL, text);
    cr_expect_eq(strlen(text), DESCRIPTION_BYTES - 1);
}

Test(topology_words, a_change_names_its_members) {
    char text[DESCRIPTION_BYTES];
    json_t *members = json_pack("[{sssisi}]", "name", "old", "weight", 1, "next_weight", 0);
    for (char name[] = "a"; name[0] <= 'g'; name[0]++) {
        json_array_append_new(members, json_pack("{sssi}", "name", name, "next_weight", 1));
    }
    topology_describe_change(members, text);
    cr_expect_str_eq(text, "a, b, c, d, e and 2 more are joining; old is leaving");
    json_decref(members);
}

Test(topology_words, a_joiner_that_owns_keys_is_said_to_hold_data) {
    char text[DESCRIPTION_BYTES];
    json_t *members = json_pack("[{sssisb}{sssisb}{sssisb}]", "name", "a", "next_weight", 1,
                                "owns_keys", false, "name", "b", "next_weight", 1, "owns_keys",
                                true, "name", "c", "weight", 1, "owns_keys", true);
    topology_describe_change(members, text);
    cr_expect_str_eq(text, "b is joining and already holds data; a is joining; c is leaving");
    cr_expect_str_eq(topology_member_notes(json_array_get(members, 0), text), "joining");
    cr_expect_str_eq(topology_member_notes(json_array_get(members, 1), text),
                     "joining, already holds data");
    cr_expect_str_eq(topology_member_notes(json_array_get(members, 2), text), "leaving");
    json_decref(members);
}

Test(topology_words, a_transfer_omits_what_is_unknown) {
    static const char *const cases[][2] = {
        {"{\"moved_bytes\":null,\"remaining_ms\":null}", ""},
        {"{\"moved_bytes\":900}", "900 B moved"},
        {"{\"remaining_ms\":11000}", "about 15 s left"},
        {"{\"moved_bytes\":1572864,\"remaining_ms\":290000}", "1.5 MiB moved, about 5 min left"},
        {"{\"moved_bytes\":322122547200,\"remaining_ms\":9900000}",
         "300 GiB moved, about 3 h left"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char text[NOTES_BYTES];
        json_t *change = json_loads(cases[i][0], 0, NULL);
        cr_expect_str_eq(topology_describe_transfer(change, text), cases[i][1]);
        json_decref(change);
    }
}
