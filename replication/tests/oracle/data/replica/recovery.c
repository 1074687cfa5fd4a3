/* replication/tests/oracle/data/replica/recovery.c - see recovery.h. */
#include "replication/tests/oracle/data/replica/recovery.h"
#include "tests/oracle/data/directed.h"
#include "tests/oracle/data/faults.h"
#include "replication/tests/oracle/data/managed/epochs.h"
#include "tests/oracle/data/member.h"
#include "replication/tests/oracle/data/replica/application.h"
#include "replication/tests/oracle/data/replica/clients.h"
#include "replication/tests/oracle/data/replica/inspect.h"
#include "replication/tests/oracle/data/replica/records.h"
#include "replication/tests/oracle/data/replica/shape.h"
#include "replication/tests/oracle/data/replica/storage.h"
#include "tests/oracle/data/tally.h"
#include <inttypes.h>

enum { DRAIN_MS = 60000, LISTS_MS = 1000 };

/* In a shorter list than henge would ever have, reports and a rescan keep evicting each other. */
enum { ENTRIES_MIN = 4 };

static struct key_set exempt;
static bool holds_reviews;

static struct henge_shard *shard_at(const struct member *member, uint32_t index) {
    return henge_replica_shard(process_of(member)->replica, index);
}

static bool has_lists(const struct member *member) {
    return process_of(member)->replica != NULL && !member->is_older;
}

static uint32_t index_for(const struct member *member, uint32_t key) {
    return henge_shard_of(world.keys[key].hash, process_shards(member));
}

static struct henge_shard *shard_for(const struct member *member, uint32_t key) {
    return shard_at(member, index_for(member, key));
}

void recovery_limit_lists(const struct member *member, uint32_t entries) {
    for (uint32_t i = 0; i < process_shards(member) && has_lists(member); i++) {
        inspect_limit_list(shard_at(member, i), entries);
    }
}

void recovery_delay_rescans(const struct member *member, uint32_t ms) {
    for (uint32_t i = 0; i < process_shards(member) && has_lists(member); i++) {
        inspect_delay_rescan(shard_at(member, i), world_now_ns() + ms * UINT64_C(1000000));
    }
}

static void apply_hold(const struct member *member) {
    for (uint32_t i = 0; i < process_shards(member) && has_lists(member); i++) {
        inspect_hold_reviews(shard_at(member, i), holds_reviews);
    }
}

void recovery_hold_reviews(bool holds) {
    holds_reviews = holds;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        apply_hold(&world.members[i]);
        world.members[i].poll_due_ns = 0;
    }
}

void recovery_open(const struct member *member) {
    for (uint32_t i = 0; i < process_shards(member) && shape.listed_records != 0; i++) {
        inspect_limit_listings(shard_at(member, i), shape.listed_records + (member->index + i) % 3);
    }
    for (uint32_t i = 0; i < process_shards(member) && has_lists(member) && world.seed % 7 < 2;
         i++) {
        inspect_limit_garbage(shard_at(member, i), 1 + (member->index + i) % 4);
    }
    /* Until it is verified, a restarted shard distrusts so much that it would mask many mutants. */
    for (uint32_t i = 0;
         i < process_shards(member) && has_lists(member) && directed_ignores_preconditions; i++) {
        inspect_skip_verification(shard_at(member, i));
    }
    apply_hold(member);
    if (shape.list_entries[member->index] != 0) {
        recovery_limit_lists(member, shape.list_entries[member->index]);
    }
}

/* --- The state of a key --- */

static struct henge_record_version version_of(struct copy copy) {
    return (struct henge_record_version){copy.epoch, copy.counter};
}

static bool is_listed(const struct member *member, uint32_t key, struct copy copy) {
    const struct key_bytes bytes = {world.seed, key};
    const struct henge_record record = {.hash = world.keys[key].hash,
                                        .version = version_of(copy),
                                        .key = &bytes,
                                        .key_bytes = sizeof(bytes)};
    return inspect_is_listed(shard_for(member, key), &record);
}

bool recovery_is_listed(const struct member *member, uint32_t key) {
    return has_lists(member) &&
           is_listed(member, key, (struct copy){.epoch = UINT64_MAX, .counter = UINT64_MAX});
}

bool recovery_has_gap(const struct member *member, uint32_t key) {
    return has_lists(member) && inspect_list(shard_for(member, key)).has_gap;
}

static bool is_below_stored_floor(const struct member *member, uint32_t key, struct copy copy) {
    return inspect_is_below_floor(
        shard_for(member, key), &host_of(member)->states[index_for(member, key)], version_of(copy));
}

/* --- The invariant --- */

void recovery_exempt(uint32_t key) {
    key_set_add(&exempt, key);
}

static void audit_member(const struct member *member, uint32_t key, member_set voting_owners) {
    const struct copy visible = storage_visible(member, key), durable = host_of(member)->disk[key];
    const member_set lacking = storage_lacking(key, visible) & voting_owners;
    if (durable.value != 0 && copy_is_newer(storage_collected(key), durable)) {
        fail(FAILURE_SURPLUS, "%s has value %u of key %u, although a newer tombstone was collected",
             member->name, durable.value, key);
    }
    if (lacking == 0) {
        return;
    }
    if (!is_listed(member, key, visible) &&
        !inspect_is_in_gap(shard_for(member, key), version_of(visible))) {
        fail(FAILURE_UNLISTED, "%s takes value %u of key %u for settled, but %s lack it",
             member->name, visible.value, key, text_of_set(lacking).chars);
    }
    /* A power failure may leave either copy. */
    if (is_below_stored_floor(member, key, visible) ||
        (is_below_stored_floor(member, key, durable) &&
         (storage_lacking(key, durable) & voting_owners) != 0)) {
        fail(FAILURE_UNLISTED, "%s has key %u below its stored floor, but %s lack value %u",
             member->name, key, text_of_set(lacking).chars, visible.value);
    }
}

void recovery_audit(uint32_t key, member_set voting_owners) {
    for (uint32_t i = 0; i < world.stores_used && !key_set_has(&exempt, key); i++) {
        if (set_has(voting_owners, i) && has_lists(&world.members[i]) &&
            !key_set_has(&model.hosts[i].hurt_keys, key)) {
            audit_member(&world.members[i], key, voting_owners);
        }
    }
}

/* --- Progress --- */

/* Returns a member that has not finished, or NULL. */
static const struct member *find_unfinished(uint32_t *shard_out) {
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const struct member *member = &world.members[i];
        for (uint32_t j = 0; has_lists(member) && j < process_shards(member); j++) {
            const struct list_summary list = inspect_list(shard_at(member, j));
            if (list.entries > 0 || list.has_gap || !list.is_complete) {
                *shard_out = j;
                return member;
            }
        }
    }
    return NULL;
}

bool recovery_is_done(void) {
    uint32_t shard;
    return find_unfinished(&shard) == NULL;
}

static const struct member *find_unverified(void) {
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const struct member *member = &world.members[i];
        for (uint32_t j = 0; has_lists(member) && j < process_shards(member); j++) {
            if (!inspect_is_verified(shard_at(member, j))) {
                return member;
            }
        }
    }
    return NULL;
}

void recovery_await_verification(void) {
    RUN_UNTIL(failures != 0 || find_unverified() == NULL, 3 * DRAIN_MS);
    const struct member *member = find_unverified();
    if (member != NULL && failures == 0) {
        fail(FAILURE_STUCK, "the storage of %s is never verified", member->name);
    }
}

void recovery_check_done(void) {
    uint32_t index;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const struct member *member = &world.members[i];
        if (has_lists(member) && inspect_list(shard_at(member, 0)).entries_max < ENTRIES_MIN) {
            recovery_limit_lists(member, ENTRIES_MIN);
        }
    }
    recovery_await_verification();
    RUN_UNTIL(failures != 0 || recovery_is_done(), DRAIN_MS);
    const struct member *member = find_unfinished(&index);
    if (member != NULL && failures == 0) {
        const struct list_summary list = inspect_list(shard_at(member, index));
        fail(FAILURE_STUCK, "shard %u of %s keeps %s list of %u entries and %s gap", index,
             member->name, list.is_complete ? "a complete" : "an incomplete", list.entries,
             list.has_gap ? "a" : "no");
    }
}

static uint64_t count_rounds(void) {
    uint64_t rounds = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        if (world.members[i].is_open) {
            const struct henge_replica_stats stats = process_stats(&world.members[i]);
            rounds += stats.write_rounds + stats.read_rounds;
        }
    }
    return rounds;
}

static bool is_failed_over(void) {
    bool is_done = true;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        if (world.members[i].is_open) {
            const struct henge_topology_status status = model_status(&world.members[i]);
            is_done &= status.down > 0 && status.epoch == epochs_latest() &&
                       (status.is_ready || model.hosts[i].is_leaving);
        }
    }
    return is_done;
}

void recovery_check_failover(struct member *victim) {
    trace(victim, "FAULT crash, after which reads must be cheap");
    member_stop(victim, STOP_CRASH, NEVER);
    RUN_UNTIL(is_failed_over(), AWAIT_MS);
    const uint64_t epoch = is_failed_over() ? epochs_latest() : 0, rounds = count_rounds();
    world_run(LISTS_MS);
    for (uint32_t key = 0; key < model.keys; key++) {
        (void)clients_submit(faults_pick_member(), 0, key, ACTION_GET, 0);
    }
    RUN_UNTIL(clients_in_flight() == 0, AWAIT_MS);
    /* A later epoch may have changed the tokens again. */
    if (epoch == epochs_latest()) {
        tally("checked in a healthy cluster", "reads after a failover");
        if (count_rounds() != rounds) {
            fail(FAILURE_THROUGHPUT,
                 "reads of settled keys need %" PRIu64 " rounds after a failover",
                 count_rounds() - rounds);
        }
    }
}
