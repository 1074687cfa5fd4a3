/* scripts.c - schedules that the random search rarely finds. They need three owners, and begin with
 * A as the primary of both keys, which are settled.
 *
 * A script violates a check if its rule is weakened. The design must pass every script, also with
 * random events between its actions, so an action does nothing if it is not possible.
 *
 * Tier: long. */
#include "replication/tests/model/recovery/model.h"

enum { A, B, C, D };
#define ALL (~0U)

static void (*interleave)(void);

/* --- Actions, on k0 unless they say otherwise --- */

static struct shard *at(int member) {
    return shard_for(member, 0);
}

static void advance(void) {
    deliver();
    world.network.reached = ALL;
    if (interleave != NULL) {
        interleave();
    }
}

static void run_on(unsigned members, void (*action)(struct shard *shard)) {
    for_each_shard(members, action);
    advance();
}

/* For both keys. Only `informed` members learn of it. */
static void make_primary(int member, unsigned informed) {
    if (has_spare_epochs() && has(latest()->owners & ~latest()->empty, member)) {
        struct epoch *epoch = new_epoch();
        elect(epoch, 0, bit(member));
        elect(epoch, 1, bit(member));
    }
    run_on(informed, adopt);
}

static void submit(int member, enum kind kind, unsigned reached) {
    at(member)->keys[0].queue.phase = IDLE;
    world.network.reached = reached;
    begin(at(member), 0, kind);
    advance();
}

static void copy_from(int source, int member) {
    pull(at(member), 0, source);
    advance();
}

static void overflow(int member) {
    evict(at(member), 0);
    advance();
}

static void stall(int member, enum stall how) {
    at(member)->storage.stall = how;
    advance();
}

static void roll_back(int member) {
    at(member)->storage.visible = at(member)->storage.durable;
    storage_fail(at(member));
    stall(member, RUNS);
}

static void reboot(int member, enum ending ending) {
    if (may_restart()) {
        restart(member, ending, false);
    }
    run_on(ALL, adopt);
}

static void scan(int member, int steps) {
    for (int i = 0; i < steps; i++) {
        run_on(bit(member), rescan);
    }
}

static void hold(enum message_type type, unsigned members) {
    world.network.held_type = type;
    world.network.held_for = members;
}

static void release(void) {
    release_messages();
    advance();
}

static void save_floors(void) {
    run_on(ALL, raise_floor);
    run_on(ALL, send_reports);
}

/* --- Checks that would commit an orphan while a fork of it survives --- */

/* A and C get one orphan. B gets a newer one that was computed from the same value. */
static void fork_across_tokens(enum stall stall_of_b) {
    submit(A, UPDATE, bit(A));
    world.network.partitioned = bit(A);
    make_primary(B, ALL);
    stall(B, stall_of_b);
    submit(B, UPDATE, bit(B));
    world.network.partitioned = 0;
    make_primary(C, ALL);
    copy_from(A, C);
}

/* C answers the check and then copies the fork, which B loses before it answers. */
static void copy_unsynced_fork(void) {
    fork_across_tokens(SYNCS_STALL);
    hold(CHECK, bit(B));
    submit(C, SETTLE, ALL);
    copy_from(B, C);
    roll_back(B);
    copy_from(A, B);
    release();
}

/* During the check, an update builds on the fork and fails. B loses the fork before it answers. */
static void read_unsynced_fork(void) {
    fork_across_tokens(SYNCS_STALL);
    hold(CHECK, bit(B));
    submit(C, SETTLE, ALL);
    world.network.partitioned = bit(A);
    submit(C, UPDATE, bit(C));
    world.network.partitioned = 0;
    roll_back(B);
    copy_from(A, B);
    release();
}

static void lose_source_and_check(void) {
    copy_from(B, C);
    if (may_move_data() && has(latest()->owners, B)) {
        replace_disk(B);
    }
    make_primary(C, ALL);
    fetch();
    advance();
    submit(C, SETTLE, ALL);
}

/* The last copy of the fork is on its way to C. */
static void check_during_pull(void) {
    fork_across_tokens(RUNS);
    hold(COPY, bit(C));
    lose_source_and_check();
    release();
}

/* The last copy of the fork is in C's commit queue. */
static void check_before_merge(void) {
    fork_across_tokens(RUNS);
    stall(C, WRITES_STALL);
    lose_source_and_check();
    stall(C, RUNS);
}

/* A's storage rejects two updates. Repair spreads the first, and the second is still in flight. */
static void fork_under_one_token(void) {
    submit(A, UPDATE, bit(B));
    hold(WRITE, bit(C));
    submit(A, UPDATE, bit(C));
    hold(NO_MESSAGE, 0);
    copy_from(B, A);
    copy_from(B, C);
}

static void check_after_failure(void) {
    fork_under_one_token();
    submit(A, SETTLE, ALL);
    release();
}

static void check_after_evicted_failure(void) {
    fork_under_one_token();
    overflow(A);
    run_on(ALL, send_reports);
    submit(A, SETTLE, ALL);
    release();
}

/* --- Reads --- */

/* k1 must be trusted again afterwards, although its version is below the doubt. */
static void evict_failed_write(void) {
    submit(A, UPDATE, 0);
    overflow(A);
}

/* A get loads an orphan, which the storage then loses, so the rescan does not list it. */
static void load_before_rollback(void) {
    stall(A, SYNCS_STALL);
    submit(A, UPDATE, bit(A));
    hold(LOADED, bit(A));
    submit(A, GET, ALL);
    overflow(A);
    roll_back(A);
    scan(A, KEYS + 2);
    run_on(bit(A), request_lists);
    release();
}

static void read_on_deposed_primary(void) {
    world.has_leases = true;
    run_on(bit(A), request_leases);
    world.network.partitioned = bit(A);
    make_primary(B, ~bit(A));
    submit(B, PUT, ALL);
    submit(A, GET, ALL);
}

/* --- Lists --- */

/* C sends its list to B, and then still accepts a write from A. */
static void write_during_handover(void) {
    make_primary(B, bit(B));
    run_on(bit(C), adopt_with_handover);
    run_on(bit(B), request_lists);
    submit(A, PUT, ALL);
    world.step = max_of(world.step, at(C)->handover_end);
    submit(B, GET, ALL);
}

/* B evicts an entry of the first page before the second one arrives. */
static void evict_between_pages(void) {
    submit(A, PUT, ~bit(B));
    world.network.partitioned = bit(A);
    make_primary(B, ALL);
    hold(LIST_PAGE, bit(B));
    run_on(bit(B), request_lists);
    release_messages();
    hold(LIST_PAGE, bit(B));
    advance();
    overflow(B);
    release();
    submit(B, GET, ALL);
}

/* C evicts a write that is more recent than the list that it is about to take from A. */
static void evict_while_catching_up(void) {
    reboot(C, KILLED);
    hold(LIST_PAGE, bit(C));
    run_on(bit(C), request_lists);
    submit(A, PUT, ~bit(B));
    overflow(C);
    release();
}

/* --- Floors --- */

static void lower_floor_without_sync(void) {
    reboot(C, STOPPED);
    stall(C, SYNCS_STALL);
    submit(A, UPDATE, bit(C));
}

static void fail_after_lowering(void) {
    lower_floor_without_sync();
    roll_back(C);
}

static void kill_after_lowering(void) {
    lower_floor_without_sync();
    reboot(C, KILLED);
    submit(A, UPDATE, bit(C));
}

/* An unsynced write hides an orphan from the rescan, and is then rolled back. */
static void fail_during_rescan(void) {
    submit(A, UPDATE, bit(A));
    overflow(A);
    scan(A, 1);
    stall(A, SYNCS_STALL);
    submit(A, UPDATE, bit(A));
    scan(A, KEYS);
    roll_back(A);
    scan(A, 1);
    save_floors();
}

/* --- Tombstones and restored copies --- */

static void relay_past_collection(void) {
    world.network.relay_percent = 100;
    hold(WRITE, bit(C));
    submit(A, PUT, ALL);
    world.network.relay_percent = 0;
    hold(NO_MESSAGE, 0);
    submit(A, DELETE, ALL);
    submit(A, COLLECT, ALL);
    release();
    copy_from(C, A);
    submit(A, GET, ALL);
}

/* The restored member saves a new serial before it has asked any peer. */
static void save_after_restore(void) {
    back_up(A);
    submit(A, PUT, ALL);
    save_floors();
    if (may_move_data() && has(latest()->owners, A)) {
        restore_backup(A);
    }
    make_primary(A, ALL);
    run_on(bit(A), raise_floor);
    run_on(bit(A), request_lists);
    submit(A, GET, ALL);
}

/* --- Rollbacks --- */

static void lose_write(unsigned reached) {
    back_up(A);
    submit(A, PUT, reached);
    roll_back_disk(A);
    run_on(ALL, adopt);
}

static void read_on_rolled_back_primary(void) {
    lose_write(ALL);
    make_primary(A, ALL);
    run_on(ALL, request_lists);
    submit(A, GET, ALL);
}

/* Only B still has the write, and the other two form a quorum. */
static void lose_unsettled_write(void) {
    lose_write(bit(A) | bit(B));
    world.network.partitioned = bit(B);
    make_primary(C, ALL);
}

static void read_without_holder(void) {
    lose_unsettled_write();
    submit(C, GET, ALL);
}

static void collect_lists_without_holder(void) {
    lose_unsettled_write();
    scan(A, 2 * KEYS + 2);
    run_on(bit(C), request_lists);
    submit(C, GET, ALL);
}

static void compare_without_holder(void) {
    lose_unsettled_write();
    for (int i = 0; i < 16; i++) {
        run_on(bit(A), compare_keys);
    }
    submit(C, GET, ALL);
}

static void replace_holder(void) {
    lose_unsettled_write();
    if (world.rolled_back != 0 && has_spare_epochs() && latest()->next == 0 &&
        latest()->owners == (bit(A) | bit(B) | bit(C))) {
        struct epoch *epoch = new_epoch();
        epoch->next = bit(A) | bit(C) | bit(D);
        epoch->gained[D] = world.last_epoch;
        world.members[D].has_backup = false;
        elect(epoch, 0, bit(C));
        elect(epoch, 1, bit(C));
    }
    for (int i = 0; i < 16; i++) {
        run_on(ALL, adopt);
        fetch();
    }
    make_primary(C, ALL);
    submit(C, GET, ALL);
}

/* The rolled-back owner has the deleted value again, and misses the FORGET. */
static void collect_lost_tombstone(void) {
    back_up(A);
    make_primary(B, ALL);
    submit(B, DELETE, ALL);
    roll_back_disk(A);
    run_on(ALL, adopt);
    world.network.partitioned = bit(A);
    run_on(bit(B), request_lists);
    submit(B, COLLECT, ALL);
    world.network.partitioned = 0;
    make_primary(A, ALL);
    submit(A, GET, ALL);
}

/* The primary tries to collect before and after the serials have been advertised. */
static void lose_collected_tombstone(void) {
    back_up(A);
    make_primary(B, ALL);
    run_on(ALL, request_lists);
    submit(B, DELETE, ALL);
    submit(B, COLLECT, ALL);
    if (world.histories[0].collected == 0) {
        run_on(ALL, raise_floor);
        run_on(ALL, storage_sync);
        run_on(ALL, send_reports);
        submit(B, COLLECT, ALL);
    }
    roll_back_disk(A);
    run_on(ALL, adopt);
    run_on(bit(A), request_lists);
    copy_from(A, B);
    submit(B, GET, ALL);
}

static void (*const scripts[VARIANTS_COUNT])(void) = {
    [COPY_OF_UNSYNCED] = copy_unsynced_fork,
    [READ_OF_UNSYNCED] = read_unsynced_fork,
    [CHECK_DURING_PULL] = check_during_pull,
    [CHECK_BEFORE_MERGE] = check_before_merge,
    [CHECK_IGNORES_FAILURE] = check_after_failure,
    [CHECK_IGNORES_DOUBT] = check_after_evicted_failure,
    [DOUBT_IS_PERMANENT] = evict_failed_write,
    [LOAD_SURVIVES_FAILURE] = load_before_rollback,
    [LEASE_NOT_AWAITED] = read_on_deposed_primary,
    [LIST_DURING_HANDOVER] = write_during_handover,
    [EVICTION_KEEPS_TRANSFER] = evict_between_pages,
    [LIST_FROM_BEFORE_EVICTION] = evict_while_catching_up,
    [BOUND_SURVIVES_FAILURE] = fail_after_lowering,
    [BOUND_SURVIVES_RESTART] = kill_after_lowering,
    [RESCAN_IGNORES_FAILURE] = fail_during_rescan,
    [RELAY_OUTLIVES_TOMBSTONE] = relay_past_collection,
    [SERIAL_ADVANCES_EARLY] = save_after_restore,
    [UNVERIFIED_COPY_TRUSTED] = read_on_rolled_back_primary,
    [UNVERIFIED_VOTE_COUNTS] = read_without_holder,
    [UNVERIFIED_LIST_COUNTS] = collect_lists_without_holder,
    [UNVERIFIED_SOURCE_COUNTS] = replace_holder,
    [COMPARED_WITH_ONE] = compare_without_holder,
    [FORGETS_ON_UNVERIFIED] = collect_lost_tombstone,
    [COLLECTS_UNWITNESSED] = lose_collected_tombstone};

bool has_script(enum variant variant) {
    return scripts[variant] != NULL && settings.owners == 3;
}

void play_script(enum variant variant, void (*between_actions)(void)) {
    interleave = NULL;
    world.has_rollbacks |= variant >= UNVERIFIED_COPY_TRUSTED;
    world.collects_early |= variant == COLLECTS_UNWITNESSED;
    make_primary(A, ALL);
    begin(shard_for(A, 1), 1, PUT);
    submit(A, PUT, ALL);
    run_on(ALL, request_lists);
    save_floors();
    interleave = between_actions;
    scripts[variant]();
    hold(NO_MESSAGE, 0);
}
