/* core/health/condition_paths.c - see condition_paths.h. */
#include "core/health/condition_paths.h"
#include "core/diagnostics/condition_text.h"
#include "core/runtime/runtime_internal.h"
#include "membership/state/table.h"

struct unreachable_members {
    struct name_list names;
    const struct record *first;
    bool has_router, has_several_zones;
};

static struct unreachable_members gather(const struct gossip_node *gossip) {
    struct unreachable_members found = {0};
    for (uint32_t i = 0; i < gossip->paths.flags.count; i++) {
        const struct flagged_slot *entry = &gossip->paths.flags.entries[i];
        const struct member *member = membership_member(gossip->membership, entry->slot);
        if (member->status != HENGE_ALIVE && (entry->flags & PATH_BROKEN) == 0) {
            continue; /* it has probably crashed */
        }
        const struct record *record = member->record;
        found.first = found.first != NULL ? found.first : record;
        found.has_router |= !membership_table(gossip->membership)->slots[entry->slot].owns_keys;
        found.has_several_zones |= strcmp(record_zone(record), record_zone(found.first)) != 0;
        name_list_add(&found.names, record->name);
    }
    return found;
}

bool members_unreachable_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return gossip_node_has_broken_paths(node->gossip);
}

void members_unreachable_describe(const struct henge_node *node,
                                  struct henge_condition_state *out) {
    struct unreachable_members found = gather(node->gossip);
    const bool is_one = found.names.count == 1;
    char where[HENGE_LABEL_BYTES + 16] = "", address[HENGE_ADDRESS_TEXT_BYTES] = "its peers";
    if (found.first != NULL) {
        (void)henge_address_format(&found.first->address, address);
        if (!found.has_several_zones && record_zone(found.first)[0] != '\0') {
            (void)snprintf(where, sizeof(where), ", %sin zone %s", is_one ? "" : "all ",
                           record_zone(found.first));
        }
    }
    CONDITION_CAUSE(out, "%s cannot reach %u %s%s directly%s, although other members can: %.170s",
                    node->config.name, found.names.count, found.has_router ? "member" : "owner",
                    is_one ? "" : "s", where, name_list_finish(&found.names));
    CONDITION_REMEDY(out,
                     "check the firewall rules and routing between this host and %s, in both "
                     "directions; 'henge members' shows which members are affected",
                     address);
}
