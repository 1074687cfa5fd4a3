/* core/health/condition_readers.c - see condition_readers.h. */
#include "core/health/condition_readers.h"
#include "core/diagnostics/condition_text.h"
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

/* Only a failure sets not_before_ns, and every failed retry advances it. The margin covers a retry
 * that is late. */
bool views_blocked_holds(const struct henge_node *node, uint64_t now_ns) {
    const uint64_t retry_ns = node->gossip->publication.not_before_ns;
    return retry_ns != 0 && now_ns < retry_ns + NS_PER_S;
}

void views_blocked_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const struct view_set *views = &node->gossip->views;
    if (!view_set_is_full(views)) {
        CONDITION_CAUSE(out, "lookups use an outdated view, because there is no memory or no free "
                             "member slot for a new one");
        CONDITION_REMEDY(out, "release old views, and check the memory limits of the process and "
                              "of its allocator");
        return;
    }
    CONDITION_CAUSE(out,
                    "lookups use an outdated view, because the memory for views is used up; "
                    "the application holds %u older %s",
                    views->retired_count, views->retired_count == 1 ? "one" : "ones");
    CONDITION_REMEDY(out, "look for a missing henge_view_unpin or henge_reader_end; if the "
                          "application needs that many views, raise live_views_max");
}
