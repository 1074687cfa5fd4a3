/* membership/membership.c - creation, commands and queries. membership_receive is in messages.c,
 * membership_report in reports.c, and membership_step in step.c. */
#include "membership/membership.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "membership/membership_internal.h"
#include <stdio.h>
#include "membership/state/dead_owners.h"
#include "membership/state/dissemination_bound.h"
#include "membership/state/isolation.h"
#include "membership/state/leave_proof.h"
#include "membership/state/suspicion.h"

struct membership *membership_create(const struct membership_settings *settings,
                                     const struct membership_observer *observer,
                                     struct record_pool *pool, struct memory *memory,
                                     uint64_t now_ns) {
    struct membership *membership =
        memory_alloc_zeroed(memory, sizeof(*membership), HENGE_MEMORY_MEMBER);
    if (membership == NULL) {
        return NULL;
    }
    struct node_state *state = &membership->state;
    bool is_initialized = node_state_init(state, settings, observer, pool, memory, now_ns);
    suspicions_init(state);
    challenges_init(&membership->challenges, state);
    gossip_init(&membership->gossip, state);
    tree_init(&membership->tree, state);
    anti_entropy_init(&membership->anti_entropy, memory, pool);
    broadcasts_init(&membership->broadcasts, state);
    join_init(&membership->join, memory);
    membership->release_check.is_first_start = settings->is_first_start;
    state->stores = settings->stores != NULL ? *settings->stores : (struct store_ids){};
    state->awaits_store = state->stores.is_restorable;
    lazy_push_init(&membership->lazy_push);
    membership->eviction_notice.send_ns = TIME_NEVER;
    partition_healing_init(&membership->partition_healing, memory);
    membership->identity_queries.next_ns = TIME_NEVER;
    flap_damping_init(&membership->flap_damping);
    if (!is_initialized || !ownership_create(membership) ||
        !own_record_create(membership, settings)) {
        membership_destroy(membership);
        return NULL;
    }
    const uint64_t generation = member_generation(member_own(state));
    name_conflict_init(&membership->name_conflict, generation);
    pulls_init(&membership->anti_entropy.pulls, state->name_hash, generation);
    ring_spread_init(&membership->ring_spread, state, &membership->anti_entropy.pulls);
    partition_healing_remember(&membership->partition_healing, state, settings->former,
                               settings->former_count);
    return membership;
}

void membership_destroy(struct membership *membership) {
    if (membership == NULL) {
        return;
    }
    struct node_state *state = &membership->state;
    return_notices_deinit(&membership->return_notices, state);
    release_check_deinit(&membership->release_check, state);
    owners_destroy(membership->owners);
    challenges_deinit(&membership->challenges, state);
    comparison_deinit(&membership->comparison, state);
    slow_reports_deinit(&membership->slow_reports, state);
    identity_queries_deinit(&membership->identity_queries, state);
    partition_healing_deinit(&membership->partition_healing);
    seeds_deinit(&membership->join.seeds);
    topology_spread_destroy(membership->topology, state);
    ring_spread_deinit(&membership->ring_spread);
    anti_entropy_deinit(&membership->anti_entropy);
    broadcasts_deinit(&membership->broadcasts);
    suspicion_check_deinit(&membership->suspicion_check, state);
    tree_deinit(&membership->tree, state);
    gossip_deinit(&membership->gossip);
    suspicions_deinit(&state->suspicions);
    record_release(state->record_pool, membership->hidden_choices);
    node_state_deinit(state);
    memory_release(state->memory, membership, sizeof(*membership), HENGE_MEMORY_MEMBER);
}

void membership_reconfigure(struct membership *membership,
                            const struct membership_settings *settings, uint64_t now_ns) {
    struct node_state *state = &membership->state;
    state->now_ns = now_ns;
    if (settings->keeps_dead_owners && !state->settings.keeps_dead_owners) {
        owners_adopt_storage_policy(membership->owners);
    }
    node_state_reconfigure(state, settings);
    token_bucket_change(&membership->gossip.bucket, settings->packets_per_s,
                        settings->packets_burst, now_ns);
    token_bucket_change(&membership->broadcasts.packets, settings->packets_per_s,
                        settings->packets_burst, now_ns);
    token_bucket_change(&membership->tree.jobs.sender.packets, settings->packets_per_s,
                        settings->packets_burst, now_ns);
    if (settings->rejoin_hold_ns == 0) {
        flap_damping_end(&membership->flap_damping);
    }
}

/* Notifications and commands from the owner. */

void membership_wall_set(struct membership *membership, uint64_t wall_ms, uint64_t now_ns) {
    membership->state.settings.wall_ms = wall_ms;
    membership->state.wall_ns = now_ns;
}

bool membership_wants_watermark(const struct membership *membership) {
    return (membership->state.suspicions.is_watermark_wanted ||
            membership->challenges.is_watermark_wanted ||
            owners_want_watermark(membership->owners)) &&
           membership->leave.state != LEAVE_DONE && !membership->state.has_withdrawn;
}

void membership_backlog(struct membership *membership, bool has_backlog) {
    membership->gossip.has_backlog = has_backlog;
}

void membership_overloaded(struct membership *membership, bool is_overloaded) {
    membership->state.is_overloaded = is_overloaded;
}

bool membership_is_overloaded(const struct membership *membership) {
    return membership->state.is_overloaded;
}

void membership_offers_wait(struct membership *membership, bool must_wait) {
    membership->lazy_push.must_wait = must_wait;
}

bool membership_is_pulling_offer(const struct membership *membership) {
    return pull_is_active(&membership->anti_entropy.pulls, &membership->state, PULL_FOR_OFFER);
}

bool membership_is_catching_up(const struct membership *membership) {
    const struct node_state *state = &membership->state;
    const struct pulls *pulls = &membership->anti_entropy.pulls;
    return state->is_overloaded && (pull_is_active(pulls, state, PULL_FOR_JOIN) ||
                                    pull_is_active(pulls, state, PULL_FOR_OFFER));
}

/* Another process may have taken this node's name while it was paused. A rival that was reported
 * before the pause may still be alive, and is queried when it is next reported. */
static void restart_name(struct membership *membership) {
    name_conflict_paused(&membership->name_conflict, &membership->state);
    membership->refutation.reported_generation = 0;
}

/* A pause counts once, when the reports about it first add up to the threshold. */
static void count_pause(struct membership *membership, uint64_t counted_ns, uint64_t length_ns) {
    struct pause *pause = &membership->pause;
    const uint64_t shortest_ns = suspicion_min_ns(&membership->state);
    const uint64_t tolerated_ns = max_of(shortest_ns, membership->state.settings.tolerance_ns);
    pause->all += counted_ns < shortest_ns && length_ns >= shortest_ns;
    pause->untolerated += counted_ns < tolerated_ns && length_ns >= tolerated_ns;
}

struct pause_counts membership_pauses(const struct membership *membership) {
    return (struct pause_counts){membership->pause.all, membership->pause.untolerated};
}

void membership_paused(struct membership *membership, uint64_t gap_ns, uint64_t now_ns) {
    struct pause *pause = &membership->pause;
    uint64_t from_ns = now_ns > gap_ns ? now_ns - gap_ns : 0;
    uint64_t new_ns = gap_ns;
    uint64_t counted_ns = 0;
    if (from_ns < pause->until_ns) { /* the two threads report overlapping parts of one pause */
        counted_ns = pause->until_ns - pause->from_ns;
        new_ns = now_ns - pause->until_ns;
        new_ns += from_ns < pause->from_ns ? pause->from_ns - from_ns : 0;
        from_ns = from_ns < pause->from_ns ? from_ns : pause->from_ns;
    }
    pause->from_ns = from_ns;
    pause->until_ns = now_ns;
    membership->state.now_ns = now_ns;
    count_pause(membership, counted_ns, now_ns - from_ns);
    suspicions_shift(&membership->state.suspicions, new_ns, now_ns);
    isolation_paused(&membership->state, new_ns);
    if (membership_topology(membership) != NULL) {
        topology_spread_refresh(membership->topology, &membership->state);
    }
    if (now_ns - from_ns >= suspicion_min_ns(&membership->state)) {
        restart_name(membership);
        membership->name_conflict.pause_ns = now_ns;
        owners_paused(membership->owners, now_ns - from_ns);
        /* A stall that is tolerated cannot have led to this node's death. */
        if (now_ns - from_ns >= membership->state.settings.tolerance_ns) {
            succession_suspend(&membership->name_conflict.succession, &membership->state);
        }
    }
}

void membership_stream_payload_done(struct membership *membership, uint64_t stream_payload_token) {
    stream_payload_done(&membership->anti_entropy.pulls.payloads, stream_payload_token);
}

void membership_stream_ended(struct membership *membership, uint64_t request_token, bool failed,
                             uint64_t now_ns) {
    membership->state.now_ns = now_ns;
    seed_locator_stream_ended(&membership->seed_locator, &membership->state, request_token);
    ring_spread_stream_ended(&membership->ring_spread, &membership->state, request_token, failed);
    if (membership->topology != NULL) {
        topology_spread_stream_ended(membership->topology, &membership->state, request_token,
                                     failed);
    }
    end_join_pull(membership, pull_stream_ended(&membership->anti_entropy.pulls, &membership->state,
                                                request_token, failed));
}

void membership_seeds_set(struct membership *membership, const struct henge_address *seeds,
                          size_t count) {
    if (count > 0) {
        seeds_set(&membership->join.seeds, seeds, count,
                  &member_own(&membership->state)->record->address);
    }
}

void membership_seeds_forget(struct membership *membership) {
    if (membership->join.state != JOIN_IN_PROGRESS) {
        seeds_set(&membership->join.seeds, NULL, 0,
                  &member_own(&membership->state)->record->address);
    }
}

uint32_t membership_former_addresses(const struct membership *membership,
                                     struct former_peer *peers_out, uint32_t max) {
    return partition_healing_known_addresses(&membership->partition_healing, &membership->state,
                                             peers_out, max);
}

void membership_join(struct membership *membership, const struct henge_address *seeds, size_t count,
                     uint64_t now_ns) {
    struct node_state *state = &membership->state;
    state->now_ns = now_ns;
    /* A process that has withdrawn never rejoins. */
    if (state->has_withdrawn) {
        return;
    }
    const struct member *own = member_own(state);
    membership_seeds_set(membership, seeds, count);
    if (own->status == HENGE_LEFT) {
        const uint64_t left_ns = table_status_since_ns(&state->table, 0, now_ns);
        place_lost(&membership->place, state);
        if (!own_record_raise_generation(membership, member_generation(own))) {
            return;
        }
        restart_name(membership);
        owners_rejoined(membership->owners);
        succession_suspend(&membership->name_conflict.succession, state);
        membership->name_conflict.is_returning = true;
        /* No refutation could have reached this node while it was out of the cluster. */
        suspicions_thaw(&state->suspicions, left_ns, now_ns);
    }
    membership->leave = (struct leave){.state = LEAVE_NONE};
    if (place_must_choose_tokens(&membership->place, state)) {
        /* If out of memory, the node keeps its initial tokens. */
        membership->place.is_choosing_tokens = own_record_renew(membership) == HENGE_OK;
    }
    if (membership->join.state != JOIN_IN_PROGRESS) {
        seed_locator_begin(&membership->seed_locator, state);
    }
    join_begin(&membership->join, state);
}

enum membership_join_state membership_join_state(const struct membership *membership) {
    return membership->join.state;
}

bool membership_join_is_incomplete(const struct membership *membership) {
    return membership->join.state == JOIN_IN_PROGRESS &&
           join_progress_is_incomplete(&membership->join.progress, &membership->state);
}

void membership_join_seeds_only(struct membership *membership, uint64_t until_ns) {
    membership->join.seeds_only_ns = until_ns;
}

int membership_join_reason(const struct membership *membership, char *text, size_t capacity) {
    const struct record *member = membership_unsupported_member(membership);
    if (member != NULL) {
        char release[RELEASE_TEXT_BYTES];
        boot_id_release_text(record_boot_id(member), release);
        return snprintf(
            text, capacity,
            "%s runs %s, which cannot be in one cluster with this release; " UPGRADE_STEP,
            member->name, release);
    }
    return snprintf(text, capacity, "%s",
                    membership->state.has_withdrawn ? "another live process is using this name"
                                                    : "");
}

bool membership_is_first_start(const struct membership *membership) {
    return membership->release_check.is_first_start;
}

uint32_t membership_join_outcomes(const struct membership *membership) {
    return seeds_outcomes(&membership->join.seeds);
}

bool membership_join_report(const struct membership *membership, uint32_t index, char *text,
                            size_t capacity) {
    const struct join *join = &membership->join;
    const bool is_fetching =
        join->state == JOIN_IN_PROGRESS &&
        pull_is_active(&membership->anti_entropy.pulls, &membership->state, PULL_FOR_JOIN);
    return seeds_report(&join->seeds, index, is_fetching ? &join->pulled_from : NULL, text,
                        capacity);
}

void membership_leave(struct membership *membership, uint64_t now_ns, uint64_t deadline_ns) {
    struct node_state *state = &membership->state;
    state->now_ns = now_ns;
    if (membership->leave.state != LEAVE_NONE) {
        return;
    }
    if (!node_state_is_active(state)) {
        membership->leave.state = LEAVE_DONE;
        return;
    }
    struct liveness liveness = {member_generation(member_own(state)), VERSION_OF_LEAVE,
                                .status = HENGE_LEFT};
    state->own_proof = leave_proof_own(state);
    merge_self(state, &liveness, NULL);
    gossip_enqueue_own(&membership->gossip, state);
    membership->join.state = JOIN_IDLE;
    leave_begin(&membership->leave, state, deadline_ns);
}

enum membership_leave_state membership_leave_state(const struct membership *membership) {
    return membership->leave.state;
}

uint32_t membership_leave_acks(const struct membership *membership) {
    return membership->leave.acks;
}

bool membership_is_evicted(const struct membership *membership, uint32_t slot) {
    return member_at(&membership->state, slot)->status == HENGE_LEFT &&
           leave_proof_of(&membership->state, slot).kind == PROOF_EVICTED;
}

uint64_t membership_evicted_generation(const struct membership *membership, uint64_t name_hash) {
    const struct node_state *state = &membership->state;
    const uint32_t slot = table_find(&state->table, name_hash);
    if (slot != NO_SLOT) {
        return membership_is_evicted(membership, slot) ? member_generation(member_at(state, slot))
                                                       : 0;
    }
    const struct tombstone *tombstone = tombstones_find(&state->tombstones, name_hash);
    return tombstone != NULL && tombstone->liveness.status == HENGE_LEFT &&
                   tombstone->proof.kind == PROOF_EVICTED
               ? tombstone->liveness.generation
               : 0;
}

enum henge_status membership_evict(struct membership *membership, uint32_t slot, uint64_t now_ns) {
    membership->state.now_ns = now_ns;
    if (slot == 0 || slot >= membership->state.table.count ||
        !node_state_is_active(&membership->state)) {
        return HENGE_NOT_FOUND;
    }
    const struct member *member = member_at(&membership->state, slot);
    if (member->record == NULL || member->status == HENGE_LEFT) {
        return HENGE_NOT_FOUND;
    }
    const uint64_t listed =
        owners_evictable_generation(membership->owners, member->record->name_hash);
    struct update eviction = {
        .name_hash = member->record->name_hash,
        .liveness = {max_of(dead_owner_generation(member), listed), VERSION_MAX,
                     .status = HENGE_LEFT},
        .proof = {.kind = PROOF_EVICTED, .evictor = membership->state.name_hash}};
    struct henge_address address = member->record->address;
    const bool may_notify =
        member->status < HENGE_DEAD || !node_state_trusts_only_seeds(&membership->state);
    const struct merge_result result = membership_merge(membership, &eviction, MERGE_COMMAND);
    if (result.outcome != MERGE_CHANGED) {
        return result.outcome == MERGE_REFUSED ? HENGE_NO_MEMORY : HENGE_NOT_FOUND;
    }
    membership->state.counters.evictions++;
    if (may_notify) {
        eviction_notice_start(&membership->eviction_notice, &membership->state, &eviction,
                              &address);
    }
    return HENGE_OK;
}

enum henge_status membership_evict_forgotten(struct membership *membership, uint64_t name_hash,
                                             uint64_t now_ns) {
    struct node_state *state = &membership->state;
    state->now_ns = now_ns;
    const uint64_t generation = owners_evictable_generation(membership->owners, name_hash);
    if (generation == 0 || !node_state_is_active(state) ||
        table_find(&state->table, name_hash) != NO_SLOT) {
        return HENGE_NOT_FOUND;
    }
    const struct update eviction = {.name_hash = name_hash,
                                    .liveness = {generation, VERSION_MAX, .status = HENGE_LEFT},
                                    .proof = {.kind = PROOF_EVICTED, .evictor = state->name_hash}};
    if (membership_merge(membership, &eviction, MERGE_COMMAND).outcome != MERGE_CHANGED) {
        return HENGE_NOT_FOUND;
    }
    state->counters.evictions++;
    return HENGE_OK;
}

bool membership_broadcast(struct membership *membership, const void *payload, size_t payload_bytes,
                          uint64_t now_ns) {
    membership->state.now_ns = now_ns;
    return broadcast_send(&membership->broadcasts, &membership->state, payload, payload_bytes);
}

enum henge_status membership_set_payload(struct membership *membership,
                                         const struct record_fields *fields, uint64_t now_ns) {
    membership->state.now_ns = now_ns;
    return own_record_set(membership, fields);
}

enum henge_status membership_report_failure(struct membership *membership,
                                            const struct record_fields *fields, uint64_t now_ns) {
    const enum henge_status status = membership_set_payload(membership, fields, now_ns);
    if (status == HENGE_OK && tree_withdraw(&membership->tree)) {
        gossip_enqueue_own(&membership->gossip, &membership->state);
    }
    return status;
}

void membership_ring_changed(struct membership *membership, uint64_t fingerprint, uint64_t now_ns) {
    if (fingerprint != membership->comparison.ring) {
        membership->comparison.ring = fingerprint;
        membership->comparison.ring_ns = now_ns;
        anti_entropy_ring_changed(&membership->anti_entropy);
    }
}

uint64_t membership_shared_settings(const struct membership *membership) {
    uint64_t hash = 0;
    const uint32_t count = comparison_settings_count(&membership->state);
    for (uint32_t i = 0; i < count; i++) {
        hash = hash64_pair(hash, membership->state.settings.shared[i]);
    }
    return hash;
}

enum henge_status membership_install_ring(struct membership *membership, uint64_t version,
                                          const void *bytes, size_t size, uint64_t now_ns) {
    membership->state.now_ns = now_ns;
    if (membership_topology(membership) != NULL) {
        return HENGE_REFUSED;
    }
    return ring_spread_install(&membership->ring_spread, &membership->state, version, bytes, size);
}

const struct installed_ring *membership_installed_ring(const struct membership *membership) {
    return membership->ring_spread.ring;
}

bool membership_was_replaced(const struct membership *membership) {
    return membership->name_conflict.was_replaced;
}

bool membership_is_self_reachable(const struct membership *membership) {
    return !membership->is_unreachable;
}

uint32_t membership_absences(const struct membership *membership) {
    return membership->absence.count;
}

bool membership_is_choosing_tokens(const struct membership *membership) {
    return membership->place.is_choosing_tokens;
}

uint32_t membership_slots(const struct membership *membership) {
    return membership->state.table.count;
}

uint32_t membership_slots_expected(const struct membership *membership) {
    return membership->state.table.expected;
}

const struct table *membership_table(const struct membership *membership) {
    return &membership->state.table;
}

const struct member *membership_member(const struct membership *membership, uint32_t slot) {
    ASSERT(slot < membership->state.table.count);
    return member_at(&membership->state, slot);
}

uint32_t membership_failed_probes(const struct membership *membership) {
    return membership->state.isolation.failed;
}

uint32_t membership_find(const struct membership *membership, uint64_t name_hash) {
    return table_find(&membership->state.table, name_hash);
}

uint32_t membership_find_record(const struct membership *membership, const struct record *record) {
    const struct table *table = &membership->state.table;
    const uint32_t slot = table_find_record(table, record);
    return slot != NO_SLOT && table_member(table, slot)->record == record ? slot : NO_SLOT;
}

uint64_t membership_fingerprint(const struct membership *membership) {
    return membership->state.table.fingerprint;
}

uint64_t membership_fingerprint_since(const struct membership *membership) {
    return membership->state.table.fingerprint_since_ns;
}

bool membership_is_suspecting(const struct membership *membership) {
    return membership->state.suspicions.count > 0 || membership->challenges.count > 0;
}

uint64_t membership_healing_until(const struct membership *membership) {
    const struct node_state *state = &membership->state;
    const uint64_t settle_ns = recent_returns_settle_ns(&membership->recent_returns, state);
    return settle_ns != 0 ? settle_ns + state->settings.rejoin_hold_ns : 0;
}

bool membership_awaits_members(const struct membership *membership) {
    const struct node_state *state = &membership->state;
    return missing_count(&state->owners->missing) + state->tombstones.count + state->table.joining >
           0;
}

uint64_t membership_dissemination_bound_ns(const struct membership *membership) {
    return dissemination_bound_ns(&membership->state);
}

uint64_t membership_suspicion_min_ns(const struct membership *membership) {
    return suspicion_min_ns(&membership->state);
}

void membership_slot_free(struct membership *membership, uint32_t slot) {
    table_slot_free(&membership->state.table, slot);
}

void membership_slots_free(struct membership *membership) {
    for (uint32_t slot = 1; slot < membership->state.table.count; slot++) {
        table_slot_free(&membership->state.table, slot);
    }
}

void membership_counters_get(struct membership *membership, struct membership_counters *out) {
    const struct table *table = &membership->state.table;
    *out = membership->state.counters;
    out->alive = table->statuses[HENGE_ALIVE];
    out->suspect = table->statuses[HENGE_SUSPECT];
    out->dead = table->statuses[HENGE_DEAD];
    out->left = table->statuses[HENGE_LEFT];
    out->agreement_permille =
        anti_entropy_agreement_permille(&membership->anti_entropy, &membership->state);
    /* A member known to have a different ring counts even if it has not been probed recently. */
    const uint32_t others = comparison_other_rings(&membership->comparison);
    if (others > 0 && others <= table->live_count) {
        const uint64_t bound = UINT64_C(1000) * (table->live_count - others) / table->live_count;
        out->agreement_permille = bound < out->agreement_permille ? bound : out->agreement_permille;
    }
}
