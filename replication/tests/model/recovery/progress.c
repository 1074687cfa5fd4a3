/* progress.c - what the design must achieve once the faults have ended. A design that never trusts
 * anything would pass the safety checks.
 *
 * Tier: long. */
#include "replication/tests/model/recovery/model.h"

enum { ROUNDS_MAX = 16, HOT_WRITES = 6 };

void resume_storage(struct shard *shard) {
    shard->storage.stall = RUNS;
}

static void end_faults(void) {
    world.network = (struct network){.reached = ~0U};
    world.step += STEPS;
    for_each_shard(~0U, resume_storage);
    for_each_shard(~0U, restart_rescan); /* the model drops a flush if its queues are full */
    release_messages();
    deliver();
}

void work_in_background(struct shard *shard) {
    for (int i = 0; i < KEYS + 1; i++) {
        rescan(shard);
    }
    compare_keys(shard);
    request_lists(shard);
    send_reports(shard);
    raise_floor(shard);
    for (int key = 0; key < KEYS; key++) {
        shard->keys[key].queue.phase = IDLE;
        begin(shard, key, SETTLE);
    }
    deliver();
}

static bool is_all_settled(void) {
    bool is_settled_everywhere = latest()->next == 0 && latest()->empty == 0;
    for (int key = 0; key < KEYS; key++) {
        struct shard *primary = shard_for(latest()->primary[key], key);
        is_settled_everywhere &=
            primary->epoch == world.last_epoch &&
            is_trusted(primary, key, primary->storage.visible.records[key].version);
        for (int m = 0; m < members_count(); m++) {
            const struct shard *shard = shard_for(m, key);
            is_settled_everywhere &=
                !has(latest()->owners, m) ||
                (shard->gap == 0 && shard->keys[key].entry.newest == 0 && shard->serial != 0 &&
                 shard->is_serial_checked && !shard->is_unverified);
        }
    }
    return is_settled_everywhere;
}

static void await_settled(void) {
    for (int i = 0; i < ROUNDS_MAX && (i == 0 || !is_all_settled()); i++) {
        world.step += LEASE_STEPS;
        fetch();
        for_each_shard(~0U, adopt);
        for_each_shard(~0U, work_in_background);
    }
    if (!is_all_settled()) {
        violate("a key stays listed or untrusted without any fault");
    }
}

static void expect_trusted(int key, const char *violation) {
    struct shard *primary = shard_for(latest()->primary[key], key);
    if (!is_trusted(primary, key, primary->storage.visible.records[key].version)) {
        violate(violation);
    }
}

/* One owner's acknowledgments arrive only after the next write has been sent. */
static void check_hot_key(void) {
    struct shard *primary = shard_for(latest()->primary[0], 0);
    const int slow = pick_member(latest()->owners & ~bit(primary->member));
    const int first = primary->epoch * EPOCH + primary->sequence + 1;
    for (int i = 0; i < HOT_WRITES; i++) {
        world.step++;
        world.network.held_type = WRITE;
        world.network.held_for = bit(slow);
        begin(primary, 0, REWRITE);
        deliver();
        for (int j = 0; j < world.messages_count; j++) {
            world.messages[j].due = min_of(world.messages[j].due, world.step + 2);
        }
    }
    for (int m = 0; m < members_count(); m++) {
        const struct entry *entry = &shard_for(m, 0)->keys[0].entry;
        if (entry->newest != 0 && entry->oldest <= first) {
            violate("a hot key keeps the floor from rising");
        }
    }
    end_faults();
}

static void evict_first_key(struct shard *shard) {
    evict(shard, 0);
}

/* The old primary stays down, so the writes to k0 overflow the lists. k1 is never touched. */
static void check_failover(void) {
    const unsigned down = bit(latest()->primary[1]);
    struct epoch *epoch = new_epoch();
    world.network.partitioned = down;
    for (int key = 0; key < KEYS; key++) {
        elect(epoch, key, ~down);
    }
    for_each_shard(~down, adopt);
    for_each_shard(~down, raise_floor);
    for_each_shard(~down, request_lists);
    deliver();
    expect_trusted(1, "a read after a failover needs a round");
    struct shard *primary = shard_for(epoch->primary[0], 0);
    begin(primary, 0, REWRITE);
    deliver();
    for_each_shard(~down, evict_first_key);
    expect_trusted(0, "an overflow makes a committed write need a round");
    expect_trusted(1, "an overflow makes an untouched key need a round");
}

static void check_graceful_stop(void) {
    const int member = pick_member(latest()->owners);
    restart(member, STOPPED, false);
    if (shard_for(member, 0)->is_unverified) {
        violate("a graceful stop needs a comparison");
    }
    if (shard_for(member, 0)->gap != 0 || shard_for(member, 1)->gap != 0) {
        violate("a graceful stop needs a rescan");
    }
}

void check_progress(void) {
    if (world.restored != 0 || world.histories[0].writes_count > WRITES_MAX / 2 ||
        world.histories[1].writes_count > WRITES_MAX / 2) {
        return;
    }
    end_faults();
    for (int m = 0; m < members_count(); m++) {
        if (world.members[m].is_legacy) {
            restart(m, STOPPED, false);
        }
    }
    await_settled();
    check_graceful_stop();
    await_settled();
    /* With fewer owners, a quorum needs all of them. */
    if (settings.owners > 2 && world.violation == NULL) {
        check_hot_key();
        check_failover();
    }
    coverage.progress_checks++;
}
