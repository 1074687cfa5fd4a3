/* timeline.h - the load of the whole cluster over the last hour, summed from the "history" of the
 * members' reports (recorder.h). Each point is requested once. One thread at a time. */
#ifndef REPLICATION_ADMIN_LOAD_TIMELINE_H
#define REPLICATION_ADMIN_LOAD_TIMELINE_H

#include "replication/admin/load/recorder.h"

/* Point n is the moment n * LOAD_PERIOD_MS on this node's wall clock. */
struct load_point {
    uint64_t number;
    uint32_t members; /* that have reported it */
    double stored_bytes;
    struct load_rates rates[LOAD_GROUPS];
};

/* All zero is empty. */
struct load_timeline {
    uint64_t newest;
    uint32_t wanted; /* the points up to `newest` that are being collected */
    struct load_point points[LOAD_POINTS];
};

/* Chooses the points that are missing, to request them from so many members. */
void load_timeline_advance(struct load_timeline *timeline, uint64_t wall_ms, size_t members);
/* Adds "points" and "age_ms" to a request that is about to be sent. */
void load_timeline_ask(const struct load_timeline *timeline, uint64_t wall_ms, json_t *request);
void load_timeline_add(struct load_timeline *timeline, const json_t *history);

/* {"period_ms","columns":[NAME],"samples":[[VALUE]]}, oldest first. */
json_t *load_timeline_json(const struct load_timeline *timeline);

#endif
