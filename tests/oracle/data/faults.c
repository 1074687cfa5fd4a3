/* tests/oracle/data/faults.c - see faults.h. */
#include "tests/oracle/data/faults.h"
#include "base/assert.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/only.h"
#include "tests/oracle/data/network.h"
#include "tests/oracle/data/tally.h"
#include "tests/oracle/data/view.h"
#include <inttypes.h>
#include <string.h>

enum { STAYING_MIN = 3, TOMBSTONE_MS = 3600 * 1000 };

static uint32_t roll(uint32_t limit) {
    return draw(DICE_SCHEDULE, limit);
}

/* From too short to be detected to longer than dead_shown_s and ring.removal_delay_ms. */
uint64_t faults_end_ms(void) {
    static const uint32_t longest_ms[] = {3000, 12000, 20000, 40000};
    return world.now_ms + 100 + roll(longest_ms[roll(4)]);
}

static double seconds(uint64_t ms) {
    return (double)ms / 1000;
}

struct member *faults_pick_member(void) {
    const uint32_t first = roll(world.stores_used);
    for (uint32_t i = 0; i < world.stores_used; i++) {
        struct member *member = &world.members[(first + i) % world.stores_used];
        if (member_is_responsive(member)) {
            return member;
        }
    }
    return NULL;
}

member_set faults_staying(void) {
    member_set set = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        set |= world.members[i].should_drain ? 0 : set_of(i);
    }
    return set;
}

/* --- The network --- */

enum shape { SPLIT, THREE_WAY, ISOLATED, ONE_WAY, BRIDGED, RANDOM_LINKS, SHAPE_COUNT };

static void partition_as(enum shape shape, const struct member *chosen, uint64_t until_ms) {
    static const char *const names[] = {"split",   "three-way", "isolated member",
                                        "one-way", "bridged",   "random links"};
    uint32_t side[MEMBERS_MAX];
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
        side[i] = shape == ISOLATED ? i == chosen->index : roll(shape == THREE_WAY ? 3 : 2);
    }
    tally("partitions", names[shape]);
    trace(NULL, "FAULT partition (%s) until %.2f", names[shape], seconds(until_ms));
    for (uint32_t from = 0; from < MEMBERS_MAX; from++) {
        world.blocked[from] = 0;
        for (uint32_t to = 0; to < MEMBERS_MAX; to++) {
            const bool is_bridge =
                shape == BRIDGED && (from == chosen->index || to == chosen->index);
            const bool is_blocked = shape == RANDOM_LINKS ? from != to && roll(3) == 0
                                    : shape == ONE_WAY    ? side[from] < side[to]
                                                          : side[from] != side[to] && !is_bridge;
            world.blocked[from] |= is_blocked ? set_of(to) : 0;
        }
        if (set_has(world_roster(), from)) {
            trace(&world.members[from], "cannot send to %s",
                  text_of_set(world.blocked[from] & world_roster()).chars);
        }
    }
    world.network_heals_ms = until_ms;
    network_changed();
}

void faults_partition(struct member *member) {
    const enum shape shape = roll(3) == 0 ? SPLIT : (enum shape)roll(SHAPE_COUNT);
    partition_as(shape, member, faults_end_ms());
}

void faults_split(member_set side, uint64_t until_ms) {
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
        world.blocked[i] = set_has(side, i) ? ~side : side;
    }
    world.network_heals_ms = until_ms;
    network_changed();
}

void faults_isolate(const struct member *member, uint64_t until_ms) {
    partition_as(ISOLATED, member, until_ms);
}

void faults_lose_packets(struct member *member) {
    (void)member;
    world.fleet.links.loss_percent = draw_between(DICE_SCHEDULE, 5, 50);
    world.network_heals_ms = faults_end_ms();
    tally("faults", "packet loss");
    trace(NULL, "FAULT %u%% packet loss until %.2f", world.fleet.links.loss_percent,
          seconds(world.network_heals_ms));
}

static void thin_links(struct member *) {
    world.fleet.links.bytes_per_s = 8000U << roll(4);
    world.network_heals_ms = faults_end_ms();
    tally("faults", "thin links");
    trace(NULL, "FAULT each link carries %u B/s until %.2f", world.fleet.links.bytes_per_s,
          seconds(world.network_heals_ms));
}

/* The manual assumes that gossip takes less than keep_ms, and only the default leaves time for a
 * delay. */
static void delay_gossip(struct member *) {
    if (world.parameters.keep_ms == 0) {
        world.fleet.links.gossip_delay_ms = draw_between(DICE_SCHEDULE, 200, 2000);
        world.network_heals_ms = faults_end_ms();
        tally("faults", "slow gossip");
        trace(NULL, "FAULT gossip is delayed by %u ms until %.2f",
              world.fleet.links.gossip_delay_ms, seconds(world.network_heals_ms));
    }
}

/* --- Processes --- */

static void stop_as(struct member *member, enum stop stop, uint64_t until_ms) {
    static const char *const names[] = {"crash", "power loss", "shutdown", "leave"};
    tally("faults", names[stop]);
    trace(member, "FAULT %s until %.2f", names[stop], seconds(until_ms));
    member_stop(member, stop, until_ms);
}

void faults_crash(struct member *member) {
    const enum stop stop = roll(2) == 0 ? STOP_CRASH : STOP_POWER_LOSS;
    stop_as(member, stop, faults_end_ms());
}

void faults_crash_until_end(struct member *member) {
    trace(member, "FAULT crash");
    member_stop(member, STOP_CRASH, NEVER);
}

void faults_restart(struct member *member) {
    const enum stop stop = roll(2) == 0 ? STOP_CLOSE : STOP_LEAVE;
    stop_as(member, stop, faults_end_ms());
}

void faults_pause(struct member *member) {
    member->paused_until_ms = faults_end_ms();
    tally("faults", "pause");
    trace(member, "FAULT process paused until %.2f", seconds(member->paused_until_ms));
}

void faults_stall(struct member *member) {
    member->stalled_until_ms = faults_end_ms();
    tally("faults", "stalled application");
    trace(member, "FAULT application stalled until %.2f", seconds(member->stalled_until_ms));
}

void faults_cold_start(struct member *chosen) {
    const enum stop stop = (enum stop)roll(STOP_COUNT);
    const uint32_t spread_ms = roll(2) == 0 ? 3000 : 25000;
    (void)chosen;
    tally("faults", "cold start");
    trace(NULL, "FAULT cold start");
    for (uint32_t i = 0; i < world.stores_used; i++) {
        struct member *member = &world.members[i];
        const uint64_t start_ms = world.now_ms + 500 + roll(spread_ms);
        if (member->state == MEMBER_STARTING || member->state == MEMBER_SERVING) {
            stop_as(member, member_is_responsive(member) ? stop : STOP_CRASH, start_ms);
        } else {
            member->start_ms = start_ms;
        }
    }
}

/* Simulating a whole hour would be too slow, so all hosts are suspended for most of it. */
void faults_outlast_tombstones(struct member *member) {
    const uint64_t until_ms = world.now_ms + 30000 + roll(10000);
    if (roll(2) == 0) {
        stop_as(member, STOP_POWER_LOSS, until_ms);
    } else {
        partition_as(roll(2) == 0 ? SPLIT : ISOLATED, member, until_ms);
    }
    world_run(20000);
    tally("faults", "expired tombstones");
    trace(NULL, "FAULT the clocks advance past the tombstone lifetime");
    world.skipped_ms += TOMBSTONE_MS + 300000;
    network_tick();
}

/* --- The operator --- */

bool faults_may_change_ring(const struct member *witness) {
    if (!world_keeps_quorums()) {
        return true;
    }
    const member_set roster = world_roster();
    return (roster & ~faults_staying()) == 0 && (roster & ~view_statuses(witness).active) == 0;
}

void faults_join(struct member *) {
    if (world.stores_used < STORES_MAX && set_count(world_roster()) < STORES_AT_ONCE_MAX) {
        tally("members", "new");
        member_add(world.stores_used, 0);
        trace(&world.members[world.stores_used - 1], "FAULT new member");
    }
}

/* The operator sends the command once to several members, and does not count those that remain. */
static void drain_carelessly(void) {
    for (uint32_t count = 1 + roll(world.stores_used); count > 0; count--) {
        struct member *member = faults_pick_member();
        tally("members", "drained carelessly");
        faults_drain_once(member);
    }
}

void faults_drain_once(struct member *member) {
    trace(member, "FAULT drain, whatever remains");
    member->may_drain = true;
    member_enter(member);
    require(henge_node_set_ring_state(member->machine.node, HENGE_RING_DRAINING),
            "henge_node_set_ring_state");
}

static void drain(struct member *member) {
    if (world_keeps_quorums() && roll(4) == 0) {
        drain_carelessly();
    } else if (!member->should_drain && set_count(faults_staying()) > STAYING_MIN) {
        trace(member, "FAULT drain");
        member->should_drain = true;
        member->poll_due_ns = 0;
    } else if (member->should_drain && view_statuses(member).own_state == HENGE_RING_DRAINING) {
        trace(member, "FAULT drain aborted");
        member->should_drain = false;
        member_enter(member);
        require(henge_node_set_ring_state(member->machine.node, HENGE_RING_ACTIVE),
                "henge_node_set_ring_state");
        require(henge_node_keep_ring_settings(member->machine.node),
                "henge_node_keep_ring_settings");
    }
}

void faults_set_weight(struct member *member, uint32_t weight, bool is_configured) {
    tally("members", "weight changed");
    trace(member, "FAULT weight %u%s", weight, is_configured ? ", also in its configuration" : "");
    member->weight = is_configured ? weight : member->weight;
    member_enter(member);
    require(henge_node_set_weight(member->machine.node, weight), "henge_node_set_weight");
}

static void change_weight(struct member *member) {
    const uint32_t weight = roll(WEIGHT_MAX + 1);
    if (faults_may_change_ring(member)) {
        faults_set_weight(member, weight, roll(2) == 0);
    }
}

void faults_set_health(struct member *member, enum henge_health health) {
    trace(member, "FAULT health: %s", henge_health_text(health));
    member_enter(member);
    require(henge_node_set_health(member->machine.node, health), "henge_node_set_health");
}

static void change_health(struct member *member) {
    if (faults_may_change_ring(member)) {
        faults_set_health(member, roll(2) == 0 ? HENGE_FAILING : (enum henge_health)roll(3));
    }
}

static void change_metadata(struct member *member) {
    struct text value = {""};
    text_append(&value, "%" PRIu64, world.now_ms);
    trace(member, "FAULT metadata change");
    member_enter(member);
    require(henge_node_set_metadata(member->machine.node, "note", value.chars),
            "henge_node_set_metadata");
}

enum ring {
    RING_PLAIN,
    RING_NONE,
    RING_IN_TRANSITION,
    RING_ABSENT_OWNER,
    RING_NO_OWNERS,
    RING_COUNT
};

/* The installing member is always part of the ring, and about three in four of the candidates. */
static void install(struct member *installer, enum ring ring, member_set candidates) {
    struct henge_ring_member entries[STORES_MAX + 1];
    struct text zones[STORES_MAX], text = {""};
    const struct henge_ring_member plain = {.size_bytes = sizeof(plain),
                                            .name = ABSENT_NAME,
                                            .vnodes = (uint16_t)world.parameters.vnodes,
                                            .weight = ring == RING_NO_OWNERS ? 0 : 1,
                                            .ring_state = HENGE_RING_ACTIVE};
    size_t count = 0;
    for (uint32_t i = 0; i < world.stores_used && ring != RING_NONE; i++) {
        if (i == installer->index || (set_has(candidates, i) && roll(4) != 0)) {
            struct henge_ring_member *entry = &entries[count++];
            zones[i] = member_zone(&world.members[i]);
            *entry = plain;
            entry->name = world.members[i].name;
            entry->zone = zones[i].chars;
            if (ring == RING_IN_TRANSITION && roll(3) == 0) {
                entry->ring_state = roll(2) == 0 ? HENGE_RING_JOINING : HENGE_RING_DRAINING;
            }
        }
    }
    if (ring == RING_ABSENT_OWNER) {
        entries[count++] = plain;
    }
    for (size_t i = 0; i < count; i++) {
        text_append(&text, " %s:%s:w%u", entries[i].name,
                    henge_ring_state_text(entries[i].ring_state), entries[i].weight);
    }
    world.installed_version++;
    trace(installer, "FAULT installs ring %" PRIu64 ":%s", world.installed_version, text.chars);
    member_enter(installer);
    require(henge_node_install_ring(installer->machine.node, world.installed_version, entries,
                                    count, NULL, 0),
            "henge_node_install_ring");
}

/* The storage policy, which a quorum store needs, does not apply to an installed ring. */
static void install_ring(struct member *member) {
    if (!world_keeps_quorums()) {
        install(member, (enum ring)roll(RING_COUNT), world_roster());
    }
}

/* --- Schedules --- */

const struct fault gossip_faults[] = {
    FAULT(faults_partition, 8, 1, 70),
    FAULT(faults_lose_packets, 1, 1, 30),
    FAULT(thin_links, 1, 1, 30),
    FAULT(delay_gossip, 2, 1, 30),
    FAULT(faults_crash, 5, 3, 60),
    FAULT(faults_restart, 3, 3, 50),
    FAULT(faults_pause, 2, 2, 50),
    FAULT(faults_stall, 2, 2, 50),
    FAULT(faults_cold_start, 2, 1, 35),
    FAULT(faults_outlast_tombstones, 1, 1, 20),
    FAULT(faults_join, 3, 3, 50),
    FAULT(drain, 3, 2, 50),
    FAULT(change_weight, 3, 3, 40),
    FAULT(change_health, 3, 4, 40),
    FAULT(change_metadata, 2, 4, 40),
    FAULT(install_ring, 4, 1, 25),
    {NULL, NULL, 0, 0, 0},
};

uint32_t faults_choose_kinds(const struct fault *faults) {
    uint32_t kinds = 0;
    for (uint32_t i = 0; faults[i].inject != NULL; i++) {
        kinds |= only_selects(faults[i].name, roll(100) < faults[i].runs_percent) ? 1u << i : 0;
    }
    return kinds != 0 || only_is_set() ? kinds : 1;
}

void faults_inject(const struct fault *faults, uint32_t kinds) {
    uint32_t kind = 0, total = 0;
    for (uint32_t i = 0; faults[i].inject != NULL; i++) {
        if ((kinds >> i & 1) != 0) {
            total += faults[i].frequency;
            kind = roll(total) < faults[i].frequency ? i : kind;
        }
    }
    for (uint32_t count = roll(2) == 0 ? 1 : 1 + roll(faults[kind].members_max);
         count > 0 && kinds != 0; count--) {
        struct member *member = faults_pick_member();
        if (member != NULL && faults[kind].inject != NULL) {
            faults[kind].inject(member);
        }
    }
}

/* Returns false if the member is leaving. A starting one serves after a bounded wait, whether or
 * not it has joined. */
static bool keep_as_owner(struct member *member) {
    do {
        world_run(500);
    } while (!member->should_drain && member->state != MEMBER_SERVING);
    if (member->should_drain) {
        return false;
    }
    faults_set_health(member, HENGE_HEALTHY);
    const struct statuses statuses = view_statuses(member);
    if (statuses.own_weight == 0 || statuses.own_state == HENGE_RING_DRAINING) {
        faults_set_weight(member, 1, true);
    }
    return true;
}

void faults_end(void) {
    const bool restores_health = roll(2) == 0;
    trace(NULL, "FAULTS END");
    world.network_heals_ms = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        struct member *member = &world.members[i];
        member->paused_until_ms = member->stalled_until_ms = 0;
        member->start_ms = world.now_ms + roll(2000);
        if (restores_health && member->state == MEMBER_SERVING) {
            faults_set_health(member, HENGE_HEALTHY);
        }
    }
    /* The operator makes sure that there are enough owners, or a drain would never finish. */
    struct member *anchor = NULL;
    for (uint32_t i = 0, owners = 0; i < world.stores_used && owners < world.parameters.replicas;
         i++) {
        if (keep_as_owner(&world.members[i])) {
            anchor = anchor != NULL ? anchor : &world.members[i];
            owners++;
        }
    }
    if (world.installed_version > 0) {
        ASSERT(anchor != nullptr);
        install(anchor, roll(2) == 0 ? RING_PLAIN : RING_NONE, faults_staying());
    }
}
