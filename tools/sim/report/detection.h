/* tools/sim/report/detection.h - how soon nodes learn of crashes, outages and metadata updates.
 *
 * Simulated and real runs share this code. Report actions and changes only from the mark on, in the
 * order of their times. One thread. */
#ifndef TOOLS_SIM_REPORT_DETECTION_H
#define TOOLS_SIM_REPORT_DETECTION_H

#include "tools/sim/engine/sim.h"
#include "tools/sim/report/figures.h"

struct detection_truth {
    const void *context;
    bool (*is_up)(const void *context, uint32_t host);
    /* The host has ever been in the fault set. */
    bool (*was_faulty)(const void *context, uint32_t host);
    /* `host`, which is up, considers the subject ALIVE or SUSPECT. */
    bool (*considers_live)(const void *context, uint32_t host, uint32_t subject);
};

enum detection_change { DETECTION_FLAGGED = 1, DETECTION_DEAD = 2, DETECTION_UPDATED = 4 };

/* Returns a set of enum detection_change. `record` is the one after the change, and `key` is the
 * metadata key that the scenario's `metadata` action sets. Any thread. */
uint8_t detection_changes_of(const struct member_change *change, const struct record *record,
                             const char *key);

struct detection *detection_create(uint32_t hosts, const struct detection_truth *truth);
void detection_destroy(struct detection *detection);

/* An action is about to take effect, or a fault has ended. */
void detection_action(struct detection *detection, const struct sim_action *action, bool is_end,
                      uint64_t now_ns);
/* A node has started, or has exited. */
void detection_boot(struct detection *detection, uint32_t host, bool is_end);
/* The host's record of another member has changed. */
void detection_change(struct detection *detection, uint32_t host, uint32_t subject, uint8_t changes,
                      uint64_t now_ns);

/* Sets the fields about crashes, outages, updates and deaths. Call this once, at the end. */
void detection_finish(struct detection *detection, struct figures *out);

#endif
