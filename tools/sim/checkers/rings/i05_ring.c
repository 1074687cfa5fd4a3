/* tools/sim/checkers/rings/i05_ring.c - I5: the ring is a pure function of the records in it.
 *
 * If the tables of two nodes have had equal fingerprints for longer than every delay between a
 * record and its ring (publication window, cut, removal delay), their ring fingerprints are equal.
 * Nodes whose rings were installed are compared with those that have the same version. Checked once
 * a period. Nodes in the fault set are left out, since their clocks may stand still.
 *
 * With the storage policy, a ring also depends on the dead owners, which the fingerprint omits. I33
 * judges the nodes that list any. */
#include "base/map.h"
#include "membership/state/table.h"
#include "tools/sim/checkers/checker.h"
#include "tools/sim/engine/sim_memory.h"
#include <stdlib.h>

struct ring_state {
    struct memory memory;
    struct map by_table;  /* table fingerprint -> host that had it first in this round */
    uint64_t *changed_ns; /* by host: when a DEAD member last changed in its table */
};

static bool init(struct watch *watch, void *state) {
    struct ring_state *own = state;
    memory_init(&own->memory, &sim_allocator);
    own->changed_ns = calloc(watch->hosts_count, sizeof(*own->changed_ns));
    return own->changed_ns != NULL &&
           map_init(&own->by_table, &own->memory, 16, HENGE_MEMORY_MEMBER);
}

static void deinit(struct watch *watch, void *state) {
    struct ring_state *own = state;
    (void)watch;
    map_deinit(&own->by_table);
    free(own->changed_ns);
}

static void on_change(struct watch *watch, void *state, const struct sight *sight) {
    struct ring_state *own = state;
    if (sight->change->before_status == HENGE_DEAD) {
        own->changed_ns[sight->host] = watch->now_ns;
    }
}

static bool depends_on_dead(const struct watch *watch, const struct ring_state *own,
                            uint32_t host) {
    const struct table *table = membership_table(sim_gossip(watch->sim, host)->membership);
    return watch_keeps_owners(watch, host) &&
           (table->statuses[HENGE_DEAD] > 0 ||
            own->changed_ns[host] + watch->publish_ns > watch->now_ns);
}

static uint64_t ring_of(const struct watch *watch, uint32_t host) {
    return atomic_load_explicit(&sim_gossip(watch->sim, host)->counters.ring_fingerprint,
                                memory_order_relaxed);
}

/* What the ring follows from: the table, or what was installed. */
static uint64_t source_of(const struct watch *watch, uint32_t host) {
    const struct gossip_node *node = sim_gossip(watch->sim, host);
    return membership_fingerprint(node->membership) + node->rings.installed_version;
}

static bool is_settled(const struct watch *watch, uint32_t host) {
    const struct host_facts *facts = &watch->hosts[host];
    if (!facts->is_up || facts->is_leaving || watch_in_fault_set(watch, host)) {
        return false;
    }
    const struct membership *membership = sim_gossip(watch->sim, host)->membership;
    uint64_t now_ns = sim_node_now_ns(watch->sim, host);
    return now_ns - membership_fingerprint_since(membership) > watch->publish_ns;
}

static void on_sample(struct watch *watch, void *state) {
    struct ring_state *own = state;
    map_deinit(&own->by_table);
    if (!map_init(&own->by_table, &own->memory, 16, HENGE_MEMORY_MEMBER)) {
        return;
    }
    for (uint32_t host = 0; host < watch->hosts_count; host++) {
        if (!is_settled(watch, host) || depends_on_dead(watch, own, host)) {
            continue;
        }
        uint64_t table = source_of(watch, host);
        const uint32_t *first = map_find(&own->by_table, table);
        if (first == NULL) {
            (void)map_set(&own->by_table, table, host);
            continue;
        }
        if (ring_of(watch, *first) != ring_of(watch, host)) {
            watch_report(watch, 5, host, *first,
                         "identical tables, but different rings: %016llx and %016llx",
                         (unsigned long long)ring_of(watch, host),
                         (unsigned long long)ring_of(watch, *first));
        }
    }
}

const struct checker checker_ring = {.number = 5,
                                     .state_bytes = sizeof(struct ring_state),
                                     .init = init,
                                     .deinit = deinit,
                                     .on_change = on_change,
                                     .on_sample = on_sample};
