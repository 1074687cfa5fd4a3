/* tools/sim/engine/hints.c - an application that routes requests and reports their failures, as
 * docs/embedding.md advises.
 *
 * In each interval, every host sends requests to random owners that its routes prefer. The first
 * that gets no answer, or loses a packet to network-wide loss, times out one interval later, and
 * causes a hint, even if the fault has ended by then. The requests themselves put no load on the
 * network. */
#include "base/hash.h"
#include "tools/sim/engine/engine.h"

enum { SEED_HINTS = 0x68696e74 };

/* A hint is dropped if the detector is stalled, since it would be outdated afterwards. */
void hints_give(struct host *host, int64_t whom) {
    const struct sim *sim = host->sim;
    if (host->is_up && !scheduler_is_stalled(host, HOST_DETECTOR) && whom >= 0 &&
        whom < sim->settings.hosts) {
        detector_hint(host->detector->detector, sim->hosts[whom].name_hash, HINT_FROM_APPLICATION,
                      host_node_ns(host, sim->now_ns));
        scheduler_detector_notified(host);
    }
}

void hints_start(struct sim *sim) {
    const uint64_t interval_ns = sim->settings.hint_interval_ns;
    sim->hints_random = random_of_seed(hash64_pair(sim->settings.seed, SEED_HINTS));
    for (uint32_t host = 0; host < sim->settings.hosts && interval_ns > 0; host++) {
        sim_push(sim, random_below(&sim->hints_random, interval_ns), EVENT_HINTS, host, NULL);
    }
}

static bool is_answered(const struct host *client, const struct host *server) {
    struct sim *sim = client->sim;
    const uint64_t loss_ppm = sim->network.loss_ppm;
    return server->is_up && !sim_is_silent(sim, server->number) && !host_has(client, SIM_DEAF) &&
           !sample_chance(&sim->hints_random, sim_round_trip_loss_ppm(loss_ppm)) &&
           !uplinks_are_full(client, server) && !uplinks_are_full(server, client) &&
           sim_delivers(sim, client->number, server->number) &&
           sim_delivers(sim, server->number, client->number);
}

/* Returns the server of the first request that will time out, or NULL. */
static struct host *send_requests(const struct host *client) {
    struct sim *sim = client->sim;
    for (uint32_t i = 0; i < SIM_REQUESTS_PER_INTERVAL; i++) {
        struct host *server = &sim->hosts[random_below(&sim->hints_random, sim->settings.hosts)];
        if (server == client || !sim_is_owner(sim, server->number) || is_answered(client, server)) {
            continue;
        }
        if (sim_route_state(sim, client->number, server->number) == SLOT_SERVING) {
            return server;
        }
    }
    return NULL;
}

void hints_event(struct host *host, const struct host *timed_out) {
    struct sim *sim = host->sim;
    const bool is_running = host->is_up && !host_has(host, SIM_PAUSE);
    if (timed_out != NULL) {
        hints_give(host, timed_out->number);
    }
    sim_push(sim, sim->now_ns + sim->settings.hint_interval_ns, EVENT_HINTS, host->number,
             is_running ? send_requests(host) : NULL);
}
