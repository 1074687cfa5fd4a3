/* membership/state/leave_proof.c - see leave_proof.h. */
#include "membership/state/leave_proof.h"
#include "membership/state/dead_owners.h"
#include "membership/state/precedence.h"
#include "membership/state/node_state.h"
#include <string.h>

static void seed_mix(const struct node_state *state, uint64_t number,
                     uint8_t mixed_out[RECORD_PROOF_BYTES]) {
    memcpy(mixed_out, state->settings.leave_secret, RECORD_PROOF_BYTES);
    for (size_t i = 0; i < sizeof(number); i++) {
        mixed_out[i] ^= (uint8_t)(number >> (8 * i));
    }
}

/* one_way(seed xor generation). It reveals neither the seed nor the secret of another generation.
 */
static void secret_of(const struct node_state *state, uint64_t generation,
                      uint8_t secret_out[RECORD_PROOF_BYTES]) {
    uint8_t mixed[RECORD_PROOF_BYTES];
    seed_mix(state, generation, mixed);
    state->settings.one_way(mixed, secret_out);
}

void leave_proof_commitment(const struct node_state *state, uint64_t generation,
                            uint8_t commitment_out[RECORD_PROOF_BYTES]) {
    memset(commitment_out, 0, RECORD_PROOF_BYTES);
    if (state->settings.one_way == NULL) {
        return;
    }
    uint8_t secret[RECORD_PROOF_BYTES];
    secret_of(state, generation, secret);
    state->settings.one_way(secret, commitment_out);
}

struct proof leave_proof_own(const struct node_state *state) {
    struct proof proof = {.kind = PROOF_OWNER};
    if (state->settings.one_way != NULL) {
        secret_of(state, member_generation(member_own(state)), proof.bytes);
    }
    return proof;
}

/* Flipping a bit in the last byte separates nonces from generation secrets. */
uint64_t leave_proof_nonce(const struct node_state *state, uint64_t number) {
    uint8_t mixed[RECORD_PROOF_BYTES], image[RECORD_PROOF_BYTES];
    if (state->settings.one_way == NULL) {
        return number;
    }
    seed_mix(state, number, mixed);
    mixed[RECORD_PROOF_BYTES - 1] ^= 1;
    state->settings.one_way(mixed, image);
    struct bytes_reader reader = bytes_reader_of(image, sizeof(image));
    return bytes_get_u64(&reader);
}

static bool matches(const struct node_state *state, const struct proof *proof,
                    const uint8_t commitment[RECORD_PROOF_BYTES]) {
    if (proof->kind != PROOF_OWNER) {
        return false;
    }
    uint8_t image[RECORD_PROOF_BYTES];
    state->settings.one_way(proof->bytes, image);
    return memcmp(image, commitment, sizeof(image)) == 0;
}

bool leave_proof_is_proven(const struct node_state *state, const struct update *update,
                           const struct record_fields *fields) {
    const struct proof *proof = &update->proof;
    if (state->settings.one_way == NULL || proof->kind == PROOF_EVICTED) {
        return true;
    }
    uint32_t slot = table_find(&state->table, update->name_hash);
    if (slot != NO_SLOT) {
        const struct member *member = member_at(state, slot);
        struct liveness held = {member_generation(member), member->version,
                                .status = member->status};
        if (liveness_compare(&update->liveness, &held) <= 0) {
            return true; /* not newer than the local state, so it changes nothing */
        }
        if (member->record->generation == update->liveness.generation) {
            return matches(state, proof, record_leave_commitment(member->record));
        }
        /* A listed owner is never forgotten, so it gets the rule for unknown members instead. */
        return fields != NULL ? matches(state, proof, fields->leave_commitment)
                              : proof->kind == PROOF_OWNER && dead_owner_is_listed(state, slot);
    }
    const struct tombstone *tombstone = tombstones_find(&state->tombstones, update->name_hash);
    if (tombstone != NULL && tombstone->proof.kind == PROOF_COMMITMENT &&
        tombstone->liveness.generation == update->liveness.generation) {
        return matches(state, proof, tombstone->proof.bytes);
    }
    if (fields != NULL) {
        return matches(state, proof, fields->leave_commitment);
    }
    return proof->kind == PROOF_OWNER;
}

bool leave_proof_is_forged(const struct node_state *state, uint64_t name_hash,
                           const struct record_fields *fields) {
    const struct tombstone *tombstone = tombstones_find(&state->tombstones, name_hash);
    return state->settings.one_way != NULL && tombstone != NULL && fields != NULL &&
           tombstone->liveness.status == HENGE_LEFT && tombstone->proof.kind == PROOF_OWNER &&
           tombstone->liveness.generation == fields->generation &&
           !matches(state, &tombstone->proof, fields->leave_commitment);
}

struct proof leave_proof_of(const struct node_state *state, uint32_t slot) {
    if (slot == 0) {
        return state->own_proof;
    }
    const struct member *member = member_at(state, slot);
    const struct tombstone *tombstone =
        tombstones_find(&state->tombstones, member->record->name_hash);
    bool is_same = tombstone != NULL && tombstone->liveness.status == HENGE_LEFT &&
                   tombstone->liveness.generation == member_generation(member);
    return is_same ? tombstone->proof : (struct proof){.kind = PROOF_NONE};
}
