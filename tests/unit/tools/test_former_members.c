/* The list of former members. */
#include "admin/events/former_members.h"
#include "admin/common/json_tools.h"
#include "tests/unit/tools/fake_library.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SINCE_MS 1797705138870ull /* 2026-12-19T18:32:18.870Z */

static struct former_members former;

static void add(const char *name, uint64_t since_ms) {
    struct former_member member = {
        .status = "DEAD", .zone = "a", .address.port = 7, .since_ms = since_ms, .reason = "why"};
    snprintf(member.name, sizeof(member.name), "%s", name);
    former_members_add(&former, &member);
}

/* The names, one letter each, newest first. */
static void expect_names(uint64_t now_ms, const char *names) {
    char text[FORMER_MEMBERS_MAX + 1] = "";
    json_t *list = former_members_json(&former, now_ms);
    for (size_t i = 0; i < json_array_size(list); i++) {
        text[i] = json_text(json_array_get(list, i), "name", "?")[0];
    }
    cr_expect_str_eq(text, names);
    json_decref(list);
}

Test(former_members, a_former_member_has_name_address_time_and_reason) {
    add("n1", SINCE_MS);
    json_t *list = former_members_json(&former, SINCE_MS + 1);
    char *text = json_dumps(list, 0);
    cr_expect_str_eq(
        text,
        "[{\"name\": \"n1\", \"address\": \"127.0.0.1:7\", \"zone\": \"a\", "
        "\"status\": \"DEAD\", \"since\": \"2026-12-19T18:32:18.870Z\", \"since_ms\": 1797705138870, "
        "\"reason\": \"why\"}]");
    free(text);
    json_decref(list);
}

Test(former_members, the_list_is_newest_first_without_duplicates_and_expires) {
    const uint64_t days_ms = FORMER_MEMBERS_DAYS * 24ull * 3600 * 1000;
    add("a", SINCE_MS);
    add("b", SINCE_MS + 1);
    add("a", SINCE_MS + 2);
    add("c", SINCE_MS + 3);
    expect_names(SINCE_MS + 4, "cab");
    cr_expect(former_members_has(&former, "b"));
    struct former_member member;
    cr_assert(former_members_remove(&former, "a", &member));
    cr_expect_eq(member.since_ms, SINCE_MS + 2);
    cr_expect_not(former_members_remove(&former, "a", NULL));
    expect_names(SINCE_MS + 4, "cb");
    expect_names(SINCE_MS + 2 * days_ms, "cb"); /* dead members do not expire */
    former_members_depart(&former, "b", true, SINCE_MS + 5);
    expect_names(SINCE_MS + 4 + days_ms, "bc");
    expect_names(SINCE_MS + 5 + days_ms, "c");
}

Test(former_members, a_full_list_drops_the_oldest) {
    char name[32];
    for (unsigned i = 0; i < FORMER_MEMBERS_MAX + 5u; i++) {
        snprintf(name, sizeof(name), "n%u", i);
        add(name, SINCE_MS + i);
    }
    cr_expect_eq(former.count, FORMER_MEMBERS_MAX);
    cr_expect_not(former_members_has(&former, "n4"));
    cr_expect(former_members_has(&former, "n5"));
}

static json_t *parse(const char *text) {
    json_t *list = json_loads(text, 0, NULL);
    cr_assert_not_null(list, "%s", text);
    return list;
}

Test(former_members, a_saved_list_is_loaded_without_invalid_entries) {
    add("a", SINCE_MS);
    add("b", SINCE_MS + 1);
    json_t *list = former_members_json(&former, SINCE_MS + 2);
    static struct former_members again;
    cr_expect(former_members_load(&again, list));
    cr_expect_eq(again.count, 2);
    json_t *second = former_members_json(&again, SINCE_MS + 2);
    cr_expect(json_equal(list, second));
    json_decref(second);
    json_decref(list);

    list = parse("[1, {}, {\"name\": \"x\", \"status\": \"ALIVE\", \"since_ms\": 5, \"address\": "
                 "\"127.0.0.1:7\"}]");
    cr_expect(former_members_load(&again, list), "a list without valid entries");
    json_decref(list);
    list = parse("{\"former\": 1}");
    cr_expect_not(former_members_load(&again, list));
    json_decref(list);
    cr_expect_not(former_members_load(&again, NULL));
    cr_expect_eq(again.count, 2);
}

static void expect_synced(uint64_t now_ms, const char *names) {
    former_members_sync(&former, NULL, NULL, now_ms);
    expect_names(now_ms, names);
}

Test(former_members, the_library_decides_who_is_dead) {
    add("a", SINCE_MS);
    add("b", SINCE_MS);
    fake.down[fake.down_count++] = (struct henge_down_member){.name = "a", .owns_nothing = 1};
    fake.down[fake.down_count++] = (struct henge_down_member){.name = "c", .since_ms = 1};
    expect_synced(SINCE_MS, "ac");
    cr_expect_str_eq(former.members[1].reason, "why");
    cr_expect(former.members[1].owns_nothing);
    former.is_changed = false;
    expect_synced(SINCE_MS, "ac");
    cr_expect_not(former.is_changed, "an unchanged list is not saved again");
    former_members_depart(&former, "b", true, SINCE_MS);
    expect_synced(SINCE_MS, "bac");
}

Test(former_members, a_lagging_list_does_not_undo_events) {
    add("d", SINCE_MS);
    add("e", SINCE_MS);
    former_members_depart(&former, "e", true, SINCE_MS);
    fake.members[fake.members_count++] = (struct henge_member){.name = "d", .status = HENGE_DEAD};
    fake.members[fake.members_count++] = (struct henge_member){.name = "r", .status = HENGE_ALIVE};
    fake.down[fake.down_count++] = (struct henge_down_member){.name = "r"};
    fake.down[fake.down_count++] = (struct henge_down_member){.name = "e", .since_ms = SINCE_MS};
    expect_synced(SINCE_MS, "ed");
    cr_expect_str_eq(former.members[1].status, "EVICTED");
    expect_synced(SINCE_MS + 60000, "ed");
    cr_expect_str_eq(former.members[1].status, "DEAD", "it must be possible to evict it again");
}
