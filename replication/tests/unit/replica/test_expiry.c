/* Expiry, versions and conditions without faults, and how a cluster enables expiry. The data oracle
 * covers them under faults. */
#include "replication/lib/replica/requests/requests.h"
#include "replication/tests/support/replicas.h"
#include "tests/support/tier.h"
#include "tests/unit/condition_lookup.h"
#include <criterion/criterion.h>
#include <string.h>

TestSuite(expiry, .init = replicas_begin, .fini = replicas_end);

enum { MEMBERS = 3, HOUR_MS = 3600000, REPLIES_MAX = 4 };
enum command { SET, SET_EXPIRY, REPLY_INFO };

struct reply {
    struct henge_result result;
    struct henge_key_info info;
    uint8_t value[64];
};

static const struct henge_terms none;
static const uint32_t key = 7;
static uint32_t in_flight;
static struct henge_record_version promised; /* to the last update */

static uint32_t update(void *context, struct henge_update *input) {
    const struct henge_key_info info = henge_update_info(input);
    uint64_t expires_ms;
    (void)context;
    promised = henge_update_next_version(input);
    if (input->command == SET) {
        henge_update_set(input, input->argument, input->argument_bytes);
    } else if (input->command == SET_EXPIRY) {
        memcpy(&expires_ms, input->argument, sizeof(expires_ms));
        henge_update_expire(input, expires_ms);
    } else {
        henge_update_reply(input, &info, sizeof(info));
    }
    return 0;
}

static void done(void *context, const struct henge_result *result) {
    struct reply *reply = context;
    cr_assert_lt(result->value_bytes, sizeof(reply->value));
    reply->result = *result;
    if (result->value != NULL) {
        memcpy(reply->value, result->value, result->value_bytes);
    }
    in_flight--;
}

static void submit(uint32_t member, struct henge_operation operation, struct henge_terms terms,
                   struct reply *reply) {
    *reply = (struct reply){.info.now_ms = 1};
    operation.size_bytes = sizeof(operation);
    operation.key = operation.key != NULL ? operation.key : &key;
    operation.key_bytes = sizeof(key);
    operation.done = done;
    operation.context = reply;
    terms.size_bytes = sizeof(terms);
    terms.info_out = &reply->info;
    struct henge_shard *shard = henge_replica_shard(replicas.members[member].replica, 0);
    cr_assert_eq(henge_shard_submit_with(shard, &operation, &terms), HENGE_OK);
    in_flight++;
}

/* The members take turns, so most operations are forwarded. */
static struct reply execute(struct henge_operation operation, struct henge_terms terms) {
    static uint32_t turn;
    struct reply reply;
    do {
        turn = (turn + 1) % MEMBERS;
    } while (replicas.members[turn].replica == NULL);
    submit(turn, operation, terms, &reply);
    REPLICAS_AWAIT(in_flight == 0);
    return reply;
}

static struct henge_operation put_of(const char *value) {
    return (struct henge_operation){
        .kind = HENGE_OP_PUT, .value = value, .value_bytes = strlen(value)};
}

static struct reply put(const char *value, struct henge_terms terms) {
    return execute(put_of(value), terms);
}

static struct reply get(void) {
    return execute((struct henge_operation){.kind = HENGE_OP_GET}, none);
}

static struct reply run(enum command command, const void *argument, size_t bytes) {
    return execute(
        (struct henge_operation){
            .kind = HENGE_OP_UPDATE, .command = command, .value = argument, .value_bytes = bytes},
        none);
}

static struct reply set_expiry(uint64_t expires_ms) {
    return run(SET_EXPIRY, &expires_ms, sizeof(expires_ms));
}

static struct henge_terms if_version(struct henge_record_version version) {
    return (struct henge_terms){.is_conditional = true, .if_version = version};
}

static bool is_same(struct henge_record_version one, struct henge_record_version other) {
    return one.high == other.high && one.low == other.low;
}

static void restart(uint32_t index, bool allows_expiry) {
    struct replica_member *member = &replicas.members[index];
    replicas_close(member);
    for (uint32_t i = 0; i < member->shards; i++) {
        member->storages[i].allows_expiry = allows_expiry;
    }
    cr_assert_eq(replicas_open(member, member->shards), HENGE_OK);
}

/* Upgrades the engines of the first members. */
static void form(uint32_t upgraded) {
    replicas.options.update = update;
    replicas.options.tombstone_age_s = 2;
    replicas_form(MEMBERS, (uint32_t[]){1, 2, 1});
    for (uint32_t i = 0; i < upgraded; i++) {
        restart(i, true);
    }
    REPLICAS_AWAIT(replicas_are_settled());
}

static uint64_t records(void) {
    return replicas_count(0) + replicas_count(1) + replicas_count(2);
}

/* --- Versions --- */

Test(expiry, a_conditional_write_needs_the_current_version_and_any_engine) {
    const struct henge_operation delete = {.kind = HENGE_OP_DELETE};
    const struct henge_record_version absent = {0};
    form(0);
    const struct reply first = put("a", if_version(absent));
    cr_assert_eq(first.result.outcome, HENGE_DONE);
    for (int i = 0; i < MEMBERS; i++) {
        const struct reply stale = put("b", if_version(absent));
        cr_assert(stale.result.outcome == HENGE_NOT_EXECUTED && stale.result.status == HENGE_STALE);
        cr_assert(is_same(stale.info.version, first.info.version));
    }
    const struct reply second = put("c", if_version(first.info.version));
    cr_assert_eq(execute(delete, if_version(first.info.version)).result.status, HENGE_STALE);
    cr_assert_eq(get().value[0], 'c');
    cr_assert(execute(delete, if_version(second.info.version)).result.existed);
    cr_assert(is_same(get().info.version, absent));
}

Test(expiry, versions_increase_within_a_batch_and_after_a_tombstone_is_collected) {
    struct reply replies[REPLIES_MAX];
    form(MEMBERS);
    replicas.wall_ahead_ms = HOUR_MS;
    for (int i = 0; i < REPLIES_MAX; i++) {
        submit(0, put_of("a"), (struct henge_terms){.ttl_ms = i % 2 == 0 ? 0 : 100}, &replies[i]);
    }
    REPLICAS_AWAIT(in_flight == 0);
    for (int i = 1; i < REPLIES_MAX; i++) {
        cr_assert(
            henge_record_version_is_newer(replies[i].info.version, replies[i - 1].info.version));
    }
    REPLICAS_AWAIT(records() == 0);
    replicas.wall_ahead_ms = 0;
    for (uint32_t i = 0; i < MEMBERS; i++) {
        restart(i, true);
    }
    const struct reply later = run(SET, "b", 1);
    cr_assert(
        henge_record_version_is_newer(later.info.version, replies[REPLIES_MAX - 1].info.version));
    cr_assert(is_same(later.info.version, promised));
    /* Until the failovers are over, a new primary may give the key another version. */
    REPLICAS_AWAIT(replicas_are_settled());
    (void)run(SET, "c", 1);
    cr_assert(is_same(get().info.version, promised));
}

/* --- Expiry --- */

Test(expiry, an_update_reads_keeps_sets_and_clears_the_time) {
    struct henge_key_info seen;
    form(MEMBERS);
    cr_assert_eq(set_expiry(UINT64_MAX).info.expires_ms, 0);
    const struct reply first = put("a", (struct henge_terms){.ttl_ms = HOUR_MS});
    cr_assert_eq(first.info.expires_ms, first.info.now_ms + HOUR_MS);
    memcpy(&seen, run(REPLY_INFO, NULL, 0).value, sizeof(seen));
    cr_assert(seen.expires_ms == first.info.expires_ms &&
              is_same(seen.version, first.info.version));
    (void)run(SET, "", 0);
    const struct reply kept = get();
    cr_assert(kept.result.value != NULL && kept.result.value_bytes == 0);
    cr_assert_eq(kept.info.expires_ms, first.info.expires_ms);
    cr_assert(is_same(set_expiry(UINT64_MAX).info.version, promised));
    cr_assert_eq(get().info.expires_ms, UINT64_MAX);
    (void)set_expiry(0);
    cr_assert(get().result.existed && get().info.expires_ms == 0);
    (void)put("b", (struct henge_terms){.ttl_ms = UINT64_MAX});
    cr_assert_eq(get().info.expires_ms, UINT64_MAX);
    (void)put("c", none);
    cr_assert_eq(get().info.expires_ms, 0);
    (void)set_expiry(1);
    cr_assert_not(get().result.existed);
    (void)put("d", none);
    (void)put("e", (struct henge_terms){.expires_ms = 1});
    cr_assert_not(get().result.existed);
}

static void expect_no_return(void) {
    form(MEMBERS);
    (void)put("a", (struct henge_terms){.ttl_ms = HOUR_MS});
    for (int i = 0; i < 10; i++) { /* acquires a lease, if there are any */
        cr_assert(get().result.existed);
        replicas_run(100);
    }
    replicas.wall_ahead_ms = HOUR_MS;
    cr_assert_not(get().result.existed);
    replicas.wall_ahead_ms = 0;
    cr_assert_not(get().result.existed);
}

Test(expiry, a_key_does_not_return_when_the_clock_goes_back) {
    expect_no_return();
}

Test(expiry, a_key_does_not_return_under_a_lease) {
    replicas.config.topology_lease_ms = 1000;
    expect_no_return();
    cr_assert_gt(replicas_stats(replicas_primary(&key, sizeof(key))).leased_reads, 0);
}

static uint64_t engine_reads(void) {
    return replicas.members[0].tables[0].reads;
}

Test(expiry, the_sweep_reclaims_unread_keys_and_reads_nothing_until_they_are_due) {
    enum { KEYS = 300, TTL_MS = 40000 };
    static struct reply replies[KEYS];
    replicas.options.repair_interval_s = UINT32_MAX;
    form(MEMBERS);
    for (uint32_t i = 0; i < KEYS; i++) {
        struct henge_operation operation = put_of("a");
        operation.key = &i;
        submit(0, operation, (struct henge_terms){.ttl_ms = i % 3 == 0 ? 0 : TTL_MS}, &replies[i]);
    }
    REPLICAS_AWAIT(in_flight == 0);
    replicas_run(TTL_MS / 4);
    const uint64_t reads = engine_reads();
    replicas_run(TTL_MS / 2);
    cr_assert_eq(engine_reads(), reads);
    cr_assert_eq(records(), (uint64_t)MEMBERS * KEYS);
    replicas_run(TTL_MS / 4 + 7000);
    cr_assert_eq(records(), (uint64_t)MEMBERS * KEYS / 3);
}

Test(expiry, a_lifetime_is_a_close_lower_bound) {
    for (uint64_t ms = 0; ms < UINT64_MAX / 2; ms += ms / 50 + 1) {
        const struct henge_record_version version = {VERSION_MANAGED,
                                                     VERSION_MARKED | lifetime_encode(ms)};
        const uint64_t bound_ms = lifetime_decode(version.low & LIFETIME_MASK);
        cr_assert(version_has_expiry(version) && bound_ms <= ms);
        cr_assert(ms > UINT64_C(15) * 365 * 24 * HOUR_MS || ms - bound_ms <= ms / 8 + 16);
    }
}

/* --- Upgrading --- */

Test(expiry, is_unsupported_until_every_engine_allows_it) {
    struct reply replies[2];
    form(MEMBERS - 1);
    (void)put("a", none);
    submit(0, put_of("b"), (struct henge_terms){.ttl_ms = HOUR_MS}, &replies[0]);
    submit(0, (struct henge_operation){.kind = HENGE_OP_GET}, none, &replies[1]);
    cr_assert_eq(set_expiry(UINT64_MAX).result.status, HENGE_UNSUPPORTED);
    cr_assert(replies[0].result.status == HENGE_UNSUPPORTED && replies[0].info.now_ms == 0);
    cr_assert_eq(replies[1].value[0], 'a');
    restart(MEMBERS - 1, true);
    REPLICAS_AWAIT(replicas_are_settled());
    cr_assert_eq(set_expiry(UINT64_MAX).result.outcome, HENGE_DONE);
}

Test(expiry, an_upgrade_can_be_undone_until_a_key_has_an_expiry_time) {
    form(MEMBERS);
    (void)put("a", none);
    restart(0, false);
    REPLICAS_AWAIT(replicas_are_settled());
    restart(0, true);
    REPLICAS_AWAIT(replicas_are_settled());
    cr_assert_eq(put("b", (struct henge_terms){.ttl_ms = HOUR_MS}).result.outcome, HENGE_DONE);
    replicas.members[0].may_end = true;
    restart(0, false);
    REPLICAS_AWAIT(replicas.members[0].status == HENGE_CONFLICT);
    cr_assert_not_null(strstr(henge_replica_reason(replicas.members[0].replica), "allows_expiry"));
    REPLICAS_AWAIT(condition_of(replicas.members[1].node, "members_outdated") != NULL);
    replicas_close(&replicas.members[0]);
    cr_assert_eq(get().value[0], 'b');
}

Test(expiry, is_enabled_while_an_upgraded_member_is_down) {
    form(MEMBERS);
    replicas_close(&replicas.members[MEMBERS - 1]);
    replicas_run(10000);
    cr_assert_eq(put("a", (struct henge_terms){.ttl_ms = HOUR_MS}).result.outcome, HENGE_DONE);
}

/* Unreplicated data may have any version. */
Test(expiry, an_existing_record_is_never_taken_for_one_that_expires) {
    form(MEMBERS);
    for (uint32_t i = 0; i < MEMBERS; i++) {
        replicas_store(i, (struct henge_record){.version = {1, UINT64_MAX},
                                                .key = &key,
                                                .key_bytes = sizeof(key),
                                                .value = "\1\0\0\0\0\0\0",
                                                .value_bytes = EXPIRY_BYTES});
    }
    cr_assert_eq(get().result.value_bytes, EXPIRY_BYTES);
}

Test(expiry, malformed_and_unknown_terms_are_rejected) {
    struct {
        struct henge_terms terms;
        uint64_t later;
    } larger = {{.size_bytes = sizeof(larger)}, 1};
    const struct henge_terms ttl = {.size_bytes = sizeof(ttl), .ttl_ms = 1};
    const struct henge_operation read = {.size_bytes = sizeof(read), .done = done};
    form(0);
    struct henge_shard *shard = henge_replica_shard(replicas.members[0].replica, 0);
    cr_assert_eq(henge_shard_submit_with(shard, &read, &larger.terms), HENGE_INVALID);
    cr_assert_eq(henge_shard_submit_with(shard, &read, &ttl), HENGE_INVALID);
    cr_assert_eq(henge_shard_submit_with(shard, &read, &none), HENGE_INVALID);
    cr_assert_eq(henge_shard_submit_with(shard, &read, NULL), HENGE_INVALID);
}

/* --- Tracked absences --- */

static const struct henge_operation exists = {.kind = HENGE_OP_EXISTS};
static const struct henge_operation deletion = {.kind = HENGE_OP_DELETE};
static const struct henge_terms tracking = {.tracks_absence = true};

/* As a second client would, this tracks the current absence first. */
static enum henge_status check_absence(struct reply tracked) {
    cr_assert_not(execute(exists, tracking).result.existed);
    return execute(exists, if_version(tracked.info.version)).result.status;
}

Test(expiry, a_tracked_absence_ends_even_if_no_record_remains) {
    form(MEMBERS);
    for (uint64_t ttl_ms = 0; ttl_ms <= 100; ttl_ms += 100) {
        const struct reply tracked = execute(exists, tracking);
        (void)execute(deletion, none);
        cr_expect_eq(check_absence(tracked), HENGE_OK);
        cr_expect(is_same(get().info.version, none.if_version));
        const struct henge_terms if_absent = {.is_conditional = true, .ttl_ms = ttl_ms};
        cr_assert_eq(put("a", if_absent).result.status, HENGE_OK);
        cr_expect_eq(put("b", if_version(tracked.info.version)).result.status, HENGE_STALE);
        if (ttl_ms == 0) {
            (void)execute(deletion, none);
        }
        REPLICAS_AWAIT(records() == 0);
        cr_expect_eq(check_absence(tracked), HENGE_STALE);
    }
}

Test(expiry, a_tracked_absence_ends_within_a_batch) {
    struct reply replies[4];
    form(0);
    submit(0, exists, tracking, &replies[0]);
    submit(0, put_of("a"), none, &replies[1]);
    submit(0, deletion, none, &replies[2]);
    submit(0, exists, tracking, &replies[3]);
    REPLICAS_AWAIT(in_flight == 0);
    cr_expect_eq(check_absence(replies[0]), HENGE_STALE);
    cr_expect_eq(check_absence(replies[3]), HENGE_OK);
}

Test(expiry, a_tracked_absence_ends_while_its_primary_is_away) {
    struct reply replies[2];
    form(0);
    const struct reply tracked = execute(exists, tracking);
    const uint32_t primary = replicas_primary(&key, sizeof(key));
    replicas.members[primary].is_blocked = true;
    REPLICAS_AWAIT(replicas_primary(&key, sizeof(key)) != primary);
    replicas_run(1000);
    submit((primary + 1) % MEMBERS, put_of("a"), none, &replies[0]);
    submit((primary + 1) % MEMBERS, deletion, none, &replies[1]);
    REPLICAS_AWAIT(in_flight == 0);
    cr_assert(replies[1].result.existed);
    replicas.members[primary].is_blocked = false;
    REPLICAS_AWAIT(replicas_primary(&key, sizeof(key)) == primary && records() == 0);
    cr_expect_eq(check_absence(tracked), HENGE_STALE);
}

Test(expiry, a_tracked_absence_survives_traffic_on_other_keys) {
    struct reply ignored;
    form(0);
    const struct reply tracked = execute(exists, tracking);
    for (uint32_t other = key + 1; other <= 5000; other++) {
        submit(0, (struct henge_operation){.kind = HENGE_OP_PUT, .key = &other}, none, &ignored);
        submit(0, (struct henge_operation){.kind = HENGE_OP_DELETE, .key = &other}, tracking,
               &ignored);
        REPLICAS_AWAIT(other % 100 != 0 || in_flight == 0);
    }
    cr_expect_eq(put("a", if_version(tracked.info.version)).result.status, HENGE_OK);
}

static void change_member(enum henge_change_kind kind, uint32_t index) {
    const struct henge_change change = {.size_bytes = sizeof(change),
                                        .kind = kind,
                                        .name = henge_node_name(replicas.members[index].node)};
    struct henge_topology *topology = henge_replica_topology(replicas.members[index].replica);
    uint64_t id;
    cr_assert_eq(henge_topology_change(topology, 0, &change, 1, 0, &id, NULL, 0), HENGE_OK);
}

Test(expiry, a_tracked_absence_ends_while_its_key_has_moved_away) {
    replicas.options.tombstone_age_s = 2;
    replicas_form(MEMBERS + 1, (uint32_t[]){1, 2, 1, 1});
    const struct reply tracked = execute(exists, tracking);
    const uint32_t primary = replicas_primary(&key, sizeof(key));
    change_member(HENGE_CHANGE_DRAIN, primary);
    REPLICAS_AWAIT(replicas_primary(&key, sizeof(key)) != primary);
    cr_assert_eq(put("a", none).result.status, HENGE_OK);
    cr_assert(execute(deletion, none).result.existed);
    REPLICAS_AWAIT(records() + replicas_count(MEMBERS) == 0);
    cr_expect_eq(check_absence(tracked), HENGE_STALE);
    change_member(HENGE_CHANGE_JOIN, primary);
    REPLICAS_AWAIT(replicas_primary(&key, sizeof(key)) == primary);
    cr_expect_eq(check_absence(tracked), HENGE_STALE);
    cr_expect_eq(check_absence(execute(exists, tracking)), HENGE_OK);
}

Test(expiry, a_tracked_absence_survives_the_collection_of_an_earlier_tombstone) {
    form(0);
    (void)put("a", none);
    const struct reply tracked = execute(deletion, tracking);
    cr_assert_gt(records(), 0);
    REPLICAS_AWAIT(records() == 0);
    cr_expect_eq(check_absence(tracked), HENGE_OK);
}

/* --- Storages that may be outdated --- */

enum { LIFETIME_MS = 10000, ABSENCE_MS = 20000 };

static const struct henge_record *copy_on(uint32_t member) {
    return replicas_find(member, &key, sizeof(key));
}

/* Only the returned member keeps the key's renewal, and it stays down. */
static uint32_t restore_two_members(void) {
    uint8_t bytes[64];
    form(MEMBERS);
    const uint32_t intact = (replicas_primary(&key, sizeof(key)) + 1) % MEMBERS;
    (void)put("old", (struct henge_terms){.ttl_ms = LIFETIME_MS});
    replicas_run(100);
    struct henge_record old = *copy_on(intact);
    old.key = &key;
    old.value = memcpy(bytes, old.value, old.value_bytes);
    (void)put("new", (struct henge_terms){.ttl_ms = HOUR_MS});
    replicas_run(LIFETIME_MS);
    replicas_close(&replicas.members[intact]);
    for (uint32_t i = 0; i < MEMBERS; i++) {
        if (i != intact) {
            replicas_lose(i, &key, sizeof(key));
            replicas_store(i, old);
            restart(i, true);
        }
    }
    replicas_run(ABSENCE_MS);
    return intact;
}

static void expect_renewal_from(uint32_t intact) {
    struct replica_member *member = &replicas.members[intact];
    cr_assert_eq(replicas_open(member, member->shards), HENGE_OK);
    REPLICAS_AWAIT(replicas_are_settled());
    replicas_run(LIFETIME_MS);
    const struct reply reply = get();
    cr_expect_str_eq((const char *)reply.value, "new");
}

Test(expiry, restored_members_wait_for_an_absent_owner, TIER_CI) {
    expect_renewal_from(restore_two_members());
}

Test(expiry, restored_members_still_wait_after_a_graceful_restart, TIER_CI) {
    const uint32_t intact = restore_two_members();
    for (uint32_t i = 0; i < MEMBERS; i++) {
        struct replica_member *member = &replicas.members[i];
        if (i != intact) {
            member->may_end = true;
            henge_replica_stop(member->replica, 5000);
            REPLICAS_AWAIT(member->status == HENGE_STOPPED);
            restart(i, true);
            replicas_run(ABSENCE_MS);
        }
    }
    expect_renewal_from(intact);
}

static struct henge_shard *primary_shard(void) {
    const struct replica_member *member = &replicas.members[replicas_primary(&key, sizeof(key))];
    return henge_replica_shard(member->replica,
                               henge_shard_of(henge_ring_hash(&key, sizeof(key)), member->shards));
}

static void turn_done(struct henge_shard *shard, struct turn *turn, const struct key_queue *queue) {
    (void)shard;
    (void)turn;
    cr_expect_null(queue);
    in_flight--;
}

/* Settling and the collection of tombstones rewrite keys. */
Test(expiry, restored_members_rewrite_nothing_in_the_background, TIER_CI) {
    const uint32_t intact = restore_two_members();
    const struct henge_record record = {
        .hash = henge_ring_hash(&key, sizeof(key)), .key = &key, .key_bytes = sizeof(key)};
    struct turn turn;
    in_flight++;
    cr_assert(turn_take(primary_shard(), &turn, &record, DUTY_REWRITE, turn_done));
    REPLICAS_AWAIT(in_flight == 0);
    expect_renewal_from(intact);
}

/* It has missed the renewal, and its only running co-owner has lost it. */
Test(expiry, an_intact_primary_waits_if_its_co_owner_was_restored, TIER_CI) {
    const uint32_t intact = restore_two_members();
    primary_shard()->continuity.has_skipped_owner = false;
    replicas_run(ABSENCE_MS);
    expect_renewal_from(intact);
}

Test(expiry, restored_members_expire_what_they_have_written_since, TIER_CI) {
    const uint32_t restored = (restore_two_members() + 1) % MEMBERS;
    cr_assert_eq(put("a", (struct henge_terms){.ttl_ms = 100}).result.outcome, HENGE_DONE);
    REPLICAS_AWAIT(copy_on(restored)->is_deleted);
}

/* On a full disk, a verification may be unable to end until expiry has freed some space. */
Test(expiry, needs_no_verification_if_all_owners_answer, TIER_CI) {
    form(MEMBERS);
    cr_assert_eq(put("a", (struct henge_terms){.ttl_ms = LIFETIME_MS}).result.outcome, HENGE_DONE);
    for (uint32_t i = 0; i < MEMBERS; i++) {
        restart(i, true);
        for (uint32_t j = 0; j < replicas.members[i].shards; j++) {
            struct henge_shard *shard = henge_replica_shard(replicas.members[i].replica, j);
            shard->continuity.verification = VERIFICATION_DRAINING;
            shard->continuity.last_call = UINT64_MAX;
        }
    }
    REPLICAS_AWAIT(records() == 0);
    cr_expect_not(continuity_is_verified(&primary_shard()->continuity));
}
