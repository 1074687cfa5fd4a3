/* tests/oracle/data/writes.c - see writes.h. */
#include "tests/oracle/data/writes.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/network.h"
#include "tests/oracle/data/trace.h"
#include "tests/oracle/data/view.h"

enum { KEY_ATTEMPTS = 8 };

uint32_t writes_quorum(void) {
    return world.parameters.replicas / 2 + 1;
}

bool writes_can_ask(const struct member *from, const struct member *to) {
    return member_is_responsive(to) && network_connects(from, to) &&
           (to->engine.transfers == NULL ||
            henge_transfers_get_state(to->engine.transfers) >= HENGE_TRANSFERS_INCOMPLETE) &&
           (!world.parameters.is_fenced || view_rings(from) == view_rings(to));
}

/* Rule 5 of docs/storage-engines.md: with quorums, only a member that sees a majority serves. */
static bool accepts(const struct member *member, uint32_t key) {
    return view_is_replica(member, key) &&
           (!world.parameters.uses_quorums ||
            henge_transfers_sees_majority(member->engine.transfers));
}

bool writes_is_acknowledged(const struct owner_sets *owners, member_set accepted) {
    if (!world.parameters.uses_quorums) {
        return (owners->alive & ~accepted) == 0;
    }
    return set_count(accepted & owners->current) >= writes_quorum() &&
           set_count(accepted & owners->next) >= writes_quorum();
}

/* Rule 1 of docs/storage-engines.md: in the current ring, an owner counts only where it is
 * complete. */
bool writes_is_acknowledged_for(uint32_t key, const struct owner_sets *owners,
                                member_set accepted) {
    const uint64_t hash = world.keys[key].hash;
    struct owner_sets counted = *owners;
    for (uint32_t i = 0; i < world.stores_used && world_keeps_quorums(); i++) {
        if (set_has(accepted, i) &&
            !henge_transfers_has(world.members[i].engine.transfers, hash - 1, hash)) {
            counted.current &= ~set_of(i);
        }
    }
    return writes_is_acknowledged(&counted, accepted);
}

static member_set lose_one(member_set targets) {
    if (!world_keeps_quorums() || targets == 0 || draw_chance(DICE_WRITES, 50)) {
        return targets;
    }
    member_set rest = targets;
    for (uint32_t skipped = draw(DICE_WRITES, set_count(targets)); skipped > 0; skipped--) {
        rest &= rest - 1;
    }
    return targets & ~set_of((uint32_t)__builtin_ctz(rest));
}

member_set writes_lose_some(member_set targets) {
    const member_set rest = lose_one(targets);
    /* With a pending owner, a write that misses two replicas can still have both of its quorums. */
    return set_count(targets) > world.parameters.replicas ? lose_one(rest) : rest;
}

static void coordinate(const struct member *coordinator, uint32_t key) {
    const struct owner_sets owners = view_owners(coordinator, key);
    const uint32_t number = world.keys[key].writes++;
    const write_set write = UINT64_C(1) << number;
    const bool is_lone = world.parameters.has_lone_writes && draw(DICE_WRITES, 4) == 0 &&
                         set_has(owners.current & owners.next, coordinator->index);
    const member_set targets =
        is_lone ? set_of(coordinator->index) : writes_lose_some(owners.alive);
    member_set accepted = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        struct member *replica = &world.members[i];
        if (set_has(targets, i) && writes_can_ask(coordinator, replica) && accepts(replica, key)) {
            replica->rows[key].records |= write;
            accepted |= set_of(i);
        }
    }
    const bool is_done = set_has(accepted, coordinator->index) &&
                         (is_lone || writes_is_acknowledged_for(key, &owners, accepted));
    world.keys[key].lone |= is_lone ? write : 0;
    if (is_done) {
        world.keys[key].acknowledged |= write;
        world.acknowledged++;
    }
    if (key == tracing.key) {
        trace(coordinator, "write %u accepted by %s: %s", number, text_of_set(accepted).chars,
              is_done ? "acknowledged" : "failed");
    }
}

void writes_submit(void) {
    const struct member *coordinator = &world.members[draw(DICE_WRITES, world.stores_used)];
    for (int i = 0; i < KEY_ATTEMPTS && member_is_responsive(coordinator); i++) {
        const uint32_t key = draw(DICE_WRITES, KEYS);
        if (world.keys[key].writes < WRITES_PER_KEY && accepts(coordinator, key)) {
            coordinate(coordinator, key);
            return;
        }
    }
}

void writes_run_for(uint64_t ms) {
    world.takes_writes = true;
    world_run(ms);
    world.takes_writes = false;
}
