/* lag_judge.c - see lag_judge.h. */
#include "replication/lib/replica/rules/lag_judge.h"
#include "base/assert.h"
#include "base/min_max.h"
#include "replication/lib/mutant.h"

enum { RATIO = 5 };
/* A late sample adds one point per margin of delay, and a timely one takes some away. */
enum { SCORE_LAGGING = 16, POINTS_MAX = 3, POINTS_FORGIVEN = 2 };
enum { BUSY_LOAD_PER_S = 64 << 10 };

/* A commit passes through the disk's queue several times, and Little's law gives the wait of each
 * pass. A single read is not a queue, and reads that a cache serves are too fast to explain a slow
 * commit. */
bool strain_is_behind_reads(struct strain strain, uint64_t commit_ns) {
    return strain.reads_running > 1 &&
           commit_ns <= RATIO * strain.reads_running * 60 * NS_PER_S / (strain.reads_per_min + 1);
}

void lag_judge_init(struct lag_judge *judge) {
    *judge = (struct lag_judge){.delay_ns = TIME_NEVER};
}

void lag_judge_suspect(struct lag_judge *judge, uint64_t until_ns) {
    judge->suspected_ns = until_ns;
}

bool lag_judge_is_suspected(const struct lag_judge *judge, uint64_t now_ns) {
    return judge->score > 0 || now_ns < judge->suspected_ns;
}

void lag_judge_sample(struct lag_judge *judge, struct lag_sample sample, struct strain own,
                      uint64_t margin_ns) {
    const uint64_t commit_ns = min_of(sample.commit_ns, UINT64_MAX / 4 / RATIO);
    judge->sample_ns = max_of(judge->sample_ns, sample.trip_ns + commit_ns + 1);
    judge->has_slow_disk = commit_ns > max_of(sample.trip_ns, margin_ns / 2);
    /* A hot key would saturate its next primary too. Operations explain a slow round trip, but
     * only reads explain a slow disk, because the other owners store the same writes. */
    const bool has_more_load = sample.load_per_s >= max_of(BUSY_LOAD_PER_S, own.load_per_s * 3 / 2);
    const bool has_more_reads = sample.reads_per_min > own.reads_per_min * 3 / 2;
    judge->is_busy =
        (has_more_load && commit_ns <= RATIO * sample.trip_ns && !MUTANT(HOT_KEY_MOVES)) ||
        (has_more_reads && commit_ns > sample.trip_ns && !MUTANT(OWN_READS_IGNORED));
}

void lag_judge_end_samples(struct lag_judge *judge, uint64_t write_ns) {
    judge->sample_ns = max_of(judge->sample_ns, write_ns);
    judge->delay_ns = judge->sample_ns != 0 ? judge->sample_ns : judge->delay_ns;
}

/* A member begins to lag only if it is far behind all others, including this one, which shows that
 * they have capacity to spare. Once it has been set aside, it keeps lagging while it is that far
 * behind any of them, so that a second slow member does not bring it back. */
static bool is_late(uint64_t delay_ns, struct lag_references references, bool is_aside) {
    if (delay_ns < references.margin_ns || references.fastest_ns == TIME_NEVER) {
        return false;
    }
    const uint64_t reference_ns =
        is_aside || MUTANT(LAG_OF_ANY_REFERENCE) ? references.fastest_ns : references.slowest_ns;
    return reference_ns <= min_of(delay_ns - references.margin_ns, delay_ns / RATIO);
}

/* Only answers count, so a pause or a partition is a single sample however long it lasts. A
 * slow member often answers in bursts, so a sample stands for up to two ticks. */
bool lag_judge_tick(struct lag_judge *judge, uint64_t now_ns, struct lag_references references,
                    bool is_up) {
    ASSERT(judge->sample_ns == 0 || judge->sample_ns == judge->delay_ns);
    if (judge->sample_ns != 0 && lag_judge_is_suspected(judge, now_ns)) {
        if (!is_late(judge->delay_ns, references, judge->is_lagging && !is_up)) {
            judge->score -= min_of(judge->score, POINTS_FORGIVEN);
        } else if (!judge->is_busy) {
            const uint64_t points = min_of(judge->delay_ns / references.margin_ns, POINTS_MAX)
                                    << judge->was_quiet;
            judge->score = (uint32_t)min_of(judge->score + points, SCORE_LAGGING);
        }
    }
    judge->was_quiet = judge->sample_ns == 0;
    judge->sample_ns = 0;
    judge->is_lagging = judge->is_lagging ? judge->score > 0 : judge->score == SCORE_LAGGING;
    return judge->is_lagging;
}
