/* tree.c - submits this node's records, and takes on the requests of others (see tree.h).
 * tree_jobs.c carries them out. */
#include "membership/protocol/dissemination/tree.h"
#include "membership/state/node_state.h"
#include "membership/state/record_marks.h"

void tree_init(struct tree *tree, const struct node_state *state) {
    *tree = (struct tree){.due_ns = TIME_NEVER};
    tree_jobs_init(&tree->jobs, state);
}

void tree_deinit(struct tree *tree, struct node_state *state) {
    tree_jobs_deinit(&tree->jobs, state);
    tree_head_deinit(&tree->head, state);
}

/* This node's own records. */

static bool has_feature(const struct node_state *state, uint32_t slot) {
    return (record_features(member_at(state, slot)->record) & HENGE_FEATURE_UPDATE_TREE) != 0;
}

/* With a smaller burst, even a single record would wait for the rate limit. */
static bool can_delegate(const struct node_state *state) {
    return state->settings.packets_burst > TREE_FANOUT_MAX;
}

static bool is_supported(const struct node_state *state) {
    const struct table *table = &state->table;
    const struct profile *profile = state->settings.profile;
    bool is_supported = profile->is_event_driven && profile->is_zone_aware && can_delegate(state) &&
                        table->zone_sizes.count <= TREE_ZONES_MAX && has_feature(state, 0);
    for (uint32_t i = 0; i < table->live_count && is_supported; i++) {
        is_supported = has_feature(state, table->live[i]);
    }
    return is_supported;
}

/* The tree would take members that are this slow for failed ones, and add to their load. */
static bool is_slow(const struct tree *tree, const struct node_state *state) {
    return tree_sender_near_ns(&tree->jobs.sender, state) >
           2 * state->settings.probe_period_ns / HOPS_PER_PERIOD;
}

bool tree_originate(struct tree *tree, const struct node_state *state) {
    struct update update;
    if (member_own(state)->status != HENGE_ALIVE || state->table.live_count == 0 ||
        is_slow(tree, state) || !tree_update_of(state, 0, &update) ||
        (!tree->has_new_record && !is_supported(state))) {
        return false;
    }
    tree->has_new_record = true;
    tree->due_ns = time_earlier(tree->due_ns, time_later(tree->submit_ns, state->now_ns));
    return true;
}

bool tree_withdraw(struct tree *tree) {
    const bool had_record = tree->has_new_record;
    tree->has_new_record = false;
    return had_record;
}

/* A LEFT is gossiped with the record. */
static void submit(struct tree *tree, struct node_state *state) {
    tree->has_new_record = member_own(state)->status == HENGE_ALIVE &&
                           !tree_jobs_submit(&tree->jobs, state, 0, NO_TARGET);
    tree->submit_ns = state->now_ns + tree_interval_ns(state);
}

/* Messages. */

static bool has_only_records(const struct incoming_message *incoming) {
    for (uint32_t i = 0; i < incoming->noted; i++) {
        const struct update *update = &incoming->checked[i];
        if (update->liveness.status != HENGE_ALIVE || update->encoded == NULL ||
            update->notice.kind != NOTICE_NONE) {
            return false;
        }
    }
    return true;
}

static bool check_request(struct node_state *state, struct incoming_message *incoming,
                          struct wire_tree *request) {
    if (!incoming_check(state, incoming, request->count)) {
        return false;
    }
    request->updates_bytes -= bytes_left(&incoming->reader);
    /* Gossip packs the records anew if this node's datagrams are too small for them. */
    incoming->is_on_tree = can_delegate(state) && request->updates_bytes <= tree_capacity(state);
    return has_only_records(incoming) || incoming_validate(state, incoming, false);
}

bool tree_receive(struct tree *tree, struct node_state *state, struct incoming_message *incoming,
                  struct wire_tree *request_out) {
    struct wire_tree message;
    if (!wire_tree_get(&incoming->reader, &message) || incoming->source->stream != 0) {
        return incoming_validate(state, incoming, false);
    }
    if ((message.flags & TREE_TO_RELAY) != 0) {
        tree_relay(state, incoming, message);
        return false;
    }
    if (wire_tree_is_request(&message)) {
        *request_out = message;
        return check_request(state, incoming, request_out);
    }
    incoming_trailing(state, incoming);
    if (message.kind == TREE_CHECK) {
        const struct tree_requester requester = tree_requester_of(state, incoming, &message);
        tree_answer(state, &requester, tree_jobs_check(&tree->jobs, &tree->head, message.id));
        incoming->is_duplicate = true;
    } else if (tree_jobs_answered(&tree->jobs, &tree->head, state, &message,
                                  incoming->header.source_name_hash)) {
        tree->due_ns = state->now_ns;
    } else {
        incoming->is_duplicate = true;
    }
    return false;
}

/* A head sends records from its table, so it must have accepted this one. */
static bool accept_submission(struct tree *tree, struct node_state *state, uint64_t origin,
                              const struct wire_tree *request,
                              const struct tree_requester *requester) {
    const uint32_t slot = table_find(&state->table, origin);
    if (slot == NO_SLOT || member_at(state, slot)->status >= HENGE_DEAD ||
        member_at(state, slot)->record->share != request->id ||
        table_size(&state->table) < request->members ||
        !tree_head_add(&tree->head, state, origin, requester)) {
        return false;
    }
    tree->due_ns = state->now_ns;
    return true;
}

static bool accept_range(struct tree *tree, struct node_state *state,
                         const struct wire_tree *request, const struct tree_requester *requester) {
    tree->jobs.round_trip_ms = request->round_trip_ms;
    if (tree_jobs_repeated(&tree->jobs, state, requester)) {
        return true;
    }
    struct tree_split split;
    if (!tree_split(state, request->range, &split) || split.members < request->members) {
        return false;
    }
    if (split.count == 0) {
        tree_answer(state, requester, TREE_DONE);
        return true;
    }
    tree->due_ns = state->now_ns;
    return tree_jobs_delegate(&tree->jobs, state, request, requester, &split);
}

void tree_accept(struct tree *tree, struct node_state *state,
                 const struct incoming_message *incoming, const struct wire_tree *request,
                 bool is_news) {
    const struct tree_requester requester = tree_requester_of(state, incoming, request);
    if (tree_answer_again(&tree->jobs.finished, state, &requester, request->members > 0)) {
        return;
    }
    const uint64_t origin = incoming->checked[0].name_hash;
    const bool is_able = node_state_is_active(state) && incoming->is_on_tree;
    /* A root that had all of the records does not watch, so takeovers come to an end. */
    if (is_able && is_news && (request->flags & TREE_WATCH) != 0 &&
        tree_jobs_watch(&tree->jobs, state, incoming, request)) {
        tree->due_ns = state->now_ns;
    }
    const bool is_accepted =
        is_able &&
        (request->kind == TREE_SUBMIT ? accept_submission(tree, state, origin, request, &requester)
                                      : accept_range(tree, state, request, &requester));
    if (!is_accepted) {
        tree_answer(state, &requester, TREE_DECLINED);
    }
}

void tree_step(struct tree *tree, struct node_state *state, bool has_backlog) {
    if (tree->due_ns > state->now_ns) {
        return;
    }
    if (tree->has_new_record && tree->submit_ns <= state->now_ns) {
        submit(tree, state);
    }
    tree->jobs.sender.has_backlog = has_backlog;
    tree->due_ns = time_earlier(tree_jobs_step(&tree->jobs, &tree->head, state),
                                tree->has_new_record ? tree->submit_ns : TIME_NEVER);
}
