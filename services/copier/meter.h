/* services/copier/meter.h - counts the bytes that a copier moves, and applies transfers.mb_per_s.
 * It belongs to the thread of the copier.
 *
 * Each direction is a token bucket. A page's size is known only afterward, so a bucket goes into
 * debt, and the next page waits until that has been paid. */
#ifndef SERVICES_COPIER_METER_H
#define SERVICES_COPIER_METER_H

#include "core/service/service.h"

enum direction { INCOMING = 0, OUTGOING, DIRECTIONS };

struct meter {
    struct copy_counters *counters; /* of the node, which all of its copiers share */
    uint32_t mb_per_s;              /* the setting, as of the last step */
    int64_t debts[DIRECTIONS];      /* in bytes; negative for a credit */
    uint64_t paid_ns;
    uint64_t window_ns, window_bytes;
    uint64_t bytes_per_s; /* this copier's part of the node's gauge */
};

struct meter meter_of(struct copy_counters *counters, uint64_t now_ns);
void meter_deinit(struct meter *meter);

/* Call it before the others, and at least once a second. */
void meter_step(struct meter *meter, uint64_t now_ns);

bool meter_is_paused(const struct meter *meter);
/* Returns how long the next page has to wait. That is at most a second, after which the setting may
 * have changed. */
uint64_t meter_wait_ns(const struct meter *meter, enum direction direction);

/* A page that was not sent, because both members had it, still counts toward the limit: it has cost
 * both of them a scan. */
void meter_count(struct meter *meter, enum direction direction, size_t bytes, bool was_sent);

#endif
