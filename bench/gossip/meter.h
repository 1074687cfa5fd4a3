/* bench/gossip/meter.h - follows updates through a simulated cluster, and counts what they cost.
 * One thread. */
#ifndef BENCH_GOSSIP_METER_H
#define BENCH_GOSSIP_METER_H

#include "membership/state/table.h"
#include "tools/sim/engine/sim.h"

enum { METER_BINS = 40000, METER_BIN_NS = 250000 };

/* Sums over the trials of one case. A delivery is one update at one member. */
struct tally {
    uint64_t updates, expected, delivered;
    uint64_t late;                           /* deliveries after the dissemination bound */
    uint64_t packets, bytes, crossing_bytes; /* with the IP and UDP headers */
    uint64_t bins[METER_BINS];               /* deliveries by delay; the last has all longer ones */
};

struct metered_host {
    bool is_witness; /* it has to get every update */
    bool is_subject; /* of an update, which replaces the following */
    uint64_t issued_ns, generation;
    uint32_t payload_version;
};

struct meter {
    struct sim *sim;
    struct tally *tally;
    struct metered_host *hosts;
    uint64_t bound_ns;
    enum { METER_NOTHING, METER_ALL_UPDATES, METER_ONE_MEMBER } counts;
    uint8_t boot_id[RECORD_BOOT_BYTES]; /* of that member */
    uint64_t missing;                   /* deliveries of this trial */
};

/* All hosts that are up become witnesses. Returns false if out of memory. */
bool meter_start(struct meter *meter, struct sim *sim, struct tally *tally);
/* The host is about to change its record, or to stop. Each host can be followed once. */
void meter_follow(struct meter *meter, uint32_t host);
/* Counts only the packets for this host's record from now on, since faults cause others. */
void meter_single_out(struct meter *meter, uint32_t host);
/* Runs until every copy has been sent and all witnesses have every update, or gives up. */
void meter_finish(struct meter *meter);

/* The delay within which this share of the expected deliveries were made, or INFINITY. */
double tally_quantile_ms(const struct tally *tally, double share);

#endif
