/* tools/sim/engine/uplinks.c - links of limited capacity between a group of hosts and all others.
 *
 *     group A --- uplink --- the other hosts --- uplink --- group B
 *
 * Each direction of an uplink has a queue, which drops what would wait for too long (tail drop).
 *
 * A link that all hosts are behind is *shared*, like a hub or the network of one machine. It has a
 * single queue, which every packet passes, even one that a partition drops afterwards. */
#include "base/min_max.h"
#include "tools/sim/engine/engine.h"
#include "tools/sim/engine/sim_memory.h"
#include <stdlib.h>

#define QUEUE_NS (200 * NS_PER_MS)
#define SHARED_QUEUE_NS (500 * NS_PER_MS)

enum { HEADER_BYTES = 42 }; /* Ethernet, IPv4 and UDP */

void uplinks_add(struct sim *sim, const struct sim_action *action) {
    struct uplink *uplink = sim_zeroed(1, sizeof(*uplink));
    uplink->next = sim->uplinks;
    uplink->bytes_per_s = max_of((uint64_t)action->amount * action->who.count, UINT64_C(1));
    uplink->is_shared = action->who.count == sim->settings.hosts;
    sim->uplinks = uplink;
    for (uint32_t i = 0; i < action->who.count; i++) {
        sim->hosts[action->who.first + i * action->who.step].uplink = uplink;
    }
}

void uplinks_destroy(struct sim *sim) {
    while (sim->uplinks) {
        struct uplink *uplink = sim->uplinks;
        sim->uplinks = uplink->next;
        free(uplink);
    }
}

static bool is_full(const struct uplink *uplink, enum uplink_way way, uint64_t time_ns) {
    return uplink != NULL &&
           uplink->free_ns[way] > time_ns + (uplink->is_shared ? SHARED_QUEUE_NS : QUEUE_NS);
}

static bool enqueue(struct uplink *uplink, enum uplink_way way, size_t bytes, uint64_t *time_ns) {
    if (uplink == NULL) {
        return true;
    }
    const uint64_t length_ns = (bytes + HEADER_BYTES) * NS_PER_S / uplink->bytes_per_s;
    uplink->offered_ns[way] += length_ns;
    if (is_full(uplink, way, *time_ns)) {
        return false;
    }
    *time_ns = uplink->free_ns[way] = time_later(uplink->free_ns[way], *time_ns) + length_ns;
    return true;
}

static bool is_shared(const struct uplink *uplink) {
    return uplink != NULL && uplink->is_shared;
}

void uplinks_waste(const struct host *from, size_t bytes) {
    uint64_t time_ns = from->sim->now_ns;
    if (is_shared(from->uplink)) {
        (void)enqueue(from->uplink, UPLINK_OUT, bytes, &time_ns);
    }
}

bool uplinks_pass(const struct host *from, uint32_t to, size_t bytes, uint64_t *time_ns) {
    if (from->sim->uplinks == NULL || to == SIM_NOBODY) {
        return true;
    }
    if (is_shared(from->uplink)) {
        return enqueue(from->uplink, UPLINK_OUT, bytes, time_ns);
    }
    struct uplink *last = from->sim->hosts[to].uplink;
    return from->uplink == last || (enqueue(from->uplink, UPLINK_OUT, bytes, time_ns) &&
                                    enqueue(last, UPLINK_IN, bytes, time_ns));
}

bool uplinks_are_full(const struct host *from, const struct host *to) {
    const uint64_t now_ns = from->sim->now_ns;
    return (from->uplink != to->uplink || is_shared(from->uplink)) &&
           (is_full(from->uplink, UPLINK_OUT, now_ns) || is_full(to->uplink, UPLINK_IN, now_ns));
}

uint64_t sim_uplink_offered_ns(const struct sim *sim, uint32_t host, enum uplink_way way) {
    const struct uplink *uplink = sim->hosts[host].uplink;
    return uplink != NULL ? uplink->offered_ns[way] : 0;
}
