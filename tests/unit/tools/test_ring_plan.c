/* Plans of changes to the ring, and requests that are refused. */
#include "admin/common/json_tools.h"
#include "admin/json/ring_plan.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

enum { MEMBERS = 12 };

static struct henge_ring_member members[MEMBERS + 1];
static char names[MEMBERS + 1][32];
static struct henge_ring_parameters parameters;

static struct ring_plan plan_of(size_t count, size_t zones) {
    static const char *const texts[] = {"a", "b", "c", "d"};
    parameters = (struct henge_ring_parameters){.size_bytes = sizeof(parameters), .salt = {7}};
    for (size_t i = 0; i < count; i++) {
        snprintf(names[i], sizeof(names[i]), "n%zu", i);
        members[i] = (struct henge_ring_member){.size_bytes = sizeof(members[i]),
                                                .name = names[i],
                                                .zone = texts[i % zones],
                                                .vnodes = 50,
                                                .weight = 1,
                                                .ring_state = HENGE_RING_ACTIVE};
    }
    return (struct ring_plan){
        .parameters = &parameters, .members = members, .count = count, .vnodes = 50};
}

static json_t *planned(const struct ring_plan *plan, const char *text) {
    struct reason reason = {""};
    json_t *request = json_loads(text, 0, NULL);
    cr_assert_not_null(request);
    json_t *document = ring_plan_json(plan, request, &reason);
    cr_assert_not_null(document, "%s", reason.text);
    json_decref(request);
    return document;
}

static double number(const json_t *document, const char *side, const char *key) {
    return json_fraction(side == NULL ? document : json_object_get(document, side), key, -1);
}

static const json_t *member_of(const json_t *document, const char *name) {
    size_t index;
    json_t *member;
    json_array_foreach(json_object_get(document, "members"), index, member) {
        if (strcmp(json_text(member, "name", ""), name) == 0) {
            return member;
        }
    }
    cr_assert_fail("%s is missing", name);
    return NULL;
}

static double sum(const json_t *document, const char *key) {
    double all = 0;
    size_t index;
    json_t *member;
    json_array_foreach(json_object_get(document, "members"), index, member) {
        all += json_fraction(member, key, 0);
    }
    return all;
}

static void check_sums(const json_t *document) {
    static const char *const keys[] = {"share_before", "share_after", "replicas_before",
                                       "replicas_after"};
    for (size_t i = 0; i < 4; i++) {
        cr_assert_float_eq(sum(document, keys[i]), 1, 1e-9, "%s", keys[i]);
    }
}

Test(ring_plan, a_plan_without_changes_moves_nothing) {
    const struct ring_plan plan = plan_of(MEMBERS, 3);
    json_t *document = planned(&plan, "{}");
    cr_assert_eq(json_number(document, "moves", -1), 0);
    cr_assert(number(document, NULL, "moved") == 0 && number(document, NULL, "copies") == 0);
    cr_assert(json_equal(json_object_get(document, "before"), json_object_get(document, "after")));
    cr_assert_eq(json_array_size(json_object_get(document, "members")), MEMBERS);
    check_sums(document);
    json_decref(document);
}

/* The planned ring equals the ring that is built of the same members. */
Test(ring_plan, an_added_member_gets_what_it_will_own) {
    struct ring_plan plan = plan_of(MEMBERS, 3);
    json_t *document = planned(&plan, "{\"add\":[{\"name\":\"n12\",\"zone\":\"a\"}]}");
    const json_t *member = member_of(document, "n12");
    cr_assert_float_eq(json_fraction(member, "share_after", 0), number(document, NULL, "moved"),
                       1e-9);
    cr_assert_eq(json_number(member, "weight_before", -1), 0);
    cr_assert_eq(json_number(member, "weight_after", -1), 1);
    cr_assert_eq(number(document, "after", "members_count"), MEMBERS + 1);
    check_sums(document);
    plan = plan_of(MEMBERS + 1, 3);
    json_t *then = planned(&plan, "{}");
    cr_assert_str_eq(json_text(json_object_get(document, "after"), "ring_fingerprint", ""),
                     json_text(json_object_get(then, "before"), "ring_fingerprint", "-"));
    json_decref(document);
    json_decref(then);
}

Test(ring_plan, a_removed_member_loses_all_and_a_heavier_one_gains) {
    const struct ring_plan plan = plan_of(MEMBERS, 3);
    json_t *document = planned(&plan, "{\"remove\":[\"n3\"],\"count\":2,"
                                      "\"weights\":[{\"name\":\"n5\",\"weight\":4}]}");
    cr_assert_eq(json_number(document, "count", 0), 2);
    const json_t *gone = member_of(document, "n3");
    cr_assert_gt(json_fraction(gone, "share_before", 0), 0.01);
    cr_assert(json_fraction(gone, "share_after", 1) == 0);
    cr_assert(json_fraction(gone, "replicas_after", 1) == 0);
    const json_t *heavy = member_of(document, "n5");
    cr_assert_gt(json_fraction(heavy, "share_after", 0), json_fraction(heavy, "share_before", 1));
    cr_assert_eq(json_number(heavy, "weight_after", 0), 4);
    const double grown =
        json_fraction(heavy, "share_after", 0) - json_fraction(heavy, "share_before", 0);
    cr_assert_geq(number(document, NULL, "moved"), grown);
    cr_assert_leq(number(document, NULL, "moved"),
                  grown + json_fraction(gone, "share_before", 0) + 1e-9);
    cr_assert_geq(number(document, NULL, "lists_moved"), number(document, NULL, "moved"));
    cr_assert_lt(number(document, "after", "balance"), 2,
                 "a higher weight calls for a higher load");
    check_sums(document);
    json_decref(document);
}

static void expect_cause(const struct ring_plan *plan, const char *request, const char *cause) {
    json_t *document = planned(plan, request);
    cr_expect_str_eq(json_text(json_object_get(document, "after"), "replica_cause", "?"), cause,
                     "%s", request);
    json_decref(document);
}

Test(ring_plan, replica_imbalance_is_attributed_to_its_cause) {
    struct ring_plan plan = plan_of(12, 3);
    expect_cause(&plan, "{}", "");
    expect_cause(&plan, "{\"remove\":[\"n2\",\"n5\"]}", "uneven zones");
    expect_cause(&plan, "{\"remove\":[\"n2\",\"n5\"],\"count\":1}", "");
    expect_cause(&plan, "{\"remove\":[\"n2\",\"n5\"],\"weights\":[{\"name\":\"n8\",\"weight\":3}]}",
                 "");
    plan = plan_of(5, 1);
    expect_cause(&plan, "{}", "");
    expect_cause(&plan, "{\"weights\":[{\"name\":\"n0\",\"weight\":10}]}", "uneven weights");
    plan = plan_of(3, 2); /* every member holds every key */
    expect_cause(&plan, "{}", "");
    plan = plan_of(0, 1);
    expect_cause(&plan, "{}", "");
}

/* Removes the last members of a zone: three owners are left in two zones. */
Test(ring_plan, a_plan_shows_when_there_are_too_few_zones) {
    const struct ring_plan plan = plan_of(6, 3);
    json_t *document = planned(&plan, "{\"remove\":[\"n2\",\"n5\"]}");
    cr_assert_eq(number(document, "before", "owners_per_key"), 3);
    cr_assert_eq(number(document, "before", "zones_per_key"), 3);
    cr_assert_eq(number(document, "after", "owners_per_key"), 3);
    cr_assert_eq(number(document, "after", "zones_per_key"), 2);
    json_decref(document);
}

Test(ring_plan, the_ring_may_be_empty_before_or_after) {
    struct ring_plan plan = plan_of(2, 1);
    json_t *document = planned(&plan, "{\"remove\":[\"n0\",\"n1\"]}");
    cr_assert(number(document, NULL, "moved") == 1 && number(document, NULL, "copies") == 0);
    cr_assert_eq(number(document, "after", "owners_per_key"), 0);
    json_decref(document);
    plan = plan_of(0, 1);
    document = planned(&plan, "{\"add\":[{\"name\":\"x\"}]}");
    cr_assert(number(document, NULL, "moved") == 1 && number(document, NULL, "copies") == 1);
    json_decref(document);
}

Test(ring_plan, an_invalid_plan_is_refused_with_a_reason) {
    static const char *const requests[][2] = {
        {"{\"count\":0}", "1 to 8"},
        {"{\"count\":9}", "1 to 8"},
        {"{\"remove\":[\"nobody\"]}", "nobody"},
        {"{\"remove\":[\"n1\",\"n1\"]}", "n1"},
        {"{\"remove\":[7]}", "remove[0]: must be a string, not an integer"},
        {"{\"count\":\"3\"}", "count: must be an integer, not a string"},
        {"{\"add\":{\"name\":\"x\"}}", "add: must be a list, not an object"},
        {"{\"add\":[{\"name\":\"x\"},\"y\"]}", "add[1]: must be an object, not a string"},
        {"{\"add\":[{\"name\":\"x\"},{\"name\":7}]}", "add[1].name: must be a string"},
        {"{\"add\":[{\"name\":\"x\",\"zone\":null}]}", "add[0].zone: must be a string, not null"},
        {"{\"add\":[{\"name\":\"x\",\"weight\":\"2\"}]}", "add[0].weight: must be an integer"},
        {"{\"remove\":\"n1\"}", "remove: must be a list, not a string"},
        {"{\"weights\":[{\"name\":\"n1\",\"weight\":1.5}]}",
         "weights[0].weight: must be an integer, not a floating-point number"},
        {"{\"weights\":[{\"name\":\"n1\",\"weight\":2},{\"name\":true,\"weight\":2}]}",
         "weights[1].name: must be a string, not true"},
        {"{\"weights\":[{\"name\":\"n1\"}]}", "0 to 100"},
        {"{\"weights\":[{\"name\":\"nobody\",\"weight\":1}]}", "nobody"},
        {"{\"weights\":[{\"name\":\"n1\",\"weight\":101}]}", "0 to 100"},
        {"{\"weights\":[{\"name\":\"n1\",\"weight\":-1}]}", "0 to 100"},
        {"{\"add\":[{\"name\":\"n1\"}]}", "already"},
        {"{\"add\":[{\"name\":\"x\"},{\"name\":\"x\"}]}", "already"},
        {"{\"placements\":[{\"name\":\"x\",\"zone\":\"a\"}]}", "no member"},
        {"{\"placements\":[{\"vnodes\":0}]}", "1 to 1000"},
        {"{\"placements\":[{\"zone\":1}]}", "must be a string"},
        {"{\"add\":[{}]}", "needs a name"},
        {"{\"add\":[{\"name\":\"\"}]}", "name: required"},
        {"{\"add\":[{\"name\":\"n7,n8\"}]}", "may contain only"},
        {"{\"add\":[{\"name\":\"n7=a\"}]}", "may contain only"},
        {"{\"add\":[{\"name\":\"n7 a\"}]}", "may contain only"},
        {"{\"add\":[{\"name\":\"x\",\"zone\":\"a\\tb\"}]}", "control characters"},
        {"{\"placements\":[{\"region\":\"a\\tb\"}]}", "control characters"},
        {"{\"add\":[{\"name\":\"x\",\"weight\":101}]}", "0 to 100"},
        {"{\"add\":[{\"name\":\"0123456789012345678901234567890123456789"
         "012345678901234567890123\"}]}",
         "longer than 63 bytes"},
    };
    const struct ring_plan plan = plan_of(3, 3);
    for (size_t i = 0; i < sizeof(requests) / sizeof(requests[0]); i++) {
        struct reason reason = {""};
        json_t *request = json_loads(requests[i][0], 0, NULL);
        cr_assert_not_null(request);
        cr_assert_null(ring_plan_json(&plan, request, &reason), "%s", requests[i][0]);
        cr_assert_not_null(strstr(reason.text, requests[i][1]), "%s: %s", requests[i][0],
                           reason.text);
        json_decref(request);
    }
}

Test(ring_plan, a_member_alone_in_its_zone_gets_a_copy_of_every_key) {
    const struct ring_plan plan = plan_of(6, 3);
    json_t *document =
        planned(&plan, "{\"placements\":[{\"zone\":\"a\"},{\"name\":\"n1\",\"zone\":\"b\"}]}");
    cr_assert_float_eq(json_fraction(member_of(document, "n1"), "replicas_after", 0), 1.0 / 3,
                       1e-6);
    cr_assert_eq(number(document, NULL, "moved"), 0);
    cr_assert_gt(number(document, NULL, "copies"), 0);
    json_decref(document);
}

Test(ring_plan, a_zone_is_read_as_its_setting_would_be) {
    const struct ring_plan plan = plan_of(6, 3);
    json_t *document = planned(&plan, "{\"add\":[{\"name\":\"x \",\"zone\":\" 'a'\"}]}");
    cr_assert_str_eq(json_text(member_of(document, "x"), "zone", ""), "a");
    json_decref(document);
}

/* `cause` is NULL if the preview is exact. */
Test(ring_plan, copies_in_a_table_are_counted_for_the_replicas_of_the_stores) {
    uint16_t table[2 * 256];
    struct ring_plan plan = plan_of(4, 1);
    for (size_t i = 0; i < sizeof(table) / sizeof(*table); i++) {
        table[i] = (uint16_t)((i / 2 + i % 2) % 4);
    }
    const struct henge_ring_spec spec = {.size_bytes = sizeof(spec),
                                         .members = members,
                                         .members_count = 4,
                                         .table = table,
                                         .partitions = 256,
                                         .replicas = 2};
    plan.source = RING_PLAN_INSTALLED;
    plan.installed = &spec;
    for (plan.stores_replicas = 1; plan.stores_replicas <= 2; plan.stores_replicas++) {
        json_t *document = planned(&plan, "{\"add\": [{\"name\": \"x\", \"zone\": \"a\"}]}");
        cr_expect_float_eq(number(document, NULL, "copies"), plan.stores_replicas / 5.0, 0.02);
        json_decref(document);
    }
}

static void expect_estimate(const struct ring_plan *plan, const char *request, const char *cause) {
    json_t *document = planned(plan, request);
    const char *warning = json_text(document, "warning", NULL);
    cr_expect_eq(json_flag(document, "is_estimate"), cause != NULL, "%s", request);
    cr_expect(cause == NULL ? warning == NULL : warning != NULL && strstr(warning, cause) != NULL,
              "%s", request);
    json_decref(document);
}

Test(ring_plan, an_estimate_says_that_it_is_one) {
    static const char add[] = "{\"add\":[{\"name\":\"x\"}]}", remove[] = "{\"remove\":[\"n1\"]}";
    static const uint8_t choices[] = {0x21};
    struct ring_plan plan = plan_of(6, 3);
    expect_estimate(&plan, add, NULL);
    plan.has_token_choices = true;
    expect_estimate(&plan, add, "ring.token_choices");
    expect_estimate(&plan, "{\"weights\":[{\"name\":\"n1\",\"weight\":2}]}", NULL);
    expect_estimate(&plan, remove, NULL);

    plan = plan_of(6, 3); /* a router that lacks the setting of its servers */
    members[0].choices = choices;
    members[0].choices_bytes = sizeof(choices);
    expect_estimate(&plan, add, "ring.token_choices");

    plan = plan_of(6, 3);
    members[1].ring_state = HENGE_RING_DRAINING;
    expect_estimate(&plan, add, "in progress");
    expect_estimate(&plan, remove, NULL);
    plan.source = RING_PLAN_INSTALLED;
    expect_estimate(&plan, remove, NULL);
    plan.source = RING_PLAN_MANAGED;
    expect_estimate(&plan, remove, "--dry-run");
}
