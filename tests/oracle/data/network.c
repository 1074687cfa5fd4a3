/* tests/oracle/data/network.c - see network.h. */
#include "tests/oracle/data/network.h"
#include "base/clock.h"
#include "tests/oracle/data/member.h"

enum { WINDOW_BYTES = 16384 };

static bool is_down(uint32_t from, uint32_t to) {
    return set_has(world.blocked[from], to) || world.members[from].is_powered_off ||
           world.members[to].is_powered_off;
}

bool network_connects(const struct member *one, const struct member *other) {
    return !is_down(one->index, other->index) && !is_down(other->index, one->index);
}

static void degrade(uint32_t from, uint32_t to, struct simnet_link *link) {
    const bool drops_datagrams = set_has(world.mute, from) || set_has(world.deaf, to);
    const bool drops_connects =
        set_has(world.cannot_connect, from) || set_has(world.cannot_accept, to);
    const bool stalls = set_has(world.firewalled, from) || set_has(world.firewalled, to);
    link->faults = (is_down(from, to) ? SIMNET_DOWN : 0) |
                   (drops_datagrams ? SIMNET_DROPS_DATAGRAMS : 0) |
                   (drops_connects && from != to ? SIMNET_DROPS_CONNECTS : 0) |
                   (stalls && from != to ? SIMNET_STALLS : 0) |
                   (set_has(world.severed[from], to) ? SIMNET_TIMES_OUT : 0) |
                   (set_has(world.delayed[from], to) ? SIMNET_HOLDS_BYTES : 0) |
                   (world.members[from].state == MEMBER_DOWN ? SIMNET_SENDER_CRASHED : 0);
    link->stall_percent = world.slow_streams_percent;
    link->datagram_delay_ns = TICK_MS * NS_PER_MS;
    link->stream_delay_ns = link->gossip_delay_ns +
                            (world.stream_delay_ms[from] + world.stream_delay_ms[to]) * NS_PER_MS;
    link->bytes_per_s = world.link_bytes_per_s != 0 ? world.link_bytes_per_s : link->bytes_per_s;
}

/* The fleet is created on first use, when the seed has chosen its parameters. */
static struct simnet *the_network(void) {
    if (world.fleet.network == NULL) {
        const struct fleet_options options = {
            .kind = FLEET_POLLED,
            .hosts = MEMBERS_MAX,
            .window_bytes =
                world.stream_window_bytes != 0 ? world.stream_window_bytes : WINDOW_BYTES,
            .seed = draw_u64(DICE_NETWORK),
            .log = tracing.is_verbose ? member_log : NULL,
            .log_level = tracing.is_debug ? HENGE_LOG_DEBUG : HENGE_LOG_INFO,
            .degrade = degrade};
        fleet_init(&world.fleet, &options);
        for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
            machine_connect(&world.fleet, &world.members[i].machine, i);
        }
    }
    return world.fleet.network;
}

void network_tick(void) {
    (void)the_network();
    fleet_set_time(&world.fleet, world_now_ns());
}

void network_changed(void) {
    simnet_links_changed(the_network());
}

void network_reset_streams(const struct member *member) {
    simnet_reset_streams(the_network(), member->index);
}
