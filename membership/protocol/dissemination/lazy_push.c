/* lazy_push.c - see lazy_push.h. */
#include "membership/protocol/dissemination/lazy_push.h"
#include "base/min_max.h"
#include "membership/protocol/exchange/snapshot.h"
#include "membership/state/node_state.h"
#include "membership/state/targets.h"

enum {
    /* A round costs each node a pass over its table, so rounds are further apart in a large
     * cluster: one period per this many members, up to HOLD_PERIODS_MAX. */
    HOLD_MEMBERS_PER_PERIOD = 1000,
    HOLD_PERIODS_MAX = 8,
    QUIET_DIVISOR = 8,  /* a burst has paused after this fraction of the hold without arrivals */
    POLLS_PER_HOLD = 8, /* for an offer that has to wait */
    PAUSE_HOLDS = 2,
    OFFER_PULLS_MAX = 3
};

void lazy_push_init(struct lazy_push *push) {
    *push = (struct lazy_push){
        .held_ns = TIME_NEVER, .repeat_ns = TIME_NEVER, .offer.due_ns = TIME_NEVER};
}

/* The maximum time that a new member waits to be offered. */
static uint64_t hold_ns(const struct node_state *state, uint32_t members) {
    const uint64_t period_ns = state->settings.probe_period_ns;
    return state->settings.gossip_tick_ns +
           min_of(period_ns / HOLD_MEMBERS_PER_PERIOD * members, HOLD_PERIODS_MAX * period_ns);
}

uint64_t lazy_push_pause_ns(const struct node_state *state, uint32_t members) {
    return PAUSE_HOLDS * hold_ns(state, members);
}

/* Gossiping a member costs the cluster packets in proportion to its size. So in a large one, a
 * lower rate of joins is already a burst. */
static uint64_t drain_ns(uint32_t members) {
    const uint64_t member_ns = NS_PER_S / JOIN_BURST_PER_S;
    return max_of(member_ns, member_ns * members / JOIN_BURST_CLUSTER);
}

/* The bucket holds more than JOIN_BURST_MEMBERS, so that a gap in the burst, which a round of
 * offers can cause, does not restart gossip. */
bool lazy_push_holds_back(struct lazy_push *push, struct node_state *state) {
    const uint64_t now_ns = state->now_ns, member_ns = drain_ns(table_size(&state->table));
    const uint64_t burst_ns = JOIN_BURST_MEMBERS * member_ns;
    const uint64_t gap_ns = lazy_push_pause_ns(state, table_size(&state->table));
    const uint64_t drained_ns = (now_ns - push->arrived_ns) / node_state_scaled_ns(state, 1);
    push->level_ns -= min_of(drained_ns, push->level_ns);
    push->level_ns = min_of(push->level_ns + member_ns, burst_ns + gap_ns);
    push->arrived_ns = now_ns;
    if (push->level_ns <= burst_ns || !state->settings.profile->is_event_driven) {
        return false;
    }
    push->held_ns = time_earlier(push->held_ns, now_ns);
    return true;
}

bool lazy_push_is_holding(const struct lazy_push *push) {
    return push->held_ns != TIME_NEVER;
}

static uint64_t held_due_ns(const struct lazy_push *push, const struct node_state *state) {
    if (!lazy_push_is_holding(push)) {
        return TIME_NEVER;
    }
    const uint64_t longest_ns =
        node_state_scaled_ns(state, hold_ns(state, table_size(&state->table)));
    return time_earlier(push->held_ns + longest_ns, push->arrived_ns + longest_ns / QUIET_DIVISOR);
}

static void send_offers(struct node_state *state, uint32_t members, const uint32_t *slots,
                        uint32_t count) {
    const struct wire_offer offer = {state->settings.ring_parameters, members};
    for (uint32_t i = 0; i < count; i++) {
        const struct member *member = member_at(state, slots[i]);
        struct bytes_writer writer = message_begin_answer(state, MESSAGE_OFFER);
        if (writer.start == NULL) {
            return;
        }
        wire_offer_put(&writer, &offer);
        (void)message_commit(state, &writer, &member->record->address, member_generation(member));
    }
}

static void offer_first(struct lazy_push *push, struct node_state *state, uint32_t members) {
    uint32_t slots[FANOUT_MAX];
    push->offered_members = members;
    const uint32_t count = targets_first(state, state->settings.fanout, CROSSING_FULL, slots);
    send_offers(state, members, slots, count);
    push->repeat_ns = state->now_ns + state->settings.gossip_tick_ns;
}

static void repeat_offer(struct lazy_push *push, struct node_state *state) {
    uint32_t slots[FANOUT_MAX];
    const uint32_t count = targets_successors(state, 0, true, state->settings.fanout, slots);
    send_offers(state, push->offered_members, slots, count);
    push->repeat_ns = TIME_NEVER;
}

uint32_t lazy_push_receive(struct lazy_push *push, struct node_state *state,
                           struct incoming_message *incoming) {
    struct wire_offer received;
    if (!incoming_validate(state, incoming, wire_offer_get(&incoming->reader, &received))) {
        return 0;
    }
    if (received.ring_parameters != state->settings.ring_parameters) {
        state->counters.misdirected++; /* another cluster, which must not merge with this one */
        return 0;
    }
    /* Ignore OFFERs on streams, and after a leave. */
    if (incoming->source->stream != 0 || !node_state_is_active(state)) {
        return 0;
    }
    /* There is nothing to fetch, and this round has already been forwarded. */
    if (received.members <= table_size(&state->table) && received.members <= push->heard_members) {
        return 0;
    }
    /* Prefer an open offer with more members. */
    if (push->offer.due_ns != TIME_NEVER && received.members < push->heard_members) {
        return 0;
    }
    push->heard_members = received.members;
    push->offer = (struct offer){.address = incoming->source->address,
                                 .generation = incoming->header.source_generation,
                                 .due_ns = state->now_ns};
    return received.members;
}

/* Pulls until this node holds as many members as were offered, or runs out of attempts, and then
 * forwards the offer. A completed pull triggers a step; the deadline covers one that hangs. */
static void follow_offer(struct lazy_push *push, struct node_state *state, struct pulls *pulls,
                         bool is_joining) {
    struct offer *offer = &push->offer;
    const uint64_t tick_ns = state->settings.gossip_tick_ns;
    const uint32_t members = table_size(&state->table);
    const bool is_due = offer->due_ns <= state->now_ns;
    const bool is_over = members >= push->heard_members || offer->pulls == OFFER_PULLS_MAX;
    if (is_joining || pull_is_active(pulls, state, PULL_FOR_OFFER) ||
        (push->must_wait && !is_over)) {
        const uint64_t repeat_ns =
            state->now_ns + hold_ns(state, push->heard_members) / POLLS_PER_HOLD;
        offer->due_ns = is_due ? repeat_ns : offer->due_ns;
    } else if (is_over) {
        offer->due_ns = TIME_NEVER;
        /* A recent joiner holds more than it was offered, and advertising that would start another
         * round. */
        offer_first(push, state, members < push->heard_members ? members : push->heard_members);
    } else if (is_due || offer->pulls == 0) {
        (void)pull_by_stream(pulls, state, PULL_FOR_OFFER, &offer->address, offer->generation,
                             BUCKETS_ALL);
        offer->due_ns = state->now_ns + (tick_ns << offer->pulls++);
    }
}

void lazy_push_step(struct lazy_push *push, struct node_state *state, struct pulls *pulls,
                    bool is_joining) {
    if (push->repeat_ns <= state->now_ns) {
        repeat_offer(push, state);
    }
    if (held_due_ns(push, state) <= state->now_ns) {
        push->held_ns = TIME_NEVER;
        offer_first(push, state, table_size(&state->table));
    }
    if (push->offer.due_ns != TIME_NEVER) {
        follow_offer(push, state, pulls, is_joining);
    }
}

uint64_t lazy_push_deadline(const struct lazy_push *push, const struct node_state *state) {
    return time_earlier(held_due_ns(push, state),
                        time_earlier(push->repeat_ns, push->offer.due_ns));
}
