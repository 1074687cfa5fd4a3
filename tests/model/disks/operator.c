/* tests/model/disks/operator.c - an operator who starts any disk under any name at any time.
 *
 * No rules can survive that without limit, because two outdated disks that agree look just like a
 * cluster that has restarted. So the model assumes that:
 *
 * 1. A copy starts only after every co-owner that has the original on record has witnessed a later
 *    counter. Likewise, a rewound database is older than the number in henge's files.
 * 2. A copy or a given-up disk never runs while a co-owner runs an outdated holder too.
 *
 * A disk that is lost is one that is never started again. */
#include "tests/model/disks/model.h"
#include <stdlib.h>

const char *const operation_texts[OPERATIONS] = {
    [RESTART] = "restarts %",
    [START_EMPTY] = "starts % on an empty disk",
    [START_SHELVED] = "starts % on an earlier disk",
    [EARLY_CLOCK] = "starts % on an empty disk, with its clock in the past",
    [START_FOREIGN] = "starts % on a disk of another store",
    [START_BARE] = "starts % on an old database without henge's files",
    [REWIND] = "puts an old database over that of %",
    [BACK_UP] = "copies the disk of %",
    [CUT_OFF] = "cuts % off from the others and from its volume",
    [GIVE_UP_ONE] = "gives up the disk of % alone",
    [GIVE_UP] = "gives up the disks of the key's owners other than %",
    [RESTORE] = "starts % with is_restored"};

static struct disk founder(int name, enum store store) {
    const int serial = store == OUR_STORE ? SERIAL_FIRST : SERIAL_FOREIGN;
    const enum value value = store == OUR_STORE ? OLD : FOREIGN;
    struct disk disk = {.kind = HOLDER,
                        .truth = store == OUR_STORE ? CURRENT : UNUSED,
                        .store = store,
                        .value = owns_key(name) ? value : ABSENT,
                        .id = id_of(name, serial),
                        .has_claim = run.rules == &released_rules};
    FOR_EACH_NAME(peer, disk.has_claim ? all_names() & ~(1U << name) : co_owners(name)) {
        disk.record[peer] = id_of(peer, serial);
    }
    return disk;
}

struct world first_world() {
    struct world world = {.budget = run.budget, .readable = 1U << OLD};
    FOR_EACH_NAME(name, all_names()) {
        world.members[name] = founder(name, OUR_STORE);
        world.members[name].process = (struct process){.standing = ADMITTED, .is_complete = true};
    }
    return world;
}

bool take_identity(struct world *world, int self) {
    struct disk *disk = &world->members[self];
    if (world->budget.identities == 0) {
        return false;
    }
    world->budget.identities--;
    const int serial = SERIAL_FIRST + ++world->identities[self];
    if (serial >= SERIALS) {
        abort(); /* the budget is too large */
    }
    const bool is_early = disk->process.has_early_clock && serial == SERIAL_FIRST + 1;
    disk->id = id_of(self, is_early ? SERIAL_EARLY : serial);
    return true;
}

/* A disk that can make no difference any more is dropped. */
static void shelve(struct world *world, struct disk disk) {
    if (disk.kind == NO_DISK || (disk.kind == SUCCESSOR && disk.value == ABSENT) ||
        (disk.kind == REFUSED && world->budget.words == 0)) {
        return;
    }
    for (int i = 0; i < SHELF_MAX; i++) {
        if (world->shelf[i].kind == NO_DISK) {
            world->shelf[i] = disk;
            return;
        }
    }
    abort(); /* the budget is too large */
}

/* Assumption 1. */
static bool is_witnessed(const struct world *world, const struct disk *copy) {
    const int name = name_of(copy);
    bool has_any = false, has_all = true;
    for (int i = 0; i < NAMES_MAX + SHELF_MAX; i++) {
        const struct disk *disk = i < NAMES_MAX ? &world->members[i] : &world->shelf[i - NAMES_MAX];
        if ((is_current(disk) || disk->process.standing == FETCHING) &&
            disk->record[name] == copy->id) {
            has_any |= has(disk->counters, name);
            has_all &= has(disk->counters, name);
        }
    }
    return has_all || (has_any && IS(ONE_WITNESS_SUFFICES));
}

/* Assumption 2. */
static bool has_outdated_pair(const struct world *world) {
    unsigned outdated = 0, copies = 0, given_up = 0;
    FOR_EACH_NAME(name, all_names()) {
        const struct disk *disk = &world->members[name];
        if (disk->kind == HOLDER && disk->store == OUR_STORE && !is_current(disk)) {
            outdated |= 1U << name;
            copies |= disk->truth == COPY ? 1U << name : 0;
            given_up |= disk->truth == GIVEN_UP ? 1U << name : 0;
        }
    }
    bool has_pair = false;
    FOR_EACH_NAME(name, copies | given_up) {
        has_pair |= (co_owners(name) & outdated) != 0;
    }
    return IS(ONLY_COPIES_LIMITED) ? is_majority(copies) : has_pair;
}

/* A successor saves its records only when it takes over. */
static void stop(struct disk *disk) {
    if (disk->process.standing != FETCHING) {
        disk->process = (struct process){};
    } else if (!IS(REFILL_RESUMED)) {
        *disk = (struct disk){
            .kind = disk->kind, .store = disk->store, .value = disk->value, .id = disk->id};
    }
}

static bool start(struct world *world, int name, struct disk disk) {
    stop(&world->members[name]);
    shelve(world, world->members[name]);
    world->members[name] = disk;
    return run.rules->start(world, name) && !has_outdated_pair(world);
}

static bool restart(struct world *world, int name) {
    stop(&world->members[name]);
    return is_running(&world->members[name]) && run.rules->start(world, name);
}

static bool start_shelved(struct world *world, int name, int at) {
    struct disk disk = world->shelf[at];
    if (disk.kind == NO_DISK || (disk.truth == COPY && !is_witnessed(world, &disk))) {
        return false;
    }
    world->shelf[at] = (struct disk){};
    stop(&disk);
    return start(world, name, disk);
}

static bool rewind_database(struct world *world, int name) {
    struct disk *disk = &world->members[name];
    if (!is_current(disk) || !owns_key(name) || disk->value == OLD) {
        return false;
    }
    disk->value = OLD;
    disk->is_rewound = true;
    disk->truth = REPLACED;
    return restart(world, name);
}

static bool back_up(struct world *world, int name) {
    struct disk copy = world->members[name];
    if (!is_current(&copy) || copy.counter) {
        return false;
    }
    copy.truth = COPY;
    copy.process = (struct process){};
    shelve(world, copy);
    return true;
}

/* Clients on its side can still read from it, which judges.c finds on the shelf. */
static bool cut_off(struct world *world, int name) {
    struct disk disk = world->members[name];
    disk.process = (struct process){.is_complete = disk.process.is_complete &&
                                                   run.rules->serves_when_cut_off()};
    shelve(world, disk);
    world->members[name] = (struct disk){};
    return is_running(&disk);
}

/* Every write is on another disk too, so the judges allow no loss. */
static bool give_up_one(struct disk *disk) {
    disk->process.is_named = true;
    return disk->process.standing == FETCHING;
}

static bool give_up(struct world *world, int survivor) {
    const unsigned names = run.ranges[0] & ~(1U << survivor);
    const struct budget budget = world->budget;
    world->budget.identities = NAMES_MAX;
    if (!owns_key(survivor) || run.rules->give_up == nullptr || !run.rules->give_up(world, names)) {
        return false;
    }
    world->budget = budget;
    note_given_up(world, names);
    judge_giving_up(world);
    return true;
}

static bool restore(struct world *world, int name) {
    struct disk *disk = &world->members[name];
    if (disk->kind != REFUSED || disk->store != OUR_STORE) {
        return false;
    }
    *disk = (struct disk){.kind = RESTORED, .store = OUR_STORE, .value = disk->value};
    world->may_revive = true;
    return true;
}

static bool spend(struct budget *budget, enum operation operation) {
    if (operation < EARLY_CLOCK) {
        return true;
    }
    uint8_t *left = operation >= GIVE_UP ? &budget->words : &budget->faults;
    return (*left)-- > 0;
}

bool operate(struct world *world, struct order order, int argument) {
    const int name = order.name;
    if (!spend(&world->budget, order.operation)) {
        return false;
    }
    switch (order.operation) {
    case RESTART:
        return restart(world, name);
    case START_EMPTY:
    case EARLY_CLOCK:
        return start(world, name,
                     (struct disk){.kind = SUCCESSOR,
                                   .process.has_early_clock = order.operation == EARLY_CLOCK});
    case START_SHELVED:
        return start_shelved(world, name, argument);
    case START_FOREIGN:
        return start(world, name, founder(name, OTHER_STORE));
    case START_BARE:
        return owns_key(name) && start(world, name, (struct disk){.kind = BARE, .value = OLD});
    case REWIND:
        return rewind_database(world, name);
    case BACK_UP:
        return back_up(world, name);
    case CUT_OFF:
        return cut_off(world, name);
    case GIVE_UP_ONE:
        return give_up_one(&world->members[name]);
    case GIVE_UP:
        return give_up(world, name);
    case RESTORE:
        return restore(world, name);
    default:
        return false;
    }
}
