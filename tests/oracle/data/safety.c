/* tests/oracle/data/safety.c - see safety.h.
 *
 * Property 2 exempts what no implementation could know. A witness is a member that was present at
 * the last settled point and has not lost its data_dir since. A member is informed if it is a
 * witness, or has seen one ALIVE since it started. A member is excused for a key if
 *
 *   - it reported the key complete before it was informed, unless it is new to a quorum store;
 *   - it deleted the key and then lost its data_dir, and with it the record of where the key went;
 *   - or it copied the key from a member that was excused.
 *
 * An excuse ends when the missing writes arrive, or at the next settled point. */
#include "tests/oracle/data/safety.h"
#include "tests/oracle/data/trace.h"
#include "tests/oracle/data/view.h"

static write_set missing_writes(const struct member *member, uint32_t key) {
    return world.keys[key].settled & ~member->rows[key].records;
}

void safety_erase(struct member *member, uint32_t key, const char *event) {
    write_set lost = member->rows[key].records & world.keys[key].acknowledged;
    world.deleted += member->rows[key].records != 0;
    member->has_deleted[key] |= (member->rows[key].records & world.keys[key].settled) != 0;
    member->rows[key].records = member->rows[key].tombstones = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        lost &= world.members[i].has_old_disk ? UINT64_MAX : ~world.members[i].rows[key].records;
    }
    if (lost != 0) {
        fail_writes(FAILURE_LOST, key, lost, "%s on %s removed the last copy", event, member->name);
        /* The other checks need not report the same loss again. */
        world.keys[key].acknowledged &= ~lost;
        world.keys[key].settled &= ~lost;
    }
}

/* Only a member of the store can have admitted it, so it is never a new cluster by itself. */
static bool is_new_to_quorum_store(const struct member *member) {
    return world_keeps_quorums() && member->starts == 1;
}

void safety_check_has(struct member *member) {
    for (uint32_t key = 0; key < KEYS; key++) {
        const uint64_t hash = world.keys[key].hash;
        const write_set missing = missing_writes(member, key);
        if (missing == 0) {
            member->is_excused[key] = false;
        } else if (!member->is_excused[key] &&
                   henge_transfers_has(member->engine.transfers, hash - 1, hash)) {
            if (member->is_informed || is_new_to_quorum_store(member)) {
                fail_writes(FAILURE_INCOMPLETE, key, missing,
                            "henge_transfers_has is true on %s, which lacks a settled write",
                            member->name);
            }
            member->is_excused[key] = true;
        }
    }
}

void safety_check_delete(const struct member *member, uint32_t key) {
    const struct owner_sets owners = view_owners(member, key);
    if (set_has(owners.current, member->index)) {
        fail(FAILURE_API, "%s got DELETE for key %u, which it owns", member->name, key);
    } else if (member->rows[key].records != 0 && (owners.current == 0 || owners.has_absent)) {
        fail(FAILURE_API, "%s got DELETE for key %u, which has %s", member->name, key,
             owners.has_absent ? "an absent owner" : "no owners");
    }
}

/* A FETCH that lists sources may leave out a dead holder: a handoff lists only one member, and
 * re-replication must not wait. Property 2 judges the outcome of those. */
void safety_check_sources(const struct member *member, const struct henge_transfer_event *event) {
    if (event->sources_count > 0 || event->sources_down > 0 || !member->is_witness) {
        return;
    }
    const member_set dead = view_statuses(member).dead;
    for (uint32_t key = 0; key < KEYS; key++) {
        for (uint32_t i = 0; i < world.stores_used && !member->is_excused[key]; i++) {
            const write_set held = missing_writes(member, key) & world.members[i].rows[key].records;
            if (held != 0 && set_has(dead & world.keys[key].settled_owners, i) &&
                key_is_in(key, event->after, event->until)) {
                fail_writes(FAILURE_SOURCES, key, held,
                            "FETCH on %s has no sources and none down, but the owner %s is DEAD",
                            member->name, world.members[i].name);
            }
        }
    }
}

void safety_settled(void) {
    const member_set roster = world_roster();
    trace(NULL, "SETTLED with %s", text_of_set(roster).chars);
    for (uint32_t key = 0; key < KEYS; key++) {
        struct key *state = &world.keys[key];
        state->settled_owners = view_owners(&world.members[__builtin_ctz(roster)], key).current;
        state->settled = state->acknowledged;
        for (uint32_t i = 0; i < world.stores_used; i++) {
            struct member *member = &world.members[i];
            state->settled &=
                set_has(state->settled_owners, i) ? member->rows[key].records : UINT64_MAX;
            member->has_deleted[key] = member->is_excused[key] = false;
            member->is_witness = member->is_informed = set_has(roster, i);
        }
    }
}

void safety_started(struct member *member, bool has_kept_data_dir) {
    member->is_witness &= has_kept_data_dir;
    member->is_informed = member->is_witness;
    for (uint32_t key = 0; key < KEYS && !has_kept_data_dir; key++) {
        member->is_excused[key] |= member->has_deleted[key];
    }
}

void safety_polled(struct member *member, member_set alive) {
    for (uint32_t i = 0; i < world.stores_used && !member->is_informed; i++) {
        if (set_has(alive, i) && world.members[i].is_witness) {
            trace(member, "has seen %s, which remembers the cluster", world.members[i].name);
            member->is_informed = true;
        }
    }
}
