/* topology_spread.c - see topology_spread.h. */
#include "membership/protocol/placement/topology_spread.h"
#include "base/hash.h"
#include "membership/state/targets.h"

enum {
    /* After the push, in case it was lost: 1, 3, 7 and 15 hops (limits.h) later. */
    REPEAT_WAVES = 4,
    REPEAT_FANOUT = 2,
    RETURN_NOTIFIERS = 3,
    OUTSIDER_PERIODS = 10,
    BACKOFF_DOUBLINGS_MAX = 5
};
#define TOKEN_TOPOLOGY (UINT64_C(1) << 33)

/* What another member has advertised about its record. */
struct peer_report {
    uint64_t name_hash;
    struct packet_target target;
    struct topology_id id;
    uint8_t flags;
};

static uint64_t hop_ns(const struct node_state *state) {
    return state->settings.probe_period_ns / HOPS_PER_PERIOD;
}

static struct packet_target target_of(const struct member *member) {
    return (struct packet_target){.address = member->record->address,
                                  .generation = member_generation(member),
                                  .channel = CHANNEL_GOSSIP};
}

static struct packet_target sender_of(const struct incoming_message *incoming) {
    return (struct packet_target){.address = incoming->source->address,
                                  .generation = incoming->header.source_generation,
                                  .channel = CHANNEL_GOSSIP};
}

static void payload_drop(struct topology_spread *spread) {
    if (spread->payload != NULL) {
        stream_payload_release(spread->payloads, spread->payload);
        spread->payload = NULL;
    }
}

struct topology_spread *topology_spread_create(const struct node_state *state,
                                               struct stream_payloads *payloads) {
    struct topology_spread *spread =
        memory_alloc_zeroed(state->memory, sizeof(*spread), HENGE_MEMORY_MEMBER);
    if (spread != NULL) {
        spread->payloads = payloads;
        spread->advertise_ns = TIME_NEVER;
        spread->waves = REPEAT_WAVES;
        spread->returned_slot = NO_SLOT;
        bulk_empty_init(&spread->empty, state, MESSAGE_TOPOLOGY);
    }
    return spread;
}

void topology_spread_destroy(struct topology_spread *spread, const struct node_state *state) {
    if (spread != NULL) {
        census_destroy(spread->census, state);
        bulk_fetch_end(&spread->fetch);
        topology_log_deinit(&spread->log);
        memory_release(state->memory, spread, sizeof(*spread), HENGE_MEMORY_MEMBER);
    }
}

/* --- Sending datagrams --- */

/* data_dir may belong to another cluster. A member without a record would join that cluster
 * permanently, so a restored record is withheld until a peer confirms its ID or an epoch follows
 * it. */
static bool is_uncertain(const struct topology_spread *spread) {
    return spread->diagnosis.is_outsider || (spread->is_restored && !spread->is_confirmed);
}

static struct wire_ring own_body(const struct topology_spread *spread, uint8_t flags) {
    const struct topology_id held = topology_log_id(&spread->log);
    return wire_topology_of(&held, flags | (is_uncertain(spread) ? TOPOLOGY_OUTSIDER : 0));
}

static void send_body(struct topology_spread *spread, const struct node_state *state,
                      struct bytes_writer writer, const struct packet_target *target,
                      const struct wire_ring *body) {
    if (writer.start != NULL) {
        wire_topology_put(&writer, body);
        spread->diagnosis.datagrams_sent++;
        spread->diagnosis.bytes_sent += bytes_written(&writer);
        (void)message_commit(state, &writer, &target->address, target->generation);
    }
}

static void advertise(struct topology_spread *spread, const struct node_state *state,
                      const struct packet_target *target) {
    const struct wire_ring body = own_body(spread, 0);
    send_body(spread, state, message_begin(state, MESSAGE_TOPOLOGY), target, &body);
}

/* Sends the deltas from index `first` on if they fit, and otherwise refers to a stream. */
static void send_deltas(struct topology_spread *spread, const struct node_state *state,
                        struct bytes_writer writer, const struct packet_target *target,
                        uint32_t first, uint8_t flags) {
    uint8_t deltas[MESSAGE_BYTES_MAX];
    const size_t size = topology_log_bytes(&spread->log, first);
    const bool fits = size > 0 && size <= sizeof(deltas) &&
                      WIRE_TOPOLOGY_BYTES + size <= bytes_available(&writer);
    struct wire_ring body = own_body(spread, flags | (fits ? TOPOLOGY_DELTAS : TOPOLOGY_FETCH));
    if (fits) {
        struct bytes_writer content = bytes_writer_of(deltas, size);
        topology_log_put(&spread->log, first, &content);
        body.part = deltas;
        body.part_bytes = (uint16_t)size;
    }
    send_body(spread, state, writer, target, &body);
}

void topology_spread_notify_joiner(struct topology_spread *spread, const struct node_state *state,
                                   const struct incoming_message *incoming) {
    const struct packet_target joiner = sender_of(incoming);
    advertise(spread, state, &joiner);
}

void topology_spread_returned(struct topology_spread *spread, struct node_state *state,
                              uint32_t slot) {
    if (spread->log.record != NULL && slot != 0 &&
        targets_is_predecessor(state, slot, RETURN_NOTIFIERS)) {
        spread->returned_slot = slot;
    }
}

void topology_spread_refresh(struct topology_spread *spread, const struct node_state *state) {
    spread->waves = 0;
    spread->advertise_ns = state->now_ns;
}

/* --- Adopting a record --- */

static void adopted(struct topology_spread *spread, const struct node_state *state,
                    uint32_t fanout) {
    payload_drop(spread);
    spread->is_restored = false;
    spread->vote.count = 0;
    spread->diagnosis.rejected_status = HENGE_OK;
    spread->needs_whole = false;
    spread->failures = 0;
    spread->first_fanout = fanout;
    topology_spread_refresh(spread, state);
}

enum henge_status topology_spread_install(struct topology_spread *spread, struct node_state *state,
                                          uint64_t cluster_id, uint64_t epoch, const void *bytes,
                                          size_t size) {
    const struct topology_id held = topology_log_id(&spread->log);
    const struct topology_id id = {cluster_id, epoch, hash64(bytes, size)};
    if (held.cluster_id != 0 && held.cluster_id != cluster_id) {
        return HENGE_CONFLICT;
    }
    if (epoch < held.epoch) {
        return HENGE_STALE;
    }
    if (epoch == held.epoch) {
        return id.hash == held.hash ? HENGE_OK : HENGE_REFUSED;
    }
    const enum henge_status status = topology_log_adopt(&spread->log, state, &id, bytes, size);
    if (status == HENGE_OK) {
        adopted(spread, state, FANOUT_MAX); /* a small cluster gets it in one hop */
    }
    return status;
}

/* This node cannot use the record, so it does not fetch it again. */
static void reject(struct topology_spread *spread, const struct topology_id *id,
                   enum henge_status status) {
    spread->refused = *id;
    spread->diagnosis.rejected_status = status;
    spread->diagnosis.rejected_epoch = id->epoch;
}

/* Adopts a later record of this cluster from another member. Returns HENGE_NOT_FOUND if the content
 * does not yield that record. */
static enum henge_status adopt_received(struct topology_spread *spread, struct node_state *state,
                                        const struct peer_report *peer, const uint8_t *content,
                                        size_t size) {
    enum henge_status status = HENGE_NOT_FOUND;
    if ((peer->flags & TOPOLOGY_DELTAS) != 0) {
        status = topology_log_apply(&spread->log, state, &peer->id, content, size);
    } else if (hash64(content, size) == peer->id.hash) {
        status = topology_log_adopt(&spread->log, state, &peer->id, content, size);
    }
    if (status == HENGE_OK) {
        spread->is_confirmed = true;
        adopted(spread, state, state->settings.fanout);
    } else if (status == HENGE_CORRUPT || status == HENGE_UNSUPPORTED || status == HENGE_FULL) {
        reject(spread, &peer->id, status);
    }
    return status;
}

/* --- Comparing with another member --- */

enum comparison_result { PEER_SAME, PEER_BEHIND, PEER_AHEAD, PEER_MISMATCH, PEER_IGNORED };

static void update_outsider(struct topology_spread *spread, const struct node_state *state) {
    struct topology_diagnosis *diagnosis = &spread->diagnosis;
    diagnosis->is_outsider =
        !spread->is_confirmed && diagnosis->foreign_count > 0 &&
        state->now_ns - diagnosis->foreign_ns < OUTSIDER_PERIODS * state->settings.probe_period_ns;
}

static enum comparison_result compare_without_record(struct topology_spread *spread,
                                                     const struct node_state *state,
                                                     const struct peer_report *peer) {
    const uint64_t cluster_id = (peer->flags & TOPOLOGY_OUTSIDER) != 0 ? 0 : peer->id.cluster_id;
    if (cluster_id != 0 && cluster_id == spread->chosen_cluster_id) {
        return PEER_AHEAD;
    }
    /* Another cluster ID, or an outsider with the chosen one, puts the result in doubt. */
    if (cluster_id != 0 || peer->id.cluster_id == spread->chosen_cluster_id) {
        spread->chosen_cluster_id = 0;
    }
    if (spread->chosen_cluster_id == 0) {
        const struct cluster_voter voter = {
            .name_hash = peer->name_hash, .cluster_id = cluster_id, .target = peer->target};
        cluster_vote_note(&spread->vote, state, &voter);
    }
    return PEER_IGNORED;
}

/* Also records what the report shows about cluster IDs and conflicts. */
static enum comparison_result compare(struct topology_spread *spread,
                                      const struct node_state *state,
                                      const struct peer_report *peer) {
    struct topology_diagnosis *diagnosis = &spread->diagnosis;
    const struct topology_id held = topology_log_id(&spread->log);
    if (peer->id.epoch != 0 && topology_id_is_equal(&peer->id, &spread->refused)) {
        return PEER_IGNORED;
    }
    if (held.epoch == 0) {
        return compare_without_record(spread, state, peer);
    }
    const bool is_foreign = peer->id.epoch != 0 && peer->id.cluster_id != held.cluster_id;
    const bool is_conflict =
        !is_foreign && peer->id.epoch == held.epoch && peer->id.hash != held.hash;
    if (is_foreign) {
        diagnosis->foreign_count++;
        diagnosis->foreign_ns = state->now_ns;
        diagnosis->foreign_cluster_id = peer->id.cluster_id;
        diagnosis->foreign_sender = peer->name_hash;
    } else if (is_conflict) {
        diagnosis->conflict_count++;
        diagnosis->conflict_ns = state->now_ns;
        diagnosis->conflict_epoch = held.epoch;
    }
    spread->is_confirmed |= peer->id.cluster_id == held.cluster_id;
    update_outsider(spread, state);
    if (is_foreign || is_conflict) {
        return PEER_MISMATCH;
    }
    if (peer->id.epoch == held.epoch) {
        return PEER_SAME;
    }
    return peer->id.epoch < held.epoch ? PEER_BEHIND : PEER_AHEAD;
}

/* --- Fetching over a stream --- */

/* Advertises again after a backoff. Members with a later epoch answer, which starts a new fetch. */
static void fetch_failed(struct topology_spread *spread, const struct node_state *state) {
    bulk_fetch_end(&spread->fetch);
    /* A vote costs ten datagrams, so a busy source alone is no reason to repeat it. */
    if (spread->failures == BACKOFF_DOUBLINGS_MAX || state->is_udp_blocked) {
        spread->chosen_cluster_id = 0;
    }
    spread->advertise_ns =
        time_earlier(spread->advertise_ns, state->now_ns + (hop_ns(state) << spread->failures));
    spread->failures += spread->failures < BACKOFF_DOUBLINGS_MAX;
}

static void fetch_begin(struct topology_spread *spread, const struct node_state *state,
                        const struct packet_target *target) {
    /* A source that has stalled must not hold up an epoch that other members have too. */
    if (spread->fetch != NULL && state->now_ns - spread->fetch->progress_ns <
                                     node_state_scaled_ns(state, state->settings.probe_period_ns)) {
        return;
    }
    bulk_fetch_end(&spread->fetch);
    const struct wire_ring request =
        own_body(spread, RING_WANTED | (spread->needs_whole ? 0 : TOPOLOGY_DELTAS));
    spread->fetch = bulk_fetch_create(spread->payloads, state, target, MESSAGE_TOPOLOGY, &request,
                                      TOKEN_TOPOLOGY | ++spread->fetches);
    if (spread->fetch == NULL) {
        fetch_failed(spread, state);
    } else {
        spread->diagnosis.bytes_sent += BULK_EMPTY_BYTES;
    }
}

static void receive_part(struct topology_spread *spread, struct node_state *state,
                         const struct incoming_message *incoming, const struct peer_report *peer,
                         const struct wire_ring *part) {
    const enum bulk_progress progress = bulk_fetch_receive(spread->fetch, state, incoming->source,
                                                           part, topology_record_bytes_max(state));
    if (progress == BULK_PENDING) {
        return;
    }
    /* A vote needs datagrams. Without them, the random source of the poll has to do. */
    if (state->is_udp_blocked && spread->chosen_cluster_id == 0) {
        spread->chosen_cluster_id = peer->id.cluster_id;
    }
    const bool is_ahead = compare(spread, state, peer) == PEER_AHEAD;
    enum henge_status status = HENGE_BUSY;
    if (is_ahead && progress == BULK_COMPLETE) {
        status = adopt_received(spread, state, peer, spread->fetch->bytes, spread->fetch->size);
        spread->needs_whole = status == HENGE_NOT_FOUND;
    } else if (is_ahead && progress == BULK_TOO_LARGE) {
        reject(spread, &peer->id, HENGE_FULL);
    }
    if (status == HENGE_OK) {
        bulk_fetch_end(&spread->fetch);
    } else {
        fetch_failed(spread, state);
    }
}

void topology_spread_stream_ended(struct topology_spread *spread, const struct node_state *state,
                                  uint64_t request_token, bool failed) {
    census_stream_ended(spread->census, request_token);
    if (bulk_fetch_stream_ended(spread->fetch, state, request_token, failed)) {
        fetch_failed(spread, state);
    }
}

/* --- Answering a fetch --- */

static struct stream_payload *payload_create(struct topology_spread *spread,
                                             const struct node_state *state, uint32_t first) {
    const struct topology_blob *record = spread->log.record;
    const size_t size = topology_log_bytes(&spread->log, first);
    const struct wire_ring body = own_body(spread, size > 0 ? TOPOLOGY_DELTAS : 0);
    if (size == 0) {
        return bulk_payload_create(spread->payloads, state, MESSAGE_TOPOLOGY, &body, record->bytes,
                                   record->size);
    }
    uint8_t *deltas = memory_alloc(state->memory, size, HENGE_MEMORY_RING);
    if (deltas == NULL) {
        return NULL;
    }
    struct bytes_writer writer = bytes_writer_of(deltas, size);
    topology_log_put(&spread->log, first, &writer);
    struct stream_payload *payload =
        bulk_payload_create(spread->payloads, state, MESSAGE_TOPOLOGY, &body, deltas, size);
    memory_release(state->memory, deltas, size, HENGE_MEMORY_RING);
    return payload;
}

/* Returns a reference to what the peer lacks, or NULL. */
static struct stream_payload *payload_for(struct topology_spread *spread,
                                          const struct node_state *state,
                                          const struct peer_report *peer) {
    const uint32_t first = (peer->flags & TOPOLOGY_DELTAS) != 0
                               ? topology_log_find(&spread->log, peer->id.hash)
                               : spread->log.count;
    if (spread->payload == NULL || spread->payload_first != first) {
        payload_drop(spread);
        spread->payload = payload_create(spread, state, first);
        spread->payload_first = first;
    }
    if (spread->payload != NULL) {
        spread->payload->references++;
        spread->payload_until_ns = state->now_ns + hop_ns(state);
        if (first < spread->log.count) {
            spread->diagnosis.deltas_streamed++;
        } else {
            spread->diagnosis.records_streamed++;
        }
    }
    return spread->payload;
}

static void receive_request(struct topology_spread *spread, const struct node_state *state,
                            uint32_t stream, struct peer_report *peer) {
    /* The source address of a stream is not the one on which the member listens. */
    const uint32_t slot = table_find(&state->table, peer->name_hash);
    if (slot != NO_SLOT) {
        peer->target = target_of(member_at(state, slot));
    }
    const enum comparison_result result = compare(spread, state, peer);
    const struct wire_ring body = own_body(spread, 0);
    struct stream_payload *payload =
        result == PEER_BEHIND && !is_uncertain(spread)
            ? payload_for(spread, state, peer)
            : bulk_payload_create(spread->payloads, state, MESSAGE_TOPOLOGY, &body, NULL, 0);
    spread->diagnosis.bytes_sent += payload != NULL ? payload->size : spread->empty.size;
    bulk_answer(spread->payloads, state, stream, payload, &spread->empty);
    /* This is how a member without datagrams passes on an epoch. */
    if (result == PEER_AHEAD && slot != NO_SLOT) {
        fetch_begin(spread, state, &peer->target);
    }
}

/* --- Receiving datagrams --- */

static void answer(struct topology_spread *spread, struct node_state *state,
                   const struct peer_report *peer, uint8_t flags) {
    const struct wire_ring body = own_body(spread, flags);
    send_body(spread, state, message_begin_answer(state, MESSAGE_TOPOLOGY), &peer->target, &body);
}

static void catch_up(struct topology_spread *spread, struct node_state *state,
                     const struct peer_report *peer, const struct wire_ring *body) {
    if ((peer->flags & TOPOLOGY_DELTAS) != 0 &&
        adopt_received(spread, state, peer, body->part, body->part_bytes) != HENGE_NOT_FOUND) {
        return;
    }
    if (spread->log.record == NULL || (peer->flags & (TOPOLOGY_FETCH | TOPOLOGY_ANSWER)) != 0) {
        fetch_begin(spread, state, &peer->target);
    } else {
        answer(spread, state, peer, 0); /* the peer replies with the deltas that are missing */
    }
}

static void receive_datagram(struct topology_spread *spread, struct node_state *state,
                             const struct peer_report *peer, const struct wire_ring *body) {
    const enum comparison_result result = compare(spread, state, peer);
    /* An answer is never answered with a datagram, so an exchange cannot loop. */
    const bool may_answer = (peer->flags & TOPOLOGY_ANSWER) == 0;
    if (result == PEER_AHEAD) {
        catch_up(spread, state, peer, body);
    } else if (may_answer && result == PEER_BEHIND) {
        send_deltas(spread, state, message_begin_answer(state, MESSAGE_TOPOLOGY), &peer->target,
                    topology_log_find(&spread->log, peer->id.hash), TOPOLOGY_ANSWER);
    } else if (may_answer && (result == PEER_MISMATCH || (peer->flags & RING_WANTED) != 0)) {
        answer(spread, state, peer, TOPOLOGY_ANSWER);
    }
}

void topology_spread_receive(struct topology_spread *spread, struct node_state *state,
                             const struct incoming_message *incoming,
                             const struct wire_ring *body) {
    struct peer_report peer = {.name_hash = incoming->header.source_name_hash,
                               .target = sender_of(incoming),
                               .id = wire_topology_id(body),
                               .flags = body->flags};
    if (incoming->source->stream == 0) {
        receive_datagram(spread, state, &peer, body);
    } else if ((body->flags & RING_WANTED) != 0) {
        receive_request(spread, state, incoming->source->stream, &peer);
    } else {
        receive_part(spread, state, incoming, &peer, body);
    }
}

/* --- Timers --- */

/* The successor is among the targets, so without loss the push reaches every member. */
static void push(struct topology_spread *spread, struct node_state *state) {
    uint32_t slots[FANOUT_MAX];
    const uint32_t count = targets_first(state, spread->first_fanout, CROSSING_FULL, slots);
    const uint32_t first = spread->log.count > 0 ? spread->log.count - 1 : 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct packet_target target = target_of(member_at(state, slots[i]));
        send_deltas(spread, state, message_begin(state, MESSAGE_TOPOLOGY), &target, first, 0);
    }
    spread->first_fanout = 0;
}

static void send_wave(struct topology_spread *spread, struct node_state *state) {
    const bool is_repeating = spread->waves < REPEAT_WAVES;
    uint32_t slots[REPEAT_FANOUT];
    const uint32_t count =
        table_pick(&state->table, &state->random, slots, is_repeating ? REPEAT_FANOUT : 1);
    const bool is_push = spread->first_fanout > 0;
    if (is_push) {
        push(spread, state);
    }
    for (uint32_t i = 0; i < count; i++) {
        const struct packet_target target = target_of(member_at(state, slots[i]));
        if (!is_push) {
            advertise(spread, state, &target);
        }
        if (state->is_udp_blocked) {
            fetch_begin(spread, state, &target);
        }
    }
    const uint64_t period_ns = state->settings.probe_period_ns;
    const uint64_t idle_ns =
        state->is_udp_blocked ? period_ns / 2 : TOPOLOGY_IDLE_PERIODS * period_ns;
    spread->advertise_ns =
        state->now_ns + (is_repeating
                             ? node_state_scaled_ns(state, hop_ns(state)) << spread->waves++
                             : idle_ns / 2 + random_below(&state->random, idle_ns));
}

void topology_spread_step(struct topology_spread *spread, struct node_state *state,
                          bool is_joining) {
    const struct topology_id held = topology_log_id(&spread->log);
    struct cluster_voter winner;
    update_outsider(spread, state);
    census_step(spread->census, state, spread->payloads, &held);
    if (spread->payload != NULL && state->now_ns >= spread->payload_until_ns) {
        payload_drop(spread);
    }
    if (spread->fetch != NULL && state->now_ns >= spread->fetch->timeout_ns) {
        fetch_failed(spread, state);
    }
    if (cluster_vote_step(&spread->vote, state, is_joining, &winner)) {
        spread->chosen_cluster_id = winner.cluster_id;
        fetch_begin(spread, state, &winner.target);
    }
    if (spread->returned_slot != NO_SLOT) {
        const struct member *member = member_at(state, spread->returned_slot);
        spread->returned_slot = NO_SLOT;
        if (member->record != NULL) {
            const struct packet_target target = target_of(member);
            advertise(spread, state, &target);
        }
    }
    if (state->now_ns >= spread->advertise_ns) {
        send_wave(spread, state);
    }
}

uint64_t topology_spread_deadline(const struct topology_spread *spread) {
    if (spread->returned_slot != NO_SLOT) {
        return 0;
    }
    uint64_t deadline_ns = time_earlier(spread->advertise_ns, census_deadline(spread->census));
    deadline_ns = time_earlier(deadline_ns, cluster_vote_deadline(&spread->vote));
    if (spread->payload != NULL) {
        deadline_ns = time_earlier(deadline_ns, spread->payload_until_ns);
    }
    if (spread->fetch != NULL) {
        deadline_ns = time_earlier(deadline_ns, spread->fetch->timeout_ns);
    }
    return deadline_ns;
}
