/* events.c - random schedules. Each run draws its own mix of events and network faults, as in swarm
 * testing (Groce et al., ISSTA 2012).
 *
 * Tier: long. */
#include "replication/tests/model/recovery/model.h"
#include <string.h>

/* What an event happens to. */
struct target {
    int key;
    struct shard *any;
    struct shard *primary; /* usually the latest one, and sometimes a deposed one */
    struct shard *either;  /* one of those two */
    unsigned members;      /* one member, or all */
};

/* --- Clients and primaries --- */

/* A timeout or a cancellation. The messages that were sent stay in flight. */
static void abandon(const struct target *target) {
    target->primary->keys[target->key].queue.phase = IDLE;
}

static void submit(const struct target *target, enum kind kind) {
    if (pick(4) != 0) {
        abandon(target);
    }
    begin(target->primary, target->key, kind);
}

static void get(const struct target *target) {
    submit(target, GET);
}

static void put(const struct target *target) {
    submit(target, PUT);
}

static void update(const struct target *target) {
    submit(target, UPDATE);
}

static void erase(const struct target *target) {
    submit(target, DELETE);
}

static void settle(const struct target *target) {
    submit(target, SETTLE);
}

static void collect(const struct target *target) {
    submit(target, COLLECT);
}

/* A write that only one owner accepts, or that all but one do, and that one may be the primary. */
static void write_to_some(const struct target *target) {
    world.network.reached = bit(target->either->member) ^ (pick(4) == 0 ? ~0U : 0);
    submit(target, pick(4) != 0 ? UPDATE : pick(4) != 0 ? DELETE : PUT);
}

static void advance_page(const struct target *target) {
    continue_page(target->primary, target->key);
}

static void open_page(const struct target *target) {
    target->primary->keys[target->key].page.phase = IDLE;
    begin(target->primary, target->key, PAGE);
    if (pick(2) == 0) {
        advance_page(target);
    }
}

static void renew_leases(const struct target *target) {
    world.has_leases = true;
    request_leases(target->primary);
}

/* --- Storage --- */

static void stall(const struct target *target) {
    struct storage *storage = &target->either->storage;
    storage->stall = storage->stall != RUNS && pick(4) != 0 ? RUNS
                     : pick(3) != 0                         ? SYNCS_STALL
                                                            : WRITES_STALL;
    TRACE("%c%d: stall %d\n", NAME(target->either), storage->stall);
}

static void fail_storage(const struct target *target) {
    storage_fail(target->either);
}

/* An expired or withdrawn write is dropped from the commit queue. */
static void drop_write(const struct target *target) {
    struct storage *storage = &target->either->storage;
    const int index = pick(storage->queue_count);
    if (index < storage->queue_count && storage->queue[index].reply.type == WRITTEN) {
        TRACE("%c%d drops @%d\n", NAME(target->either), storage->queue[index].record.version);
        storage_drop_job(storage, index);
    }
}

/* --- The topology --- */

static void partition(const struct target *target) {
    const unsigned second = settings.owners > 3 ? bit(target->any->member) : 0;
    world.network.partitioned = pick(3) == 0 ? 0 : bit(target->either->member) | second;
    TRACE("partitioned: %x\n", world.network.partitioned);
}

static void learn_epoch(const struct target *target) {
    if (pick(2) == 0) {
        adopt(target->any);
    } else {
        for_each_shard(~world.network.partitioned, adopt);
    }
}

static void fail_over(const struct target *target) {
    if (has_spare_epochs()) {
        elect(new_epoch(), target->key, ~0U);
    }
}

static void hand_over(const struct target *target) {
    fail_over(target);
    for (int m = 0; m < members_count(); m++) {
        for_each_shard(bit(m), pick(3) == 0 ? adopt : adopt_with_handover);
    }
    if (pick(2) == 0) {
        for_each_shard(~0U, request_lists);
    }
}

/* Starts replacing an owner with the spare member, or aborts that. */
static void join(const struct target *target) {
    (void)target;
    const bool is_idle = has_spare_epochs() && latest()->next == 0 && latest()->empty == 0;
    if ((is_idle && world.restored == 0) ||
        (may_restart() && latest()->next != 0 && pick(4) == 0)) {
        struct epoch *epoch = new_epoch();
        const int joiner = __builtin_ctz(~epoch->owners);
        const unsigned staying = epoch->owners & ~bit(pick_member(epoch->owners));
        epoch->next = epoch->next != 0 ? 0 : staying | bit(joiner);
        epoch->gained[joiner] = world.last_epoch;
        world.members[joiner].has_backup = false;
        for (int key = 0; key < KEYS; key++) {
            elect(epoch, key, ~0U);
        }
    }
}

static void advance_fetch(const struct target *target) {
    (void)target;
    fetch();
}

/* --- Restarts --- */

static void restart_as_before(unsigned members, enum ending ending) {
    for (int m = 0; m < members_count(); m++) {
        if (has(members, m) && may_restart()) {
            restart(m, ending, world.members[m].is_legacy);
        }
    }
}

static void kill_process(const struct target *target) {
    restart_as_before(bit(target->either->member), KILLED);
}

static void fail_power(const struct target *target) {
    restart_as_before(pick(4) == 0 ? ~0U : bit(target->either->member), POWER_FAILS);
}

static void stop_process(const struct target *target) {
    restart_as_before(bit(target->either->member), STOPPED);
}

static void change_release(const struct target *target) {
    if (may_restart()) {
        const bool is_legacy = member_of(target->either)->is_legacy;
        const enum ending ending = (enum ending)pick(3);
        restart(target->either->member, ending, !is_legacy && pick(2) == 0);
    }
}

static void lose_disk(const struct target *target) {
    (void)target;
    if (may_move_data() && settings.owners > 1) {
        replace_disk(pick_member(latest()->owners));
    }
}

static void take_backup(const struct target *target) {
    back_up(target->any->member);
}

static void restore(const struct target *target) {
    if (may_move_data() && settings.owners > 1 && has(latest()->owners, target->either->member)) {
        restore_backup(target->either->member);
    }
}

static void roll_back(const struct target *target) {
    roll_back_disk(target->either->member);
}

/* --- Background work --- */

static void verify(const struct target *target) {
    for_each_shard(target->members, compare_keys);
}

/* Gives a tombstone the time that rule 11 asks for. */
static void collect_early(const struct target *target) {
    collect(target);
    deliver();
    for_each_shard(target->members, raise_floor);
    for_each_shard(target->members, storage_sync);
    for_each_shard(target->members, send_reports);
    deliver();
    collect(target);
}

static void repair(const struct target *target) {
    const int source = pick_member(latest()->owners);
    pull(shard_for(pick_member(latest()->owners), target->key), target->key, source);
}

static void report(const struct target *target) {
    for_each_shard(target->members, send_reports);
}

static void transfer_lists(const struct target *target) {
    for_each_shard(target->members, request_lists);
}

static void advance_rescan(const struct target *target) {
    for (int i = pick(2 * KEYS); i >= 0; i--) {
        for_each_shard(target->members, rescan);
        deliver();
    }
}

static void save_floor(const struct target *target) {
    for_each_shard(target->members, raise_floor);
}

static void overflow(const struct target *target) {
    evict(target->either, target->key);
}

/* Without such bursts, most faults would hit keys that are not trusted anyway. */
static void recover(const struct target *target) {
    if (pick(2) == 0) {
        world.network.partitioned = 0;
        for_each_shard(~0U, resume_storage);
    }
    for_each_shard(~world.network.partitioned, adopt);
    for_each_shard(target->members, work_in_background);
}

/* --- Runs --- */

/* The first two occur in every run. */
static const struct {
    char letter;
    int weight;
    void (*happen)(const struct target *target);
} event_kinds[] = {{'g', 8, get},          {'a', 4, learn_epoch},    {'p', 3, put},
                   {'u', 3, update},       {'d', 3, erase},          {'o', 8, write_to_some},
                   {'T', 3, abandon},      {'P', 3, open_page},      {'n', 3, advance_page},
                   {'s', 5, settle},       {'c', 4, collect},        {'E', 4, renew_leases},
                   {'z', 5, stall},        {'e', 3, fail_storage},   {'D', 3, drop_write},
                   {'x', 5, partition},    {'f', 6, fail_over},      {'h', 3, hand_over},
                   {'j', 1, join},         {'F', 3, advance_fetch},  {'k', 2, kill_process},
                   {'K', 2, fail_power},   {'q', 2, stop_process},   {'U', 1, change_release},
                   {'w', 1, lose_disk},    {'b', 1, take_backup},    {'B', 3, restore},
                   {'O', 3, roll_back},    {'V', 3, verify},         {'r', 8, repair},
                   {'t', 5, report},       {'L', 8, transfer_lists}, {'S', 5, advance_rescan},
                   {'l', 5, save_floor},   {'v', 3, overflow},       {'R', 4, recover},
                   {'C', 4, collect_early}};

enum { EVENT_KINDS = sizeof(event_kinds) / sizeof(event_kinds[0]) };

/* What the current run has drawn. */
static struct swarm {
    uint64_t seed;
    const bool *is_skipped;
    int bounds[EVENT_KINDS]; /* cumulative weights */
    int keys;
    int promptness; /* in how many of four cases all shards see a new epoch immediately */
    struct network network;
} swarm;

static void draw_swarm(const char *events) {
    static const int percents[] = {0, 0, 3, 10, 30};
    const int density = 2 + pick(3);
    int total = 0;
    for (int i = 0; i < EVENT_KINDS; i++) {
        const bool is_listed = strchr(events, event_kinds[i].letter) != NULL;
        const bool is_on = i < 2 || is_listed || (events[0] == '\0' && pick(5) < density);
        total += is_on ? event_kinds[i].weight << pick(4) : 0;
        swarm.bounds[i] = total;
        world.has_rollbacks |= is_on && event_kinds[i].happen == roll_back;
        world.collects_early |= is_on && event_kinds[i].happen == collect_early;
    }
    swarm.keys = 1 + pick(KEYS);
    swarm.promptness = 1 + pick(4);
    swarm.network.loss_percent = percents[pick(5)];
    swarm.network.delay_percent = percents[pick(5)];
    swarm.network.relay_percent = percents[pick(5)];
    swarm.network.slow_type = pick(3) != 0 ? pick(MESSAGE_TYPES) : pick(2) == 0 ? WRITE : COPY;
}

static void cause_event(void) {
    const int last_epoch = world.last_epoch;
    const int draw = pick(swarm.bounds[EVENT_KINDS - 1]);
    struct target target = {.key = pick(swarm.keys)};
    int kind = 0;
    while (kind < EVENT_KINDS - 1 && draw >= swarm.bounds[kind]) {
        kind++;
    }
    target.any = shard_for(pick(members_count()), target.key);
    target.primary =
        pick(8) != 0 ? shard_for(latest()->primary[target.key], target.key) : target.any;
    target.either = pick(2) == 0 ? target.primary : target.any;
    target.members = pick(2) == 0 ? bit(target.either->member) : ~0U;
    event_kinds[kind].happen(&target);
    if (world.last_epoch != last_epoch && pick(4) < swarm.promptness) {
        for_each_shard(~0U, adopt);
        for_each_shard(pick(2) == 0 ? ~0U : 0, request_lists);
    }
}

static void refill_if_detected(void) {
    if (world.is_restore_detected) {
        replace_disk(pick_member(world.restored));
        world.rolled_back &= ~world.restored;
        world.restored = 0;
        world.is_restore_detected = false;
    }
}

/* Each step has its own random numbers, so that a counterexample survives skipping other steps. */
static void take_step(void) {
    world.random = mix(swarm.seed * STEPS + (uint64_t)world.step + 1);
    if (world.step < STEPS && !swarm.is_skipped[world.step]) {
        cause_event();
    }
    deliver();
    world.network.reached = ~0U;
    world.step++;
    refill_if_detected();
}

static void take_step_sometimes(void) {
    if (pick(3) == 0) {
        take_step();
    }
}

void run_random(uint64_t seed, const char *events, enum variant script,
                const bool is_skipped[STEPS]) {
    const uint64_t bits = mix(~seed);
    create_world(seed, bits % 8 == 0 ? (unsigned)(bits >> 8) : 0, (unsigned)(bits >> 16));
    swarm = (struct swarm){.seed = seed, .is_skipped = is_skipped, .network.reached = ~0U};
    draw_swarm(events);
    if (has_script(script)) {
        play_script(script, take_step_sometimes);
    }
    world.network = swarm.network;
    while (world.step < STEPS && world.violation == NULL) {
        take_step();
    }
    check_histories();
    if (world.violation == NULL && seed % 4 == 0) {
        check_progress();
    }
}

void run_script(enum variant script) {
    create_world(1, 0, 0);
    play_script(script, NULL);
    refill_if_detected();
    check_histories();
    if (world.violation == NULL) {
        check_progress();
    }
}
