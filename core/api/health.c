/* core/api/health.c - the functions of henge/health.h. */
#include "henge/health.h"
#include "core/runtime/registry.h"
#include "membership/state/record_marks.h"

const char *henge_health_text(enum henge_health health) {
    static const char *const texts[] = {"healthy", "slow", "failing"};
    return (unsigned)health <= HENGE_FAILING ? texts[health] : "unknown";
}

enum henge_status henge_node_set_health(struct henge_node *node, enum henge_health health) {
    if ((unsigned)health > HENGE_FAILING) {
        return HENGE_INVALID;
    }
    struct control control = {.kind = CONTROL_SET_HEALTH, .set_health = {.health = health}};
    return node_call(node, &control);
}

enum henge_status henge_node_set_serving(struct henge_node *node, bool is_serving) {
    struct control control = {.kind = CONTROL_SET_SERVING, .is_serving = is_serving};
    return node_call(node, &control);
}

enum henge_status henge_node_report_check(struct henge_node *node, bool has_passed,
                                          unsigned ttl_ms) {
    struct control control = {.kind = CONTROL_REPORT_CHECK,
                              .report_check = {.has_passed = has_passed, .ttl_ms = ttl_ms}};
    return node_call(node, &control);
}

static uint32_t marks_of(const struct henge_member *member) {
    return member->record != NULL ? record_health_marks(member->record) : 0;
}

enum henge_health henge_member_health(const struct henge_member *member) {
    return marks_health(marks_of(member));
}

bool henge_member_is_reduced(const struct henge_member *member) {
    return (marks_of(member) & MARK_REDUCED) != 0;
}

bool henge_member_is_found_slow(const struct henge_member *member) {
    return (marks_of(member) & MARK_FOUND_SLOW) != 0;
}

bool henge_member_is_serving(const struct henge_member *member) {
    return (marks_of(member) & MARK_NOT_SERVING) == 0;
}
