/* membership/detector/sent_times.c - see sent_times.h. */
#include "membership/detector/sent_times.h"

#include "base/clock.h"
#include "base/min_max.h"
#include <string.h>

enum {
    /* Pings that are sent within this time share an entry, so that a sweep cannot overwrite the
     * entries before the late answers arrive. */
    SENT_TIME_US = 20000,
    SEQUENCES_MAX = 1 << 16 /* an older ACK does not answer a ping of this process */
};

void sent_times_add(struct sent_times *sent, uint32_t sequence, uint64_t now_ns) {
    const uint32_t now_us = (uint32_t)(now_ns / NS_PER_US);
    if (sent->count == 0 || now_us - sent->entries[0].us >= SENT_TIME_US) {
        sent->count = min_of(sent->count + 1, (uint32_t)SENT_TIMES);
        memmove(&sent->entries[1], &sent->entries[0], (sent->count - 1) * sizeof(*sent->entries));
        sent->entries[0] = (struct sent_time){sequence, now_us};
    }
}

uint32_t sent_times_round_trip_us(const struct sent_times *sent, uint32_t latest, uint32_t sequence,
                                  uint64_t received_ns) {
    const uint32_t age = latest - sequence;
    if (sent->count == 0 || age >= SEQUENCES_MAX) {
        return 0;
    }
    uint32_t i = 0;
    while (i + 1 < sent->count && latest - sent->entries[i].sequence < age) {
        i++;
    }
    const uint32_t us = (uint32_t)(received_ns / NS_PER_US) - sent->entries[i].us;
    return us <= INT32_MAX ? us : 0;
}
