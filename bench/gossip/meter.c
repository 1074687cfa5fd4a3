/* bench/gossip/meter.c - see meter.h. */
#include "bench/gossip/meter.h"
#include "base/min_max.h"
#include "membership/wire/message.h"
#include <math.h>
#include <stdlib.h>
#include <string.h>

enum { HEADER_BYTES = SIM_PACKET_OVERHEAD + 28 };

#define PATIENCE_NS (40 * NS_PER_S)

static bool is_newer(const struct metered_host *subject, uint64_t generation,
                     uint32_t payload_version, uint8_t status) {
    return generation > subject->generation || payload_version > subject->payload_version ||
           status >= HENGE_DEAD;
}

static void on_change(void *context, struct sim *sim, uint32_t host,
                      const struct member_change *change) {
    struct meter *meter = context;
    if (change->is_forgotten || change->slot == 0 || !meter->hosts[host].is_witness) {
        return;
    }
    const struct record *record =
        membership_member(sim_gossip(sim, host)->membership, change->slot)->record;
    const struct metered_host *subject =
        &meter->hosts[sim_host_of_name_hash(sim, record->name_hash)];
    if (!subject->is_subject ||
        !is_newer(subject, record->generation, record->payload_version, change->status) ||
        (!change->is_new && is_newer(subject, change->before_generation,
                                     change->before_payload_version, change->before_status))) {
        return;
    }
    const uint64_t delay_ns =
        sim_now_ns(sim) - time_later(subject->issued_ns, sim_booted_ns(sim, host));
    meter->tally->bins[min_of(delay_ns / METER_BIN_NS, (uint64_t)METER_BINS - 1)]++;
    meter->tally->late += delay_ns > meter->bound_ns;
    meter->tally->delivered++;
    meter->missing--;
}

static bool is_metered(const struct meter *meter, const uint8_t *message, size_t bytes) {
    const bool has_updates = message[0] >= MESSAGE_GOSSIP && message[0] <= MESSAGE_LEAVE_ACK;
    if (message[0] == MESSAGE_TREE) {
        return meter->counts != METER_NOTHING; /* its answers do not name the member */
    }
    if (meter->counts == METER_ONE_MEMBER) {
        return memmem(message, bytes, meter->boot_id, sizeof(meter->boot_id)) != NULL;
    }
    return meter->counts == METER_ALL_UPDATES && has_updates && message[0] != MESSAGE_SYNC;
}

static void on_send(void *context, struct sim *sim, uint32_t from, uint32_t to, uint8_t,
                    const uint8_t *message, size_t bytes) {
    struct meter *meter = context;
    const uint64_t zones = sim_settings(sim)->zones;
    if (is_metered(meter, message, bytes)) {
        meter->tally->packets++;
        meter->tally->bytes += bytes + HEADER_BYTES;
        meter->tally->crossing_bytes += from % zones != to % zones ? bytes + HEADER_BYTES : 0;
    }
}

bool meter_start(struct meter *meter, struct sim *sim, struct tally *tally) {
    const uint32_t hosts = sim_settings(sim)->hosts;
    *meter = (struct meter){.sim = sim,
                            .tally = tally,
                            .hosts = calloc(hosts, sizeof(*meter->hosts)),
                            .bound_ns =
                                membership_dissemination_bound_ns(sim_gossip(sim, 0)->membership)};
    for (uint32_t host = 0; meter->hosts != NULL && host < hosts; host++) {
        meter->hosts[host].is_witness = sim_is_up(sim, host);
    }
    sim_observe(
        sim, &(struct sim_observer){.context = meter, .on_change = on_change, .on_send = on_send});
    return meter->hosts != NULL;
}

void meter_follow(struct meter *meter, uint32_t host) {
    const struct record *record = sim_look(meter->sim, host, host)->record;
    struct metered_host *subject = &meter->hosts[host];
    subject->is_subject = true;
    subject->issued_ns = sim_now_ns(meter->sim);
    subject->generation = record->generation;
    subject->payload_version = record->payload_version;
    for (uint32_t other = 0; other < sim_settings(meter->sim)->hosts; other++) {
        const bool is_expected = other != host && meter->hosts[other].is_witness;
        meter->tally->expected += is_expected;
        meter->missing += is_expected;
    }
    meter->tally->updates++;
    meter->counts = METER_ALL_UPDATES;
}

void meter_single_out(struct meter *meter, uint32_t host) {
    meter->counts = METER_ONE_MEMBER;
    memcpy(meter->boot_id, record_boot_id(sim_look(meter->sim, host, host)->record),
           sizeof(meter->boot_id));
}

void meter_finish(struct meter *meter) {
    const uint64_t until_ns = sim_now_ns(meter->sim) + PATIENCE_NS;
    bool was_delivered = false;
    while (!was_delivered && sim_now_ns(meter->sim) < until_ns) {
        sim_run(meter->sim, sim_now_ns(meter->sim) + meter->bound_ns / 4);
        was_delivered = meter->missing == 0;
    }
    sim_run(meter->sim, sim_now_ns(meter->sim) + meter->bound_ns);
}

double tally_quantile_ms(const struct tally *tally, double share) {
    uint64_t sum = 0;
    for (uint32_t i = 0; i < METER_BINS - 1; i++) {
        sum += tally->bins[i];
        if ((double)sum >= share * (double)tally->expected) {
            return (i + 1) * (METER_BIN_NS / 1e6);
        }
    }
    return INFINITY;
}
