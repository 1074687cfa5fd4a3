/* replication/tests/oracle/data/replica/clocks.c - see clocks.h. */
#include "replication/tests/oracle/data/replica/clocks.h"
#include "replication/tests/oracle/data/managed/liveness.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/only.h"
#include "tests/oracle/data/tally.h"
#include <inttypes.h>

enum { JUMP_MS_MAX = 8000, EARLY_MS_MAX = 5000 };

static struct member *outlier;
static uint32_t jump_permille;
/* Of all offsets so far, because members remember the clock of one that is down. */
static int64_t highest_ms;

static uint32_t roll(uint32_t limit) {
    return draw(DICE_EXPIRY, limit);
}

static void note_offsets(void) {
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const int64_t own_ms = world.members[i].machine.clock_error_ms;
        highest_ms = own_ms > highest_ms ? own_ms : highest_ms;
    }
}

static void move_outlier(void) {
    const int64_t size_ms = roll(8) == 0 ? 0 : 1 + roll(1000U << roll(22));
    outlier->machine.clock_error_ms = roll(2) == 0 ? size_ms : -size_ms;
    tally("faults", outlier->is_open ? "a clock jumps" : "a clock is wrong at the start");
    trace(outlier, "FAULT its clock is at %" PRId64 " ms", outlier->machine.clock_error_ms);
}

void clocks_choose(void) {
    /* The only owner of a key has no clock to compare with. */
    if (only_selects("wrong_clock", roll(2) == 0) && world.parameters.replicas > 1) {
        tally("shapes", "one wrong clock");
        outlier = &world.members[roll(world.parameters.stores)];
        jump_permille = 1U << roll(5);
        move_outlier();
    } else {
        jump_permille = only_is_set() ? 200 : 5U << roll(5);
    }
}

void clocks_tick(void) {
    if (jump_permille > 0 && world.takes_writes && roll(1000) < jump_permille) {
        struct member *member = &world.members[roll(world.stores_used)];
        if (outlier != NULL) {
            move_outlier();
        } else if (member->machine.clock_error_ms >=
                   0) { /* one that a fault has turned back stays there */
            member->machine.clock_error_ms = roll(JUMP_MS_MAX);
        }
    }
    note_offsets();
}

bool clocks_have_outlier(void) {
    return outlier != NULL;
}

bool clocks_may_change(const struct member *member) {
    return outlier == NULL || member == outlier;
}

/* A process ages tombstones from the time at which it started. */
void clocks_correct(void) {
    if (outlier == NULL) {
        return;
    }
    jump_permille = 0;
    outlier->machine.clock_error_ms = 0;
    if (outlier->is_open) {
        trace(outlier, "restarts with the right time");
        member_stop(outlier, STOP_CRASH, world.now_ms);
        managed_settle();
    }
}

uint64_t clocks_latest_ms(void) {
    note_offsets();
    return world_wall_ms() + (uint64_t)(outlier != NULL ? EARLY_MS_MAX / 2 : highest_ms);
}

uint64_t clocks_earliest_ms(void) {
    return outlier != NULL ? world_wall_ms() - EARLY_MS_MAX / 2 : 0;
}
