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

void members_unsupported_describe(const struct henge_node *node,
                                  struct henge_condition_state *out) {
    const struct membership *membership = node->gossip->membership;
    struct name_list names = {0};
    for (uint32_t slot = 0; slot < membership_slots(membership); slot++) {
        const struct member *member = membership_member(membership, slot);
        if (member->record != NULL && member->status < HENGE_DEAD &&
            !record_is_supported(member->record)) {
            name_list_add(&names, member->record->name);
        }
    }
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
