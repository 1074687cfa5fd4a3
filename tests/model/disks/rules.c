/* tests/model/disks/rules.c - the specification of the rules for disks. model.h has its scope.
 *
 * A member's *co-owners* are those that share a range with it. Each holder has one disk *on record*
 * for each of them. A holder *agrees* with a disk that it has on record, if it is admitted itself
 * or is on that disk's record too. A name passes to a successor only when all co-owners have
 * recorded it, so the disk that it replaces never finds a co-owner that agrees again:
 *
 *     SUCCESSOR --> fetches from all co-owners --> is recorded by all --> HOLDER
 *
 *     HOLDER, restarted --+--> a co-owner agrees                     admitted
 *                         +--> all are admitted, and none agrees     emptied if retired, or refused
 *                         +--> otherwise                             waits
 *
 * A rule reads only the member's own disk and those of running peers. It compares identities only
 * for equality. An admitted holder is complete here, since no range moves; the check for lapses can
 * only delay that. IS(...) marks a mutant. */
#include "tests/model/disks/model.h"

/* --- Starting --- */

/* A disk is refused if its data has gone back in time, and does not start under another name. */
static bool start(struct world *world, int self) {
    struct disk *disk = &world->members[self];
    if (disk->id != 0 && name_of(disk) != self && !IS(NAME_UNCHECKED)) {
        return false;
    }
    if (disk->is_rewound && !IS(REWIND_IGNORED)) {
        refuse(world, self);
    }
    if (disk->store == NO_STORE) {
        disk->store = OUR_STORE; /* that of its seeds */
    }
    return true;
}

/* A member that has lost its majority stops serving, even if its engine no longer polls. */
static bool serves_when_cut_off() {
    return IS(WAITS_FOR_POLL);
}

/* Members of different stores do not hear each other. */
static bool hears(const struct disk *disk, const struct disk *peer) {
    return is_running(disk) && is_running(peer) && disk->store == peer->store;
}

/* --- Witnesses --- */

static void put_on_record(struct world *world, int self, int peer) {
    struct disk *disk = &world->members[self];
    const struct disk *seen = &world->members[peer];
    disk->record[peer] = seen->id;
    disk->counters = (uint8_t)((disk->counters & ~(1U << peer)) | (unsigned)seen->counter << peer);
    disk->retired[peer] &= (uint8_t)~id_bit(seen->id);
    disk->filling[peer] = 0;
}

/* Returns whether the witness has this holder on record, and has seen no higher counter on it. */
static bool knows(const struct disk *witness, int name, const struct disk *disk) {
    return witness->kind == HOLDER && disk->kind == HOLDER && witness->record[name] == disk->id &&
           (disk->counter || !has(witness->counters, name) || IS(COUNTER_IGNORED));
}

/* An admitted holder is the current disk of its name, so its co-owners record it and its counter.
 * That also undoes the record of a successor that has never taken over. */
static bool observe(struct world *world, int self, int peer) {
    const struct disk *disk = &world->members[self], *seen = &world->members[peer];
    if (!is_admitted(disk) || !hears(disk, seen) || !has(co_owners(self), peer) ||
        !(is_admitted(seen) || (IS(EMPTY_IS_RECORDED) && seen->kind == SUCCESSOR)) ||
        (disk->record[peer] == seen->id && has(disk->counters, peer) == seen->counter &&
         disk->filling[peer] == 0)) {
        return false;
    }
    put_on_record(world, self, peer);
    return true;
}

/* Only an admitted disk increments its counter, or a copy could catch up with its witnesses. */
static bool count(struct world *world, int self, int peer) {
    struct disk *disk = &world->members[self];
    const bool may_count = is_admitted(disk) ||
                           (IS(COUNTS_BEFORE_ADMISSION) && world->members[peer].kind == SUCCESSOR);
    bool has_twin = false; /* without one, the counter would only multiply the states */
    for (int i = 0; may_count && i < SHELF_MAX; i++) {
        has_twin |= disk->kind == HOLDER && world->shelf[i].id == disk->id;
    }
    if (!has_twin || disk->counter) {
        return false;
    }
    disk->counter = true;
    return true;
}

/* No tombstone is dropped while any owner knows of a successor, which may have the old value. */
static bool is_settled(const struct world *world, int self) {
    bool has_successor = false;
    FOR_EACH_NAME(owner, IS(ONE_OWNER_SETTLES) ? 1U << self : run.ranges[0]) {
        FOR_EACH_NAME(name, run.ranges[0]) {
            has_successor |= world->members[owner].filling[name] != 0;
        }
    }
    return !has_successor;
}

/* --- A disk returns --- */

static void serve(struct disk *disk) {
    disk->process = (struct process){.standing = ADMITTED, .is_complete = true};
}

/* A holder is admitted when a majority answers, empty disks included, and one co-owner agrees. */
static bool admit(struct world *world, int self, int peer) {
    struct disk *disk = &world->members[self];
    const struct disk *witness = &world->members[peer];
    if (disk->kind != HOLDER || is_admitted(disk) || !has(co_owners(self), peer) ||
        !hears(disk, witness)) {
        return false;
    }
    unsigned answers = 0;
    FOR_EACH_NAME(name, all_names()) {
        const struct disk *other = &world->members[name];
        const bool counts = other->kind == HOLDER || !IS(EMPTY_NOT_COUNTED);
        answers |= hears(disk, other) && counts ? 1U << name : 0;
    }
    const bool agrees =
        knows(witness, self, disk) &&
        (is_admitted(witness) || disk->record[peer] == witness->id || IS(AGREEMENT_ONE_SIDED));
    if (!is_majority(answers) || !(agrees || (IS(EMPTY_VOUCHES) && witness->kind == SUCCESSOR))) {
        return false;
    }
    serve(disk);
    return true;
}

static bool begin_refill(struct world *world, int self) {
    struct disk *disk = &world->members[self];
    if (!take_identity(world, self)) {
        return false;
    }
    if (disk->kind != RESTORED && !IS(RETIRED_KEYS_KEPT)) {
        erase(world, self);
    }
    *disk = (struct disk){.kind = disk->kind == RESTORED ? RESTORED : SUCCESSOR,
                          .store = disk->store,
                          .value = disk->value,
                          .id = disk->id,
                          .process.standing = FETCHING};
    return true;
}

/* Any other disk waits until all of its co-owners are admitted, since only they know what has
 * become of it. A successor keeps its keys if none of them has seen another disk serve under its
 * name, since no tombstone has been dropped then. Otherwise it is emptied and refilled, as is a
 * retired disk. The rest are refused, and nothing is deleted from them. */
static bool decide(struct world *world, int self, int) {
    struct disk *disk = &world->members[self];
    if (!is_running(disk) || disk->process.standing != WAITING) {
        return false;
    }
    if (disk->kind == SUCCESSOR && disk->value == ABSENT) {
        return begin_refill(world, self); /* it has nothing to lose */
    }
    bool must_wait = false, is_retired = false, is_filling = disk->kind == SUCCESSOR;
    FOR_EACH_NAME(name, co_owners(self)) {
        const struct disk *owner = &world->members[name];
        must_wait |= !hears(disk, owner) || !is_admitted(owner) || knows(owner, self, disk);
        is_filling &= owner->filling[self] == disk->id || IS(FETCHED_KEYS_KEPT);
        is_retired |= disk->kind == HOLDER && (owner->retired[self] & id_bit(disk->id)) != 0;
    }
    if (must_wait && !(IS(ONE_OWNER_RETIRES) && is_retired)) {
        return false;
    }
    if (is_filling) {
        disk->process.standing = FETCHING;
        return true;
    }
    if (is_retired || disk->kind == SUCCESSOR || disk->kind == RESTORED) {
        return begin_refill(world, self);
    }
    refuse(world, self);
    return true;
}

/* --- A successor takes over --- */

/* The operator's word covers only the disks that it names. So a successor that is named is still no
 * source for one that is not, whose predecessor may have the only copy of a write. */
static bool is_source(const struct disk *disk, const struct disk *peer) {
    return hears(disk, peer) &&
           (is_admitted(peer) || (IS(EMPTY_IS_SOURCE) && peer->kind == SUCCESSOR) ||
            (IS(WORD_COVERS_OTHERS) && peer->process.is_named));
}

static bool is_full(const struct disk *disk, int self) {
    return IS(ONE_SOURCE_SUFFICES) ? disk->process.fetched_from != 0
                                   : disk->process.fetched_from == co_owners(self);
}

/* It fetches from all other owners of each range, which overlap every write quorum. It counts in
 * no quorum meanwhile, not even for the ranges that have arrived. */
static bool fetch(struct world *world, int self, int peer) {
    struct disk *disk = &world->members[self];
    struct process *process = &disk->process;
    if (process->standing != FETCHING || !has(co_owners(self), peer) ||
        has(process->fetched_from, peer) || !is_source(disk, &world->members[peer]) ||
        is_full(disk, self)) {
        return false;
    }
    merge(world, self, peer);
    put_on_record(world, self, peer);
    world->members[peer].filling[self] = disk->id;
    process->fetched_from |= (uint8_t)(1U << peer);
    process->is_complete =
        IS(PART_COUNTS) && (run.ranges[0] & ~(unsigned)process->fetched_from) == 1U << self;
    return true;
}

/* Once it has everything, each co-owner records it, and retires the disk that it had on record. */
static bool enroll(struct world *world, int self, int peer) {
    struct disk *disk = &world->members[self], *owner = &world->members[peer];
    struct process *process = &disk->process;
    if (process->standing != FETCHING || !has(co_owners(self), peer) ||
        has(process->recorded_by, peer) || !is_source(disk, owner) ||
        !(is_full(disk, self) || IS(RECORDED_FIRST))) {
        return false;
    }
    if (IS(ORDERED_BY_CLOCK) && disk->id < owner->record[self]) {
        refuse(world, self);
        return true;
    }
    if (is_full(disk, self)) {
        note_contest(world, self);
    }
    owner->retired[self] |= id_bit(owner->record[self]);
    put_on_record(world, peer, self);
    process->recorded_by |= (uint8_t)(1U << peer);
    return true;
}

/* When all have done so, it saves that it is a holder, and serves. After an earlier restart or
 * absence it must fetch and be recorded again, because its predecessor may have run in between. */
static bool take_over(struct world *world, int self, int) {
    struct disk *disk = &world->members[self];
    const unsigned recorded_by = disk->process.recorded_by;
    const bool is_recorded = IS(MAJORITY_RECORDS) ? is_majority(recorded_by | 1U << self)
                                                  : recorded_by == co_owners(self);
    if (disk->process.standing != FETCHING || !is_full(disk, self) || !is_recorded) {
        return false;
    }
    disk->kind = HOLDER;
    serve(disk);
    note_takeover(world, self);
    return true;
}

/* --- The operator's word --- */

/* The operator gives up the disks of names under which successors run. Their co-owners record those
 * instead, and forget which disks are retired, since any may now have the only copy of a write. A
 * holder that has no other co-owner is admitted, under a new identity because it may be a copy. The
 * successors keep their keys, record each other, and fetch only from the survivors. */
static bool give_up(struct world *world, unsigned names) {
    unsigned survivors = 0;
    FOR_EACH_NAME(name, names) {
        struct disk *disk = &world->members[name];
        if (disk->kind != SUCCESSOR || (disk->id == 0 && !take_identity(world, name))) {
            return false;
        }
        disk->process = (struct process){.standing = FETCHING};
        survivors |= co_owners(name) & ~names;
    }
    FOR_EACH_NAME(self, survivors) {
        struct disk *disk = &world->members[self];
        if (disk->kind != HOLDER || disk->store != OUR_STORE ||
            (!is_admitted(disk) && (co_owners(self) & ~names) != 0)) {
            return false;
        }
        if (!is_admitted(disk) && !IS(SURVIVOR_KEEPS_IDENTITY)) {
            (void)take_identity(world, self);
        }
        serve(disk);
        FOR_EACH_NAME(name, names & co_owners(self)) {
            const uint8_t retired = disk->retired[name] | id_bit(disk->record[name]);
            disk->retired[name] = IS(GIVEN_UP_IS_RETIRED) ? retired : 0;
            put_on_record(world, self, name);
        }
    }
    FOR_EACH_NAME(self, names) {
        struct process *process = &world->members[self].process;
        process->fetched_from = process->recorded_by = (uint8_t)(names & co_owners(self));
        FOR_EACH_NAME(name, names & co_owners(self)) {
            put_on_record(world, self, name);
        }
    }
    return true;
}

/* --- A step that only mutants take --- */

/* No disk has its keys merged unless the operator has restored it. */
static bool merge_unasked(struct world *world, int self, int peer) {
    struct disk *disk = &world->members[self];
    const struct disk *other = &world->members[peer];
    if (!(IS(BARE_ACCEPTED_IF_UNKNOWN) && disk->kind == BARE && other->kind == SUCCESSOR) &&
        !(IS(STORES_MERGE) && is_admitted(disk) && is_admitted(other) &&
          disk->store > other->store)) {
        return false;
    }
    *disk = (struct disk){.kind = RESTORED, .store = other->store, .value = disk->value};
    return true;
}

static const struct step steps[] = {
    {"% is admitted, since % agrees", admit, false},
    {"% begins a refill, or is refused", decide, true},
    {"% fetches from %", fetch, false},
    {"% is recorded by %", enroll, false},
    {"% takes over", take_over, true},
    {"% observes %", observe, false},
    {"% increments its counter, having heard from %", count, false},
    {"% is to be merged, having heard from %", merge_unasked, false}};

const struct rules specified_rules = {.steps = steps,
                                      .steps_count = sizeof(steps) / sizeof(steps[0]),
                                      .start = start,
                                      .serves_when_cut_off = serves_when_cut_off,
                                      .is_settled = is_settled,
                                      .give_up = give_up};
