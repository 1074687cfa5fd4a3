/* refutation.c - see refutation.h. */
#include "membership/protocol/liveness/refutation.h"
#include "membership/protocol/exchange/message_io.h"
#include "membership/state/precedence.h"
#include "membership/state/node_state.h"
#include <string.h>

/* Records a sender that considered this node dead. It gets the refutation directly, as well as by
 * gossip. */
static void add_correction(struct refutation *refutation, const struct henge_address *address) {
    if (address->family == 0) {
        return;
    }
    for (uint32_t i = 0; i < refutation->corrections_count; i++) {
        if (memcmp(&refutation->corrections[i], address, sizeof(*address)) == 0) {
            return;
        }
    }
    if (refutation->corrections_count < CORRECTIONS_MAX) {
        refutation->corrections[refutation->corrections_count++] = *address;
    }
}

static void note_suspicion(struct refutation *refutation, const struct node_state *state,
                           const struct liveness *received, const struct packet_source *source,
                           struct self_finding *finding) {
    finding->is_suspicion = true;
    add_correction(refutation, &source->address);
    refutation->retry_ns = 0;
    if (received->version < member_own(state)->version) {
        refutation->corrections_due = true; /* the sender has not received the refutation yet */
        finding->is_refuted = true;
        return;
    }
    if (received->generation == refutation->passed.generation &&
        received->version <= refutation->passed.version) {
        return;
    }
    if (!refutation->is_suspected || liveness_compare(received, &refutation->suspicion) > 0) {
        refutation->suspicion = *received;
    }
    refutation->is_suspected = true;
}

static bool is_own_address(const struct member *own, const struct record_fields *fields) {
    return memcmp(&fields->address, &own->record->address, sizeof(own->record->address)) == 0;
}

void refutation_supersede(struct refutation *refutation, const struct node_state *state,
                          uint64_t generation) {
    if (!merge_may_supersede(state, generation)) {
        return; /* other nodes reject such a generation too, so it cannot be exceeded */
    }
    if (generation > refutation->reported_generation) {
        refutation->reported_generation = generation;
    }
}

/* Requests a new generation if the settings allow it. Returns false if the eviction stands. */
static bool undo_eviction(struct refutation *refutation, const struct node_state *state,
                          const struct update *eviction, const struct packet_source *source) {
    if (!state->settings.rejoins_after_eviction || !node_state_is_active(state)) {
        return false;
    }
    if (refutation->evicted_generation != eviction->liveness.generation) {
        refutation->evicted_generation = eviction->liveness.generation;
        refutation->evictor = eviction->proof.evictor;
    }
    add_correction(refutation, &source->address);
    refutation_supersede(refutation, state, eviction->liveness.generation);
    return true;
}

static bool is_own_content(const struct record *own, const struct update *update) {
    return own->encoded_bytes == update->encoded_bytes &&
           memcmp(own->encoded, update->encoded, own->encoded_bytes) == 0;
}

/* Compares the payload of an update for the current generation with this node's own. */
static void compare_payload(struct refutation *refutation, struct node_state *state,
                            const struct update *update, const struct record_fields *fields,
                            struct self_finding *finding) {
    const struct member *own = member_own(state);
    uint32_t own_version = own->record->payload_version, next_version = 0;
    if (fields->payload_version == own_version && !is_own_content(own->record, update)) {
        /* The same boot and payload version have two different contents. Either a process was
         * cloned, or part of the cluster holds a payload that this node lost in a crash. Other
         * nodes keep the greater content, so this node needs a higher version. */
        state->counters.conflicts++;
        finding->is_name_conflict = !is_own_address(own, fields);
        next_version = fields->payload_version + 1;
    } else if (fields->payload_version > own_version && fields->payload_version < UINT32_MAX) {
        next_version = fields->payload_version;
    }
    if (next_version > 0) {
        refutation->reported_payload_version = next_version;
        refutation->retry_ns = 0;
    }
}

struct self_finding refutation_receive(struct refutation *refutation, struct node_state *state,
                                       const struct update *update,
                                       const struct record_fields *fields,
                                       const struct packet_source *source) {
    const struct member *own = member_own(state);
    const struct liveness *received = &update->liveness;
    struct self_finding finding = {.outcome = MERGE_SAME};
    if (!merge_is_plausible(state, received->generation)) {
        state->counters.updates_refused++;
        finding.outcome = MERGE_REFUSED;
        return finding;
    }
    /* An older generation is harmless; the sender is out of date. */
    if (received->generation < member_generation(own)) {
        finding.outcome = MERGE_BEHIND;
        return finding;
    }
    bool is_current = received->generation == member_generation(own);
    /* An eviction ends the generation and cannot be refuted. Only a new generation can follow. */
    if (is_current && received->status == HENGE_LEFT && update->proof.kind == PROOF_EVICTED) {
        finding.is_evicted = !undo_eviction(refutation, state, update, source);
        return finding;
    }
    bool is_other_boot = fields != NULL && memcmp(fields->boot_id, record_boot_id(own->record),
                                                  RECORD_BOOT_BYTES) != 0;
    if (!is_current || (is_other_boot && received->status < HENGE_DEAD)) {
        if (own->status == HENGE_LEFT) {
            return finding; /* this node has left, so it has nothing to defend */
        }
        /* The update is about an earlier process with this name, or one at another address. */
        add_correction(refutation, &source->address);
        finding.is_name_conflict =
            received->status < HENGE_DEAD && fields != NULL && !is_own_address(own, fields);
        if (!finding.is_name_conflict) {
            refutation_supersede(refutation, state, received->generation);
        }
        return finding;
    }
    if (fields != NULL) {
        compare_payload(refutation, state, update, fields, &finding);
    }
    /* An ALIVE is never answered, whatever its version. Otherwise two nodes would refute each other
     * forever. */
    if (received->status != HENGE_ALIVE && own->status != HENGE_LEFT) {
        note_suspicion(refutation, state, received, source, &finding);
    }
    return finding;
}

static void answer_soon(struct refutation *refutation) {
    refutation->corrections_due = refutation->corrections_count > 0;
    refutation->retry_ns = 0;
}

void refutation_new_generation(struct refutation *refutation, const struct node_state *state) {
    refutation->is_suspected = false;
    refutation->reported_generation = 0;
    refutation->adopted_ns = state->now_ns;
    refutation->has_adopted = true;
    answer_soon(refutation);
}

void refutation_new_version(struct refutation *refutation, uint32_t version) {
    if (refutation->is_suspected && refutation->suspicion.version < version) {
        refutation->is_suspected = false;
    }
    answer_soon(refutation);
}

static uint64_t adoption_time(const struct refutation *refutation) {
    if (refutation->reported_generation == 0) {
        return TIME_NEVER;
    }
    return refutation->has_adopted ? refutation->adopted_ns + GENERATION_ADOPT_NS : 0;
}

uint64_t refutation_due_generation(struct refutation *refutation, const struct node_state *state) {
    if (refutation->reported_generation < member_generation(member_own(state)) ||
        !node_state_is_active(state)) {
        refutation->reported_generation = 0;
    }
    if (adoption_time(refutation) > state->now_ns) {
        return 0;
    }
    /* If allocation fails, the next attempt is a second later. */
    refutation->adopted_ns = state->now_ns;
    refutation->has_adopted = true;
    return refutation->reported_generation;
}

bool refutation_needs_payload(const struct refutation *refutation, const struct node_state *state) {
    return refutation->reported_payload_version > member_own(state)->record->payload_version &&
           node_state_is_active(state);
}

static void send_corrections(struct refutation *refutation, struct node_state *state) {
    struct update own = merge_update_of(state, 0, true);
    while (refutation->corrections_count > 0) {
        if (!token_bucket_take(&state->replies, state->now_ns) ||
            !message_send_update(state, &own,
                                 &refutation->corrections[refutation->corrections_count - 1])) {
            return;
        }
        refutation->corrections_count--;
    }
    refutation->corrections_due = false;
}

void refutation_step(struct refutation *refutation, struct node_state *state) {
    const struct membership_observer *observer = &state->observer;
    if (refutation->is_suspected && observer->on_suspected != NULL &&
        observer->on_suspected(observer->context, refutation->suspicion.generation,
                               refutation->suspicion.version)) {
        refutation->is_suspected = false;
        refutation->passed = refutation->suspicion;
    }
    if (refutation->corrections_due) {
        send_corrections(refutation, state);
    }
    refutation->retry_ns = state->now_ns + RETRY_NS;
}

uint64_t refutation_deadline(const struct refutation *refutation, const struct node_state *state) {
    uint64_t deadline = adoption_time(refutation);
    bool is_waiting = refutation->is_suspected || refutation->corrections_due ||
                      refutation_needs_payload(refutation, state);
    return is_waiting ? time_earlier(refutation->retry_ns, deadline) : deadline;
}
