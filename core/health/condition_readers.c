/* core/health/condition_readers.c - see condition_readers.h. */
#include "core/health/condition_readers.h"
#include "core/health/condition_text.h"
#include "core/runtime/view_holders.h"

enum { STALL_S = 3 }; /* far longer than a thread is preempted, even on a busy machine */

static uint64_t overdue_ns(const struct henge_view *retired) {
    return retired->retired_ns + STALL_S * NS_PER_S;
}

uint64_t reader_stalled_earliest_ns(const struct henge_node *node) {
    const struct gossip_node *gossip = node->gossip;
    return gossip->views.retired_count > 0 ? overdue_ns(gossip->views.retired[0]) : TIME_NEVER;
}

bool reader_stalled_holds(const struct henge_node *node, uint64_t now_ns) {
    const struct gossip_node *gossip = node->gossip;
    for (uint32_t i = 0; i < gossip->views.retired_count; i++) {
        if (gossip->views.retired[i]->entry.is_held) {
            return overdue_ns(gossip->views.retired[i]) <= now_ns;
        }
    }
    return false;
}

static void add_holders(const struct henge_node *node, const struct henge_view *view,
                        struct name_list *names) {
    const struct henge_reader *reader;
    for (uint32_t index = 0; (reader = node_next_holder(node, (uintptr_t)view, &index)) != NULL;) {
        char name[READER_NAME_BYTES];
        name_list_add(names, reader_name(reader, name)[0] != '\0' ? name : "(unnamed)");
    }
}

void reader_stalled_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const struct gossip_node *gossip = node->gossip;
    const uint64_t now_ns = runtime_now_ns(node->runtime);
    struct name_list names = {0};
    for (uint32_t i = 0; i < gossip->views.retired_count; i++) {
        if (overdue_ns(gossip->views.retired[i]) <= now_ns) {
            add_holders(node, gossip->views.retired[i], &names);
        }
    }
    CONDITION_CAUSE(out, "%u %s held an outdated view for more than %d s: %s", names.count,
                    names.count == 1 ? "reader has" : "readers have", STALL_S,
                    name_list_finish(&names));
    CONDITION_REMEDY(out, "find out why the application does not call henge_reader_end; for long "
                          "work, it should pin the view and end the section");
}
