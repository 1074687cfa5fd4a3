/* membership/rules/majority.c - see majority.h. */
#include "membership/rules/majority.h"
#include "base/assert.h"

/* With so many silent members for each one that answered, a sample is conclusive. If a third of a
 * large group has failed, a sample of 32 is that misleading about once in a million times. */
enum { CONCLUSIVE_RATIO = 3 };

uint32_t reached_estimate(struct head_count count, struct sample_count sample) {
    const uint32_t asked = sample.answered + sample.silent;
    ASSERT(asked <= count.alive);
    return count.alive - (asked > 0 ? count.alive * sample.silent / asked : 0);
}

enum side side_of(struct head_count count, struct sample_count sample) {
    const uint32_t total = head_count_total(count);
    if (total == 0 || is_majority(reached_estimate(count, sample), total)) {
        return SIDE_MAJORITY;
    }
    const bool is_proven = !is_majority(count.alive - sample.silent, total);
    const bool is_conclusive = sample.silent >= CONCLUSIVE_RATIO * sample.answered;
    return is_proven || is_conclusive ? SIDE_MINORITY : SIDE_UNCLEAR;
}
