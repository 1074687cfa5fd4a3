/* tests/oracle/data/network.c - see network.h. */
#include "tests/oracle/data/network.h"

enum { WINDOW_BYTES = 16384 };

static struct simnet *network;

static bool is_down(uint32_t from, uint32_t to) {
    return set_has(world.blocked[from], to) || world.members[from].is_powered_off ||
           world.members[to].is_powered_off;
}

bool network_connects(const struct member *one, const struct member *other) {
    return !is_down(one->index, other->index) && !is_down(other->index, one->index);
}

static struct simnet_link link_between(void *context, uint32_t from, uint32_t to) {
    const bool drops_datagrams = set_has(world.mute, from) || set_has(world.deaf, to);
    const bool drops_connects =
        set_has(world.cannot_connect, from) || set_has(world.cannot_accept, to);
    const bool stalls = set_has(world.firewalled, from) || set_has(world.firewalled, to);
    (void)context;
    return (struct simnet_link){
        .faults = (is_down(from, to) ? SIMNET_DOWN : 0) |
                  (drops_datagrams ? SIMNET_DROPS_DATAGRAMS : 0) |
                  (drops_connects && from != to ? SIMNET_DROPS_CONNECTS : 0) |
                  (stalls && from != to ? SIMNET_STALLS : 0) |
                  (set_has(world.severed[from], to) ? SIMNET_TIMES_OUT : 0) |
                  (set_has(world.delayed[from], to) ? SIMNET_HOLDS_BYTES : 0) |
                  (world.members[from].state == MEMBER_DOWN ? SIMNET_SENDER_CRASHED : 0),
        .loss_percent = world.loss_percent,
        .stall_percent = world.slow_streams_percent,
        .datagram_delay_ns = TICK_MS * UINT64_C(1000000),
        .stream_delay_ns =
            (world.stream_delay_ms[from] + world.stream_delay_ms[to]) * UINT64_C(1000000),
        .bytes_per_s = world.link_bytes_per_s};
}

static bool is_scheduled(void *context, uint32_t host) {
    (void)context;
    return world.current == &world.members[host];
}

/* It is created on first use, when the seed has chosen its parameters. */
static struct simnet *the_network(void) {
    if (network == NULL) {
        network = simnet_create(&(struct simnet_options){
            .hosts = MEMBERS_MAX,
            .window_bytes =
                world.stream_window_bytes != 0 ? world.stream_window_bytes : WINDOW_BYTES,
            .seed = draw_u64(DICE_NETWORK),
            .link = link_between,
            .is_scheduled = is_scheduled});
    }
    return network;
}

void network_tick(void) {
    simnet_set_time(the_network(), world.now_ms * UINT64_C(1000000));
}

struct henge_transport_adapter network_adapter(const struct member *member) {
    return simnet_adapter(the_network(), member->index);
}

bool network_has_input(const struct member *member) {
    return simnet_has_input(the_network(), member->index);
}

uint64_t network_polls(const struct member *member) {
    return simnet_polls(the_network(), member->index);
}

void network_changed(void) {
    simnet_links_changed(the_network());
}

void network_reset_streams(const struct member *member) {
    simnet_reset_streams(the_network(), member->index);
}
