/* tests/oracle/data/quorum/losses.c - see losses.h. */
#include "tests/oracle/data/quorum/losses.h"
#include "tools/sim/fleet/directories.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/quorum/copies.h"
#include "tests/oracle/data/safety.h"
#include "tests/oracle/data/tally.h"
#include "tests/oracle/data/view.h"
#include <string.h>

enum { DETECTABLE_AGE_MS = 30000 };

static bool has_lost_disk;
static struct {
    struct member *member; /* NULL: there is none */
    struct saved_file *files;
    bool is_detectable;
    struct row rows[KEYS];
} snapshot;
static uint64_t eviction_ms[STORES_MAX]; /* 0: none is planned */

void losses_end(void) {
    directory_discard(snapshot.files);
    snapshot.files = NULL;
    snapshot.member = NULL;
}

void losses_begin_round(void) {
    struct member *member = faults_pick_member();
    has_lost_disk = false;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        world.members[i].may_be_refused = false;
    }
    if (snapshot.member == NULL && member != NULL) {
        snapshot.member = member;
        snapshot.files = directory_save(member_data_dir(world.directory, member->index).chars);
        memcpy(snapshot.rows, member->rows, sizeof(member->rows));
        snapshot.is_detectable =
            world.parameters.declarers == DECLARERS_ALL && draw_chance(DICE_SCHEDULE, 40);
        world_run(snapshot.is_detectable ? DETECTABLE_AGE_MS : 0);
    }
}

static void erase(struct member *member) {
    for (uint32_t key = 0; key < KEYS; key++) {
        safety_erase(member, key, "the loss of the disk");
    }
    copies_forget(member);
    member->is_empty = true;
}

/* The operator either erases the keys, but not henge's files, or vouches for them. */
static void declare(struct member *member) {
    member->is_restored = draw_chance(DICE_SCHEDULE, 35);
    tally("snapshots and refused disks", member->is_restored ? "vouched for" : "erased");
    trace(member, "FAULT the operator %s its keys", member->is_restored ? "vouches for" : "erases");
    if (!member->is_restored) {
        erase(member);
        member->starts = member->has_renamed_disk ? 0 : member->starts; /* and henge's files */
    }
    member->has_renamed_disk = false;
}

static bool is_misplaced(const struct member *member) {
    return member->omits_data_dir || member->lender != NULL;
}

void losses_opened(const struct member *member) {
    if (is_misplaced(member) || member->has_renamed_disk) {
        fail(FAILURE_API, "%s is accepted without a data_dir of its own", member->name);
    }
    const bool is_unchecked = member->is_restored || world.parameters.declarers != DECLARERS_ALL;
    for (uint32_t key = 0; key < KEYS && is_unchecked; key++) {
        const struct key *state = &world.keys[key];
        const write_set deleted = member->is_restored ? ~state->acknowledged : state->collected;
        world.keys[key].revivable |= member->rows[key].records & deleted;
    }
}

void losses_refused(struct member *member) {
    tally("disks", "refused");
    if (is_misplaced(member)) {
        member->omits_data_dir = false;
        member->lender = NULL;
        return;
    }
    /* Without the other rules, a member can lose its state, or be forgotten by all. */
    if (!member->may_be_refused && world_keeps_quorums()) {
        fail(FAILURE_API, "the disk of %s is refused, but was never given up", member->name);
    }
    if (world_keeps_quorums()) {
        declare(member);
    } else {
        member->is_restored = true;
    }
}

/* Returns false if the round has had its loss. */
static bool power_off(struct member *member, const char *fault, uint64_t until_ms) {
    if (has_lost_disk || member->should_drain || !member_is_responsive(member)) {
        return false;
    }
    has_lost_disk = true;
    tally("disks", fault);
    trace(member, "FAULT its disk is %s", fault);
    member_stop(member, STOP_POWER_LOSS, until_ms);
    copies_forget(member);
    member->is_witness = false;
    return true;
}

void losses_empty_disk(struct member *member) {
    if (power_off(member, "emptied", faults_end_ms())) {
        erase(member);
        member->starts = 0; /* so it gets an empty data_dir */
    }
}

static void restore_snapshot(struct member *member) {
    member = snapshot.member;
    if (member != NULL && power_off(member, "restored", faults_end_ms())) {
        directory_restore(member_data_dir(world.directory, member->index).chars, snapshot.files);
        memcpy(member->rows, snapshot.rows, sizeof(member->rows));
        if (snapshot.is_detectable) {
            tally("snapshots and refused disks", "not declared");
            member->may_be_refused = true;
        } else {
            declare(member);
        }
        snapshot.files = NULL;
        snapshot.member = NULL;
    }
}

static void misplace_data(struct member *member) {
    const struct member *other = faults_pick_member();
    const bool shares = other != NULL && other->is_open && draw_chance(DICE_SCHEDULE, 50);
    tally("disks", shares ? "shared" : "not configured");
    trace(member, "FAULT it has the data_dir of %s", shares ? other->name : "no member");
    member->lender = shares ? other : NULL;
    member->omits_data_dir = !shares;
}

/* Returns whether it has. */
static bool give_up(struct member *member, const char *fault) {
    if (world.stores_used == STORES_MAX || set_count(world_roster()) == STORES_AT_ONCE_MAX ||
        !faults_may_change_ring(member) || !power_off(member, fault, NEVER)) {
        return false;
    }
    member->is_retired = member->should_drain = member->has_old_disk = true;
    member_add(world.stores_used, 0);
    if (world.parameters.declarers == DECLARERS_ALL && draw_chance(DICE_SCHEDULE, 25)) {
        misplace_data(&world.members[world.stores_used - 1]);
    }
    return true;
}

static void replace_machine(struct member *member) {
    (void)give_up(member, "replaced");
}

static void evict_machine(struct member *member) {
    if (give_up(member, "evicted")) {
        eviction_ms[member->index] = faults_end_ms();
    }
}

static bool may_boot(const struct member *member) {
    return member->has_old_disk && !member->has_lent_disk;
}

static void boot_old_disk(struct member *member) {
    for (uint32_t i = 0; i < world.stores_used; i++) {
        member = &world.members[i];
        if (may_boot(member) && set_count(world_roster()) < STORES_AT_ONCE_MAX) {
            tally("disks", "booted again");
            trace(member, "FAULT it boots with its old disk");
            member->is_retired = member->should_drain = member->has_old_disk = false;
            member->may_be_refused = true;
            member->start_ms = world.now_ms;
            eviction_ms[i] = 0;
            return;
        }
    }
}

/* One to three new servers reach only each other for a while. */
static void start_empty_group(struct member *member) {
    const uint32_t count = draw_between(DICE_SCHEDULE, 1, 3);
    member_set group = 0;
    if (world.stores_used + count > STORES_MAX ||
        set_count(world_roster()) + count > STORES_AT_ONCE_MAX || !faults_may_change_ring(member)) {
        return;
    }
    tally("members", "new, and partitioned");
    for (uint32_t i = 0; i < count; i++) {
        group |= set_of(world.stores_used);
        member_add(world.stores_used, draw(DICE_SCHEDULE, 1000));
    }
    trace(NULL, "FAULT %s start empty, and reach only each other", text_of_set(group).chars);
    faults_split(group, faults_end_ms());
}

static void boot_renamed_disk(struct member *old) {
    for (old = world.members; old < world.members + world.stores_used && !may_boot(old);) {
        old++;
    }
    if (old == world.members + world.stores_used || world.stores_used == STORES_MAX ||
        set_count(world_roster()) == STORES_AT_ONCE_MAX) {
        return;
    }
    struct member *member = &world.members[world.stores_used];
    member_add(world.stores_used, 0);
    tally("disks", "renamed");
    trace(member, "FAULT it boots with the disk of %s", old->name);
    const struct text path = member_data_dir(world.directory, member->index);
    directory_copy(member_data_dir(world.directory, old->index).chars, path.chars);
    memcpy(member->rows, old->rows, sizeof(old->rows));
    memset(old->rows, 0, sizeof(old->rows));
    member->starts = 1; /* so it keeps that data_dir */
    member->is_empty = false;
    old->has_lent_disk = true;
    member->has_renamed_disk = member->may_be_refused = true;
}

const struct fault disk_faults[] = {
    FAULT(losses_empty_disk, 1, 1, 50), FAULT(restore_snapshot, 1, 1, 50),
    FAULT(replace_machine, 1, 1, 60),   FAULT(evict_machine, 1, 1, 60),
    FAULT(boot_old_disk, 2, 1, 90),     FAULT(start_empty_group, 1, 1, 40),
    FAULT(boot_renamed_disk, 1, 1, 50), {NULL, NULL, 0, 0, 0},
};

void losses_tick(void) {
    for (uint32_t i = 0; i < world.stores_used; i++) {
        struct member *evictor =
            eviction_ms[i] != 0 && eviction_ms[i] <= world.now_ms ? faults_pick_member() : NULL;
        if (evictor != NULL && henge_node_has_majority(evictor->machine.node) &&
            set_has(view_statuses(evictor).dead, i)) {
            trace(evictor, "evicts %s", world.members[i].name);
            member_enter(evictor);
            require(henge_node_evict(evictor->machine.node, world.members[i].name),
                    "henge_node_evict");
            eviction_ms[i] = 0;
        }
    }
}
