/* join.c - see join.h. */
#include "membership/protocol/lifecycle/join.h"
#include "base/mutant.h"
#include "membership/protocol/exchange/snapshot.h"
#include "membership/state/forgetting.h"
#include "membership/state/merge.h"
#include "membership/state/node_state.h"
#include "membership/state/record_marks.h"
#include <string.h>

void join_init(struct join *join, struct memory *memory) {
    *join = (struct join){.seeds = {.memory = memory},
                          .state = JOIN_IDLE,
                          .joiners = token_bucket_of(JOINS_PER_S, JOINS_BURST)};
}

void join_begin(struct join *join, const struct node_state *state) {
    if (join->state != JOIN_IN_PROGRESS) {
        join->progress = (struct join_progress){.is_incomplete = false};
        join->had_members = state->table.live_count > 0;
    }
    join->state = JOIN_IN_PROGRESS;
    join->seeds_only_ns = 0;
    join->request_id++;
    join->retry_ns = 0;
    join->wait_ns = JOIN_RETRY_NS / 4;
}

bool join_is_stalled(const struct join *join, const struct node_state *state) {
    return join->state == JOIN_IN_PROGRESS && join_progress_is_stalled(&join->progress, state);
}

static void send_join(const struct join *join, const struct node_state *state,
                      const struct henge_address *seed) {
    struct bytes_writer writer = message_begin(state, MESSAGE_JOIN);
    if (writer.start == NULL) {
        return;
    }
    const struct wire_join message = {.ring_parameters = state->settings.ring_parameters,
                                      .request_id = join->request_id};
    const struct update own = merge_update_of(state, 0, true);
    wire_join_put(&writer, &message);
    wire_update_put(&writer, &own);
    (void)message_commit(state, &writer, seed, 0);
}

void join_ask_hints(struct join *join, struct node_state *state) {
    struct seeds *seeds = &join->seeds;
    for (; seeds->hints_asked < seeds->hints_count; seeds->hints_asked++) {
        send_join(join, state, &seeds->hints[seeds->hints_asked].address);
    }
}

bool join_is_round_due(struct join *join, struct node_state *state) {
    if (join->retry_ns > state->now_ns) {
        return false;
    }
    join->retry_ns = state->now_ns + join->wait_ns;
    join->wait_ns = join->wait_ns * 2 < JOIN_RETRY_NS ? join->wait_ns * 2 : JOIN_RETRY_NS;
    return true;
}

/* Sends a JOIN to all seeds and hints, except those whose stream has failed. The table is pulled
 * from the first to reply, and a nearby seed with failing streams would always win. Such a seed is
 * therefore retried only after the others have failed too. */
static void ask_seeds(struct join *join, const struct node_state *state) {
    struct seeds *seeds = &join->seeds;
    struct henge_address failed;
    bool has_asked = false;
    for (uint32_t i = 0; i < seeds->count + seeds->hints_count; i++) {
        const struct henge_address *seed = &seeds_at(seeds, i)->address;
        if (!seeds_has_failed(seeds, seed)) {
            send_join(join, state, seed);
            has_asked = true;
        }
    }
    if ((!has_asked || !join->has_pull_failed) && seeds_next_failed(seeds, &failed)) {
        send_join(join, state, &failed);
    }
    join->has_pull_failed = false;
}

/* Also asks a random known member, because all seeds may be gone permanently while partition
 * healing has connected this node to others. Any member can complete the join, unless a caller is
 * waiting for the seeds specifically. */
void join_ask_round(struct join *join, struct node_state *state) {
    uint32_t slot;
    ask_seeds(join, state);
    if (state->now_ns >= join->seeds_only_ns &&
        table_pick(&state->table, &state->random, &slot, 1) == 1) {
        send_join(join, state, &member_at(state, slot)->record->address);
    }
}

uint64_t join_deadline(const struct join *join) {
    return join->state == JOIN_IN_PROGRESS ? join->retry_ns : TIME_NEVER;
}

void join_hint(struct join *join, const struct node_state *state,
               const struct henge_address *address) {
    if (join->state == JOIN_IN_PROGRESS && state->now_ns >= join->seeds_only_ns) {
        seeds_hint(&join->seeds, address);
    }
}

void join_retry(struct join *join, struct node_state *state) {
    if (join->state == JOIN_IN_PROGRESS) {
        join->request_id++;
        join->retry_ns = state->now_ns;
    }
}

void join_done(struct join *join) {
    join->state = JOIN_DONE;
    join->seeds.failed_count = 0;
}

void join_pull_over(struct join *join, struct node_state *state, bool is_complete) {
    if (join->state != JOIN_IN_PROGRESS) {
        return;
    }
    if (is_complete) {
        join_done(join);
        return;
    }
    seeds_failed(&join->seeds, &join->pulled_from);
    join->has_pull_failed = true;
    /* Another seed may work. The jitter keeps many joiners from retrying in lockstep. */
    join->retry_ns =
        state->now_ns + JOIN_PULL_RETRY_NS + random_below(&state->random, 3 * JOIN_PULL_RETRY_NS);
}

/* Interprets a seed's result. A seed also reports "full" if it rejects the joiner's generation. It
 * accepts generations up to at least a year above its own. */
static enum seed_outcome outcome_of(const struct node_state *state, uint8_t result,
                                    uint64_t seed_generation) {
    const uint64_t own = member_generation(member_own(state));
    switch (result) {
    case JOIN_ACCEPTED:
        return merge_is_plausible(state, seed_generation) ? SEED_ANSWERED : SEED_CLOCK_AHEAD;
    case JOIN_REFUSED_RING:
        return SEED_REFUSED_RING;
    case JOIN_REFUSED_FULL:
        return merge_is_far_behind(seed_generation, own) ? SEED_REFUSED_CLOCK : SEED_REFUSED_FULL;
    case JOIN_BUSY:
        return SEED_BUSY;
    default:
        return SEED_REFUSED;
    }
}

static void note_answer(struct seeds *seeds, const struct node_state *state,
                        const struct incoming_message *incoming,
                        const struct wire_join_reply *reply) {
    const uint64_t seed_generation = incoming->header.source_generation;
    const enum seed_outcome outcome = outcome_of(state, reply->result, seed_generation);
    seeds_note(seeds, &incoming->source->address, outcome);
    if (outcome == SEED_REFUSED_CLOCK) {
        seeds->clock_gap_ms = member_generation(member_own(state)) - seed_generation;
    } else if (outcome == SEED_CLOCK_AHEAD) {
        seeds->clock_gap_ms = seed_generation - node_state_wall_ms(state);
    } else if (outcome == SEED_REFUSED_FULL) {
        seeds->members_full = reply->members_total;
    }
}

static bool is_own_address(const struct node_state *state, const struct henge_address *address) {
    return memcmp(&member_own(state)->record->address, address, sizeof(*address)) == 0;
}

/* Records the members that a busy seed has suggested, which are contacted immediately. The rest of
 * the reply is ignored. */
static void add_hints(struct join *join, struct node_state *state,
                      struct incoming_message *incoming, uint32_t count) {
    struct update update;
    struct record_fields fields;
    for (uint32_t i = 0; i < count; i++) {
        incoming_next(state, incoming, &update, &fields);
        const struct henge_address *address =
            update.known != NULL ? &update.known->address : &fields.address;
        if (update.encoded != NULL && !is_own_address(state, address)) {
            seeds_hint(&join->seeds, address);
        }
    }
    incoming_trailing(state, incoming);
}

bool join_reply_get(struct join *join, struct node_state *state, struct incoming_message *incoming,
                    struct wire_join_reply *reply_out) {
    (void)wire_join_reply_get(&incoming->reader, reply_out); /* incoming_check detects a failure */
    /* Ignore replies to earlier attempts. */
    if (!incoming_check(state, incoming, reply_out->count) ||
        reply_out->request_id != join->request_id || join->state == JOIN_IDLE ||
        !node_state_is_active(state)) {
        return false;
    }
    note_answer(&join->seeds, state, incoming, reply_out);
    if (reply_out->result == JOIN_BUSY) {
        add_hints(join, state, incoming, reply_out->count);
        return false;
    }
    if (reply_out->result != JOIN_ACCEPTED) {
        /* A single seed may be full, or belong to another cluster. */
        if (join->state == JOIN_IN_PROGRESS && seeds_have_all_refused(&join->seeds)) {
            join->state = JOIN_REFUSED;
        }
        return false;
    }
    if (join->state == JOIN_REFUSED) {
        join->state = JOIN_IN_PROGRESS; /* earlier seeds rejected the join, but this one did not */
    }
    /* The other members do not know this node yet, and would gossip its JOIN to the whole
     * cluster. */
    if (reply_out->has_join_burst) {
        const uint64_t wait_ns = JOIN_BURST_SEED_PERIODS * state->settings.probe_period_ns;
        const uint64_t until_ns = state->now_ns + node_state_scaled_ns(state, wait_ns);
        join->seeds_only_ns = until_ns > join->seeds_only_ns ? until_ns : join->seeds_only_ns;
    }
    /* The records of a seed whose clock is years ahead would all be rejected. The seed is retried,
     * since its clock may be corrected. */
    return merge_is_plausible(state, incoming->header.source_generation);
}

bool join_needs_new_generation(const struct node_state *state,
                               const struct wire_join_reply *reply) {
    const uint64_t own = member_generation(member_own(state));
    return reply->held_kind != HELD_NOTHING &&
           (reply->held.generation > own ||
            (reply->held.generation == own && reply->held_kind == HELD_OTHER_BOOT));
}

bool join_is_held_elsewhere(const struct node_state *state, const struct wire_join_reply *reply) {
    return reply->held_kind == HELD_OTHER_BOOT && reply->held.status < HENGE_DEAD &&
           reply->held_address.family != 0 && !is_own_address(state, &reply->held_address);
}

bool join_predecessor_has_left(const struct wire_join_reply *reply) {
    return reply->held_kind == HELD_OTHER_BOOT && reply->held.status == HENGE_LEFT;
}

/* The seed's side. */

/* Records what this node knew about the joiner before this JOIN. The joiner's previous tokens are
 * copied into the reply, so that it gets them back after a restart, because its new record is about
 * to replace this one. */
static void note_held(const struct node_state *state, const struct join_request *request,
                      struct wire_join_reply *reply) {
    const uint64_t name_hash = request->joiner.name_hash;
    const uint32_t slot = table_find(&state->table, name_hash);
    const struct tombstone *tombstone = tombstones_find(&state->tombstones, name_hash);
    if (slot != NO_SLOT) {
        const struct member *member = member_at(state, slot);
        const struct record *record = member->record;
        bool is_same =
            memcmp(record_boot_id(record), request->fields.boot_id, RECORD_BOOT_BYTES) == 0;
        reply->held_kind = is_same ? HELD_SAME_BOOT : HELD_OTHER_BOOT;
        reply->held = member_liveness(member);
        reply->held_address = record->address;
        /* A drain without a place may hide its choices (place.h). */
        reply->has_tokens = record->ring_state == HENGE_RING_JOINING
                                ? record->choices_bytes > 0
                                : record->ring_state == HENGE_RING_ACTIVE || record->weight > 0;
        reply->choices_bytes = record->choices_bytes;
        memcpy(reply->choices, record_choices(record), record->choices_bytes);
    } else if (tombstone != NULL) {
        reply->held_kind = HELD_OTHER_BOOT; /* a tombstone has no boot ID */
        reply->held = tombstone->liveness;
        reply->held_address = tombstone->address;
    }
}

/* True if this node is at its limit of joiners and can redirect to other members. */
static bool is_busy(struct join *join, struct node_state *state, bool can_stream) {
    return state->table.live_count > 0 &&
           (!token_bucket_take(&join->joiners, state->now_ns) || !can_stream);
}

/* A node that could not fetch the member list must not present its own list as complete. */
static bool is_partial(const struct join *join, const struct node_state *state) {
    if (state->table.live_count == 0) { /* it may be about to adopt its seeds' store */
        return join->state == JOIN_IN_PROGRESS &&
               join_progress_expected(&join->progress, state) > 0;
    }
    return !join->had_members && join_is_stalled(join, state);
}

/* Such a joiner gives up that place when it gets the reply, and then gossips its record. */
static bool claims_vacated_place(const struct join_request *request) {
    return join_predecessor_has_left(&request->reply) &&
           request->fields.ring_state == HENGE_RING_DRAINING && request->fields.weight > 0;
}

static void decide(struct join *join, struct node_state *state, bool can_stream,
                   uint64_t ring_parameters, uint32_t features, struct join_request *request) {
    const struct member *own = member_own(state);
    const bool has_left = own->status == HENGE_LEFT;
    struct wire_join_reply *reply = &request->reply;
    struct henge_version version;
    if (!boot_id_is_supported(request->fields.boot_id) ||
        (features != 0 && (!boot_id_version(request->fields.boot_id, &version) ||
                           (version.features & features) != features))) {
        reply->result = JOIN_REFUSED_RELEASE;
    } else if (ring_parameters != state->settings.ring_parameters && !MUTANT(LABEL_IGNORED)) {
        reply->result = JOIN_REFUSED_RING;
    } else if (request->joiner.name_hash == state->name_hash && !has_left) {
        /* The joiner is another process with this node's name. It learns that from the reply, and
         * then either raises its generation or yields the name. */
        reply->held_kind = HELD_OTHER_BOOT;
        reply->held = member_liveness(own);
        reply->held_address = own->record->address;
    } else if (has_left || is_partial(join, state) || is_busy(join, state, can_stream)) {
        reply->result = JOIN_BUSY; /* such a node can still redirect */
    } else {
        note_held(state, request, reply);
        /* A joiner whose clock is more than a year behind will reject the reply, so it is not
         * admitted yet. */
        request->is_admitted =
            !merge_is_far_behind(request->joiner.liveness.generation, member_generation(own)) &&
            !claims_vacated_place(request);
    }
}

bool join_request_get(struct join *join, struct node_state *state,
                      struct incoming_message *incoming, bool can_stream, uint32_t features,
                      struct join_request *request_out) {
    const struct update *joiner = &request_out->joiner;
    const uint8_t *own_boot_id = record_boot_id(member_own(state)->record);
    struct wire_join join_message;
    const bool is_valid = wire_join_get(&incoming->reader, &join_message) &&
                          wire_update_get(&incoming->reader, state->record_pool,
                                          &request_out->joiner, &request_out->fields) &&
                          joiner->encoded != NULL &&
                          joiner->name_hash == incoming->header.source_name_hash &&
                          joiner->liveness.status == HENGE_ALIVE;
    if (!incoming_validate(state, incoming, is_valid)) {
        return false;
    }
    const bool is_self = joiner->name_hash == state->name_hash &&
                         memcmp(request_out->fields.boot_id, own_boot_id, RECORD_BOOT_BYTES) == 0;
    join->seeds.has_loop |= is_self;
    join->seeds.has_alias |= is_self;
    /* An evicted node does not act as a seed, and a node does not admit itself. */
    if (is_self || state->own_proof.kind == PROOF_EVICTED || incoming->source->stream != 0) {
        return false;
    }
    request_out->reply = (struct wire_join_reply){.request_id = join_message.request_id};
    request_out->is_admitted = false;
    decide(join, state, can_stream, join_message.ring_parameters, features, request_out);
    return true;
}

void join_request_refuse(const struct node_state *state, struct join_request *request) {
    const bool is_later = merge_is_plausible(state, request->joiner.liveness.generation) &&
                          forgetting_can_free_slot(state);
    request->reply.result = is_later ? JOIN_BUSY : JOIN_REFUSED_FULL;
}

static void put_others(struct node_state *state, struct wire_join_reply *reply,
                       struct bytes_writer *writer) {
    uint32_t slots[BUSY_NAMES];
    const uint32_t count = table_pick(&state->table, &state->random, slots, BUSY_NAMES);
    for (uint32_t i = 0; i < count; i++) {
        const struct update other = merge_update_of(state, slots[i], true);
        if (other.encoded != NULL && wire_update_bytes(&other) <= bytes_available(writer)) {
            wire_update_put(writer, &other);
            reply->count++;
        }
    }
}

/* Writes the whole table, or only this node's own record if it does not fit. The joiner then pulls
 * the table over a stream. */
static void put_table(const struct node_state *state, const struct update *own,
                      struct wire_join_reply *reply, struct bytes_writer *writer) {
    uint8_t *records = writer->at;
    const struct sub_buckets all = sub_buckets_of(BUCKETS_ALL);
    struct snapshot snapshot;
    snapshot_start(&snapshot, state, &all, false);
    reply->count = snapshot_put(&snapshot, writer);
    reply->is_complete = !snapshot.has_next && !snapshot.has_skipped;
    if (!reply->is_complete) {
        writer->at = records;
        wire_update_put(writer, own);
        reply->count = 1;
    }
}

void join_request_answer(struct node_state *state, const struct incoming_message *incoming,
                         struct wire_join_reply *reply) {
    struct bytes_writer writer = message_begin_answer(state, MESSAGE_JOIN_REPLY);
    if (writer.start == NULL) {
        return;
    }
    /* The reply must fit this node's own record, so the token choices may use only the remaining
     * space. */
    const struct update own = merge_update_of(state, 0, true);
    const size_t needed = WIRE_JOIN_REPLY_BYTES + wire_update_bytes(&own) + 1;
    reply->has_tokens =
        reply->has_tokens && needed + reply->choices_bytes <= bytes_available(&writer);
    reply->members_total = table_size(&state->table);
    struct bytes_writer body = writer; /* rewritten below, once the updates are known */
    wire_join_reply_put(&writer, reply);
    if (reply->result == JOIN_ACCEPTED) {
        put_table(state, &own, reply, &writer);
    } else if (reply->result == JOIN_BUSY) {
        put_others(state, reply, &writer);
    }
    wire_join_reply_put(&body, reply);
    message_answer(state, incoming, &writer);
}
