/* core/health/condition_ownership.c - see condition_ownership.h. */
#include "core/health/condition_ownership.h"
#include "core/diagnostics/condition_text.h"
#include "core/health/down_members.h"
#include "core/runtime/runtime_internal.h"
#include "membership/state/table.h"

bool removals_withheld_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return membership_removal_limit(node->gossip->membership) != REMOVAL_ALLOWED;
}

/* Replacements do not end an outage, since the dead members are still down. */
static const char *first_step(enum removal_limit limit) {
    if (limit == REMOVAL_NO_MAJORITY) {
        return "check whether the network is partitioned";
    }
    return limit == REMOVAL_TOO_MANY_DOWN ? "restart the dead members"
                                          : "restart or replace the dead members";
}

void removals_withheld_describe(const struct henge_node *node, struct henge_condition_state *out) {
    static const char *const reasons[] = {
        [REMOVAL_ALLOWED] = "the removal delay has started again",
        [REMOVAL_NO_MAJORITY] = "this node has no majority",
        [REMOVAL_TOO_MANY_DOWN] = "over a quarter of the owners are down",
        [REMOVAL_TOO_FEW_OWNERS] = "a ring would have fewer owners than topology.replicas",
        [REMOVAL_OVERLOAD] = "some member could get more than twice its share"};
    const struct table *table = membership_table(node->gossip->membership);
    const enum removal_limit limit = membership_removal_limit(node->gossip->membership);
    struct name_list names = {0};
    for (uint32_t slot = 1; slot < table->count; slot++) {
        const struct member *member = table_member(table, slot);
        if (member->record != NULL && member->status == HENGE_DEAD &&
            table_is_in_ring(table, slot, UNTIL_REMOVED, 0)) {
            name_list_add(&names, member->record->name);
        }
    }
    CONDITION_CAUSE(out, "%u dead %s keys, which lack a replica, because %s: %.170s", names.count,
                    names.count == 1 ? "member keeps its" : "members keep their", reasons[limit],
                    name_list_finish(&names));
    CONDITION_REMEDY(out,
                     "%s; if they will not return, 'henge evict --dead%s' gives their keys to the "
                     "remaining members, which must have the space for them",
                     first_step(limit), limit == REMOVAL_NO_MAJORITY ? " --yes" : "");
}

void last_vote_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const struct head_count count = membership_head_count(node->gossip->membership);
    const uint32_t up = count.alive + count.suspect, total = head_count_total(count);
    if (node->store_links != NULL && count.missing > 0 && is_majority(up, total) &&
        !is_majority(up - 1, total)) {
        const struct henge_condition_state plain = *out;
        CONDITION_CAUSE(out,
                        "%.290s; only %u of %u servers are up, so one more failure would cost "
                        "the majority",
                        plain.cause, up, total);
    }
}

void shrinkage_describe(const struct henge_node *node, struct henge_condition_state *out) {
    uint32_t lost = 0;
    const struct missing_member *down;
    for (uint32_t index = 0; (down = down_members_next(node, &index)) != NULL;) {
        lost += down->lacks_substitute;
    }
    if (lost > 0) {
        const struct henge_condition_state plain = *out;
        CONDITION_CAUSE(out, "%.290s; %u %s no substitute, so add servers or check the free space",
                        plain.cause, lost,
                        lost == 1 ? "removed server has" : "removed servers have");
    }
}

enum { KEPT_TEXT_BYTES = HENGE_CONDITION_TEXT_BYTES };

/* Appends a setting to the list if the node uses another value than the configured one. */
static void note_kept(char text[KEPT_TEXT_BYTES], const char *key, const char *kept,
                      const char *configured) {
    const size_t used = strlen(text);
    if (strcmp(kept, configured) != 0) {
        (void)snprintf(text + used, KEPT_TEXT_BYTES - used, "%s%s \"%s\" instead of \"%s\"",
                       used > 0 ? ", " : "", key, kept, configured);
    }
}

/* Only a kept placement (kept_placement.h) or a command makes the record differ from the
 * configuration. */
static void list_kept(const struct henge_node *node, char text_out[KEPT_TEXT_BYTES]) {
    const struct membership *membership = node->gossip->membership;
    const struct henge_config *config = &node->config;
    const uint32_t claimed = membership_claimed_labels(membership);
    struct record_fields own;
    membership_own_fields(membership, &own);
    text_out[0] = '\0';
    note_kept(text_out, "zone", own.zone, (claimed & LABEL_ZONE) != 0 ? own.zone : config->zone);
    note_kept(text_out, "region", own.region,
              (claimed & LABEL_REGION) != 0 ? own.region : config->region);
    note_kept(text_out, "role", own.role, (claimed & LABEL_ROLE) != 0 ? own.role : config->role);
    if (own.vnodes != config->vnodes) {
        char kept[16], configured[16];
        (void)snprintf(kept, sizeof(kept), "%u", own.vnodes);
        (void)snprintf(configured, sizeof(configured), "%u", config->vnodes);
        note_kept(text_out, "vnodes", kept, configured);
    }
    if (node->files.has_kept_even_zones) {
        note_kept(text_out, "ring.even_zones", config->ring_even_zones != 0 ? "yes" : "no",
                  config->ring_even_zones != 0 ? "no" : "yes");
    }
}

bool placement_kept_holds(const struct henge_node *node, uint64_t now_ns) {
    char text[KEPT_TEXT_BYTES];
    (void)now_ns;
    list_kept(node, text);
    return text[0] != '\0';
}

void placement_kept_describe(const struct henge_node *node, struct henge_condition_state *out) {
    char text[KEPT_TEXT_BYTES];
    list_kept(node, text);
    CONDITION_CAUSE(out, "so that its restart moves no key, this member has kept %.190s", text);
    CONDITION_REMEDY(out, "change the settings back; or preview the move with 'henge ring plan', "
                          "and restart all members with a higher ring.placement_version");
}
