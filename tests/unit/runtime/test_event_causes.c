/* Events say why: who suspected a member, who evicted it, whether it restarted. */
#include "base/hash.h"
#include "tests/unit/runtime/gossip_world.h"
#include "tests/support/reports.h"
#include <criterion/criterion.h>
#include <string.h>

static void begin(void) {
    world_begin();
    const struct record_fields c = fields_of("c", GENERATION, 1003);
    hear_b(GENERATION, 1, HENGE_ALIVE, OLD_PORT);
    hear_member(&c, 1, HENGE_ALIVE);
    step(3000 * MS);
}

TestSuite(event_causes, .init = begin, .fini = world_end, .timeout = 60);

static const char *who(uint32_t slot) {
    struct henge_member member;
    return henge_members_by_slot(view(), slot, &member) == HENGE_OK ? member.name : "nobody";
}

static void expect(enum henge_event_type type, enum henge_event_cause cause, const char *by,
                   unsigned accusers) {
    step(20 * MS);
    const struct henge_event *event = &world.member_event;
    cr_expect_str_eq(henge_event_type_text(event->type), henge_event_type_text(type));
    cr_expect_str_eq(henge_event_cause_text(event->cause), henge_event_cause_text(cause));
    cr_expect_str_eq(event->name, "b");
    cr_expect_str_eq(who(event->by), by);
    cr_expect_eq(event->accusers, accusers);
}

static void suspect_b(void) {
    const struct record_fields b = fields_of("b", GENERATION, OLD_PORT);
    const struct update said = {.liveness = {.version = 1, .status = HENGE_SUSPECT},
                                .reporters_count = 2,
                                .reporters = {hash64_text("c"), hash64_text("a")}};
    hear_said("c", &b, &said);
}

Test(event_causes, a_silent_member_is_reported_with_its_accuser) {
    suspect_b();
    expect(HENGE_MEMBER_SUSPECTED, HENGE_CAUSE_SILENT, "c", 2);
    hear_b(GENERATION, 1, HENGE_DEAD, OLD_PORT);
    expect(HENGE_MEMBER_FAILED, HENGE_CAUSE_SILENT, "c", 2);
    hear_b(GENERATION, 2, HENGE_ALIVE, OLD_PORT);
    expect(HENGE_MEMBER_JOINED, HENGE_CAUSE_RETURNED, "nobody", 0);
}

Test(event_causes, a_death_without_a_suspicion_was_reported_by_others) {
    hear_b(GENERATION, 1, HENGE_DEAD, OLD_PORT);
    expect(HENGE_MEMBER_FAILED, HENGE_CAUSE_REPORTED, "nobody", 0);
}

Test(event_causes, another_process_at_the_address_displaces_the_member) {
    report_not_me(world.node->membership, 1, GENERATION, world.now_ns); /* b came first */
    expect(HENGE_MEMBER_FAILED, HENGE_CAUSE_DISPLACED, "nobody", 0);
}

Test(event_causes, a_new_boot_id_is_a_restart_and_a_new_generation_alone_is_not) {
    struct record_fields b = fields_of("b", GENERATION + 1, OLD_PORT);
    hear_member(&b, 0, HENGE_ALIVE);
    expect(HENGE_MEMBER_UPDATED, HENGE_CAUSE_UNKNOWN, "nobody", 0);
    b.generation++;
    b.boot_id[0] = 1;
    hear_member(&b, 0, HENGE_ALIVE);
    expect(HENGE_MEMBER_UPDATED, HENGE_CAUSE_RESTARTED, "nobody", 0);
}

Test(event_causes, an_eviction_names_the_member_that_ordered_it) {
    const struct record_fields b = fields_of("b", GENERATION, OLD_PORT);
    const struct update said = {.liveness = {.version = VERSION_MAX, .status = HENGE_LEFT},
                                .proof = {.kind = PROOF_EVICTED, .evictor = hash64_text("c")}};
    hear_said("c", &b, &said);
    expect(HENGE_MEMBER_EVICTED, HENGE_CAUSE_EVICTED, "c", 0);
}

/* What a node says of itself when it hears of its own eviction. */
Test(event_causes, an_evicted_node_gets_an_event_and_is_not_joined) {
    const struct record_fields self = fields_of("a", GENERATION, 1000);
    const struct update said = {.liveness = {.version = VERSION_MAX, .status = HENGE_LEFT},
                                .proof = {.kind = PROOF_EVICTED, .evictor = hash64_text("c")}};
    const struct gossip_node_counters *counters = &world.node->counters;
    cr_assert_eq(counter_get(&counters->is_joined), 1);
    hear_said("c", &self, &said);
    step(20 * MS);
    cr_expect_eq(world.member_event.type, HENGE_MEMBER_EVICTED);
    cr_expect_str_eq(world.member_event.name, "a");
    cr_expect_str_eq(who(world.member_event.by), "c");
    cr_expect_eq(counter_get(&counters->is_joined), 0);
    cr_expect_eq(counter_get(&counters->is_evicted), 1);
}
