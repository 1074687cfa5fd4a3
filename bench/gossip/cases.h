/* bench/gossip/cases.h - the conditions under which bench_updates makes its updates. One thread. */
#ifndef BENCH_GOSSIP_CASES_H
#define BENCH_GOSSIP_CASES_H

#include "base/random.h"
#include "bench/gossip/meter.h"

enum { CASE_ZONES = 3 };

/* One run of a case, in a cluster that is used for nothing else afterwards. */
struct trial {
    struct meter meter;
    struct random random;
    uint32_t first_spare; /* the hosts from here on have never been up */
};

struct update_case {
    const char *name;
    void (*play)(struct trial *trial, uint32_t amount);
    uint32_t amount;
    bool is_burst;    /* it has so many updates that one trial is enough */
    bool is_untimed;  /* its delay is that of the failure detector */
    bool is_unpriced; /* its packets cannot be told from those of other updates */
};

extern const struct update_case update_cases[];
extern const uint32_t update_cases_count;

#endif
