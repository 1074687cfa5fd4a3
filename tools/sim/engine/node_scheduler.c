/* tools/sim/engine/node_scheduler.c - the two halves of a node: their input, the messages between
 * them, and when they step. In the runtime this is the work of role_loop.c, gossip_role.c and
 * detector_role.c. */
#include "base/assert.h"
#include "core/node/node_halves.h"
#include "membership/wire/message.h"
#include "tools/sim/engine/engine.h"
#include <stdlib.h>
#include <string.h>

enum {
    ROUNDS_MAX = 8,        /* per instant; further messages between the halves wait a moment */
    VERIFIED_PER_STEP = 2, /* members, on average */
    UNKNOWN_TYPE = 199
};

void scheduler_touch(struct host *host) {
    struct sim *sim = host->sim;
    uint32_t hosts = sim->settings.hosts;
    if (!host->is_touched) {
        host->is_touched = true;
        ASSERT(sim->touched_count < hosts);
        sim->touched[(sim->touched_first + sim->touched_count++) % hosts] = host->number;
    }
}

/* Input. */

void scheduler_io_message(struct host *host, enum host_role to,
                          const struct role_message *message) {
    struct packet *input = packet_create(message, sizeof(*message));
    input->is_message = true;
    packet_chain_push(&host->roles[to].input, input);
    scheduler_touch(host);
}

static bool role_send(struct host *host, enum host_role to, const struct role_message *message) {
    if (host->roles[to].messages >= GOSSIP_DETECTOR_CAPACITY) {
        return false;
    }
    host->roles[to].messages++;
    scheduler_io_message(host, to, message);
    return true;
}

bool scheduler_to_detector(void *context, const struct role_message *message) {
    return role_send(context, HOST_DETECTOR, message);
}

bool scheduler_to_gossip(void *context, const struct role_message *message) {
    return role_send(context, HOST_GOSSIP, message);
}

/* Packets. */

static struct packet_source source_of(const struct packet *packet) {
    struct packet_source source = {.address = host_address_of(packet->from_address),
                                   .destination_generation = packet->destination_generation,
                                   .received_ns = packet->arrived_ns,
                                   .stream = packet->stream};
    if (packet->is_from_client) {
        source.address.port = SIM_PORT_OF_CLIENTS;
    }
    return source;
}

static void receive(struct host *host, enum host_role to, struct packet *packet) {
    struct sim *sim = host->sim;
    struct packet_source source = source_of(packet);
    struct outbox outbox = network_outbox(host);
    uint64_t now_ns = host_node_ns(host, sim->now_ns);
    if (to == HOST_GOSSIP && packet->body[0] == MESSAGE_BROADCAST &&
        host_has(host, SIM_EARLIER_VERSION)) {
        packet->body[0] = UNKNOWN_TYPE;
    }
    if (to == HOST_GOSSIP) {
        host->roles[to].is_dirty |= gossip_node_receive(host->gossip, packet->body, packet->bytes,
                                                        &source, now_ns, &outbox);
    } else {
        detector_receive(host->detector->detector, packet->body, packet->bytes, &source, now_ns,
                         &outbox);
        host->roles[to].is_dirty = true;
    }
    scheduler_touch(host);
    bool is_from_client = packet->is_from_client;
    packet_free(packet);
    if (source.stream != 0) {
        stream_consumed(sim, source.stream, is_from_client);
    }
}

static uint32_t quota(const struct host *host, enum host_role to) {
    const uint32_t buffers = host->sim->settings.config.receive_buffers;
    return to == HOST_GOSSIP ? gossip_quota(buffers) : detector_quota(buffers);
}

void scheduler_packet(struct host *host, struct packet *packet) {
    struct sim *sim = host->sim;
    enum host_role to = packet->channel == CHANNEL_GOSSIP ? HOST_GOSSIP : HOST_DETECTOR;
    struct role *role = &host->roles[to];
    packet->arrived_ns = host_node_ns(host, sim->now_ns);
    if (!scheduler_is_stalled(host, to)) {
        receive(host, to, packet);
        return;
    }
    if (packet->stream == 0 && role->packets >= quota(host, to)) {
        sim->counts.inbox_full++;
        packet_free(packet);
        return;
    }
    role->packets++;
    role->packets_most = role->packets > role->packets_most ? role->packets : role->packets_most;
    packet_chain_push(&role->input, packet);
    scheduler_touch(host);
}

/* Steps. */

static void hear(struct host *host, enum host_role to, struct packet *input) {
    struct role *role = &host->roles[to];
    struct role_message message;
    memcpy(&message, input->body, sizeof(message));
    packet_free(input);
    if (message.kind != ROLE_STREAM_PAYLOAD_DONE && message.kind != ROLE_STREAM_ENDED) {
        role->messages--;
    }
    if (to == HOST_GOSSIP) {
        role->is_dirty |=
            gossip_node_message(host->gossip, &message, host_node_ns(host, host->sim->now_ns));
    } else {
        role->is_dirty = true;
        detector_node_message(host->detector, &message);
    }
}

static void drain(struct host *host, enum host_role to) {
    struct role *role = &host->roles[to];
    struct packet *input;
    while ((input = packet_chain_pop(&role->input)) != NULL) {
        if (input->is_message) {
            hear(host, to, input);
        } else {
            role->packets--;
            receive(host, to, input);
        }
    }
}

void scheduler_arm(struct host *host, enum host_role which, uint64_t deadline_ns) {
    struct role *role = &host->roles[which];
    role->deadline_ns = deadline_ns;
    if (deadline_ns == TIME_NEVER || (role->armed_number != 0 && role->armed_ns <= deadline_ns)) {
        return; /* the armed wake-up comes first, and looks again */
    }
    role->armed_ns = deadline_ns;
    role->armed_number =
        sim_push(host->sim, deadline_ns, EVENT_WAKE_GOSSIP + (uint32_t)which, host->number, NULL);
}

/* Like the runtime, advances the receive watermark only for a role that has asked for it. */
static void grant_watermark(struct host *host, struct role *role) {
    const uint64_t watermark_ns = inbox_watermark_ns(host);
    role->is_dirty |= watermark_ns > role->watermark_ns;
    role->watermark_ns = watermark_ns;
}

static void arm_after_step(struct host *host, enum host_role which, struct node_timer timer,
                           uint64_t now_ns) {
    struct sim *sim = host->sim;
    if (timer.wants_watermark) {
        grant_watermark(host, &host->roles[which]);
    }
    uint64_t virtual_ns = host_virtual_ns(host, node_timer_due_ns(timer, now_ns));
    scheduler_arm(host, which,
                  virtual_ns > sim->now_ns ? virtual_ns : sim->now_ns + SIM_STEP_MIN_NS);
}

/* Like the runtime, reports to the detector how late its steps and how full its queues are. */
static void strain_report(struct host *host) {
    struct role *role = &host->roles[HOST_DETECTOR];
    uint64_t now_ns = host->sim->now_ns;
    uint64_t lateness_ns = role->deadline_ns < now_ns ? now_ns - role->deadline_ns : 0;
    uint64_t role_permille = role->packets_most * 1000 / quota(host, HOST_DETECTOR);
    uint64_t inbox_permille =
        host->inbox_datagrams * UINT64_C(1000) / host->sim->settings.inbox_packets;
    detector_strain(host->detector->detector, lateness_ns,
                    (uint32_t)(role_permille > inbox_permille ? role_permille : inbox_permille),
                    host->inbox_drops);
    role->packets_most = 0;
    host->inbox_drops = 0;
}

/* A pass over the members is made less often as the cluster grows, so that the average cost of a
 * step does not depend on its size. */
static void verify(struct host *host) {
    struct sim *sim = host->sim;
    gossip_node_verify(host->gossip);
    sim->verify_credit += VERIFIED_PER_STEP;
    if (sim->verify_credit >= sim->settings.hosts) {
        sim->verify_credit = 0;
        gossip_node_verify_members(host->gossip);
    }
}

static void step(struct host *host, enum host_role which) {
    struct sim *sim = host->sim;
    struct outbox outbox = network_outbox(host);
    uint64_t now_ns = host_node_ns(host, sim->now_ns);
    uint64_t watermark_ns = host->roles[which].watermark_ns;
    host->roles[which].is_dirty = false;
    if (which == HOST_GOSSIP) {
        struct gossip_node *gossip = host->gossip;
        gossip_node_step(gossip, now_ns, watermark_ns, &outbox);
        if (gossip->views.retired_count > 0) {
            epoch_poll(sim->epochs);
        }
        verify(host);
        trace_gossip_step(host);
        arm_after_step(host, which, gossip_node_timer(gossip), now_ns);
    } else {
        strain_report(host);
        detector_node_step(host->detector, now_ns, watermark_ns, &outbox);
        arm_after_step(host, which, detector_node_timer(host->detector), now_ns);
    }
}

static bool run_role(struct host *host, enum host_role which) {
    struct role *role = &host->roles[which];
    if (scheduler_is_stalled(host, which)) {
        return false;
    }
    drain(host, which);
    if (!role->is_dirty && role->deadline_ns > host->sim->now_ns) {
        return false;
    }
    step(host, which);
    return true;
}

void scheduler_run(struct host *host) {
    if (!host->is_up) {
        return;
    }
    uint32_t round = 0;
    bool goes_on = true;
    while (goes_on && round < ROUNDS_MAX) {
        bool gossip_stepped = run_role(host, HOST_GOSSIP);
        goes_on = run_role(host, HOST_DETECTOR) || gossip_stepped;
        goes_on = (host->managed != NULL && !scheduler_is_stalled(host, HOST_GOSSIP) &&
                   sim_hooks.step(host)) ||
                  goes_on;
        round += goes_on;
    }
    if (goes_on) {
        scheduler_arm(host, HOST_GOSSIP, host->sim->now_ns + SIM_STEP_MIN_NS);
        scheduler_arm(host, HOST_DETECTOR, host->sim->now_ns + SIM_STEP_MIN_NS);
    }
    if (round > 0) {
        trace_step(host);
    }
    if (host->is_leaving && membership_leave_state(host->gossip->membership) == LEAVE_DONE) {
        host_end(host);
    }
}

void scheduler_wake(struct host *host, enum host_role which, uint64_t number) {
    struct role *role = &host->roles[which];
    if (!host->is_up || number != role->armed_number) {
        return;
    }
    role->armed_number = 0;
    if (role->deadline_ns > host->sim->now_ns) {
        scheduler_arm(host, which, role->deadline_ns);
    } else if (!scheduler_is_stalled(host, which)) {
        scheduler_touch(host);
    }
}

void scheduler_detector_notified(struct host *host) {
    host->roles[HOST_DETECTOR].is_dirty = true;
    scheduler_touch(host);
}

void scheduler_resume(struct host *host) {
    for (uint32_t role = 0; role < HOST_ROLES; role++) {
        host->roles[role].is_dirty = true;
    }
    scheduler_touch(host);
}

void scheduler_clear(struct host *host) {
    for (uint32_t i = 0; i < HOST_ROLES; i++) {
        packet_chain_free(&host->roles[i].input);
        host->roles[i] = (struct role){.deadline_ns = TIME_NEVER};
    }
}
