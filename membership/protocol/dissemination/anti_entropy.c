/* anti_entropy.c - see anti_entropy.h. */
#include "membership/protocol/dissemination/anti_entropy.h"
#include "base/min_max.h"
#include "base/mutant.h"
#include "membership/protocol/exchange/snapshot.h"
#include "membership/state/cluster_merge.h"
#include "membership/state/dissemination_bound.h"
#include "membership/state/merge.h"
#include "membership/state/node_state.h"
#include <string.h>

/* As fractions of the dissemination bound: the mean time until the first random SYNC, and until the
 * one after a repair that changed something. */
enum { FIRST_DIVISOR = 2, SOON_DIVISOR = 4 };
/* The minimum interval between pulls while datagrams are blocked, since each may transfer most of
 * the table. */
enum { STREAM_PULL_PERIODS = 3 };
/* Of as many SYNCs as there are members, this many may cross a congested link. */
enum { CONGESTED_SYNCS = 16 };

void anti_entropy_init(struct anti_entropy *anti_entropy, struct memory *memory,
                       struct record_pool *pool) {
    *anti_entropy = (struct anti_entropy){.memory = memory,
                                          .budget = token_bucket_of(SYNCS_PER_S, SYNCS_BURST),
                                          .wanted_slot = NO_SLOT,
                                          .streamed_slot = NO_SLOT,
                                          .unknown_slot = NO_SLOT,
                                          .random_due_ns = TIME_NEVER};
    stream_payloads_init(&anti_entropy->pulls.payloads, memory, pool);
}

void anti_entropy_deinit(struct anti_entropy *anti_entropy) {
    stream_payloads_deinit(&anti_entropy->pulls.payloads);
    memory_release(anti_entropy->memory, anti_entropy->reports,
                   anti_entropy->reports_capacity * sizeof(*anti_entropy->reports),
                   HENGE_MEMORY_MEMBER);
}

static uint64_t recent_ns(const struct node_state *state) {
    return PEER_REPORT_PERIODS * state->settings.probe_period_ns;
}

static bool is_recent(const struct node_state *state, const struct peer_report *report) {
    return state->now_ns - report->received_ns <= recent_ns(state);
}

/* Returns the entry for a peer's report: its existing one, else the oldest if that has expired,
 * else a new one, else the oldest. Returns NULL if the first entry cannot be allocated. */
static struct peer_report *report_entry(struct anti_entropy *anti_entropy, struct node_state *state,
                                        uint32_t slot) {
    struct peer_report *oldest = anti_entropy->reports;
    for (uint32_t i = 0; i < anti_entropy->reports_count; i++) {
        struct peer_report *report = &anti_entropy->reports[i];
        if (report->slot == slot) {
            return report;
        }
        if (report->received_ns < oldest->received_ns) {
            oldest = report;
        }
    }
    if (anti_entropy->reports_count > 0 && !is_recent(state, oldest)) {
        return oldest;
    }
    bool has_space = memory_grow_array(anti_entropy->memory, &anti_entropy->reports,
                                       &anti_entropy->reports_capacity, anti_entropy->reports_count,
                                       PEER_REPORTS_MAX, sizeof(*oldest), HENGE_MEMORY_MEMBER);
    return has_space ? &anti_entropy->reports[anti_entropy->reports_count++] : oldest;
}

/* Reports how long this node and a peer had different tables. In a large cluster most peers'
 * entries are soon replaced, so a peer that agrees may have done so for a long time and been
 * counted already. */
static void report_convergence(const struct node_state *state, uint64_t peer_age_ns) {
    const struct membership_observer *observer = &state->observer;
    const uint64_t own_age_ns = state->now_ns - state->table.fingerprint_since_ns;
    const uint64_t longer_ns = own_age_ns > peer_age_ns ? own_age_ns : peer_age_ns;
    const uint64_t shorter_ns = min_of(own_age_ns, peer_age_ns);
    if (shorter_ns <= recent_ns(state) && observer->on_convergence != NULL) {
        observer->on_convergence(observer->context, longer_ns - shorter_ns);
    }
}

/* Stores a peer's fingerprint. Returns false if it is unchanged. */
static bool report_put(struct anti_entropy *anti_entropy, struct node_state *state, uint32_t slot,
                       uint64_t fingerprint, uint64_t age_ns) {
    uint64_t now_ns = state->now_ns, age_ms = age_ns / NS_PER_MS;
    struct peer_report *report = report_entry(anti_entropy, state, slot);
    if (report == NULL) {
        return true;
    }
    bool is_new = report->slot != slot || report->fingerprint != fingerprint;
    if (fingerprint == state->table.fingerprint &&
        (is_new || report->received_ns < state->table.fingerprint_since_ns)) {
        report_convergence(state, age_ns);
    }
    *report =
        (struct peer_report){.fingerprint = fingerprint,
                             .age_ms = age_ms < UINT32_MAX ? (uint32_t)age_ms : UINT32_MAX,
                             .received_ns = now_ns,
                             .slot = (uint16_t)slot,
                             .has_other_ring = report->slot == slot && report->has_other_ring};
    anti_entropy->agreement.until_ns = 0;
    return is_new;
}

bool anti_entropy_peer_ring(struct anti_entropy *anti_entropy, uint32_t slot, bool is_other) {
    for (uint32_t i = 0; i < anti_entropy->reports_count; i++) {
        struct peer_report *report = &anti_entropy->reports[i];
        if (report->slot == slot && report->has_other_ring != is_other) {
            report->has_other_ring = is_other;
            anti_entropy->agreement.until_ns = 0;
            return true;
        }
    }
    return false;
}

void anti_entropy_ring_changed(struct anti_entropy *anti_entropy) {
    for (uint32_t i = 0; i < anti_entropy->reports_count; i++) {
        anti_entropy->reports[i].has_other_ring = false;
    }
    anti_entropy->agreement.until_ns = 0;
}

static uint64_t longest_interval(const struct node_state *state) {
    uint64_t periods = MUTANT(SYNCS_ALWAYS) ? 1 : SYNC_PERIODS_RANDOM;
    return periods * state->settings.probe_period_ns;
}

void anti_entropy_table_full(struct anti_entropy *anti_entropy, struct node_state *state) {
    anti_entropy->full_until_ns = state->now_ns + longest_interval(state);
}

enum { RESUMING_TOGETHER = 250 };
#define RESUMING_INTERVAL_NS (100 * NS_PER_MS)

void anti_entropy_pause(struct anti_entropy *anti_entropy, const struct node_state *state,
                        uint64_t pause_ns) {
    /* All members pause together, and most have a SYNC waiting by the end. */
    const uint64_t turn = state->name_hash % table_size(&state->table) / RESUMING_TOGETHER;
    anti_entropy->paused_ns = state->now_ns;
    anti_entropy->pause_ns = pause_ns + turn * RESUMING_INTERVAL_NS;
}

static uint64_t pause_end_ns(const struct anti_entropy *anti_entropy,
                             const struct node_state *state) {
    return anti_entropy->paused_ns + node_state_scaled_ns(state, anti_entropy->pause_ns);
}

bool anti_entropy_is_paused(const struct anti_entropy *anti_entropy,
                            const struct node_state *state) {
    return state->now_ns < pause_end_ns(anti_entropy, state);
}

void anti_entropy_lagging(struct anti_entropy *anti_entropy, const struct node_state *state) {
    anti_entropy->lagging_until_ns =
        state->now_ns + TREE_DELIVERY_PERIODS * state->settings.probe_period_ns;
}

/* A member that is not ALIVE may be returning from a partition, which cannot wait. */
static bool defers_to_tree(const struct anti_entropy *anti_entropy, const struct node_state *state,
                           uint32_t slot) {
    return state->now_ns < anti_entropy->lagging_until_ns && slot != NO_SLOT &&
           member_at(state, slot)->status == HENGE_ALIVE &&
           node_state_is_in_other_zone(state, slot);
}

void anti_entropy_repaired(struct anti_entropy *anti_entropy, struct node_state *state) {
    if (state->settings.profile->is_sync_full || anti_entropy->random_due_ns == TIME_NEVER) {
        return;
    }
    uint64_t soon_ns = dissemination_bound_ns(state) / SOON_DIVISOR;
    uint64_t due_ns = state->now_ns + soon_ns / 2 + random_below(&state->random, soon_ns);
    if (due_ns >= anti_entropy->random_due_ns) {
        return;
    }
    anti_entropy->random_due_ns = due_ns;
    anti_entropy->random_mean_ns = 0;
}

bool anti_entropy_peer_fingerprint(struct anti_entropy *anti_entropy, struct node_state *state,
                                   uint32_t slot, uint64_t fingerprint, uint64_t age_ns) {
    const struct table *table = &state->table;
    bool is_new = report_put(anti_entropy, state, slot, fingerprint, age_ns);
    if (fingerprint == table->fingerprint) {
        const struct agreement *agreement = &anti_entropy->agreement;
        return is_new && !(agreement->is_unanimous && agreement->fingerprint == fingerprint);
    }
    /* One SYNC at a time is enough, and a full table cannot be repaired. */
    if (state->settings.profile->is_sync_full || anti_entropy->wanted_slot != NO_SLOT ||
        state->now_ns < anti_entropy->full_until_ns) {
        return true;
    }
    uint64_t bound_ns = dissemination_bound_ns(state);
    if (age_ns > bound_ns && state->now_ns - table->fingerprint_since_ns > bound_ns) {
        anti_entropy->wanted_slot = slot;
    }
    return true;
}

static struct agreement agreement_of(const struct anti_entropy *anti_entropy,
                                     const struct node_state *state) {
    struct agreement found = {
        .fingerprint = state->table.fingerprint, .until_ns = TIME_NEVER, .is_unanimous = true};
    uint64_t now_ns = state->now_ns, bound_ns = dissemination_bound_ns(state);
    uint32_t received = 0, agreeing = 0;
    for (uint32_t i = 0; i < anti_entropy->reports_count; i++) {
        const struct peer_report *report = &anti_entropy->reports[i];
        uint64_t age_ns = report->age_ms * NS_PER_MS + now_ns - report->received_ns;
        if (!is_recent(state, report)) {
            continue;
        }
        const bool agrees = report->fingerprint == found.fingerprint && !report->has_other_ring;
        found.is_unanimous &= agrees;
        found.until_ns = time_earlier(found.until_ns, report->received_ns + recent_ns(state));
        if (age_ns <= bound_ns) {
            found.until_ns = time_earlier(found.until_ns, now_ns + bound_ns - age_ns);
            continue;
        }
        /* A member that has left or died can no longer converge. */
        const struct member *peer = member_at(state, report->slot);
        if (peer->record == NULL || peer->status >= HENGE_DEAD) {
            continue;
        }
        received++;
        agreeing += agrees;
    }
    found.permille = received == 0 ? 1000 : agreeing * 1000 / received;
    return found;
}

uint32_t anti_entropy_agreement_permille(struct anti_entropy *anti_entropy,
                                         struct node_state *state) {
    struct agreement *agreement = &anti_entropy->agreement;
    if (state->now_ns > agreement->until_ns || state->table.fingerprint != agreement->fingerprint) {
        *agreement = agreement_of(anti_entropy, state);
    }
    return agreement->permille;
}

void anti_entropy_send(struct node_state *state, const struct henge_address *address,
                       uint64_t generation, uint8_t flags) {
    struct bytes_writer writer = message_begin(state, MESSAGE_SYNC);
    if (writer.start == NULL) {
        return;
    }
    struct wire_sync sync = {.flags = flags,
                             .ring_parameters = state->settings.ring_parameters,
                             .fingerprint = state->table.fingerprint};
    for (uint32_t i = 0; i < SYNC_BUCKETS; i++) {
        sync.sums[i] = table_sum_folded(&state->table, i);
    }
    wire_sync_put(&writer, &sync);
    state->counters.syncs_started += (flags & SYNC_IS_ANSWER) == 0;
    (void)message_commit(state, &writer, address, generation);
}

/* If no folded sum differs but the fingerprints do, all buckets are pulled. A folded sum hides a
 * difference with probability 2^-32. */
static uint64_t differing_buckets(const struct node_state *state,
                                  const struct wire_sync *received) {
    uint64_t buckets = 0;
    for (uint32_t i = 0; i < SYNC_BUCKETS; i++) {
        if (received->sums[i] != table_sum_folded(&state->table, i) || MUTANT(REPAIR_WHOLE_TABLE)) {
            buckets |= UINT64_C(1) << i;
        }
    }
    bool differs = received->fingerprint != state->table.fingerprint;
    return buckets == 0 && differs ? BUCKETS_ALL : buckets;
}

/* Notifies the sender if this node has its name at another address, which the fingerprints may not
 * show. */
static void notify_displaced(struct node_state *state, const struct incoming_message *incoming) {
    uint32_t slot = table_find(&state->table, incoming->header.source_name_hash);
    if (slot == NO_SLOT || slot == 0) {
        return;
    }
    const struct member *member = member_at(state, slot);
    if (member->status >= HENGE_DEAD ||
        member_generation(member) < incoming->header.source_generation ||
        memcmp(&member->record->address, &incoming->source->address,
               sizeof(member->record->address)) == 0 ||
        !token_bucket_take(&state->replies, state->now_ns)) {
        return;
    }
    struct update held = merge_update_of(state, slot, true);
    (void)message_send_update(state, &held, &incoming->source->address);
}

/* Notifies the sender if a second-hand tombstone keeps it out of this node's table. No pull returns
 * those, so it could neither refute its death nor learn of its eviction. */
static void notify_forgotten(struct node_state *state, const struct incoming_message *incoming) {
    const struct message_header *sender = &incoming->header;
    const struct tombstone *tombstone =
        tombstones_find(&state->tombstones, sender->source_name_hash);
    if (tombstone == NULL || !tombstone->is_second_hand ||
        tombstone->liveness.generation < sender->source_generation ||
        table_find(&state->table, sender->source_name_hash) != NO_SLOT ||
        !token_bucket_take(&state->replies, state->now_ns)) {
        return;
    }
    const struct update held = merge_tombstone_update(state, tombstone);
    (void)message_send_update(state, &held, &incoming->source->address);
}

/* Each differing bucket has at least one record, so the number of buckets indicates when datagrams
 * will not suffice. */
static void pull(struct anti_entropy *anti_entropy, struct node_state *state, uint64_t buckets,
                 const struct incoming_message *incoming) {
    const struct henge_address *address = &incoming->source->address;
    const uint64_t generation = incoming->header.source_generation;
    if (__builtin_popcountll(buckets) > RECORDS_DATAGRAMS_MAX * RECORDS_DATAGRAM_TYPICAL) {
        (void)pull_by_stream(&anti_entropy->pulls, state, PULL_FOR_SYNC, address, generation,
                             buckets);
    } else {
        pull_by_datagram(&anti_entropy->pulls, state, address, generation, buckets);
    }
}

bool anti_entropy_receive(struct anti_entropy *anti_entropy, struct node_state *state,
                          struct incoming_message *incoming) {
    struct wire_sync received;
    const struct packet_source *source = incoming->source;
    const uint64_t generation = incoming->header.source_generation;
    if (!incoming_validate(state, incoming, wire_sync_get(&incoming->reader, &received))) {
        return false;
    }
    if (received.ring_parameters != state->settings.ring_parameters) {
        state->counters.misdirected++; /* another cluster, which must not merge with this one */
        return false;
    }
    /* Ignore SYNCs on streams, and after a leave: the table then goes stale, so no node should
     * learn the cluster from it. */
    if (source->stream != 0 || !node_state_is_active(state)) {
        return false;
    }
    if (state->now_ns - state->created_ns >
        CLUSTER_ESTABLISHED_PERIODS * state->settings.probe_period_ns) {
        cluster_merge_check(state, incoming->header.source_name_hash, &source->address,
                            cluster_merge_foreign_buckets(state, received.sums));
    }
    notify_displaced(state, incoming);
    notify_forgotten(state, incoming);
    if (anti_entropy_is_paused(anti_entropy, state) ||
        defers_to_tree(anti_entropy, state,
                       table_find(&state->table, incoming->header.source_name_hash))) {
        return false;
    }
    if ((received.flags & SYNC_IS_FULL) != 0) {
        (void)pull_by_stream(&anti_entropy->pulls, state, PULL_FOR_SYNC, &source->address,
                             generation, BUCKETS_ALL);
        return false;
    }
    const bool is_request = (received.flags & SYNC_IS_ANSWER) == 0;
    const uint64_t buckets = differing_buckets(state, &received);
    /* An answer only tells the sender what to pull, so equal tables need none. */
    if (is_request && buckets != 0 && token_bucket_take(&state->replies, state->now_ns)) {
        anti_entropy_send(state, &source->address, generation, SYNC_IS_ANSWER);
    }
    if (buckets != 0 && !MUTANT(REPAIR_NEVER)) {
        pull(anti_entropy, state, buckets, incoming);
    }
    return is_request;
}

/* memberlist's interval. It grows in steps beyond 32 members, because each exchange costs more. */
static uint64_t full_interval(const struct node_state *state) {
    uint32_t size = table_size(&state->table);
    uint64_t steps = 1;
    for (uint64_t reach = SYNC_FULL_MEMBERS; reach < size; reach *= 2) {
        steps++;
    }
    return (size > SYNC_FULL_MEMBERS ? steps : 1) * SYNC_FULL_NS;
}

/* The time until the next random SYNC. A new member can miss updates that spread while its snapshot
 * is in flight, because some of its neighbors also got them from a snapshot and do not gossip them.
 * The first random SYNCs are therefore sent early, and the mean interval then doubles. */
static uint64_t random_interval(struct anti_entropy *anti_entropy, struct node_state *state) {
    if (state->settings.profile->is_sync_full) {
        uint64_t interval_ns = full_interval(state);
        bool is_first = anti_entropy->random_due_ns == TIME_NEVER;
        return is_first ? random_below(&state->random, interval_ns) : interval_ns;
    }
    uint64_t longest_ns = longest_interval(state);
    uint64_t mean_ns = anti_entropy->random_mean_ns * 2;
    if (mean_ns == 0) {
        mean_ns = dissemination_bound_ns(state) / FIRST_DIVISOR;
    }
    anti_entropy->random_mean_ns = mean_ns = mean_ns < longest_ns ? mean_ns : longest_ns;
    return mean_ns / 2 + random_below(&state->random, mean_ns + 1);
}

/* Exchanges whole tables with a member. */
static void full_sync(struct anti_entropy *anti_entropy, struct node_state *state, uint32_t slot) {
    const struct member *member = member_at(state, slot);
    const struct henge_address *address = &member->record->address;
    const uint64_t generation = member_generation(member);
    if (pull_by_stream(&anti_entropy->pulls, state, PULL_FOR_SYNC, address, generation,
                       BUCKETS_ALL)) {
        anti_entropy_send(state, address, generation, SYNC_IS_FULL);
    }
}

static void random_sync(struct anti_entropy *anti_entropy, struct node_state *state) {
    const bool is_full = state->settings.profile->is_sync_full;
    uint32_t slot;
    anti_entropy->random_due_ns = state->now_ns + random_interval(anti_entropy, state);
    if ((!is_full && anti_entropy->wanted_slot != NO_SLOT) ||
        table_pick(&state->table, &state->random, &slot, 1) == 0) {
        return;
    }
    if (is_full) {
        full_sync(anti_entropy, state, slot);
    } else {
        anti_entropy->wanted_slot = slot;
    }
}

static bool has_other_table(const struct anti_entropy *anti_entropy, const struct node_state *state,
                            uint32_t slot) {
    for (uint32_t i = 0; i < anti_entropy->reports_count; i++) {
        if (anti_entropy->reports[i].slot == slot) {
            return anti_entropy->reports[i].fingerprint != state->table.fingerprint;
        }
    }
    return false;
}

/* In a join burst or under overload, members are missing although datagrams pass. */
static bool misses_a_process(const struct anti_entropy *anti_entropy,
                             const struct node_state *state) {
    return anti_entropy->unknown_generation != 0 && !state->is_overloaded &&
           !anti_entropy_is_paused(anti_entropy, state);
}

void anti_entropy_seek_unknown(struct anti_entropy *anti_entropy, struct node_state *state,
                               const struct henge_address *address) {
    if (misses_a_process(anti_entropy, state) &&
        pull_by_stream(&anti_entropy->pulls, state, PULL_FOR_SYNC, address,
                       anti_entropy->unknown_generation, BUCKETS_ALL)) {
        anti_entropy->unknown_generation = 0;
    }
}

/* A member that has restarted is most likely at its old address. */
static void seek_successor(struct anti_entropy *anti_entropy, struct node_state *state) {
    const uint32_t slot = anti_entropy->unknown_slot;
    anti_entropy->unknown_slot = NO_SLOT;
    const struct member *member = slot < state->table.count ? member_at(state, slot) : NULL;
    const uint64_t generation = anti_entropy->unknown_generation;
    if (member != NULL && member->record != NULL && member_generation(member) < generation) {
        anti_entropy_seek_unknown(anti_entropy, state, &member->record->address);
        anti_entropy->unknown_generation = generation; /* in case it has moved */
    }
}

/* A member whose datagrams are blocked cannot gossip its own record, so its probers fetch it. It
 * may also know the process that is missing here. */
static void pull_from_streamed(struct anti_entropy *anti_entropy, struct node_state *state) {
    const uint32_t slot = anti_entropy->streamed_slot;
    anti_entropy->streamed_slot = NO_SLOT;
    if (slot >= state->table.count || state->settings.profile->is_sync_full ||
        anti_entropy_is_paused(anti_entropy, state) ||
        !has_other_table(anti_entropy, state, slot)) {
        return;
    }
    const struct member *member = member_at(state, slot);
    if (member->record == NULL) {
        return;
    }
    const uint64_t buckets = misses_a_process(anti_entropy, state)
                                 ? BUCKETS_ALL
                                 : UINT64_C(1) << table_bucket(member->record->name_hash);
    if (pull_by_stream(&anti_entropy->pulls, state, PULL_FOR_SYNC, &member->record->address,
                       member_generation(member), buckets)) {
        anti_entropy->unknown_generation = 0;
    }
}

/* A pull may transfer the whole table, so if every node made one, the traffic would grow with the
 * square of their number. A few can repair a zone behind a congested link, whose members then
 * repair each other. */
static bool leaves_sync_to_others(struct node_state *state, uint32_t slot) {
    return node_state_is_in_other_zone(state, slot) &&
           repeat_budget_is_congested(node_state_budget(state, slot), state->now_ns) &&
           random_below(&state->random, table_size(&state->table)) >= CONGESTED_SYNCS;
}

/* Generation 0 also reaches an incarnation that is not yet known here. But replay protection then
 * sends the SYNC back and forth three times, which is wasted while all peers agree. */
static uint64_t generation_for(const struct anti_entropy *anti_entropy,
                               const struct node_state *state, const struct member *member) {
    const bool is_routine = anti_entropy->random_mean_ns == longest_interval(state) &&
                            agreement_of(anti_entropy, state).is_unanimous;
    return is_routine ? member_generation(member) : 0;
}

void anti_entropy_step(struct anti_entropy *anti_entropy, struct node_state *state) {
    seek_successor(anti_entropy, state);
    pull_from_streamed(anti_entropy, state);
    if (state->table.live_count == 0) {
        anti_entropy->random_due_ns = TIME_NEVER;
        anti_entropy->random_mean_ns = 0;
        anti_entropy->wanted_slot = NO_SLOT;
        return;
    }
    if (anti_entropy->random_due_ns == TIME_NEVER) {
        anti_entropy->random_due_ns = state->now_ns + random_interval(anti_entropy, state);
    }
    if (anti_entropy->random_due_ns <= state->now_ns) {
        random_sync(anti_entropy, state);
    }
    if (anti_entropy->wanted_slot == NO_SLOT || anti_entropy_is_paused(anti_entropy, state) ||
        !token_bucket_take(&anti_entropy->budget, state->now_ns)) {
        return;
    }
    const uint32_t slot = anti_entropy->wanted_slot;
    const struct member *member = member_at(state, slot);
    anti_entropy->wanted_slot = NO_SLOT;
    if (member->record == NULL || defers_to_tree(anti_entropy, state, slot) ||
        leaves_sync_to_others(state, slot)) {
        return;
    }
    anti_entropy_send(state, &member->record->address, generation_for(anti_entropy, state, member),
                      0);
    /* Without datagrams, a pull over a stream is the only way to follow the cluster. */
    if (state->is_udp_blocked && state->now_ns >= anti_entropy->stream_due_ns &&
        pull_by_stream(&anti_entropy->pulls, state, PULL_FOR_SYNC, &member->record->address,
                       member_generation(member), BUCKETS_ALL)) {
        anti_entropy->stream_due_ns =
            state->now_ns + STREAM_PULL_PERIODS * state->settings.probe_period_ns;
    }
}

uint64_t anti_entropy_deadline(const struct anti_entropy *anti_entropy,
                               const struct node_state *state) {
    if (anti_entropy->wanted_slot == NO_SLOT) {
        return anti_entropy->random_due_ns;
    }
    const uint64_t ready_ns = token_bucket_ready(&anti_entropy->budget);
    const uint64_t paused_ns = pause_end_ns(anti_entropy, state);
    return time_earlier(ready_ns > paused_ns ? ready_ns : paused_ns, anti_entropy->random_due_ns);
}
