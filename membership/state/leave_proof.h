/* membership/state/leave_proof.h - proves that a LEFT comes from the member itself or from an
 * operator.
 *
 *     record of a generation    commitment = one_way(secret)
 *     LEFT of that generation   secret; every node checks one_way(secret) == commitment
 *
 * Each secret is derived from the generation and a random per-process seed, so a published secret
 * is useless for the next generation. A LEFT about an unknown member cannot be verified. It becomes
 * a tombstone that keeps the proof, and is removed if a record of that generation arrives with a
 * commitment that does not match.
 *
 * An eviction is an operator's decision about a whole generation, and needs no secret. */
#ifndef MEMBERSHIP_STATE_LEAVE_PROOF_H
#define MEMBERSHIP_STATE_LEAVE_PROOF_H

#include "membership/state/update.h"
#include <stdint.h>

struct node_state;

/* The commitment for this node's record of the generation. */
void leave_proof_commitment(const struct node_state *state, uint64_t generation,
                            uint8_t commitment_out[RECORD_PROOF_BYTES]);
/* The proof that this node is leaving voluntarily: the secret of its current generation. */
struct proof leave_proof_own(const struct node_state *state);
/* Maps a number to one that only this process can compute. */
uint64_t leave_proof_nonce(const struct node_state *state, uint64_t number);
/* True if the proof of a LEFT is valid. `fields` is the update's record, or NULL. */
bool leave_proof_is_proven(const struct node_state *state, const struct update *update,
                           const struct record_fields *fields);
/* True if there is a LEFT tombstone whose proof does not match this record of the same
 * generation. */
bool leave_proof_is_forged(const struct node_state *state, uint64_t name_hash,
                           const struct record_fields *fields);
/* The proof of a LEFT member. Its kind is PROOF_NONE if it is no longer known. */
struct proof leave_proof_of(const struct node_state *state, uint32_t slot);

#endif
