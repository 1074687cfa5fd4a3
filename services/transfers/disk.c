/* services/transfers/disk.c - see disk.h. */
#include "services/transfers/disk.h"
#include "base/assert.h"
#include "base/min_max.h"
#include "base/mutant.h"

struct own_disk disk_of(struct memory *memory, struct schedule *schedule) {
    return (struct own_disk){.memory = memory, .schedule = schedule, .standing = STANDING_TRUSTED};
}

void disk_deinit(struct own_disk *disk) {
    disk_drop_claim(disk);
}

/* --- Starting --- */

void disk_restore(struct own_disk *disk, const struct own_disk *saved) {
    disk_drop_claim(disk);
    disk->id = saved->id;
    disk->standing = saved->standing;
    disk->trusted_generation = saved->trusted_generation;
    disk->is_covered = saved->is_covered;
    disk->is_restored = saved->is_restored;
    disk->is_new = saved->is_new;
    disk->is_newcomer = saved->is_newcomer;
    disk->was_owner = saved->was_owner;
    disk->is_superseded = saved->is_superseded;
    disk->knows_loss = saved->knows_loss;
    disk->claim = saved->claim;
}

bool disk_resume(struct own_disk *disk, const struct disk_start *start) {
    const bool is_same =
        start->has_state && disk->id != 0 && !start->is_empty && !start->is_restored;
    disk->is_covered =
        start->is_empty || start->is_restored ||
        (is_same && disk->is_covered && (start->has_same_replicas || disk->is_newcomer));
    disk->is_restored = !start->is_empty && (start->is_restored || (is_same && disk->is_restored));
    disk->was_owner = !start->is_empty && (!is_same || disk->was_owner || !start->has_all_rings);
    if (!is_same) {
        disk->id = max_of(disk->id + 1, start->generation);
        disk->is_new = true;
        /* Its files vouch for a disk from before the option. */
        disk->is_newcomer = start->is_empty ||
                            (start->is_restored ? !MUTANT(RESTORED_UNCHECKED) : !start->has_state);
        disk->standing = disk->is_newcomer ? STANDING_CHECKING : STANDING_TRUSTED;
    } else if (disk->standing != STANDING_REFUSED && disk->standing != STANDING_DISCARDING) {
        disk->standing =
            disk->is_covered || disk->is_newcomer ? STANDING_CHECKING : STANDING_TRUSTED;
    }
    /* The witnesses take it that a member that is up follows the rings. */
    if (disk->standing != STANDING_CHECKING || !is_same || !start->has_all_rings) {
        disk_drop_claim(disk);
    }
    disk->must_delete = disk->standing == STANDING_DISCARDING;
    return is_same;
}

void disk_start_unfilled(struct own_disk *disk) {
    disk->is_newcomer = true;
}

/* --- Standing --- */

static void set_standing(struct own_disk *disk, enum standing standing) {
    disk->standing = standing;
    if (!disk_is_being_checked(disk)) {
        disk_drop_claim(disk);
    }
    schedule_add(disk->schedule, CHORE_PUBLISH | CHORE_REPLAN);
    schedule_scan(disk->schedule);
    schedule_save(disk->schedule);
    schedule_wake(disk->schedule);
}

bool disk_doubt(struct own_disk *disk, const struct ranges *complete, const struct ranges *owned) {
    if (!disk->is_covered || !disk_is_admitted(disk)) {
        /* What it had fetched before the absence is now as old as what it has deleted. */
        disk->must_delete |= disk->standing == STANDING_DISCARDING;
        return false;
    }
    if (ranges_unite(&disk->claim, disk->memory, complete)) {
        disk_narrow_claim(disk, owned);
    } else {
        disk_drop_claim(disk);
    }
    set_standing(disk, STANDING_CHECKING);
    return true;
}

void disk_admit(struct own_disk *disk) {
    ASSERT(disk->standing == STANDING_CHECKING);
    set_standing(disk, STANDING_CLAIMING);
}

void disk_trust(struct own_disk *disk, uint64_t generation) {
    ASSERT(disk->standing != STANDING_REFUSED);
    disk->trusted_generation = generation;
    disk->checks++;
    set_standing(disk, STANDING_TRUSTED);
}

void disk_renew(struct own_disk *disk, uint64_t identity, uint64_t generation) {
    disk->id = max_of(disk->id + 1, identity);
    disk->is_new = disk->standing == STANDING_DISCARDING; /* any other still has old keys */
    disk->was_owner &= !disk->is_new;
    disk_trust(disk, generation);
}

void disk_begin_refill(struct own_disk *disk, uint64_t identity) {
    ASSERT(!disk_is_admitted(disk));
    disk->id = max_of(disk->id, identity);
    disk->is_newcomer = true;
    set_standing(disk, STANDING_DISCARDING);
}

void disk_take_over(struct own_disk *disk, uint64_t identity, uint64_t generation) {
    ASSERT(disk->is_newcomer && !disk->must_delete);
    disk->id = max_of(disk->id, identity);
    disk->is_newcomer = false;
    disk->trusted_generation = generation;
    set_standing(disk, STANDING_TRUSTED);
}

void disk_change_store(struct own_disk *disk, uint64_t generation) {
    ASSERT(disk_is_admitted(disk));
    disk->is_restored = true;
    disk->is_covering = false;
    disk_renew(disk, generation, generation);
}

void disk_begin_discarding(struct own_disk *disk) {
    ASSERT(disk_is_being_checked(disk));
    disk->must_delete = true;
    set_standing(disk, STANDING_DISCARDING);
}

void disk_deletion_issued(struct own_disk *disk) {
    disk->must_delete = false;
    schedule_add(disk->schedule, CHORE_PUBLISH);
    schedule_wake(disk->schedule);
}

void disk_refuse(struct own_disk *disk, bool is_superseded) {
    ASSERT(disk_is_being_checked(disk) || (is_superseded && disk_is_admitted(disk)));
    disk->is_superseded = is_superseded;
    set_standing(disk, STANDING_REFUSED);
}

/* --- The claim --- */

void disk_drop_claim(struct own_disk *disk) {
    ranges_clear(&disk->claim, disk->memory);
}

void disk_narrow_claim(struct own_disk *disk, const struct ranges *owned) {
    if (!ranges_intersect(&disk->claim, disk->memory, owned)) {
        disk_drop_claim(disk);
    }
}

bool disk_deny_claim(struct own_disk *disk, struct range range) {
    return ranges_remove(&disk->claim, disk->memory, range);
}

bool disk_lose_ranges(struct own_disk *disk, const struct ranges *lost) {
    /* During a check, the rings are unreliable. The admission narrows the claim instead. */
    return disk->standing == STANDING_CHECKING || ranges_subtract(&disk->claim, disk->memory, lost);
}

/* --- Coverage --- */

void disk_uncover(struct own_disk *disk) {
    if (disk->is_covered) {
        schedule_save(disk->schedule);
        schedule_scan(disk->schedule);
    }
    disk->is_covered = disk->is_covering = false;
}

void disk_begin_covering(struct own_disk *disk) {
    disk->is_covering = true;
}

void disk_cover(struct own_disk *disk) {
    ASSERT(disk->is_covering);
    if (!disk->is_covered) {
        schedule_scan(disk->schedule);
    }
    schedule_save(disk->schedule);
    disk->is_covered = true;
    disk->is_covering = disk->is_restored = false;
}

/* --- History --- */

void disk_note_generation(struct own_disk *disk, uint64_t generation) {
    if (disk->standing == STANDING_TRUSTED) {
        disk->trusted_generation = generation;
    }
}

void disk_note_ownership(struct own_disk *disk) {
    if (!disk->was_owner) {
        disk->was_owner = true;
        schedule_save(disk->schedule);
    }
}

void disk_note_arrival(struct own_disk *disk) {
    if (disk->is_new) {
        disk->is_new = false;
        schedule_save(disk->schedule);
    }
}

void disk_note_loss(struct own_disk *disk) {
    if (disk->id != 0 && !disk->knows_loss) {
        disk->knows_loss = true;
        schedule_save(disk->schedule);
        schedule_add(disk->schedule, CHORE_REPLAN);
    }
}

void disk_forget_loss(struct own_disk *disk) {
    disk->knows_loss = false;
    schedule_save(disk->schedule);
}

void disk_verify(const struct own_disk *disk) {
    ranges_verify(&disk->claim);
    ASSERT(disk->id != 0 || (disk->standing == STANDING_TRUSTED && !disk->is_covered));
    ASSERT(disk->claim.count == 0 || disk_is_being_checked(disk));
    ASSERT(!disk->is_newcomer || !disk_is_admitted(disk) || disk->id == 0);
    ASSERT(!disk->must_delete || disk->standing == STANDING_DISCARDING);
    ASSERT(!disk->is_covering || !disk->is_covered || disk->is_restored);
}
