/* tools/sim/checkers/traffic/i10_bounds.c - I10: memory, queue lengths and packets per second stay
 * within configured bounds, whatever arrives from the network.
 *
 * Packets per host and second: gossip waves have a token bucket, and the answers of the gossip
 * channel another. The detector sends its own probe and asks its helpers; beyond that it sends at
 * most one packet for each that came in, plus what it relays, and its path checks. Memory of all
 * hosts together: a fixed amount per node, and one per member that a node knows. Queues: the limits
 * that their headers name.
 *
 * The requests of the tree have a token bucket too. A rate limit would hide a livelock, so the
 * copies of each single request are limited as well. */
#include "base/hash.h"
#include "core/node/detector_node.h"
#include "membership/detector/detector_internal.h"
#include "membership/rules/limits.h"
#include "membership/wire/message.h"
#include "membership/wire/ring_wire.h"
#include "membership/wire/tree_wire.h"
#include "tools/sim/checkers/checker.h"
#include <stdlib.h>

enum {
    /* Own initiative beside the buckets, per second: joins to all seeds, sync, contact, pulls. */
    GOSSIP_OTHERS = 64,
    /* Each gossip tick of a leave goes to many members at once: LEAVE_TARGETS_MAX. */
    LEAVE_TARGETS = 256,
    DETECTOR_OWN = 32,
    INBOX_ALLOWED = 2048,
    MEMORY_SHARED = 64 * 1024, /* interned records */
    MEMORY_NODE = 256 * 1024,
    MEMORY_MEMBER = 2048,
    /* A delivery sends up to 24 copies, and as many again after each of a few BUSY answers. */
    REQUEST_COPIES = 128,
    REQUESTS_TRACKED = 256
};
#define WINDOW_NS UINT64_C(1000000000)

struct window {
    uint64_t begun_ns;
    uint32_t waves, others, detector, received;
    uint32_t tree_requests;
    uint32_t paths; /* the highest path_budget */
    bool is_reported;
};

struct bounds {
    struct window *windows; /* by host */
    struct tracked_request {
        uint64_t key; /* including the sender */
        uint32_t copies;
    } requests[REQUESTS_TRACKED]; /* a later one may take the place of another */
};

static bool init(struct watch *watch, void *state) {
    struct bounds *own = state;
    own->windows = calloc(watch->hosts_count, sizeof(*own->windows));
    return own->windows != NULL;
}

static void deinit(struct watch *watch, void *state) {
    struct bounds *own = state;
    (void)watch;
    free(own->windows);
}

static struct window *window_of(const struct watch *watch, struct bounds *own, uint32_t host) {
    struct window *window = &own->windows[host];
    if (watch->now_ns - window->begun_ns >= WINDOW_NS) {
        /* The storage policy keeps peers pinging a deaf host for long, so more than INBOX_ALLOWED
         * packets may reach it together when the fault ends. */
        const bool is_held =
            watch->is_storage && watch->hosts[host].fault_ns[SIM_DEAF] >= watch->now_ns;
        *window =
            (struct window){.begun_ns = watch->now_ns, .received = is_held ? window->received : 0};
    }
    return window;
}

/* A new process starts with full token buckets. */
static void on_boot(struct watch *watch, void *state, uint32_t host, bool is_end) {
    struct window *window = window_of(watch, state, host);
    (void)is_end;
    window->waves = window->others = window->tree_requests = 0;
}

static uint32_t per_window(uint32_t per_s) {
    return per_s + per_s / 50; /* a clock that runs 1 % fast, and the window's two ends */
}

static void check_gossip(struct watch *watch, uint32_t host, struct window *window) {
    const struct henge_config *config = &sim_settings(watch->sim)->config;
    uint32_t waves = per_window(config->gossip_packets_per_s) + config->gossip_burst + 1;
    uint32_t ticks = 1000 / (config->gossip_tick_ms == 0 ? 1 : config->gossip_tick_ms) + 1;
    uint32_t leaves = watch->hosts[host].is_leaving ? LEAVE_TARGETS * ticks : 0;
    uint32_t others = per_window(REPLY_PACKETS_PER_S) + REPLY_PACKETS_BURST + GOSSIP_OTHERS;
    if (window->waves > waves) {
        watch_report(watch, 10, host, SIM_NOBODY, "%u wave packets within a second, limit %u",
                     window->waves, waves);
    } else if (window->tree_requests > waves) {
        watch_report(watch, 10, host, SIM_NOBODY, "%u tree requests within a second, limit %u",
                     window->tree_requests, waves);
    } else if (window->others > others + leaves) {
        watch_report(watch, 10, host, SIM_NOBODY, "%u gossip packets within a second, limit %u",
                     window->others, others + leaves);
    } else {
        return;
    }
    window->is_reported = true;
}

/* A census asks the whole roster at its own pace, which is above the gossip rate limit. */
static bool is_census_query(const struct packet_sight *packet) {
    struct bytes_reader reader = bytes_reader_of(packet->message, packet->bytes);
    struct message_header head;
    struct wire_ring body;
    return packet->bytes > 0 && packet->message[0] == MESSAGE_TOPOLOGY &&
           message_header_get(&reader, &head) && wire_topology_get(&reader, &body) &&
           (body.flags & (TOPOLOGY_CENSUS | TOPOLOGY_ANSWER)) == TOPOLOGY_CENSUS;
}

/* Once a peer is unreachable, each path check may send one ping per timeout. */
static uint32_t path_budget(const struct watch *watch, uint32_t host) {
    const struct detector_node *node = watch->sim != NULL ? sim_detector(watch->sim, host) : NULL;
    if (node == NULL || node->detector->paths.unreachable.count == 0) {
        return 0;
    }
    return (uint32_t)(PATH_CHECKS_MAX * WINDOW_NS / node->detector->settings.timeout_min_ns);
}

static void count_tree_message(struct watch *watch, struct bounds *own,
                               const struct packet_sight *packet, struct window *window) {
    struct bytes_reader reader = bytes_reader_of(packet->message, packet->bytes);
    struct message_header header;
    struct wire_tree message;
    if (!message_header_get(&reader, &header) || !wire_tree_get(&reader, &message) ||
        (message.flags & TREE_RELAYED) != 0) {
        window->others++;
        return;
    }
    if (!wire_tree_is_request(&message) && message.kind != TREE_CHECK) {
        return;
    }
    window->tree_requests++;
    const uint64_t key = hash64_pair(wire_tree_key(message.id, message.range), packet->from);
    struct tracked_request *request = &own->requests[key % REQUESTS_TRACKED];
    *request = (struct tracked_request){key, request->key == key ? request->copies + 1 : 1};
    if (request->copies == REQUEST_COPIES + 1) {
        watch_report(watch, 10, packet->from, packet->to,
                     "one tree request was sent more than %u times", REQUEST_COPIES);
    }
}

static void on_send(struct watch *watch, void *state, const struct packet_sight *packet) {
    struct bounds *own = state;
    struct window *window = window_of(watch, own, packet->from);
    if (packet->to != SIM_NOBODY) {
        window_of(watch, own, packet->to)->received++;
    }
    if (packet->channel == CHANNEL_DETECTOR) {
        uint32_t limit = DETECTOR_OWN + INDIRECT_PINGS_MAX + 2 * window->received;
        if (watch_in_fault_set(watch, packet->from)) {
            limit += INBOX_ALLOWED; /* what had waited while it stood still */
        }
        window->paths = max_of(window->paths, path_budget(watch, packet->from));
        limit += window->paths;
        if (++window->detector > limit && !window->is_reported) {
            watch_report(watch, 10, packet->from, SIM_NOBODY,
                         "%u probe packets within a second, limit %u", window->detector, limit);
            window->is_reported = true;
        }
        return;
    }
    if (packet->bytes > 0 && packet->message[0] == MESSAGE_GOSSIP) {
        window->waves++;
    } else if (packet->bytes > 0 && packet->message[0] == MESSAGE_TREE) {
        count_tree_message(watch, own, packet, window);
    } else if (!is_census_query(packet)) {
        window->others++;
    }
    if (watch->sim != NULL && !window->is_reported) {
        check_gossip(watch, packet->from, window);
    }
}

static void check_queues(struct watch *watch, uint32_t host) {
    const struct gossip_node *node = sim_gossip(watch->sim, host);
    uint32_t members_max = node->settings.membership.members_max;
    uint32_t slots = membership_slots(node->membership);
    if (node->events.count > GOSSIP_NODE_EVENTS_PENDING || node->quarantine.count > slots ||
        detector_updates_peers_count(&node->detector_updates) > slots || slots > members_max) {
        watch_report(watch, 10, host, SIM_NOBODY,
                     "events %u, slots %u (of %u), waiting %u, dirty %u", node->events.count, slots,
                     members_max, node->quarantine.count,
                     detector_updates_peers_count(&node->detector_updates));
    }
    /* A name has one slot, and while views name its old one maybe another. */
    uint32_t needed = 2 * watch->hosts_count + 16;
    if (slots > needed) {
        watch_report(watch, 10, host, SIM_NOBODY, "%u slots for at most %u names", slots,
                     watch->hosts_count);
    }
}

static void on_sample(struct watch *watch, void *state) {
    (void)state;
    uint64_t known = 0;
    uint32_t up = 0;
    for (uint32_t host = 0; host < watch->hosts_count; host++) {
        if (!watch->hosts[host].is_up) {
            continue;
        }
        check_queues(watch, host);
        known += membership_slots(sim_gossip(watch->sim, host)->membership);
        up++;
    }
    uint64_t limit = MEMORY_SHARED + (uint64_t)up * MEMORY_NODE + known * MEMORY_MEMBER;
    if (sim_settings(watch->sim)->builds_views) {
        limit *= 4; /* each view names all members, and live_views_max may be alive */
    }
    if (sim_memory_bytes(watch->sim) > limit) {
        watch_report(watch, 10, SIM_NOBODY, SIM_NOBODY, "%zu bytes allocated, limit %llu",
                     sim_memory_bytes(watch->sim), (unsigned long long)limit);
    }
}

const struct checker checker_bounds = {.number = 10,
                                       .state_bytes = sizeof(struct bounds),
                                       .init = init,
                                       .deinit = deinit,
                                       .on_boot = on_boot,
                                       .on_send = on_send,
                                       .on_sample = on_sample};
