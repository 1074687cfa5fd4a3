/* tools/sim/checkers/tables/i04_issued.c - I4: only a member itself raises its generation, version
 * or payload version.
 *
 * No node may hold more than the subject has issued: by its own table, or by its detector, whose
 * version is ahead of the table for a moment. An operator's EVICT is an exception. So is an owner
 * that a node restores under the storage policy, as dead in the generation before its own. */
#include "membership/state/dead_owners.h"
#include "tools/sim/checkers/checker.h"

/* The detector hears of a new generation a little after gossip has taken it, so for this long its
 * version may still be that of the one before. */
#define DETECTOR_LAG_NS UINT64_C(1000000000)

static void on_step(struct watch *watch, void *state, uint32_t host) {
    (void)state;
    struct host_facts *facts = &watch->hosts[host];
    if (watch->sim == NULL || !facts->is_up || facts->issued_count == 0) {
        return;
    }
    uint32_t version = detector_version(sim_detector(watch->sim, host)->detector);
    struct issued *issued = facts->issued;
    if (version > issued[0].version) {
        issued[0].version = version;
    }
    if (facts->issued_count > 1 && watch->now_ns < facts->raised_ns + DETECTOR_LAG_NS &&
        version > issued[1].version) {
        issued[1].version = version;
    }
}

/* A generation ends: what its detector has said in it, and gossip not heard yet, counts. */
static void generation_ended(struct watch *watch, uint32_t host) {
    struct host_facts *facts = &watch->hosts[host];
    if (watch->sim == NULL || !facts->is_up || facts->issued_count < 2) {
        return;
    }
    uint32_t version = detector_version(sim_detector(watch->sim, host)->detector);
    if (version > facts->issued[1].version) {
        facts->issued[1].version = version;
    }
}

static bool is_restored(const struct watch *watch, const struct sight *sight) {
    return watch->is_storage && sight->status >= HENGE_DEAD &&
           sight->version == VERSION_OF_RESTORED &&
           watch_find_issued(watch, sight->subject, sight->generation + 1) != NULL;
}

static void on_change(struct watch *watch, void *state, const struct sight *sight) {
    (void)state;
    if (sight->subject == sight->host && sight->change->generation_changed) {
        generation_ended(watch, sight->host);
    }
    if (sight->subject == SIM_NOBODY || sight->subject == sight->host ||
        sight->change->is_forgotten) {
        return;
    }
    const struct host_facts *facts = &watch->hosts[sight->subject];
    if ((facts->is_evicted && sight->status >= HENGE_LEFT) || is_restored(watch, sight)) {
        return;
    }
    const struct issued *issued = watch_find_issued(watch, sight->subject, sight->generation);
    if (issued == NULL) {
        bool is_ancient = facts->issued_count == WATCH_ISSUED_MAX &&
                          sight->generation < facts->issued[WATCH_ISSUED_MAX - 1].generation;
        if (!is_ancient) {
            watch_report(watch, 4, sight->host, sight->subject,
                         "recorded at generation %llu, which it never had",
                         (unsigned long long)sight->generation);
        }
        return;
    }
    if (sight->version > issued->version) {
        watch_report(watch, 4, sight->host, sight->subject,
                     "recorded at version %u, but the highest that it issued is %u", sight->version,
                     issued->version);
    }
    const struct issued *payload =
        watch_find_issued(watch, sight->subject, sight->payload_generation);
    if (payload != NULL && sight->payload_version > payload->payload_version) {
        watch_report(watch, 4, sight->host, sight->subject,
                     "payload recorded at version %u, but the highest that it issued is %u",
                     sight->payload_version, payload->payload_version);
    }
}

const struct checker checker_issued = {.number = 4, .on_change = on_change, .on_step = on_step};
