/* membership/state/node_state.h - one node's complete view of its cluster.
 *
 * The modules in protocol/ read this state, and modify members only through merge.h. It belongs to
 * one thread (the gossip thread, in the runtime). */
#ifndef MEMBERSHIP_STATE_NODE_STATE_H
#define MEMBERSHIP_STATE_NODE_STATE_H

#include "base/map.h"
#include "base/mutant.h"
#include "base/random.h"
#include "membership/rules/repeat_budget.h"
#include "membership/rules/token_bucket.h"
#include "membership/state/diagnosis.h"
#include "membership/state/owner_list.h"
#include "membership/state/settings.h"
#include "membership/state/table.h"
#include "membership/state/tombstones.h"

/* The suspicion of one member, and its reporters (suspicion.h). */
struct suspicion {
    uint64_t started_ns;
    uint64_t gossiped_ns; /* when this node last gossiped its own unconfirmed suspicion */
    /* When this node found that the member answers no probes, or 0. */
    uint64_t unreachable_ns;
    uint64_t silent_ns;     /* when an identity query to the member last timed out, or 0 */
    uint64_t challenged_ns; /* when this node last challenged the suspect, or else started_ns */
    /* When the final challenge times out, or a probe failed in its place; 0 until then. */
    uint64_t unanswered_ns;
    uint64_t reporters[REPORTERS_MAX]; /* name hashes */
    uint32_t slot;                     /* the suspect; NO_SLOT if the entry is free */
    uint32_t next_free;
    uint8_t reporters_count;
    bool is_port_closed; /* this node's last probe found the suspect's port closed */
    bool is_firm;        /* SUSPICION_FIRM has been returned */
};

/* A reporter's rate limits (suspicion.h). Each field is the time at which a token bucket will have
 * recovered. */
struct suspicion_rate_limit {
    uint64_t reporter;
    uint64_t begun_ns, confirmed_ns;
};

struct suspicion_rate_limits {
    struct memory *memory;
    struct suspicion_rate_limit *entries;
    uint32_t count; /* up to REPORTERS_TRACKED_MAX */
};

struct suspicions {
    struct memory *memory;
    struct suspicion *entries;
    struct map by_slot; /* maps the slot of each SUSPECT member to its entry ID */
    uint32_t count, reached, capacity, free_first;
    uint64_t next_ns;         /* the next deadline; may be too early, never too late */
    uint64_t paced_ns;        /* the earliest time for the next pass */
    uint32_t begun;           /* started since the node was created; wraps around */
    bool is_watermark_wanted; /* an expired suspicion is waiting for the receive watermark */
    uint8_t reporters_max;    /* reporters kept per suspect; 1 in profiles without confirmations */
    struct suspicion_rate_limit own;
    struct suspicion_rate_limits others;
};

/* Whether this node is isolated (isolation.h). */
struct isolation {
    uint64_t received_ns; /* when the last message from any member was received */
    uint64_t since_ns;    /* when the isolation started */
    uint64_t until_ns;    /* when it last ended, or 0 */
    uint32_t failed;      /* of this node's last eight probes */
    bool is_isolated;     /* the result of the last check */
    bool is_frozen;       /* this node is not declaring deaths */
};

/* The members that follow this node in name hash order (targets.h). */
enum { SUCCESSORS_MAX = 24 };

struct successors {
    uint64_t farthest; /* distance of the last one from this node's name hash, modulo 2^64 */
    uint16_t slots[SUCCESSORS_MAX]; /* in order of distance */
    uint16_t count;
};

struct targets {
    struct successors near, far;
    uint64_t dead_due_ns; /* the earliest time at which to gossip to a DEAD member again */
};

/* Keeps the list of owners in step with the table and the tombstones. */
struct table_listener {
    void *context;
    /* These two bracket each change of a member, except that a new one gets only the second. */
    void (*before_change)(void *context, uint32_t slot);
    void (*after_change)(void *context, const struct member_change *change);
    /* A DEAD or LEFT has been merged for a member that is not in the table. */
    void (*on_tombstone)(void *context, const struct update *update);
    /* The time of a member's death has been corrected. */
    void (*on_redated)(void *context, uint64_t name_hash, uint64_t age_ns);
};

struct node_state {
    struct membership_settings settings; /* without .self, which becomes slot 0 */
    struct membership_observer observer;
    struct record_pool *record_pool;
    struct memory *memory;
    struct random random;
    /* Valid during the current call. */
    uint64_t now_ns;
    struct outbox *outbox;
    uint64_t created_ns;
    uint64_t wall_ns;       /* the time at which settings.wall_ms was read */
    uint64_t forget_ns;     /* when the next pass of forgetting.h is due */
    uint64_t name_hash;     /* of this node */
    bool has_withdrawn;     /* it stays silent for good: name_conflict.h, release_check.h */
    bool is_overloaded;     /* membership_overloaded */
    bool withholds_ages;    /* its times of death are unconfirmed: death_times.h */
    bool is_udp_blocked;    /* REPORT_UDP_BLOCKED */
    bool is_declared_dead;  /* LINK_DECLARED_DEAD */
    bool awaits_store;      /* its disk is restorable, and its store has yet to be created */
    bool has_foreign_seed;  /* one belongs to another store, and none has admitted this node */
    struct proof own_proof; /* the proof of this node's LEFT */
    struct store_ids stores;
    struct table table;
    struct tombstones tombstones;
    const struct owner_list *owners; /* only membership/owners/ changes it */
    struct table_listener listener;
    struct suspicions suspicions;
    struct isolation isolation;
    struct targets targets;
    struct {           /* the cache of dissemination_bound.h */
        uint32_t size; /* 0 if it is empty */
        uint64_t ns;
    } bound;
    struct token_bucket replies;
    /* Rate limit for notices to members that are DEAD here but alive elsewhere. */
    struct token_bucket notices;
    struct repeat_budgets budgets;
    struct cluster_merge last_merge;
    struct membership_counters counters;
};

/* Initializes the state without slot 0, which own_record.c adds, and without the list of owners,
 * which owners_create attaches. Returns false if out of memory. */
bool node_state_init(struct node_state *state, const struct membership_settings *settings,
                     const struct membership_observer *observer, struct record_pool *pool,
                     struct memory *memory, uint64_t now_ns);
void node_state_deinit(struct node_state *state);
/* See membership_reconfigure. */
void node_state_reconfigure(struct node_state *state, const struct membership_settings *given);

static inline const struct member *member_at(const struct node_state *state, uint32_t slot) {
    return table_member(&state->table, slot);
}

static inline const struct member *member_own(const struct node_state *state) {
    return &state->table.own;
}

/* True if this node participates in its cluster. False after a leave, an eviction, or a
 * withdrawal. */
static inline bool node_state_is_active(const struct node_state *state) {
    return member_own(state)->status != HENGE_LEFT && !state->has_withdrawn;
}

/* True if this node must not contact an absent member's address, because its disk may be a copy
 * whose original is still running, or the volume of another cluster's member. */
static inline bool node_state_trusts_only_seeds(const struct node_state *state) {
    return (state->awaits_store || state->has_foreign_seed || state->stores.is_copy) &&
           !MUTANT(COPY_USES_SAVED_ADDRESSES);
}

/* True if the storage policy decides who is in the ring (dead_owners.h). */
static inline bool node_state_keeps_dead_owners(const struct node_state *state) {
    return state->settings.keeps_dead_owners && !state->owners->is_placed;
}

/* False if a death removes a member from the ring immediately. */
static inline bool node_state_delays_removals(const struct node_state *state) {
    return state->settings.removal_delay_ns > 0 || node_state_keeps_dead_owners(state);
}

/* True if the member is live, or DEAD but still in the ring. */
static inline bool node_state_is_owner(const struct node_state *state, uint32_t slot) {
    const uint64_t delay_ns =
        node_state_keeps_dead_owners(state) ? UNTIL_REMOVED : state->settings.removal_delay_ns;
    return table_is_in_ring(&state->table, slot, delay_ns, state->now_ns);
}

/* Lengthens a wait that exists to save work, while the process is overloaded. */
static inline uint64_t node_state_scaled_ns(const struct node_state *state, uint64_t wait_ns) {
    return state->is_overloaded ? OVERLOAD_FACTOR * wait_ns : wait_ns;
}

static inline bool node_state_is_in_other_zone(const struct node_state *state, uint32_t slot) {
    return member_at(state, slot)->record->zone_number != member_own(state)->record->zone_number;
}

/* The budget of this member's zone. */
static inline struct repeat_budget *node_state_budget(struct node_state *state, uint32_t slot) {
    const uint32_t zone = member_at(state, slot)->record->zone_number;
    return &state->budgets.of[repeat_budgets_index(&state->budgets, zone)];
}

/* Pays for a message that can wait if the member's zone is congested, and is as large as `count`
 * questions. Returns false if it must wait. */
static inline bool node_state_may_repeat(struct node_state *state, uint32_t slot, uint32_t count) {
    struct repeat_budget *budget = node_state_budget(state, slot);
    return !repeat_budget_is_congested(budget, state->now_ns) ||
           repeat_budget_try(budget, count, state->settings.probe_period_ns, state->now_ns);
}

/* True if most members consider this node dead, and cannot reach it. A node without peers sends no
 * probes, so that finding is then out of date. */
static inline bool node_state_is_shut_out(const struct node_state *state) {
    return state->is_declared_dead && state->table.live_count > 0;
}

/* The wall clock, extrapolated from its last reading. */
static inline uint64_t node_state_wall_ms(const struct node_state *state) {
    return state->settings.wall_ms + (state->now_ns - state->wall_ns) / NS_PER_MS;
}

static inline uint64_t node_state_settling_ns(const struct node_state *state) {
    return SETTLING_PERIODS * state->settings.probe_period_ns;
}

/* True if this node's list of owners is the majority's (owners/versions.h). */
static inline bool node_state_has_current_list(const struct node_state *state) {
    return state->owners->current_ns <= state->now_ns && node_state_is_active(state);
}

/* How long ago it last was. Only a current list has the age 0, even if the clock was set back. */
static inline uint64_t node_state_list_age_ms(const struct node_state *state) {
    const uint64_t confirmed_ms = state->owners->version.confirmed_ms;
    return node_state_has_current_list(state)
               ? 0
               : time_later(node_state_wall_ms(state), confirmed_ms + 1) - confirmed_ms;
}

/* ring.forget_dead_ms, or 0 if it does not apply. */
static inline uint64_t node_state_forget_dead_ns(const struct node_state *state) {
    const struct owner_list *list = state->owners;
    return list->is_placed || list->backs_transfers ? 0 : state->settings.forget_dead_ns;
}

#endif
