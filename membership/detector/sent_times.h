/* membership/detector/sent_times.h - when the latest sequence numbers were used, so that any ACK
 * gives a round-trip time, even one that no probe is waiting for. Detector thread only. */
#ifndef MEMBERSHIP_DETECTOR_SENT_TIMES_H
#define MEMBERSHIP_DETECTOR_SENT_TIMES_H

#include <stdint.h>

enum { SENT_TIMES = 32 };

/* Start with all zero. */
struct sent_times {
    struct sent_time {
        uint32_t sequence; /* the first that was used at this time */
        uint32_t us;       /* wraps around */
    } entries[SENT_TIMES]; /* the latest first */
    uint32_t count;
};

void sent_times_add(struct sent_times *sent, uint32_t sequence, uint64_t now_ns);
/* `latest` is the last sequence number that was added. For a ping that is no longer remembered, the
 * result is a lower bound. It is 0 if unknown. */
uint32_t sent_times_round_trip_us(const struct sent_times *sent, uint32_t latest, uint32_t sequence,
                                  uint64_t received_ns);

#endif
