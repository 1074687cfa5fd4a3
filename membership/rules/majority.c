/* membership/rules/majority.c - see majority.h. */
#include "membership/rules/majority.h"
#include "base/assert.h"

uint32_t reached_estimate(struct head_count count, struct sample_count sample) {
    const uint32_t asked = sample.answered + sample.silent;
    ASSERT(asked <= count.alive);
    return count.alive - (asked > 0 ? count.alive * sample.silent / asked : 0);
}

/* True if there would be no majority even if another quarter of the sample had answered. If a third
 * of a large group has failed, a sample of 32 is that misleading about once in a million times. */
static bool is_conclusive(struct head_count count, struct sample_count sample) {
    const uint64_t asked = sample.answered + sample.silent;
    const uint64_t answered_quarters = 4 * (uint64_t)sample.answered + asked;
    return count.alive * answered_quarters <= 2 * asked * head_count_total(count);
}

enum side side_of(struct head_count count, struct sample_count sample) {
    const uint32_t total = head_count_total(count);
    if (total == 0 || is_majority(reached_estimate(count, sample), total)) {
        return SIDE_MAJORITY;
    }
    const bool is_proven = !is_majority(count.alive - sample.silent, total);
    return is_proven || is_conclusive(count, sample) ? SIDE_MINORITY : SIDE_UNCLEAR;
}
