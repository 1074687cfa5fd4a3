/* core/node/gossip_tokens.c - chooses a joining node's tokens before it becomes ACTIVE.
 *
 * A choice is only good for the ring that it was made for (ring/token_choice.c), and members that
 * choose concurrently aim at the same gaps. Members that join together therefore queue in the order
 * of their name hashes. After joining, a node waits until it and all others should know of each
 * other, and then chooses as soon as few enough members are ahead of it:
 *
 * - few compared with the members that have tokens, so that their choices seldom collide;
 * - and few compared with those still in the queue, whose choices correct the collisions.
 *
 * The first and the last members thus choose one at a time, and the number of rounds of gossip
 * grows with the logarithm of the queue's length: about 70 for 1,000 members.
 *
 * The wait is bounded, because a member ahead may be stuck. If it ends while the queue exceeds a
 * quarter of the members with tokens, the node keeps the first candidate of each virtual node: many
 * concurrent choices are worse than none.
 *
 * Unless ring.token_choices is set, a node enters the queue only once its transfers say that it has
 * no data, because nothing else shows that a choice moves no key. Until then it is JOINING with its
 * first tokens, and it keeps those if it is activated first. core/background/kept_placement.h has
 * the other conditions.
 *
 * Choices persist in data_dir, and a seed returns them to a member that restarts within
 * dead_shown_s. */
#include "base/clock.h"
#include "core/node/gossip_drivers.h"
#include "core/node/gossip_node.h"
#include "core/node/rings/ring_policy.h"

enum {
    WINDOW_DIVISOR = 8,     /* "few" is at most one in this many */
    CONCURRENT_DIVISOR = 4, /* after a timeout, up to owners / this may choose concurrently */
    WAIT_BOUNDS = 8,        /* the longest wait at the front, in gossip dissemination times */
    AHEAD_PER_BOUND = 4,    /* this many members ahead add one more */
    RECOUNT_NS_PER_MEMBER = 20000, /* counting the queue is too slow for every packet */
    RETRY_MS = 100                 /* after running out of memory */
};

/* The members that are joining and have not chosen their tokens. */
struct joiners {
    uint32_t owners; /* the other members, which have tokens */
    uint32_t others;
    uint32_t ahead; /* those of `others` that precede this node */
};

/* A member that has chosen stays JOINING while it fetches its data. */
static bool has_tokens(const struct record *record) {
    return record->ring_state != HENGE_RING_JOINING || record->choices_bytes != 0;
}

static struct joiners count_joiners(const struct gossip_node *node) {
    const struct membership *membership = node->membership;
    const uint64_t own_hash = membership_member(membership, 0)->record->name_hash;
    struct joiners joiners = {0};
    uint32_t slots = membership_slots(membership);
    for (uint32_t slot = 1; slot < slots; slot++) {
        const struct member *member = membership_member(membership, slot);
        if (member->record == NULL || !ring_policy_is_live(member->status)) {
            continue;
        }
        if (has_tokens(member->record)) {
            joiners.owners++;
        } else {
            joiners.others++;
            joiners.ahead += member->record->name_hash < own_hash;
        }
    }
    return joiners;
}

static void report_abandoned(const struct gossip_node *node, const char *cause) {
    if (node->hooks.on_choice_abandoned != NULL) {
        node->hooks.on_choice_abandoned(node->hooks.context, cause);
    }
}

/* Sets the payload with these choices, or with the existing ones if they make the record too
 * large. */
static enum henge_status set_payload(struct gossip_node *node, const struct record_fields *fields,
                                     const uint8_t *choices, uint8_t choices_bytes,
                                     uint64_t now_ns) {
    struct record_fields chosen = *fields;
    chosen.choices = choices;
    chosen.choices_bytes = choices_bytes;
    enum henge_status status = HENGE_FULL;
    if (record_fields_check(&chosen) == NULL) {
        status = membership_set_payload(node->membership, &chosen, now_ns);
    }
    if (status != HENGE_FULL) {
        return status;
    }
    report_abandoned(node, "its metadata leaves no space for the choices");
    return membership_set_payload(node->membership, fields, now_ns);
}

static enum henge_status make_active(struct gossip_node *node, const uint8_t *choices,
                                     uint8_t choices_bytes, uint64_t now_ns) {
    struct record_fields fields;
    membership_own_fields(node->membership, &fields);
    fields.ring_state = HENGE_RING_ACTIVE;
    return set_payload(node, &fields, choices, choices_bytes, now_ns);
}

/* Ends this node's turn in the queue. If it stays JOINING, its record has to show that by a choice
 * (has_tokens), and another candidate for one virtual node is as random as the first. */
static enum henge_status leave_queue(struct gossip_node *node, const uint8_t *choices,
                                     uint8_t choices_bytes, uint64_t now_ns) {
    static const uint8_t second_candidate = 1;
    return choices_bytes == 0 && membership_is_awaiting_data(node->membership)
               ? make_active(node, &second_candidate, 1, now_ns)
               : make_active(node, choices, choices_bytes, now_ns);
}

/* Lists the members of the next ring, except those that have yet to choose. */
static size_t gather_owners(const struct ring_source *source, struct ring_member *members) {
    const size_t all = ring_source_gather_table(source, HENGE_RING_NEXT, members);
    size_t count = 0;
    for (size_t i = 0; i < all; i++) {
        if (has_tokens(table_member(source->table, members[i].slot)->record)) {
            members[count++] = members[i];
        }
    }
    return count;
}

/* Chooses in the ring of the currently known members, which may not be published yet. `members` is
 * sized for all of them. */
static enum henge_status choose_among(const struct gossip_node *node, struct ring_member *members,
                                      const struct ring_member *self, uint32_t kept,
                                      uint64_t now_ns, uint8_t *choices_out) {
    const struct ring_source source = gossip_node_ring_source(node, now_ns);
    struct ring_parameters parameters = source.parameters;
    parameters.is_compact = true; /* only the points are read */
    const size_t count = gather_owners(&source, members);
    uint64_t points = 0;
    for (size_t i = 0; i < count; i++) {
        points += (uint64_t)members[i].vnodes * members[i].weight;
    }
    if (points > node->settings.ring_points_max) {
        return HENGE_INVALID;
    }
    struct henge_ring *ring = NULL;
    enum henge_status status = ring_build(node->memory, &parameters, members, count, &ring);
    if (status != HENGE_OK) {
        return status;
    }
    const uint32_t candidates = node->settings.token_choices;
    const struct ring_choice choice = {.parameters = &parameters,
                                       .ring = ring,
                                       .members = members,
                                       .count = count,
                                       .self = self,
                                       .candidates = candidates != 0 ? candidates : RING_CANDIDATES,
                                       .kept = kept};
    status = ring_choose(node->memory, &choice, choices_out);
    ring_destroy(node->memory, ring);
    return status;
}

/* *bytes_out excludes trailing zeros, as in records. */
static enum henge_status choose(const struct gossip_node *node, const struct ring_member *self,
                                uint32_t kept, uint64_t now_ns, uint8_t *choices_out,
                                uint8_t *bytes_out) {
    const size_t slots = membership_slots(node->membership);
    struct ring_member *members =
        memory_alloc(node->memory, slots * sizeof(*members), HENGE_MEMORY_RING);
    if (members == NULL) {
        return HENGE_NO_MEMORY;
    }
    const enum henge_status status = choose_among(node, members, self, kept, now_ns, choices_out);
    memory_release(node->memory, members, slots * sizeof(*members), HENGE_MEMORY_RING);
    *bytes_out = RING_CHOICES_BYTES;
    while (status == HENGE_OK && *bytes_out > 0 && choices_out[*bytes_out - 1] == 0) {
        (*bytes_out)--;
    }
    return status;
}

static enum henge_status choose_and_be_active(struct gossip_node *node, uint64_t now_ns) {
    const struct ring_member self =
        ring_member_of_record(membership_member(node->membership, 0)->record, 0);
    uint8_t choices[RING_CHOICES_BYTES];
    uint8_t bytes = 0;
    const enum henge_status status = choose(node, &self, 0, now_ns, choices, &bytes);
    if (status == HENGE_INVALID) {
        report_abandoned(node, "the ring has too many virtual nodes to be built");
        return leave_queue(node, NULL, 0, now_ns);
    }
    return status == HENGE_OK ? leave_queue(node, choices, bytes, now_ns) : status;
}

/* Tokens of new virtual nodes are chosen, unless they were chosen before. */
enum henge_status gossip_node_set_weight(struct gossip_node *node, uint16_t weight,
                                         uint64_t now_ns) {
    struct record_fields fields;
    membership_own_fields(node->membership, &fields);
    struct ring_member self =
        ring_member_of_record(membership_member(node->membership, 0)->record, 0);
    self.choices = fields.choices;
    self.choices_bytes = fields.choices_bytes;
    const uint32_t before = (uint32_t)self.vnodes * self.weight;
    const uint32_t chosen = 2U * fields.choices_bytes;
    const uint32_t kept = before > chosen ? before : chosen;
    fields.weight = weight;
    self.weight = weight;
    uint8_t choices[RING_CHOICES_BYTES];
    uint8_t bytes = 0;
    bool is_grown = fields.choices_bytes > 0 && (uint32_t)self.vnodes * weight > kept;
    if (is_grown && choose(node, &self, kept, now_ns, choices, &bytes) == HENGE_OK) {
        return set_payload(node, &fields, choices, bytes, now_ns);
    }
    return membership_set_payload(node->membership, &fields, now_ns);
}

bool gossip_node_token_selection_of(const struct gossip_node *node, const uint8_t **choices_out,
                                    uint8_t *bytes_out) {
    struct record_fields own;
    membership_own_fields(node->membership, &own);
    *choices_out = own.choices;
    *bytes_out = own.choices_bytes;
    return !membership_is_choosing_tokens(node->membership) && node->settings.token_choices > 1 &&
           node->has_joined;
}

bool gossip_node_has_tentative_tokens(const struct gossip_node *node) {
    if (membership_is_choosing_tokens(node->membership)) {
        /* A node that has always been alone owns everything, whatever it chooses. */
        return node->tokens.from_ns != 0 || membership_table(node->membership)->live_count > 0;
    }
    return node->tokens.was_choosing && gossip_node_is_ring_pending(node);
}

void gossip_tokens_rings_published(struct gossip_node *node) {
    node->tokens.was_choosing = membership_is_choosing_tokens(node->membership);
}

static bool is_alone(const struct gossip_node *node) {
    return gossip_node_membership(node).alive <= 1;
}

static bool is_default(const struct gossip_node *node) {
    return node->settings.token_choices == 0;
}

/* A founder is in the queue only in case others join before it becomes ACTIVE. By default, any node
 * chooses only if its record decides its keys, and its transfers say that it has none. */
static bool forgoes_choice(const struct gossip_node *node, enum membership_join_state state) {
    const bool is_ready = !membership_is_awaiting_data(node->membership);
    const bool is_placed = node->installed != NULL;
    const bool is_founder = is_alone(node) && !node->settings.has_seeds;
    if (state == JOIN_IDLE && (is_placed || (is_ready && is_founder))) {
        return true;
    }
    const enum held_data held = node->tokens.held_data;
    return is_default(node) &&
           (is_placed || held == HELD_DATA_POSSIBLE || (held == HELD_DATA_UNKNOWN && is_ready));
}

bool gossip_node_is_about_to_choose(const struct gossip_node *node) {
    return membership_is_choosing_tokens(node->membership) &&
           (!is_default(node) || node->tokens.held_data == HELD_DATA_NONE);
}

void gossip_node_set_held_data(struct gossip_node *node, enum held_data held_data) {
    node->tokens.held_data = held_data;
}

enum henge_status gossip_node_set_ring_state(struct gossip_node *node, enum henge_ring_state state,
                                             uint64_t now_ns) {
    const enum henge_status status = membership_set_ring_state(node->membership, state, now_ns);
    if (status == HENGE_OK && membership_is_choosing_tokens(node->membership)) {
        node->tokens.is_activated = true;
        gossip_tokens_step(node, now_ns);
    }
    return status;
}

/* Chooses if that is due, and otherwise sets tokens.due_ns. */
static enum henge_status select_tokens(struct gossip_node *node, enum membership_join_state state,
                                       uint64_t now_ns) {
    if (now_ns < node->tokens.from_ns) {
        node->tokens.due_ns = node->tokens.from_ns;
        return HENGE_OK;
    }
    const struct joiners joiners = count_joiners(node);
    const bool knows_members = state == JOIN_DONE || state == JOIN_IDLE;
    if (knows_members && joiners.ahead <= joiners.owners / WINDOW_DIVISOR &&
        joiners.ahead <= joiners.others / WINDOW_DIVISOR) {
        return choose_and_be_active(node, now_ns);
    }
    /* The deadline never recedes, so members that keep arriving cannot starve this one. */
    const uint64_t until_ns = now_ns + (WAIT_BOUNDS + joiners.ahead / AHEAD_PER_BOUND) *
                                           membership_dissemination_bound_ns(node->membership);
    node->tokens.until_ns = until_ns < node->tokens.until_ns ? until_ns : node->tokens.until_ns;
    if (now_ns < node->tokens.until_ns) {
        node->tokens.from_ns =
            now_ns + (uint64_t)(joiners.owners + joiners.others) * RECOUNT_NS_PER_MEMBER;
        node->tokens.due_ns = node->tokens.until_ns;
        return HENGE_OK;
    }
    if (!knows_members) { /* it may yet turn out to have a predecessor with these tokens */
        report_abandoned(node, "its join has not completed in time");
        return make_active(node, NULL, 0, now_ns);
    }
    if (joiners.others > joiners.owners / CONCURRENT_DIVISOR) {
        report_abandoned(node, "too many other JOINING members have not chosen theirs in time");
        return leave_queue(node, NULL, 0, now_ns);
    }
    return choose_and_be_active(node, now_ns);
}

static enum henge_status step_choice(struct gossip_node *node, uint64_t now_ns) {
    const enum membership_join_state state = membership_join_state(node->membership);
    if (state == JOIN_REFUSED || forgoes_choice(node, state)) {
        return make_active(node, NULL, 0, now_ns);
    }
    if (!gossip_node_is_about_to_choose(node)) {
        return HENGE_OK; /* it may yet create its transfers */
    }
    if (node->tokens.from_ns == 0) {
        const bool expects_peers = state == JOIN_IN_PROGRESS || state == JOIN_IDLE;
        if (expects_peers && is_alone(node) && !node->tokens.is_activated) {
            return HENGE_OK; /* JOINING or not, it owns everything */
        }
        node->tokens.from_ns = now_ns + membership_dissemination_bound_ns(node->membership);
    }
    return select_tokens(node, state, now_ns);
}

void gossip_tokens_init(struct gossip_node *node) {
    node->tokens.due_ns = TIME_NEVER;
    node->tokens.until_ns = TIME_NEVER;
}

void gossip_tokens_step(struct gossip_node *node, uint64_t now_ns) {
    const struct membership *membership = node->membership;
    node->tokens.due_ns = TIME_NEVER;
    if (!membership_is_choosing_tokens(membership) ||
        membership_member(membership, 0)->status == HENGE_LEFT) {
        return;
    }
    if (step_choice(node, now_ns) != HENGE_OK) {
        node->tokens.due_ns = now_ns + RETRY_MS * NS_PER_MS;
    }
}
