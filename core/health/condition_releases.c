/* core/health/condition_releases.c - see condition_releases.h. */
#include "core/health/condition_releases.h"
#include "core/diagnostics/condition_text.h"
#include "core/runtime/runtime_internal.h"
#include "membership/state/record_marks.h"

bool upgrade_refused_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return membership_unsupported_member(node->gossip->membership) != NULL;
}

void upgrade_refused_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const struct record *member = membership_unsupported_member(node->gossip->membership);
    char release[RELEASE_TEXT_BYTES];
    boot_id_release_text(record_boot_id(member), release);
    CONDITION_CAUSE(out,
                    "%s runs %s, which cannot be in one cluster with this release, so this node "
                    "has withdrawn",
                    member->name, release);
    CONDITION_REMEDY(out, "start this node with its previous release again; then " UPGRADE_STEP);
}

bool members_unsupported_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return node->conditions.inputs.unsupported > 0;
}

/* Lists the live members for which `is_fit` is false. */
static void list_unfit(const struct henge_node *node, bool (*is_fit)(const struct record *record),
                       struct name_list *names) {
    const struct membership *membership = node->gossip->membership;
    for (uint32_t slot = 0; slot < membership_slots(membership); slot++) {
        const struct member *member = membership_member(membership, slot);
        if (member->record != NULL && member->status < HENGE_DEAD && !is_fit(member->record)) {
            name_list_add(names, member->record->name);
        }
    }
}

void members_unsupported_describe(const struct henge_node *node,
                                  struct henge_condition_state *out) {
    struct name_list names = {0};
    list_unfit(node, record_is_supported, &names);
    const bool is_one = names.count == 1;
    CONDITION_CAUSE(out,
                    "%s %s a release before " OLDEST_SUPPORTED_RELEASE ", which cannot be in one "
                    "cluster with this one: the two may disagree on who has a majority",
                    name_list_finish(&names), is_one ? "runs" : "run");
    CONDITION_REMEDY(out,
                     "stop %s now, and upgrade %s to " OLDEST_SUPPORTED_RELEASE " or later; "
                     "until then, stop no other member",
                     is_one ? "it" : "them", is_one ? "it" : "them");
}

bool ring_unsupported_holds(const struct henge_node *node, uint64_t now_ns) {
    const struct installed_members *installed = node->gossip->installed;
    (void)now_ns;
    return installed != NULL && installed->is_imported &&
           node->conditions.inputs.without_ring_spec > 0;
}

static bool has_ring_spec(const struct record *record) {
    return (record_features(record) & HENGE_FEATURE_RING_SPEC) != 0;
}

void ring_unsupported_describe(const struct henge_node *node, struct henge_condition_state *out) {
    struct name_list names = {0};
    list_unfit(node, has_ring_spec, &names);
    const bool is_one = names.count == 1;
    CONDITION_CAUSE(out,
                    "%s %s a release that ignores the installed ring, and so %s keys to the wrong "
                    "owners",
                    name_list_finish(&names), is_one ? "runs" : "run", is_one ? "sends" : "send");
    CONDITION_REMEDY(out, "stop %s now, and upgrade %s to this release", is_one ? "it" : "them",
                     is_one ? "it" : "them");
}
