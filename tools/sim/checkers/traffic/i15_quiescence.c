/* tools/sim/checkers/traffic/i15_quiescence.c - I15: while nothing changes, a node's traffic is its
 * probes, plus about one healing contact per second in the whole cluster, whatever N is.
 *
 * Once nothing has changed for `settle`, and no packet is lost on purpose, all datagrams of
 * QUIESCENCE_PERIODS are counted: a ping and an ack per node and period, a sync and a comparison of
 * the owners per node in SYNC_PERIODS_RANDOM, the contacts, and what is told of an installed ring.
 */
#include "membership/rules/limits.h"
#include "membership/wire/message.h"
#include "tools/sim/checkers/checker.h"
#include "tools/sim/engine/model_store.h"
#include <string.h>

/* A newcomer syncs soon, then ever more seldom, until it is one like the others. */
enum { NEWCOMER_PERIODS = 3 * SYNC_PERIODS_RANDOM };
enum { DEAD_PERIODS = 10, CONTACT_PACKETS = 6, ALLOWED_PERCENT = 110 };

struct quiescence {
    uint64_t changed_ns; /* last change, boot, end of a fault */
    uint64_t begun_ns;   /* of the window; 0: none */
    uint64_t sent_before;
    uint32_t sent[256]; /* in the window, by message type: for the report */
};

static void on_change(struct watch *watch, void *state, const struct sight *sight) {
    struct quiescence *own = state;
    (void)sight;
    own->changed_ns = watch->now_ns;
    own->begun_ns = 0;
}

static void on_broadcast(struct watch *watch, void *state, uint32_t host,
                         const struct broadcast_message *message) {
    (void)host;
    (void)message;
    on_change(watch, state, NULL);
}

static void on_boot(struct watch *watch, void *state, uint32_t host, bool is_end) {
    (void)host;
    (void)is_end;
    on_change(watch, state, NULL);
}

static void on_send(struct watch *watch, void *state, const struct packet_sight *packet) {
    struct quiescence *own = state;
    (void)watch;
    if (own->begun_ns != 0 && packet->bytes > 0) {
        own->sent[packet->message[0]]++;
    }
}

/* Beside pings and acks: the message type that was sent most. */
static uint32_t most_sent(const struct quiescence *own) {
    uint32_t most = 0;
    for (uint32_t type = 0; type < 256; type++) {
        const bool is_probe =
            type == MESSAGE_PING || type == MESSAGE_ACK || type == MESSAGE_SHORT_ACK;
        if (!is_probe && own->sent[type] > own->sent[most]) {
            most = type;
        }
    }
    return most;
}

static bool is_quiet(const struct watch *watch, const struct quiescence *own) {
    const struct sim_network *network = &sim_settings(watch->sim)->network;
    /* Where delays scatter widely some probes take the indirect way, however quiet it is. */
    if (network->delay_random_ns > watch->period_ns / 200 || watch->now_ns < watch->delayed_ns) {
        return false;
    }
    /* Replayed packets are still answered after their fault has ended. */
    const uint64_t replayed_ns = watch->network_ns[SIM_REPLAY];
    if (replayed_ns != 0 && watch->now_ns - replayed_ns < SIM_REPLAY_MAX_NS) {
        return false;
    }
    return watch->calm_ns != WATCH_NEVER && network->loss_ppm == 0 && network->duplicate_ppm == 0 &&
           network->replay_ppm == 0 && !watch->is_heavy_always &&
           watch->now_ns > time_later(watch->last_boot_ns, watch->last_join_ns) +
                               NEWCOMER_PERIODS * watch->period_ns &&
           watch->now_ns > watch->calm_ns + watch->settle_ns &&
           watch->now_ns > own->changed_ns + watch->settle_ns;
}

static void judge(struct watch *watch, const struct quiescence *own) {
    uint64_t nodes = watch->up_count;
    uint64_t periods = (watch->now_ns - own->begun_ns) / watch->period_ns + 1;
    uint64_t seconds = (watch->now_ns - own->begun_ns) / UINT64_C(1000000000) + 1;
    uint64_t packets = watch_packets_sent(watch) - own->sent_before;
    uint64_t probes = 2 * nodes * periods;
    uint64_t syncs = 4 * nodes * (periods / SYNC_PERIODS_RANDOM + 1);
    if (nodes < watch->hosts_count) {
        probes += nodes * (periods / DEAD_PERIODS + 1); /* who is down may be asked now and then */
    }
    if (own->sent[MESSAGE_RING] > 0) {
        /* One was installed a moment ago, or long before. */
        const uint64_t told = RING_TICKS * sim_settings(watch->sim)->config.gossip_fanout;
        probes += nodes * (told + 2 * (periods / RING_PERIODS_RANDOM + 1));
    }
    if (own->sent[MESSAGE_TOPOLOGY] > 0) {
        probes += nodes * (periods / TOPOLOGY_IDLE_PERIODS + 1);
    }
    /* A node that has restored its owners keeps asking for the list until it finds a majority. */
    for (uint32_t host = 0; watch->is_storage && host < watch->hosts_count; host++) {
        probes += watch->hosts[host].is_up && !watch->hosts[host].claims_majority ? periods : 0;
    }
    uint64_t limit = (probes + syncs) * ALLOWED_PERCENT / 100 + CONTACT_PACKETS * seconds + 16;
    uint32_t most = most_sent(own);
    if (packets > limit) {
        watch_report(watch, 15, SIM_NOBODY, SIM_NOBODY,
                     "idle cluster: %llu nodes sent %llu packets in %llu periods, limit %llu; %u "
                     "pings, %u of type %u",
                     (unsigned long long)nodes, (unsigned long long)packets,
                     (unsigned long long)periods, (unsigned long long)limit,
                     own->sent[MESSAGE_PING], own->sent[most], most);
    }
}

static void on_sample(struct watch *watch, void *state) {
    struct quiescence *own = state;
    if (!is_quiet(watch, own)) {
        own->begun_ns = 0;
        return;
    }
    /* An epoch that a timer has caused changes no member either. */
    const struct model_store *store = sim_topology_store(watch->sim);
    if (store->commits_count > 0 &&
        store->commits[store->commits_count - 1].at_ns + watch->settle_ns > own->begun_ns) {
        own->begun_ns = 0;
    }
    /* Installing a ring changes no member. The limit has room for the end of one such spread. */
    if (watch->last_act_ns > own->begun_ns) {
        own->begun_ns = 0;
    }
    if (own->begun_ns != 0 &&
        watch->now_ns - own->begun_ns >= QUIESCENCE_PERIODS * watch->period_ns) {
        judge(watch, own);
        own->begun_ns = 0;
    }
    if (own->begun_ns == 0) {
        own->begun_ns = watch->now_ns;
        own->sent_before = watch_packets_sent(watch);
        memset(own->sent, 0, sizeof(own->sent));
    }
}

const struct checker checker_quiescence = {.number = 15,
                                           .state_bytes = sizeof(struct quiescence),
                                           .on_change = on_change,
                                           .on_broadcast = on_broadcast,
                                           .on_boot = on_boot,
                                           .on_send = on_send,
                                           .on_sample = on_sample};
