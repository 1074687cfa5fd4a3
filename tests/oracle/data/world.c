/* tests/oracle/data/world.c - random numbers and the passage of time. See world.h. */
#include "tests/oracle/data/world.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/network.h"
#include "tests/oracle/data/optional_modes.h"
#include "tests/oracle/data/trace.h"
#include <string.h>

struct world world;

uint64_t draw_u64(enum dice dice) {
    const uint64_t counter[] = {world.seed, dice, world.draws[dice]++};
    return henge_ring_hash(counter, sizeof(counter));
}

uint32_t draw(enum dice dice, uint32_t limit) {
    return (uint32_t)(draw_u64(dice) % limit);
}

uint32_t draw_between(enum dice dice, uint32_t low, uint32_t high) {
    return low + draw(dice, high - low + 1);
}

bool draw_chance(enum dice dice, uint32_t percent) {
    return draw(dice, 100) < percent;
}

uint64_t world_now_ns(void) {
    return (1000 + world.now_ms + world.skipped_ms) * 1000000;
}

uint64_t world_wall_ms(void) {
    return fleet_wall_ms(&world.fleet);
}

member_set world_roster(void) {
    member_set roster = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        roster |= world.members[i].is_retired ? 0 : set_of(i);
    }
    return roster;
}

static void heal_network(void) {
    trace(NULL, "FAULT ends: the network is healthy");
    memset(world.blocked, 0, sizeof(world.blocked));
    world.fleet.links = (struct link_quality){};
    world.firewalled = 0;
    world.network_heals_ms = NEVER;
    network_changed();
}

void world_run(uint64_t ms) {
    for (const uint64_t end_ms = world.now_ms + ms; world.now_ms < end_ms;) {
        world.now_ms += TICK_MS;
        network_tick();
        if (optional_modes.begin_tick != NULL) {
            optional_modes.begin_tick();
        }
        if (world.network_heals_ms <= world.now_ms) {
            heal_network();
        }
        for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
            if (world.members[i].state != MEMBER_UNUSED) {
                member_tick(&world.members[i]);
            }
        }
        world.mode->tick();
    }
}
