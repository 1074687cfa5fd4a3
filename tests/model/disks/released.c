/* tests/model/disks/released.c - the rules for disks of 0.8.0, as far as they apply to a fixed
 * ring. Each comment names its counterpart in that release. The counters are left out, since
 * no run of these rules copies a whole disk. */
#include "tests/model/disks/model.h"

/* directory_claim and disk_resume: a disk without a state file is trusted from birth. */
static bool start(struct world *world, int self) {
    struct disk *disk = &world->members[self];
    if (disk->id != 0) {
        return name_of(disk) == self;
    }
    disk->kind = HOLDER;
    disk->process.standing = ADMITTED;
    return take_identity(world, self);
}

/* roster_publish_majority: only a poll changes the answers. */
static bool serves_when_cut_off() {
    return true;
}

/* settled.c: it is enough that the disks that are running are complete. */
static bool is_settled(const struct world *, int) {
    return true;
}

static bool is_foreign(const struct disk *disk, const struct disk *peer) {
    return disk->store != NO_STORE && peer->store != NO_STORE && disk->store != peer->store;
}

/* witness_marker: the youngest admitted disk has the name. */
static bool observe(struct world *world, int self, int peer) {
    struct disk *disk = &world->members[self];
    const struct disk *seen = &world->members[peer];
    if (!is_running(disk) || !is_admitted(seen) || is_foreign(disk, seen) ||
        seen->id <= disk->record[peer]) {
        return false;
    }
    disk->record[peer] = seen->id;
    return true;
}

/* finding_of and decide_admission. The peer and the members after it make up the majority. A disk
 * that is already admitted is checked again if the peer considers it superseded (notify_returned).
 */
static bool check(struct world *world, int self, int peer) {
    struct disk *disk = &world->members[self];
    unsigned answers = 1U << self, vouchers = answers;
    bool is_superseded = false;
    if (!is_running(disk) || (is_admitted(disk) && world->members[peer].record[self] <= disk->id)) {
        return false;
    }
    for (int i = 0; i < NAMES_MAX && !is_majority(answers); i++) {
        const int name = (peer + i) % NAMES_MAX;
        const struct disk *witness = &world->members[name];
        if (name != self && is_running(witness)) {
            answers |= 1U << name;
            vouchers |= witness->record[self] == disk->id ? 1U << name : 0;
            is_superseded |= is_foreign(disk, witness) ? witness->process.is_complete
                                                       : witness->record[self] > disk->id;
        }
    }
    if (!is_majority(answers) || (is_admitted(disk) && !is_superseded)) {
        return false;
    }
    if (is_superseded) {
        refuse(world, self);
        return true;
    }
    disk->process.standing = ADMITTED;
    disk->process.is_complete = disk->has_claim && is_majority(vouchers);
    return true;
}

/* evaluate in inquiries.c: a range is complete once the disk under each name has answered. Stores
 * exchange messages only when they have seen each other's markers. */
static bool fill(struct world *world, int self, int) {
    struct disk *disk = &world->members[self];
    if (!owns_key(self) || disk->process.is_complete || disk->store == NO_STORE) {
        return false;
    }
    FOR_EACH_NAME(name, run.ranges[0]) {
        const struct disk *owner = &world->members[name];
        if (!is_admitted(owner) || is_foreign(disk, owner) ||
            (name != self &&
             (owner->id != disk->record[name] || owner->record[self] != disk->id))) {
            return false;
        }
    }
    FOR_EACH_NAME(name, run.ranges[0]) {
        merge(world, self, name);
    }
    disk->process.is_complete = disk->has_claim = true;
    note_takeover(world, self);
    return true;
}

/* creation_step and yield_to: an admitted disk joins the older store, and keeps its keys. */
static bool join(struct world *world, int self, int peer) {
    struct disk *disk = &world->members[self];
    const struct disk *other = &world->members[peer];
    if (!is_admitted(disk) || !is_admitted(other) || disk->store == OUR_STORE ||
        other->store != OUR_STORE || (disk->store == OTHER_STORE && !take_identity(world, self))) {
        return false;
    }
    for (int name = 0; disk->store == OTHER_STORE && name < NAMES_MAX; name++) {
        disk->record[name] = 0;
    }
    disk->store = OUR_STORE;
    disk->process.is_complete = disk->has_claim = false;
    return true;
}

static const struct step steps[] = {{"% is checked by %", check, false},
                                    {"% joins the store of %", join, false},
                                    {"% fetches from all owners", fill, true},
                                    {"% records the disk of %", observe, false}};

const struct rules released_rules = {.steps = steps,
                                     .steps_count = sizeof(steps) / sizeof(steps[0]),
                                     .start = start,
                                     .serves_when_cut_off = serves_when_cut_off,
                                     .is_settled = is_settled};
