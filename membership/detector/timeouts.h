/* membership/detector/timeouts.h - probe timeouts: the per-peer round-trip estimator, and the local
 * health score that scales all of this node's timeouts. The functions are stateless. */
#ifndef MEMBERSHIP_DETECTOR_TIMEOUTS_H
#define MEMBERSHIP_DETECTOR_TIMEOUTS_H

#include <stdint.h>

/* Smoothed mean and deviation as in RFC 6298, section 2 (alpha 1/8, beta 1/4, timeout = mean + 4 *
 * deviation). Every ping has a distinct sequence number, so replies are unambiguous and Karn's
 * problem (section 3) does not arise.
 *
 * The pair takes four bytes, since every node keeps one for every other. Each value is in
 * microseconds, with 13 significant bits and a range of 0 to 134 s. Values up to 4095 are stored as
 * is; above that, the upper 4 bits are an exponent. */
struct rtt {
    uint16_t smoothed; /* 0 if not yet measured */
    uint16_t deviation;
};

uint32_t rtt_smoothed_us(const struct rtt *rtt);
uint32_t rtt_deviation_us(const struct rtt *rtt);
void rtt_measured(struct rtt *rtt, uint64_t sample_ns);
/* The timeout, clamped to [min_ns, max_ns]. It is max_ns until the first measurement. */
uint64_t rtt_timeout_ns(const struct rtt *rtt, uint64_t min_ns, uint64_t max_ns);

/* Lifeguard's local health multiplier (DSN 2018, section IV A) rates the reliability of this node's
 * own probes, from 0 (healthy) to 8. The period and timeouts are multiplied by 1 + score. */
enum {
    LOCAL_HEALTH_MAX = 8,
    LOCAL_HEALTH_PAUSE = 2 /* how much a pause adds to the score */
};

struct local_health {
    uint32_t score;
    uint32_t max; /* LOCAL_HEALTH_MAX; 0 in a profile without local health */
};

/* A single failure may be chance. Beyond that, this node or its own link is probably at fault. */
static inline bool local_health_is_poor(const struct local_health *health) {
    return health->score > 1;
}

void local_health_worsen(struct local_health *health, uint32_t by);
void local_health_improve(struct local_health *health);
uint64_t local_health_scale(const struct local_health *health, uint64_t duration_ns);

#endif
