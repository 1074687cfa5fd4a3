/* tests/model/disks/judges.c - the clients, and the properties. Only these know the truth.
 *
 * - Every quorum of complete copies returns the last acknowledged value, and never one of another
 *   store. Giving up disks may lose only a write that the survivor lacks, and revive only a key
 *   that it or a successor still has. Restoring a disk may only revive a deleted key.
 * - No current or empty disk is refused, and no current or given-up disk is emptied.
 * - From every state, the members recover by themselves, whichever disks are lost, if each range
 *   keeps all of its current disks but one. A contested disk counts as lost: a co-owner that has
 *   recorded its successor cannot know whether that has since acknowledged a write.
 * - Once the operator has given up the missing disks, all owners of the key become complete. */
#include "tests/model/disks/model.h"

static void report(struct world *world, enum violation violation) {
    if (run.expected == NO_VIOLATION || run.expected == violation) {
        world->violation = violation;
    }
}

/* --- What the rules report --- */

const struct disk *current_disk(const struct world *world, int name) {
    for (int i = 0; i < NAMES_MAX + SHELF_MAX; i++) {
        const struct disk *disk = i < NAMES_MAX ? &world->members[i] : &world->shelf[i - NAMES_MAX];
        if (is_current(disk) && name_of(disk) == name) {
            return disk;
        }
    }
    return nullptr;
}

/* Changes what the current disk of this name is. */
static void demote(struct world *world, int name, enum truth truth) {
    struct disk *disk = (struct disk *)current_disk(world, name);
    if (disk != nullptr) {
        disk->truth = truth;
    }
}

void merge(struct world *world, int self, int source) {
    struct disk *disk = &world->members[self];
    if (owns_key(self) && world->members[source].value > disk->value) {
        disk->value = world->members[source].value;
    }
}

void refuse(struct world *world, int self) {
    struct disk *disk = &world->members[self];
    const bool is_new = disk->truth == UNUSED && disk->store != OTHER_STORE && disk->kind != BARE;
    if (is_current(disk) || is_new) {
        report(world, HEALTHY_REFUSED);
    }
    *disk = (struct disk){.kind = REFUSED,
                          .truth = disk->truth,
                          .store = disk->store,
                          .value = disk->value,
                          .id = disk->id};
}

void erase(struct world *world, int self) {
    struct disk *disk = &world->members[self];
    if (is_current(disk) || disk->truth == GIVEN_UP) {
        report(world, DATA_DELETED);
    }
    disk->value = ABSENT;
}

void note_contest(struct world *world, int name) {
    demote(world, name, CONTESTED);
}

void note_takeover(struct world *world, int self) {
    if (world->members[self].store == OUR_STORE) {
        demote(world, self, REPLACED);
        world->members[self].truth = CURRENT;
    }
}

/* If a survivor is itself outdated, the operator has also given up the disk that replaced it. */
void note_given_up(struct world *world, unsigned names) {
    FOR_EACH_NAME(name, all_names()) {
        struct disk *disk = &world->members[name];
        if (has(names, name) || (is_admitted(disk) && !is_current(disk))) {
            demote(world, name, GIVEN_UP);
            disk->truth = has(names, name) ? UNUSED : CURRENT;
        }
        if (owns_key(name) && (!has(names, name) || has(world->readable, ABSENT))) {
            world->readable |= (uint8_t)(1U << disk->value);
        }
    }
}

/* A contest ends when the co-owners are unanimous. */
static void end_contest(const struct world *world, struct disk *disk) {
    const int name = name_of(disk);
    bool has_any = false, has_all = true;
    FOR_EACH_NAME(peer, co_owners(name)) {
        const struct disk *owner = current_disk(world, peer);
        has_any |= owner != nullptr && owner->record[name] == disk->id;
        has_all &= owner == nullptr || owner->record[name] == disk->id;
    }
    disk->truth = has_all ? CURRENT : has_any ? CONTESTED : REPLACED;
}

void end_contests(struct world *world) {
    for (int i = 0; i < NAMES_MAX + SHELF_MAX; i++) {
        struct disk *disk = i < NAMES_MAX ? &world->members[i] : &world->shelf[i - NAMES_MAX];
        if (disk->truth == CONTESTED) {
            end_contest(world, disk);
        }
    }
}

/* --- Clients --- */

static bool counts(const struct disk *disk) {
    return disk->process.is_complete && disk->store == OUR_STORE && owns_key(name_of(disk));
}

static bool delete_key(struct world *world, int self, int peer) {
    struct disk *one = &world->members[self], *other = &world->members[peer];
    if (!has(world->readable, OLD) || self > peer || !counts(one) || !counts(other)) {
        return false;
    }
    one->value = other->value = TOMBSTONE;
    world->readable = 1U << TOMBSTONE;
    return true;
}

/* The engine's anti-entropy, or a handoff. */
static bool repair(struct world *world, int self, int peer) {
    const struct disk *disk = &world->members[self], *source = &world->members[peer];
    if (!counts(disk) || !is_admitted(source) || source->store != OUR_STORE ||
        source->value <= disk->value) {
        return false;
    }
    merge(world, self, peer);
    return true;
}

static bool drop_tombstone(struct world *world, int self, int) {
    bool is_settled = owns_key(self) && run.rules->is_settled(world, self);
    FOR_EACH_NAME(name, run.ranges[0]) {
        is_settled &= counts(&world->members[name]) && world->members[name].value == TOMBSTONE;
    }
    if (!is_settled) {
        return false;
    }
    FOR_EACH_NAME(name, run.ranges[0]) {
        world->members[name].value = ABSENT;
    }
    world->readable = 1U << ABSENT;
    return true;
}

const struct step client_steps[] = {{"% and % acknowledge a deletion", delete_key, false},
                                    {"% is repaired from %", repair, false},
                                    {"% has all owners drop the tombstone", drop_tombstone, true}};

static void judge_read(struct world *world, enum value value, enum violation if_stale) {
    const bool is_dropped = has(world->readable, ABSENT);
    if (value == FOREIGN) {
        report(world, STORES_MIXED);
    } else if (!has(world->readable, value) && !(is_dropped && value == TOMBSTONE) &&
               !(is_dropped && world->may_revive)) {
        report(world, is_dropped ? KEY_REVIVED : if_stale);
    }
}

static void judge_reads(struct world *world, const struct disk *disks, int count,
                        enum violation if_stale) {
    for (int i = 0; i < count; i++) {
        for (int k = 0; k < i && counts(&disks[i]); k++) {
            if (counts(&disks[k])) {
                judge_read(world, disks[disks[i].value > disks[k].value ? i : k].value, if_stale);
            }
        }
    }
}

/* --- Recovery --- */

static bool take_steps(struct world *world) {
    bool has_moved = false;
    for (size_t i = 0; i < run.rules->steps_count; i++) {
        const struct step *step = &run.rules->steps[i];
        FOR_EACH_NAME(self, all_names()) {
            FOR_EACH_NAME(peer, step->is_local ? 1U << self : all_names() & ~(1U << self)) {
                has_moved |= step->take(world, self, peer);
            }
        }
    }
    return has_moved;
}

static void mount(struct world *world, int name, struct disk disk) {
    world->members[name] = disk;
    (void)run.rules->start(world, name);
}

/* Starts the current disks of these names, and loses the other current ones. Any wrong disk stays,
 * unless it is refused or belongs to another store, in which case an empty one replaces it. */
static bool recovers(const struct world *from, unsigned kept) {
    struct world world = *from;
    world.budget.identities = NAMES_MAX;
    FOR_EACH_NAME(name, all_names()) {
        if (has(kept, name)) {
            mount(&world, name, *current_disk(from, name));
        } else if (is_current(&world.members[name])) {
            world.members[name] = (struct disk){};
        }
    }
    do {
        FOR_EACH_NAME(name, all_names() & ~kept) {
            if (!is_running(&world.members[name]) || world.members[name].store != OUR_STORE) {
                mount(&world, name, (struct disk){.kind = SUCCESSOR});
            }
        }
    } while (take_steps(&world));
    bool is_whole = true;
    FOR_EACH_NAME(name, all_names()) {
        const struct disk *disk = &world.members[name];
        is_whole &= is_admitted(disk) && (counts(disk) || !owns_key(name));
    }
    return is_whole;
}

void judge_giving_up(struct world *world) {
    struct world later = *world;
    while (take_steps(&later)) {
    }
    FOR_EACH_NAME(name, run.ranges[0]) {
        if (!counts(&later.members[name])) {
            report(world, UNRECOVERABLE);
        }
    }
}

static void judge_recovery(struct world *world) {
    unsigned existing = 0, countable = 0;
    FOR_EACH_NAME(name, all_names()) {
        const struct disk *disk = current_disk(world, name);
        if (world->members[name].process.standing != WAITING) {
            return; /* restarts lead to a state with the same disks, which is judged instead */
        }
        existing |= disk != nullptr ? 1U << name : 0;
        countable |=
            disk != nullptr && (disk->truth == CURRENT || IS(CONTESTED_COUNTS)) ? 1U << name : 0;
    }
    for (unsigned kept = existing; kept != 0; kept = (kept - 1) & existing) {
        bool has_quorums = true;
        for (int i = 0; i < RANGES; i++) {
            has_quorums &= __builtin_popcount(run.ranges[i] & ~(kept & countable)) <= 1;
        }
        if (has_quorums && !recovers(world, kept)) {
            report(world, UNRECOVERABLE);
        }
    }
}

void judge(struct world *world) {
    judge_reads(world, world->members, NAMES_MAX, STALE_READ);
    judge_reads(world, world->shelf, SHELF_MAX, STALE_IN_MINORITY);
    if (run.expected == NO_VIOLATION || run.expected == UNRECOVERABLE) {
        judge_recovery(world);
    }
}
