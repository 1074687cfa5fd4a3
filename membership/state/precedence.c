/* membership/state/precedence.c - see precedence.h. */
#include "membership/state/precedence.h"
#include "base/mutant.h"
#include "henge/members.h"
#include <string.h>

int liveness_compare(const struct liveness *left, const struct liveness *right) {
    if (left->generation != right->generation) {
        return left->generation < right->generation ? -1 : 1;
    }
    if (left->version != right->version) {
        return left->version < right->version && !MUTANT(LAST_HEARD_WINS) ? -1 : 1;
    }
    if (left->status != right->status) {
        return left->status < right->status ? -1 : 1;
    }
    return left->is_removed - right->is_removed;
}

int payload_compare(const struct payload_key *left, const struct payload_key *right) {
    if ((left->encoded == NULL) != (right->encoded == NULL)) {
        return left->encoded == NULL ? -1 : 1;
    }
    if (left->encoded == NULL) {
        return 0;
    }
    if (left->generation != right->generation) {
        return left->generation < right->generation ? -1 : 1;
    }
    if (left->payload_version != right->payload_version) {
        return left->payload_version < right->payload_version && !MUTANT(LAST_PAYLOAD_WINS) ? -1
                                                                                            : 1;
    }
    size_t common =
        left->encoded_bytes < right->encoded_bytes ? left->encoded_bytes : right->encoded_bytes;
    bool is_one = left->encoded == right->encoded; /* interned record */
    int order = is_one ? 0 : memcmp(left->encoded, right->encoded, common);
    if (order != 0) {
        return order;
    }
    return (left->encoded_bytes > right->encoded_bytes) -
           (left->encoded_bytes < right->encoded_bytes);
}

struct member_state member_state_merge(const struct member_state *held,
                                       const struct member_state *received) {
    struct member_state after = *held;
    if (liveness_compare(&received->liveness, &held->liveness) > 0) {
        after.liveness = received->liveness;
    }
    if (payload_compare(&received->payload, &held->payload) > 0) {
        after.payload = received->payload;
    }
    return after;
}

bool member_state_is_admissible(const struct member_state *member_state) {
    if (member_state->liveness.status >= HENGE_DEAD) {
        return true;
    }
    return member_state->payload.encoded != NULL &&
           member_state->payload.generation == member_state->liveness.generation;
}

struct payload_key payload_key_of(const struct record *record) {
    return (struct payload_key){record->generation, record->payload_version, record->encoded,
                                record->encoded_bytes};
}
