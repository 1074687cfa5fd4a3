/* tests/oracle/data/quorum/requests.c - see requests.h. */
#include "tests/oracle/data/quorum/requests.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/tally.h"
#include "tests/oracle/data/view.h"
#include "tests/oracle/data/writes.h"

enum { READS_PER_TICK = 16, TICKS_PER_DELETE = 3, TICKS_PER_COLLECTION = 10 };

static bool serves(const struct member *member) {
    return member_is_responsive(member) && henge_transfers_sees_majority(member->engine.transfers);
}

/* Returns those of `members` that answer the coordinator. */
static member_set answering(const struct member *coordinator, member_set members) {
    member_set set = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const struct member *member = &world.members[i];
        if (set_has(members, i) && serves(member) && writes_can_ask(coordinator, member)) {
            set |= set_of(i);
        }
    }
    return set;
}

static void judge_quorum(const struct member *coordinator, uint32_t key, member_set quorum) {
    write_set records = 0, tombstones = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        records |= set_has(quorum, i) ? world.members[i].rows[key].records : 0;
        tombstones |= set_has(quorum, i) ? world.members[i].rows[key].tombstones : 0;
    }
    const write_set missed = world.keys[key].acknowledged & ~records;
    const write_set revived =
        world.keys[key].deleted & ~world.keys[key].revivable & records & ~tombstones;
    if (missed != 0) {
        fail_writes(FAILURE_STALE, key, missed, "a read of %s through %s misses a write",
                    text_of_set(quorum).chars, coordinator->name);
    }
    if (revived != 0) {
        fail_writes(FAILURE_REVIVED, key, revived,
                    "a read of %s through %s returns a deleted write", text_of_set(quorum).chars,
                    coordinator->name);
    }
}

bool requests_read(const struct member *coordinator, uint32_t key) {
    const uint64_t hash = world.keys[key].hash;
    const struct owner_sets owners = view_owners(coordinator, key);
    const member_set answered =
        serves(coordinator) ? answering(coordinator, owners.current | owners.next) : 0;
    /* A current owner answers only where it is complete, and a pending one always does. */
    member_set replies = answered & ~owners.current;
    bool has_quorum = false;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        if (set_has(answered & owners.current, i) &&
            henge_transfers_has(world.members[i].engine.transfers, hash - 1, hash)) {
            replies |= set_of(i);
        }
    }
    for (member_set subset = replies; subset != 0; subset = (subset - 1) & replies) {
        if (writes_is_acknowledged(&owners, subset)) {
            judge_quorum(coordinator, key, subset);
            has_quorum = true;
        }
    }
    return has_quorum;
}

/* Deletes about half of a key's records, including those whose write has failed. */
static void delete_some(const struct member *coordinator, uint32_t key) {
    struct key *state = &world.keys[key];
    const write_set written =
        state->writes == 0 ? 0 : UINT64_MAX >> (WRITES_PER_KEY - state->writes);
    const write_set records = written & draw_u64(DICE_WRITES);
    const struct owner_sets owners = view_owners(coordinator, key);
    const member_set accepted = answering(coordinator, writes_lose_some(owners.alive));
    if (records == 0 || accepted == 0) {
        return;
    }
    for (uint32_t i = 0; i < world.stores_used; i++) {
        if (set_has(accepted, i)) {
            engine_merge(&world.members[i].engine, key, (struct row){.tombstones = records});
        }
    }
    state->acknowledged &= ~records; /* even a failed delete may take effect */
    state->settled &= ~records;
    if (writes_is_acknowledged_for(key, &owners, accepted)) {
        state->deleted |= records;
        tally("requests", "deletes");
    }
    if (key == tracing.key) {
        trace(coordinator, "delete of %#llx accepted by %s", (unsigned long long)records,
              text_of_set(accepted).chars);
    }
}

/* Stores the coordinator's tombstones on all owners, and then drops them. */
static void collect(const struct member *coordinator, uint32_t key) {
    const write_set tombstones = coordinator->rows[key].tombstones;
    if (tombstones == 0 || !view_is_settled(coordinator, key)) {
        return;
    }
    const struct owner_sets owners = view_owners(coordinator, key);
    if (answering(coordinator, owners.current) != owners.current || owners.next != owners.current) {
        return;
    }
    for (uint32_t i = 0; i < world.stores_used; i++) {
        if (set_has(owners.current, i)) {
            world.members[i].rows[key].records &= ~tombstones;
            world.members[i].rows[key].tombstones &= ~tombstones;
        }
    }
    world.keys[key].deleted |= tombstones;
    world.keys[key].collected |= tombstones;
    tally("requests", "collections of tombstones");
    if (key == tracing.key) {
        trace(coordinator, "drops the tombstones %#llx on %s", (unsigned long long)tombstones,
              text_of_set(owners.current).chars);
    }
}

void requests_tick(void) {
    const struct member *coordinator = &world.members[draw(DICE_WRITES, world.stores_used)];
    const uint32_t first = draw(DICE_WRITES, KEYS);
    const uint64_t ticks = world.now_ms / TICK_MS;
    if (!serves(coordinator)) {
        return;
    }
    for (uint32_t i = 0; i < READS_PER_TICK; i++) {
        tally("requests",
              requests_read(coordinator, (first + i) % KEYS) ? "reads" : "failed reads");
    }
    if (ticks % TICKS_PER_DELETE == 0) {
        delete_some(coordinator, first);
    }
    for (uint32_t key = 0; key < KEYS && ticks % TICKS_PER_COLLECTION == 0; key++) {
        collect(coordinator, key);
    }
}
