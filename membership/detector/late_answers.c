/* membership/detector/late_answers.c - pings that may still be answered after their probe has
 * ended. See struct late_answers. */
#include "membership/detector/detector_internal.h"

void late_answers_deinit(struct late_answers *answers) {
    memory_release(answers->memory, answers->pings, answers->capacity * sizeof(*answers->pings),
                   HENGE_MEMORY_MEMBER);
}

void late_answers_expect(struct late_answers *answers, const struct late_ping *ping) {
    if (memory_grow_array(answers->memory, &answers->pings, &answers->capacity, answers->count,
                          LATE_PINGS_MAX, sizeof(*ping), HENGE_MEMORY_MEMBER)) {
        answers->pings[answers->count++] = *ping;
    } else if (answers->count > 0) {
        answers->pings[answers->oldest] = *ping;
        answers->oldest = (answers->oldest + 1) % answers->count;
    }
}

bool late_answers_take(struct late_answers *answers, uint32_t sequence, uint64_t name_hash,
                       uint64_t generation, struct late_ping *ping_out) {
    for (uint32_t i = 0; i < answers->count && sequence != 0; i++) {
        struct late_ping *ping = &answers->pings[i];
        if (ping->sequence == sequence && ping->name_hash == name_hash &&
            ping->generation == generation) {
            *ping_out = *ping;
            ping->sequence = 0;
            return true;
        }
    }
    return false;
}
