/* ring/fingerprint.c - a hash of everything that determines key ownership.
 *
 * Nodes compare fingerprints to find out whether they have the same ring. A fingerprint includes
 * the sum of the members' hashes, so their order does not matter. Slots and ring versions are
 * excluded, because they differ between nodes. A member's hash chains its fields in a fixed order,
 * so moving a string from one field to the next changes it. */
#include "ring/ring_internal.h"
#include "base/hash.h"
#include <string.h>

/* Trailing zero choices change no token, so they must not change the hash either. */
static uint64_t add_choices(uint64_t hash, const struct ring_member *member) {
    size_t bytes = member->choices_bytes;
    while (bytes > 0 && member->choices[bytes - 1] == 0) {
        bytes--;
    }
    return bytes == 0 ? hash : hash64_pair(hash, hash64(member->choices, bytes));
}

uint64_t ring_member_hash(const struct ring_member *member) {
    uint64_t hash = hash64_text(member->name);
    hash = hash64_pair(hash, hash64_text(member->zone));
    hash = hash64_pair(hash, hash64_text(member->region));
    hash = hash64_pair(hash, hash64_text(member->role));
    hash = add_choices(hash, member);
    if (member->tokens != NULL) {
        hash = hash64_seeded(member->tokens, (size_t)member->vnodes * RING_TOKEN_BYTES, hash);
    }
    const char *token_name = member_token_name(member);
    if (token_name != member->name && strcmp(token_name, member->name) != 0) {
        hash = hash64_pair(hash64_text(token_name), hash);
    }
    return hash64_pair(hash, member->vnodes | (uint64_t)member->weight << 16 |
                                 (uint64_t)member->ring_state << 32);
}

uint64_t ring_fingerprint_of(const struct ring_parameters *parameters,
                             const struct ring_member *members, size_t count) {
    uint64_t sum = 0;
    for (size_t i = 0; i < count; i++) {
        sum += member_hash(&members[i]);
    }
    return ring_fingerprint_of_sum(parameters, sum, count);
}

uint64_t ring_fingerprint_of_sum(const struct ring_parameters *parameters, uint64_t sum,
                                 size_t count) {
    const uint64_t salt_hash = hash64(parameters->salt, sizeof(parameters->salt));
    sum += parameters->partitions != NULL ? parameters->partitions->hash : 0;
    sum = parameters->is_imported ? hash64_pair(sum, parameters->has_own_hash) : sum;
    const uint64_t algorithm =
        ring_algorithm(parameters->has_even_zones && parameters->partitions == NULL);
    return hash64_pair(hash64_pair(algorithm, salt_hash), hash64_pair(sum, count));
}

/* For algorithm 1 this is the hash of the salt alone. Members compare it, so it is fixed. */
uint64_t ring_rules_hash(const uint8_t salt[16], uint64_t algorithm) {
    const uint64_t salt_hash = hash64(salt, 16);
    return algorithm == 1 ? salt_hash : hash64_pair(algorithm, salt_hash);
}
