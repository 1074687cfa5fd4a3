/* core/health/condition_advice.c - see condition_advice.h.
 *
 * Neither thread may wait for the other, so the text is copied word by word with relaxed atomics.
 * A copy that does not match the checksum was torn, and the next step of the node tries again. */
#include "core/health/condition_advice.h"
#include "base/hash.h"
#include "core/health/condition_text.h"
#include "core/health/down_members.h"
#include "core/node/view_topology.h"
#include "core/runtime/runtime_internal.h"
#include <string.h>

enum { WORDS = HENGE_CONDITION_TEXT_BYTES / sizeof(uint64_t), EVICTIONS_SHOWN = 3 };

void advice_post(struct advice_mailbox *mailbox, const char *text) {
    uint64_t words[WORDS] = {0};
    memcpy(words, text, strnlen(text, sizeof(words) - 1));
    counters_set(mailbox->posted, words, sizeof(words));
    counter_set(&mailbox->checksum, hash64(words, sizeof(words)));
}

bool advice_take(struct advice_mailbox *mailbox) {
    const uint64_t checksum = counter_get(&mailbox->checksum);
    if (checksum == mailbox->taken_checksum) {
        return false;
    }
    uint64_t words[WORDS];
    counters_get(mailbox->posted, words, sizeof(words));
    if (hash64(words, sizeof(words)) != checksum) {
        return false;
    }
    mailbox->taken_checksum = checksum;
    memcpy(mailbox->taken, words, sizeof(words));
    return true;
}

bool advice_as_remedy(const struct henge_node *node, struct henge_condition_state *out) {
    const char *advice = node->conditions.topology.advice.taken;
    if (advice[0] != '\0') {
        CONDITION_REMEDY(out, "%s", advice);
    }
    return advice[0] != '\0';
}

bool advice_for_dead_members(const struct henge_node *node, struct henge_condition_state *out) {
    if (node->gossip->topology == NULL) {
        return false;
    }
    char commands[EVICTIONS_SHOWN * (HENGE_NAME_BYTES + 20)] = "";
    uint32_t removed = 0;
    bool concerns_owners = counter_get(&node->conditions.topology.down) > 0;
    const struct down_member *down;
    for (uint32_t index = 0; (down = down_members_next(&node->down, &index)) != NULL;) {
        const struct topology_member *member =
            topology_record_find(&node->gossip->topology->record, down->texts);
        if (member != NULL && (member->weight != 0 || member->next_weight != 0)) {
            concerns_owners = true;
        } else if (member != NULL && member->is_excluded && removed++ < EVICTIONS_SHOWN) {
            const size_t used = strlen(commands);
            (void)snprintf(commands + used, sizeof(commands) - used, "%s'henge evict %s'",
                           used > 0 ? ", " : "", member->name);
        }
    }
    if (concerns_owners || node->conditions.inputs.counters.suspect > 0) {
        return advice_as_remedy(node, out);
    }
    /* An operator has removed them, so a partition is no reason to keep them. */
    if (removed > 0) {
        CONDITION_REMEDY(out, "run %s%s to forget %s that the topology has removed", commands,
                         removed > EVICTIONS_SHOWN ? " and so on" : "",
                         removed == 1 ? "the member" : "the members");
    }
    return removed > 0;
}
