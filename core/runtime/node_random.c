/* core/runtime/node_random.c - see node_random.h. */
#include "core/runtime/node_random.h"
#include "base/hash.h"
#include "base/random.h"
#include "core/runtime/runtime_internal.h"

enum henge_status node_random_bytes(const struct henge_node *node, uint64_t purpose,
                                    uint8_t *bytes_out, size_t size) {
    if (!node->runtime->loop.clock.is_simulated) {
        return seal_random(bytes_out, size);
    }
    struct random random = random_of_seed(
        hash64_pair(node->random_seed, hash64_pair(node->first_generation, purpose)));
    for (size_t i = 0; i < size; i++) {
        bytes_out[i] = (uint8_t)random_u64(&random);
    }
    return HENGE_OK;
}
