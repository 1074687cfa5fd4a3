/* lag_judge.h - decides from one member's delays whether it lags behind the other owners.
 *
 * Its delay is the round trip of a probe plus the duration of its last commit, or the time that it
 * takes to confirm a write if that is longer. The *margin* exceeds any normal round trip. A member
 * lags once it has been late for several ticks.
 *
 * - It is late if its delay exceeds that of every other probed owner, and the observer's own
 *   commits, both by the margin and by a factor of five. So neither a cluster that is uniformly
 *   slow or overloaded, nor a slow observer, reports anyone. Only answers count, so one long pause
 *   is one late answer.
 * - Its own load excuses it if it handles one and a half times as much as the observer, and at
 *   least 4,096 operations or 64 KiB of large values and range copies per second. A hot key would
 *   only saturate its next primary. Such load does not excuse a slow disk behind a fast round trip,
 *   because the co-owners store the same writes.
 * - Its own reads excuse slow commits, because a primary reads for its keys and its commits queue
 *   behind those reads. It must complete one and a half times as many reads as the observer, have
 *   several in flight, and take at most five times as long for a commit as for a read. So slow
 *   syncs behind fast reads are not excused. A disk that is slow at everything is, as long as it
 *   still completes that many more reads than the others.
 * - Once it is set aside, it keeps lagging while its delay exceeds that of any other probed owner
 *   by the margin and that factor.
 *
 * Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_RULES_LAG_JUDGE_H
#define REPLICATION_LIB_REPLICA_RULES_LAG_JUDGE_H

#include "base/clock.h"

/* The shards of a member share its disk and its link, so these are about all of them. */
struct strain {
    uint64_t commit_ns; /* the longest of their latest commits, if it is recent */
    uint64_t load_per_s;
    uint64_t reads_per_min, reads_running; /* in the storage engine */
};

/* The answer to a probe. */
struct lag_sample {
    uint64_t trip_ns, commit_ns, load_per_s;
    uint64_t reads_per_min; /* 0 unless the commit has queued behind them */
};

/* What a member's delay is compared with. */
struct lag_references {
    uint64_t margin_ns;
    uint64_t fastest_ns; /* of the other probed owners; TIME_NEVER: there is none */
    uint64_t slowest_ns; /* of those, and of the observer's own commits */
};

struct lag_judge {
    uint64_t suspected_ns; /* until then it is judged, rather than just used as a reference */
    uint64_t sample_ns;    /* the longest delay since the last tick; 0: nothing was answered */
    uint64_t delay_ns;     /* the last sample; TIME_NEVER: there has been none */
    uint32_t score;        /* rises while it is late */
    bool is_lagging;
    bool was_quiet;     /* the last tick had no sample */
    bool is_busy;       /* its own load may explain the delay */
    bool has_slow_disk; /* most of the delay is its commit */
};

/* Returns whether the member's own reads explain a commit of this duration. */
bool strain_is_behind_reads(struct strain strain, uint64_t commit_ns);

void lag_judge_init(struct lag_judge *judge);
void lag_judge_suspect(struct lag_judge *judge, uint64_t until_ns);
bool lag_judge_is_suspected(const struct lag_judge *judge, uint64_t now_ns);
/* `own` is the observer's strain. */
void lag_judge_sample(struct lag_judge *judge, struct lag_sample sample, struct strain own,
                      uint64_t margin_ns);
/* Sets the delay for this tick, given its slowest write or 0. Members are each other's references,
 * so call this for all of them before lag_judge_tick. */
void lag_judge_end_samples(struct lag_judge *judge, uint64_t write_ns);
/* Returns whether the member lags. `is_up` is its status in the topology. */
bool lag_judge_tick(struct lag_judge *judge, uint64_t now_ns, struct lag_references references,
                    bool is_up);

#endif
