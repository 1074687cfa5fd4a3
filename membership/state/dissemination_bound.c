/* membership/state/dissemination_bound.c - see dissemination_bound.h.
 *
 * The first wave is a push epidemic (Demers et al., PODC 1987). With random targets alone, c copies
 * miss a node with probability e^-c, which is a long tail. One copy of the first wave therefore
 * goes to the sender's successor in name hash order, and later waves go to the next successors
 * (RINGCAST: Voulgaris and van Steen, Middleware 2007). Without loss, the first wave then reaches
 * every node. With loss, each node is sent one copy by each of its nearest predecessors, and misses
 * the update only if all of them are lost. At 10% loss that has probability 0.1^c instead of
 * e^-0.9c. */
#include "membership/state/dissemination_bound.h"
#include "membership/state/node_state.h"
#include "base/logarithm.h"

#define ARRIVING 0.9    /* the fraction of copies that arrive at 10% loss */
#define MISSES_MAX 1e-6 /* the accepted probability that any node misses the update */
#define BOUND_WAVES_MAX 16
#define RANDOM_MISS 0.40656965974059911 /* e^-ARRIVING: a random copy misses a node */
#define LN_10 2.3025850929940457

/* Equivalent to ceil(). */
static uint32_t rounded_up(double number) {
    const uint32_t whole = (uint32_t)number;
    return whole + (whole < number);
}

/* For integer exponents only. */
static double power(double base, double exponent) {
    const uint32_t times = (uint32_t)exponent;
    double product = 1;
    for (uint32_t i = 0; i < times; i++) {
        product *= base;
    }
    return product;
}

/* The number of copies in the first wave: the fanout, or the number of other nodes if that is
 * smaller. */
static double first_wave(double nodes, uint32_t fanout) {
    double width = fanout == 0 ? 1 : (double)fanout;
    return width < nodes - 1 ? width : nodes - 1;
}

/* The number of first-wave copies with random targets: all but the successor's. A wave of one is
 * random. */
static double random_copies(double width) {
    return width > 1 ? width - 1 : width;
}

/* With r random copies among c: N * e^-0.9r * 0.1^(c - r) <= 10^-6. */
double gossip_limit(uint32_t size, uint32_t fanout) {
    double nodes = size < 2 ? 2 : (double)size;
    double random = random_copies(first_wave(nodes, fanout));
    double limit = logarithm_decimal(nodes / MISSES_MAX) + random * (1 - ARRIVING / LN_10);
    return limit < TRANSMISSIONS_MAX - 1 ? limit : TRANSMISSIONS_MAX - 1;
}

uint32_t gossip_copies(uint32_t size, uint32_t fanout) {
    return rounded_up(gossip_limit(size, fanout));
}

/* memberlist's limit: a multiple of the rounded logarithm. */
double gossip_limit_stepped(uint32_t size) {
    return LAMBDA * (double)rounded_up(logarithm_decimal((double)size + 1));
}

/* The bound is the sum of three parts.
 *
 * - The first wave takes `hops` steps. Each step multiplies the number of informed nodes by 1 + 0.9
 *   f, and one extra step covers saturation. A step costs the coalescing window plus one network
 *   trip.
 * - After the first wave, a node has missed the update with probability 0.1 e^-0.9(f - 1). Each
 *   retransmission comes from a predecessor that has the update, and is lost with probability 0.1.
 *   Retransmissions continue until N times the product is at most 10^-6.
 * - The first retransmission follows the first wave after REPEAT_WINDOWS, and the rest are one tick
 *   apart.
 *
 * In a cluster with fewer nodes than copies, every wave reaches all nodes, which is no worse. The
 * bound holds as long as the token bucket is not exhausted and the views agree. Nodes with
 * different views have different successors, and anti-entropy repairs what they miss. */
uint64_t dissemination_bound(uint32_t size, const struct gossip_pace *pace) {
    double nodes = size < 2 ? 2 : (double)size;
    double width = first_wave(nodes, pace->fanout), arriving = ARRIVING * width;
    uint64_t hops =
        (uint64_t)rounded_up(logarithm_natural(nodes) / logarithm_natural(1 + arriving)) + 1;
    if (!pace->is_event_driven) {
        /* Every step and every retransmission waits for a tick, and all targets are random. */
        uint64_t rounds = rounded_up(logarithm_natural(nodes / MISSES_MAX) / arriving) - 1;
        return (hops + rounds) * pace->tick_ns + hops * pace->hop_ns;
    }
    double random = random_copies(width);
    double missing = nodes * power(RANDOM_MISS, random) * power(1 - ARRIVING, width - random);
    uint64_t waves = 1;
    for (; missing > MISSES_MAX && waves < BOUND_WAVES_MAX; waves++) {
        missing *= power(1 - ARRIVING, width);
    }
    uint64_t ticks = waves > 2 ? waves - 2 : 0;
    return hops * (pace->window_ns + pace->hop_ns) + REPEAT_WINDOWS * pace->window_ns +
           ticks * pace->tick_ns + pace->hop_ns;
}

uint64_t tree_repeat_ns(uint64_t hop_ns) {
    return hop_ns / TREE_REPEATS_PER_HOP;
}

uint32_t tree_levels(uint32_t others) {
    uint32_t levels = 0;
    for (uint32_t reached = 0; reached < others; levels++) {
        reached = (reached + 1) * TREE_FANOUT_MAX;
    }
    return levels;
}

/* The fewest losses m such that, with probability 1 - 10^-6, no member's path of h hops has more.
 * A path has more if fewer than h of its first m + h copies arrive. */
static uint32_t tree_losses(double nodes, uint32_t hops) {
    for (uint32_t losses = 0;; losses++) {
        const uint32_t copies = losses + hops;
        double term = power(1 - ARRIVING, copies), more = 0;
        for (uint32_t arrived = 0; arrived < hops; arrived++) {
            more += term;
            term *= ARRIVING / (1 - ARRIVING) * (copies - arrived) / (arrived + 1);
        }
        if (nodes * more <= MISSES_MAX) {
            return losses;
        }
    }
}

/* The bound for the tree is the sum of four parts.
 *
 * - A record travels to the head, to the root, and down the levels of the largest possible zone.
 * - It waits up to one repeat interval at its origin, and for the next batch at the head.
 * - Each lost copy, on whichever hop, costs one repeat interval.
 * - The head first waits for a round trip, which is two more hops.
 *
 * A bypass is no slower than further repeats, since it saves a hop or starts one afresh. The bound
 * holds as long as the token bucket is not exhausted, the views agree, and the head's window has
 * space for the repeats (send_window.h). */
uint64_t tree_bound(uint32_t size, uint64_t hop_ns) {
    const uint32_t nodes = size < 2 ? 2 : size, hops = 2 + tree_levels(nodes - 1);
    const uint32_t repeats = 1 + TREE_BATCH_REPEATS + tree_losses(nodes, hops);
    return (hops + 2) * hop_ns + repeats * tree_repeat_ns(hop_ns);
}

uint64_t dissemination_bound_of_size(const struct node_state *state, uint32_t size) {
    if (size == state->bound.size && size > 0) {
        return state->bound.ns;
    }
    const struct membership_settings *settings = &state->settings;
    struct gossip_pace pace = {.window_ns = settings->gossip_window_ns,
                               .tick_ns = settings->gossip_tick_ns,
                               .hop_ns = settings->probe_period_ns / HOPS_PER_PERIOD,
                               .fanout = settings->fanout,
                               .is_event_driven = settings->profile->is_event_driven};
    return time_later(dissemination_bound(size, &pace),
                      pace.is_event_driven ? tree_bound(size, pace.hop_ns) : 0);
}

void dissemination_bound_cache(struct node_state *state) {
    const uint32_t size = table_size(&state->table);
    state->bound.ns = dissemination_bound_of_size(state, size);
    state->bound.size = size;
}

uint64_t dissemination_bound_ns(const struct node_state *state) {
    return dissemination_bound_of_size(state, table_size(&state->table));
}
