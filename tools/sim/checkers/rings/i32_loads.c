/* tools/sim/checkers/rings/i32_loads.c - I32: removals never swamp the remaining owners.
 *
 * A ring from which a node has just dropped a removed member has at least topology.replicas owners.
 * No owner holds more than 2.5 times its share, which is the larger of an equal share and its load
 * in the same ring with all removed members.
 *
 * The library bounds the expected load by a factor of 2. So as not to repeat its formula, this
 * checker builds real rings, with enough virtual nodes that chance stays within the difference.
 * Operators' commands are exempt, so it stops judging once a member has left or was evicted. */
#include "base/assert.h"
#include "base/hash.h"
#include "membership/state/table.h"
#include "tools/sim/checkers/checker.h"
#include "tools/sim/engine/sim_memory.h"
#include "tools/sim/impact/copies.h"
#include <math.h>
#include <stdlib.h>
#include <string.h>

enum { VNODES = 256 };
#define LOAD_MAX 2.5

struct loads {
    struct memory memory;
    bool has_departures;
    bool *has_new_removal; /* by host, since its last ring */
    uint64_t judged;       /* the fingerprint of the ring that was judged last */
    struct ring_member *members;
    double *before, *after; /* by host */
};

static bool init(struct watch *watch, void *state) {
    struct loads *own = state;
    const size_t hosts = watch->hosts_count;
    memory_init(&own->memory, &sim_allocator);
    own->has_new_removal = calloc(hosts, sizeof(*own->has_new_removal));
    own->members = calloc(hosts, sizeof(*own->members));
    own->before = calloc(hosts, sizeof(*own->before));
    own->after = calloc(hosts, sizeof(*own->after));
    return own->has_new_removal != NULL && own->members != NULL && own->before != NULL &&
           own->after != NULL;
}

static void deinit(struct watch *watch, void *state) {
    struct loads *own = state;
    (void)watch;
    free(own->has_new_removal);
    free(own->members);
    free(own->before);
    free(own->after);
}

static void on_change(struct watch *watch, void *state, const struct sight *sight) {
    struct loads *own = state;
    (void)watch;
    own->has_departures |= sight->status == HENGE_LEFT;
    own->has_new_removal[sight->host] |= sight->is_newly_removed;
}

static void on_boot(struct watch *watch, void *state, uint32_t host, bool is_end) {
    struct loads *own = state;
    (void)watch;
    (void)is_end;
    own->has_new_removal[host] = false;
}

/* Writes the loads in the ring of the host's table, and returns the number of its owners. */
static uint32_t measure(const struct watch *watch, struct loads *own, uint32_t host,
                        bool with_removed, double *loads_out) {
    const struct table *table = membership_table(sim_gossip(watch->sim, host)->membership);
    uint32_t count = 0;
    for (uint32_t slot = 0; slot < table->count; slot++) {
        const struct member *member = table_member(table, slot);
        if (member->record == NULL || member->record->weight == 0 ||
            (member->is_removed && !with_removed)) {
            continue;
        }
        own->members[count++] = (struct ring_member){
            .name = member->record->name,
            .zone = record_zone(member->record),
            .region = "",
            .role = "",
            .slot = (uint16_t)sim_host_of_name_hash(watch->sim, member->record->name_hash),
            .vnodes = VNODES,
            .weight = 1,
            .ring_state = HENGE_RING_ACTIVE};
    }
    struct henge_ring *ring = NULL;
    const struct ring_parameters parameters = {.is_compact = true};
    const enum henge_status status =
        ring_build(&own->memory, &parameters, own->members, count, &ring);
    ASSERT(status == HENGE_OK);
    memset(loads_out, 0, watch->hosts_count * sizeof(*loads_out));
    copies_add_loads(ring, sim_settings(watch->sim)->config.topology_replicas, loads_out);
    ring_destroy(&own->memory, ring);
    return count;
}

static void judge(struct watch *watch, struct loads *own, uint32_t host) {
    const uint32_t replicas = sim_settings(watch->sim)->config.topology_replicas;
    const uint32_t all = measure(watch, own, host, true, own->before);
    const uint32_t remaining = measure(watch, own, host, false, own->after);
    if (remaining < all && remaining < replicas) {
        watch_report(watch, 32, host, SIM_NOBODY, "removals have left %u owners for %u replicas",
                     remaining, replicas);
        return;
    }
    for (uint32_t owner = 0; owner < watch->hosts_count; owner++) {
        const double share = fmax(own->before[owner], (double)replicas / all);
        if (own->after[owner] > LOAD_MAX * share) {
            watch_report(watch, 32, host, owner,
                         "holds %.2f times its share after the removal of %u of %u owners",
                         own->after[owner] / share, all - remaining, all);
            return;
        }
    }
}

static void on_ring(struct watch *watch, void *state, uint32_t host) {
    struct loads *own = state;
    const uint64_t fingerprint = sim_gossip(watch->sim, host)->rings.fingerprint;
    if (own->has_new_removal[host] && !own->has_departures && fingerprint != own->judged &&
        watch_keeps_owners(watch, host)) {
        own->judged = fingerprint;
        judge(watch, own, host);
    }
    own->has_new_removal[host] = false;
}

const struct checker checker_loads = {.number = 32,
                                      .state_bytes = sizeof(struct loads),
                                      .init = init,
                                      .deinit = deinit,
                                      .on_change = on_change,
                                      .on_boot = on_boot,
                                      .on_ring = on_ring};
