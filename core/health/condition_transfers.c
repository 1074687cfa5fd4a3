/* core/health/condition_transfers.c - see condition_transfers.h. */
#include "core/health/condition_transfers.h"
#include "core/health/condition_keys.h"
#include "core/diagnostics/condition_text.h"
#include "core/health/missing_holders.h"
#include "core/node/stores/store_rings.h"
#include "core/runtime/runtime_internal.h"
#include "membership/state/owner_list.h"

/* The pause after a sample, which keeps its cost constant as the cluster grows. It is a second at
 * 1,000 members, where their markers take longer than that to spread. */
#define PAUSE_NS_PER_MEMBER (1 * NS_PER_MS)

/* The rings on which some member has a store. */
struct used_rings {
    const struct henge_ring *all[VIEW_RINGS_MAX]; /* NULL: unused */
    bool is_initialized;                          /* one of those stores has been created */
};

/* Adds up the owners that lack ranges. */
struct tally {
    struct name_list names;
    const char *slowest; /* the owner that has the least, and how much that is */
    uint32_t percent;
    const char *blocked; /* an owner that waits for a dead holder, and that holder */
    uint32_t blocker;
    uint32_t stores; /* members that have any */
};

/* One marker stands for this node's stores, and is exact. */
static void markers_of(const struct henge_node *node, const struct view_member *member,
                       bool is_self, struct markers *markers_out) {
    const struct transfer_inputs *inputs = &node->conditions.inputs.transfers;
    record_markers(member->record, markers_out);
    if (is_self && inputs->has_own_store) {
        const bool is_blocked = inputs->own_blocker[0] != '\0';
        markers_out->count = 1;
        markers_out->all[0] =
            (struct marker){.percent = inputs->own_percent,
                            .blocker = is_blocked ? (uint32_t)hash64_text(inputs->own_blocker) : 0};
    }
}

static struct used_rings find_used_rings(const struct henge_view *view) {
    struct used_rings used = {0};
    struct markers markers;
    for (uint32_t i = 0; i < view->count; i++) {
        const struct view_member *member = view_member_at(view, i);
        record_markers(member->record, &markers);
        for (uint32_t k = 0; member->status < HENGE_DEAD && k < markers.count; k++) {
            const int index = view_ring_index(view, markers.all[k].role_id);
            used.is_initialized |= markers.all[k].origin != ORIGIN_NONE;
            if (index >= 0) {
                used.all[index] = view_ring_at(view, index, HENGE_RING_CURRENT);
            }
        }
    }
    return used;
}

static bool is_owner(const struct used_rings *used, uint32_t shown_slot) {
    for (size_t i = 0; i < VIEW_RINGS_MAX; i++) {
        if (used->all[i] != NULL && henge_ring_name(used->all[i], shown_slot) != NULL) {
            return true;
        }
    }
    return false;
}

static void add_member(struct tally *tally, const struct record *record,
                       const struct markers *markers, bool owns_ranges, bool is_initialized) {
    const bool has_store =
        markers->count > 0 || record_metadata_get(record, STORE_ARRIVED_KEY) != NULL;
    /* An owner that has yet to open its store has nothing. */
    uint32_t percent = owns_ranges && !has_store ? 0 : 100;
    /* Joining members own nothing, unless no member is ACTIVE, as in a new store. */
    const bool is_exempt =
        record->ring_state == HENGE_RING_JOINING && !(owns_ranges && is_initialized);
    tally->stores += has_store;
    for (uint32_t i = 0; i < markers->count; i++) {
        if (is_exempt && markers->all[i].blocker == 0) {
            continue;
        }
        const uint32_t own = markers->all[i].percent;
        percent = own < percent ? own : percent;
        if (markers->all[i].blocker != 0) {
            tally->blocked = record->name;
            tally->blocker = markers->all[i].blocker;
        }
    }
    if (percent < 100) {
        name_list_add(&tally->names, record->name);
    }
    if (percent < tally->percent) {
        tally->percent = percent;
        tally->slowest = record->name;
    }
}

/* A managed topology moves data without the transfers. */
static struct tally tally_of(const struct henge_node *node) {
    const struct henge_view *view = view_set_current(&node->gossip->views);
    struct tally tally = {.slowest = "", .percent = 100};
    struct markers markers;
    if (view == NULL || view->topology != NULL) {
        return tally;
    }
    const struct used_rings used = find_used_rings(view);
    for (uint32_t i = 0; i < view->count; i++) {
        const struct view_member *member = view_member_at(view, i);
        if (member->status < HENGE_DEAD) {
            markers_of(node, member, member->shown_slot == view->self_slot, &markers);
            add_member(&tally, member->record, &markers, is_owner(&used, member->shown_slot),
                       used.is_initialized);
        }
    }
    return tally;
}

static void publish(struct henge_node *node, const struct tally *tally) {
    struct transfer_inputs *inputs = &node->conditions.inputs.transfers;
    const char *blocker = tally->blocked != NULL ? missing_holder_name(node, tally->blocker) : NULL;
    uint64_t words[COUNTERS_OF(char[HENGE_NAME_BYTES])] = {0};
    (void)snprintf((char *)words, sizeof(words), "%s", blocker != NULL ? blocker : tally->slowest);
    counters_set(inputs->waiting_for, words, sizeof(words));
    counter_set(&inputs->members, tally->stores);
    counter_set(&inputs->members_incomplete, tally->names.count);
    counter_set(&inputs->progress_percent, tally->percent);
    counter_set(&inputs->is_blocked, tally->blocked != NULL);
}

uint64_t transfer_inputs_deadline(const struct henge_node *node) {
    const struct transfer_inputs *inputs = &node->conditions.inputs.transfers;
    const struct henge_view *view = view_set_current(&node->gossip->views);
    return inputs->has_seen_store && view != NULL && view->number != inputs->view_number
               ? inputs->due_ns
               : TIME_NEVER;
}

void transfer_inputs_sample(struct henge_node *node, uint64_t now_ns) {
    struct transfer_inputs *inputs = &node->conditions.inputs.transfers;
    if (now_ns < transfer_inputs_deadline(node)) {
        return;
    }
    const struct henge_view *view = view_set_current(&node->gossip->views);
    const struct tally tally = tally_of(node);
    publish(node, &tally);
    inputs->view_number = view->number;
    inputs->due_ns = now_ns + PAUSE_NS_PER_MEMBER * view->count + key_inputs_sample(node);
    if (tally.names.count > 0 || inputs->keys.unavailable > 0) { /* the causes show numbers */
        node->conditions.report.conditions.is_current = false;
    }
}

bool data_incomplete_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return counter_get(&node->conditions.inputs.transfers.members_incomplete) > 0;
}

static void describe_blocked(const struct henge_node *node, const struct tally *tally,
                             struct henge_condition_state *out) {
    const char *holder = missing_holder_name(node, tally->blocker);
    CONDITION_CAUSE(out,
                    "some keys are unavailable, because %s cannot complete its data without %s, "
                    "which is down",
                    tally->blocked, holder != NULL ? holder : "a former owner");
    const bool is_in_memory = stores_are_in_memory(node);
    if (holder == NULL) {
        CONDITION_REMEDY(out, "'henge status' on %s names that member; restart it%s",
                         tally->blocked, is_in_memory ? "" : " with its data");
        return;
    }
    if (is_in_memory) {
        CONDITION_REMEDY(out,
                         "restart %s, or repair the network; if it is gone for good, run 'henge "
                         "evict %s'",
                         holder, holder);
        return;
    }
    CONDITION_REMEDY(out,
                     "restart %s with its data, or repair the network; only as a last resort, if "
                     "it is gone for good, run 'henge evict %s', which gives up the writes that "
                     "only it has",
                     holder, holder);
}

void data_incomplete_describe(const struct henge_node *node, struct henge_condition_state *out) {
    struct tally tally = tally_of(node);
    if (tally.blocked != NULL) {
        describe_blocked(node, &tally, out);
        return;
    }
    if (tally.names.count == 1) {
        CONDITION_CAUSE(out, "%s has only %u%% of its data, so its other keys lack a replica",
                        tally.slowest, tally.percent);
    } else {
        CONDITION_CAUSE(out, "%u owners lack some of their data: %.170s; %s has the least, %u%%",
                        tally.names.count, name_list_finish(&tally.names), tally.slowest,
                        tally.percent);
    }
    CONDITION_REMEDY(out,
                     "wait for the transfers, and stop no member until 'henge topology ok-to-stop' "
                     "allows it; if they make no progress, check the application and log of %s",
                     tally.slowest);
}

/* The setting is irrelevant to a member that gets no keys from the gossip ring. */
bool await_data_missing_holds(const struct henge_node *node, uint64_t) {
    if (node->config.ring_await_data != 0 || !node->conditions.inputs.transfers.has_own_store) {
        return false;
    }
    const struct henge_view *view = view_set_current(&node->gossip->views);
    const struct record *record = membership_member(node->gossip->membership, 0)->record;
    struct markers markers;
    bool stores_own_keys = false;
    record_markers(record, &markers);
    for (uint32_t i = 0; i < markers.count; i++) {
        const uint32_t role_id = markers.all[i].role_id;
        stores_own_keys |= role_id == 0 || role_id == store_id_of(node->config.role, "");
    }
    return stores_own_keys && record_has_weight(record) && view->topology == nullptr &&
           node->gossip->installed == nullptr;
}

void await_data_missing_describe(const struct henge_node *node, struct henge_condition_state *out) {
    CONDITION_CAUSE(out,
                    "%s has transfers, but not ring.await_data, so whenever it joins, it owns keys "
                    "before it has them, and rejects their requests",
                    node->config.name);
    CONDITION_REMEDY(out, "set ring.await_data = yes on all members that store data, and restart "
                          "them one at a time");
}
