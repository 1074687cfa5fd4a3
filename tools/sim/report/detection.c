/* tools/sim/report/detection.c - see detection.h. */
#include "tools/sim/report/detection.h"
#include "tools/sim/engine/sim_memory.h"
#include <stdlib.h>
#include <string.h>

/* From here on a loss counts as an outage. */
enum { OUTAGE_LOSS_PPM = SIM_MILLION / 2 };

/* No such time. */
#define NEVER UINT64_MAX

/* Something begins, and becomes known at one node after another. */
struct watched {
    uint64_t begun_ns; /* NEVER: nothing to watch */
    uint64_t first_ns, last_ns;
    uint32_t nodes; /* that know */
    uint64_t boots; /* of all hosts, before it began */
};

struct host_watch {
    struct watched crash, outage, update;
    uint64_t flagged_ns;   /* when a node last stopped considering this host ALIVE */
    uint32_t update_nodes; /* that should learn of it */
    uint64_t boot;         /* its number among those of all hosts; NEVER after an exit */
};

struct detection {
    struct detection_truth truth;
    struct host_watch *hosts;
    uint32_t count;
    struct samples detect, first, all, flag_all, outage, outage_first, spread;
    uint64_t boots, crashes, outages, updates, undelivered;
    uint64_t dead_seen_healthy, dead_seen_faulty;
};

struct detection *detection_create(uint32_t hosts, const struct detection_truth *truth) {
    struct detection *detection = sim_zeroed(1, sizeof(*detection));
    detection->truth = *truth;
    detection->count = hosts;
    detection->hosts = sim_zeroed(hosts, sizeof(*detection->hosts));
    for (uint32_t i = 0; i < hosts; i++) {
        struct host_watch *watch = &detection->hosts[i];
        watch->crash.begun_ns = watch->outage.begun_ns = watch->update.begun_ns = NEVER;
    }
    return detection;
}

void detection_destroy(struct detection *detection) {
    struct samples *all[] = {&detection->detect,  &detection->first,        &detection->all,
                             &detection->outage,  &detection->outage_first, &detection->spread,
                             &detection->flag_all};
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        free(all[i]->values);
    }
    free(detection->hosts);
    free(detection);
}

static bool is_up(const struct detection *detection, uint32_t host) {
    return detection->truth.is_up(detection->truth.context, host);
}

static void begin(const struct detection *detection, struct watched *watched, uint64_t now_ns) {
    *watched = (struct watched){.begun_ns = now_ns, .boots = detection->boots};
}

/* A node that starts later learns of a death when it joins, which says nothing about detection. */
static bool is_witness(const struct detection *detection, uint32_t host,
                       const struct watched *watched) {
    return detection->hosts[host].boot <= watched->boots;
}

/* One more node knows. */
static void learn(struct watched *watched, uint64_t now_ns, struct samples *samples) {
    if (watched->begun_ns != NEVER) {
        watched->first_ns = watched->nodes == 0 ? now_ns : watched->first_ns;
        watched->last_ns = now_ns;
        watched->nodes++;
        samples_add(samples, now_ns - watched->begun_ns);
    }
}

static void close_crash(struct detection *detection, struct host_watch *watch) {
    struct watched *crash = &watch->crash;
    if (crash->begun_ns != NEVER && crash->nodes > 0) {
        samples_add(&detection->first, crash->first_ns - crash->begun_ns);
        samples_add(&detection->all, crash->last_ns - crash->begun_ns);
    }
    if (crash->begun_ns != NEVER && watch->flagged_ns > crash->begun_ns) {
        samples_add(&detection->flag_all, watch->flagged_ns - crash->begun_ns);
    }
    crash->begun_ns = NEVER;
}

static void close_outage(struct detection *detection, struct host_watch *watch) {
    struct watched *outage = &watch->outage;
    if (outage->begun_ns != NEVER && outage->nodes > 0) {
        samples_add(&detection->outage_first, outage->first_ns - outage->begun_ns);
    }
    outage->begun_ns = NEVER;
}

static void close_update(struct detection *detection, struct host_watch *watch) {
    if (watch->update.begun_ns != NEVER && watch->update.nodes < watch->update_nodes) {
        detection->undelivered += watch->update_nodes - watch->update.nodes;
    }
    watch->update.begun_ns = NEVER;
}

static void note_death(struct detection *detection, uint32_t host, uint32_t subject,
                       uint64_t now_ns) {
    const struct detection_truth *truth = &detection->truth;
    struct host_watch *watch = &detection->hosts[subject];
    if (!is_up(detection, subject)) {
        if (is_witness(detection, host, &watch->crash)) {
            learn(&watch->crash, now_ns, &detection->detect);
        }
        return;
    }
    if (truth->was_faulty(truth->context, subject)) {
        detection->dead_seen_faulty++;
    } else {
        detection->dead_seen_healthy++;
    }
    if (!truth->was_faulty(truth->context, host) && is_witness(detection, host, &watch->outage)) {
        learn(&watch->outage, now_ns, &detection->outage);
    }
}

/* A member also replaces its record by itself, such as when its health or ring state changes. */
static bool has_new_value(const struct member_change *change, const struct record *record,
                          const char *key) {
    const char *value = change->payload_changed ? record_metadata_get(record, key) : NULL;
    if (value == NULL || change->before_record == NULL) {
        return value != NULL;
    }
    const char *before = record_metadata_get(change->before_record, key);
    return before == NULL || strcmp(before, value) != 0;
}

uint8_t detection_changes_of(const struct member_change *change, const struct record *record,
                             const char *key) {
    if (change->is_forgotten) {
        return 0;
    }
    const bool was_alive = !change->is_new && change->before_status == HENGE_ALIVE;
    const bool was_dead =
        !change->is_new && change->before_status == HENGE_DEAD && !change->generation_changed;
    return (uint8_t)((was_alive && change->status != HENGE_ALIVE ? DETECTION_FLAGGED : 0) |
                     (!was_dead && change->status == HENGE_DEAD ? DETECTION_DEAD : 0) |
                     (has_new_value(change, record, key) ? DETECTION_UPDATED : 0));
}

void detection_change(struct detection *detection, uint32_t host, uint32_t subject, uint8_t changes,
                      uint64_t now_ns) {
    if ((changes & DETECTION_FLAGGED) &&
        is_witness(detection, host, &detection->hosts[subject].crash)) {
        detection->hosts[subject].flagged_ns = now_ns;
    }
    if (changes & DETECTION_DEAD) {
        note_death(detection, host, subject, now_ns);
    }
    if (changes & DETECTION_UPDATED) {
        learn(&detection->hosts[subject].update, now_ns, &detection->spread);
    }
}

static void note_update(struct detection *detection, struct host_watch *watch, uint64_t now_ns) {
    uint32_t up = 0;
    for (uint32_t i = 0; i < detection->count; i++) {
        up += is_up(detection, i);
    }
    detection->updates++;
    close_update(detection, watch);
    begin(detection, &watch->update, now_ns);
    watch->update_nodes = up - 1;
}

static bool is_outage(const struct sim_action *action) {
    return action->kind == SIM_PAUSE || action->kind == SIM_DEAF ||
           ((action->kind == SIM_LOSS_IN || action->kind == SIM_LOSS_OUT) &&
            action->amount >= OUTAGE_LOSS_PPM);
}

void detection_action(struct detection *detection, const struct sim_action *action, bool is_end,
                      uint64_t now_ns) {
    for (uint32_t i = 0; i < action->who.count; i++) {
        const uint32_t host = action->who.first + i * action->who.step;
        struct host_watch *watch = &detection->hosts[host];
        if (action->kind == SIM_HEAL || (is_end && is_outage(action))) {
            close_outage(detection, watch);
        } else if (is_end || !is_up(detection, host)) {
            continue;
        } else if (action->kind == SIM_CRASH) {
            begin(detection, &watch->crash, now_ns);
            detection->crashes++;
        } else if (action->kind == SIM_METADATA) {
            note_update(detection, watch, now_ns);
        } else if (is_outage(action) && watch->outage.begun_ns == NEVER) {
            begin(detection, &watch->outage, now_ns);
            detection->outages++;
        }
    }
}

void detection_boot(struct detection *detection, uint32_t host, bool is_end) {
    struct host_watch *watch = &detection->hosts[host];
    close_update(detection, watch);
    /* A node restores its saved members before its start is reported. */
    watch->boot = is_end ? NEVER : ++detection->boots;
    if (is_end) {
        close_outage(detection, watch);
    } else {
        close_crash(detection, watch);
    }
}

static uint64_t unaware_of(const struct detection *detection, uint32_t subject) {
    const struct detection_truth *truth = &detection->truth;
    uint64_t count = 0;
    for (uint32_t i = 0; i < detection->count; i++) {
        count += is_up(detection, i) && truth->considers_live(truth->context, i, subject);
    }
    return count;
}

void detection_finish(struct detection *detection, struct figures *out) {
    out->undetected = 0;
    for (uint32_t i = 0; i < detection->count; i++) {
        struct host_watch *watch = &detection->hosts[i];
        if (watch->crash.begun_ns != NEVER) {
            out->undetected += unaware_of(detection, i);
        }
        close_crash(detection, watch);
        close_outage(detection, watch);
        close_update(detection, watch);
    }
    out->crashes = detection->crashes;
    out->outages = detection->outages;
    out->updates = detection->updates;
    out->dead_seen_healthy = detection->dead_seen_healthy;
    out->dead_seen_faulty = detection->dead_seen_faulty;
    out->undelivered = detection->undelivered;
    out->detect = samples_spread(&detection->detect);
    out->detect_first = samples_spread(&detection->first);
    out->detect_all = samples_spread(&detection->all);
    out->flag_all = samples_spread(&detection->flag_all);
    out->outage = samples_spread(&detection->outage);
    out->outage_first = samples_spread(&detection->outage_first);
    out->dissemination = samples_spread(&detection->spread);
}
