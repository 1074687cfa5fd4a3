/* membership/protocol/refutation.c - see refutation.h. */
#include "membership/protocol/refutation.h"
#include "membership/protocol/message_io.h"
#include "membership/state/belief.h"
#include "membership/state/node_state.h"
#include <string.h>

/* Notes a sender that held this node for dead. It gets the refutation directly, not only by
 * gossip. */
static void correct(struct refutation *refutation, const struct henge_address *address) {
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

static void accuse(struct refutation *refutation, const struct node_state *state,
                   const struct liveness *received, const struct packet_source *source,
                   struct own_news *news) {
    news->is_accusation = true;
    correct(refutation, &source->address);
    refutation->retry_ns = 0;
    if (received->version < member_own(state)->version) {
        refutation->corrections_due = true; /* the sender has not received the refutation yet */
        news->is_refuted = true;
        return;
    }
    if (received->generation == refutation->passed.generation &&
        received->version <= refutation->passed.version) {
        return;
    }
    if (!refutation->is_accused || liveness_compare(received, &refutation->accusation) > 0) {
        refutation->accusation = *received;
    }
    refutation->is_accused = true;
}

static bool is_own_address(const struct member *own, const struct record_fields *fields) {
    return memcmp(&fields->address, &own->record->address, sizeof(own->record->address)) == 0;
}

void refutation_surpass(struct refutation *refutation, const struct node_state *state,
                        uint64_t generation) {
    if (!merge_may_surpass(state, generation)) {
        return; /* other nodes refuse such a generation too, and this node could not exceed it */
    }
    if (generation > refutation->reported_generation) {
        refutation->reported_generation = generation;
    }
}

/* Requests a new generation, if the settings say so. False: the eviction holds. */
static bool undo_eviction(struct refutation *refutation, const struct node_state *state,
                          const struct update *eviction, const struct packet_source *source) {
    if (!state->settings.rejoins_after_eviction || !node_state_can_speak(state)) {
        return false;
    }
    if (refutation->evicted_generation != eviction->liveness.generation) {
        refutation->evicted_generation = eviction->liveness.generation;
        refutation->evictor = eviction->proof.evictor;
    }
    correct(refutation, &source->address);
    refutation_surpass(refutation, state, eviction->liveness.generation);
    return true;
}

static bool is_own_content(const struct record *own, const struct update *update) {
    return own->encoded_bytes == update->encoded_bytes &&
           memcmp(own->encoded, update->encoded, own->encoded_bytes) == 0;
}

/* Compares the payload of an update in the present generation with this node's own. */
static void compare_payload(struct refutation *refutation, struct node_state *state,
                            const struct update *update, const struct record_fields *fields,
                            struct own_news *news) {
    const struct member *own = member_own(state);
    uint32_t own_version = own->record->payload_version, surpassed = 0;
    if (fields->payload_version == own_version && !is_own_content(own->record, update)) {
        /* One payload version of one boot has two contents. Either a process was copied, or half of
         * the cluster holds a payload that this node lost in a crash. Others keep the greater
         * content, so this node needs a higher version. */
        state->counters.conflicts++;
        news->is_rival = !is_own_address(own, fields);
        surpassed = fields->payload_version + 1;
    } else if (fields->payload_version > own_version && fields->payload_version < UINT32_MAX) {
        surpassed = fields->payload_version;
    }
    if (surpassed > 0) {
        refutation->reported_payload_version = surpassed;
        refutation->retry_ns = 0;
    }
}

struct own_news refutation_receive(struct refutation *refutation, struct node_state *state,
                                   const struct update *update, const struct record_fields *fields,
                                   const struct packet_source *source) {
    const struct member *own = member_own(state);
    const struct liveness *received = &update->liveness;
    struct own_news news = {.outcome = MERGE_SAME};
    if (!merge_is_sane(state, received->generation)) {
        state->counters.updates_refused++;
        news.outcome = MERGE_REFUSED;
        return news;
    }
    /* An older generation cannot harm this node. Its sender is behind. */
    if (received->generation < member_generation(own)) {
        news.outcome = MERGE_BEHIND;
        return news;
    }
    bool is_present = received->generation == member_generation(own);
    /* An eviction ends the generation and cannot be refuted. Only a new one can follow. */
    if (is_present && received->status == HENGE_LEFT && update->proof.kind == PROOF_EVICTED) {
        news.is_evicted = !undo_eviction(refutation, state, update, source);
        return news;
    }
    bool is_other_boot = fields != NULL && memcmp(fields->boot_id, record_boot_id(own->record),
                                                  RECORD_BOOT_BYTES) != 0;
    if (!is_present || (is_other_boot && received->status < HENGE_DEAD)) {
        if (own->status == HENGE_LEFT) {
            return news; /* this node has left, so it has nothing to defend */
        }
        /* The update comes from an earlier run of this node or from a process at another
         * address. */
        correct(refutation, &source->address);
        news.is_rival =
            received->status < HENGE_DEAD && fields != NULL && !is_own_address(own, fields);
        if (!news.is_rival) {
            refutation_surpass(refutation, state, received->generation);
        }
        return news;
    }
    if (fields != NULL) {
        compare_payload(refutation, state, update, fields, &news);
    }
    /* An ALIVE is never answered, whatever its version. Otherwise two nodes would refute each other
     * for ever. */
    if (received->status != HENGE_ALIVE && own->status != HENGE_LEFT) {
        accuse(refutation, state, received, source, &news);
    }
    return news;
}

static void answer_soon(struct refutation *refutation) {
    refutation->corrections_due = refutation->corrections_count > 0;
    refutation->retry_ns = 0;
}

void refutation_new_generation(struct refutation *refutation, const struct node_state *state) {
    refutation->is_accused = false;
    refutation->reported_generation = 0;
    refutation->adopted_ns = state->now_ns;
    refutation->has_adopted = true;
    answer_soon(refutation);
}

void refutation_new_version(struct refutation *refutation, uint32_t version) {
    if (refutation->is_accused && refutation->accusation.version < version) {
        refutation->is_accused = false;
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
        !node_state_can_speak(state)) {
        refutation->reported_generation = 0;
    }
    if (adoption_time(refutation) > state->now_ns) {
        return 0;
    }
    /* If memory is missing, the next attempt is a second later. */
    refutation->adopted_ns = state->now_ns;
    refutation->has_adopted = true;
    return refutation->reported_generation;
}

bool refutation_needs_payload(const struct refutation *refutation, const struct node_state *state) {
    return refutation->reported_payload_version > member_own(state)->record->payload_version &&
           node_state_can_speak(state);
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
    if (refutation->is_accused && observer->on_accused != NULL &&
        observer->on_accused(observer->context, refutation->accusation.generation,
                             refutation->accusation.version)) {
        refutation->is_accused = false;
        refutation->passed = refutation->accusation;
    }
    if (refutation->corrections_due) {
        send_corrections(refutation, state);
    }
    refutation->retry_ns = state->now_ns + RETRY_NS;
}

uint64_t refutation_deadline(const struct refutation *refutation, const struct node_state *state) {
    uint64_t deadline = adoption_time(refutation);
    bool is_waiting = refutation->is_accused || refutation->corrections_due ||
                      refutation_needs_payload(refutation, state);
    return is_waiting ? time_earlier(refutation->retry_ns, deadline) : deadline;
}
