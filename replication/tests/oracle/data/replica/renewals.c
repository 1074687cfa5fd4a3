/* replication/tests/oracle/data/replica/renewals.c - see renewals.h. */
#include "replication/tests/oracle/data/replica/renewals.h"
#include "tests/oracle/data/directed.h"
#include "tests/oracle/data/only.h"
#include "replication/tests/oracle/data/replica/clients.h"
#include "replication/tests/oracle/data/replica/expiry.h"
#include "tests/oracle/data/tally.h"
#include "tests/oracle/data/view.h"

enum { EXPIRING_KEYS = 6, TIMEOUT_MS = 5000, RECOVERY_MS = 120000, DAY_MS = 86400000 };
enum { LIFETIME_MS_MIN = 10000, LIFETIME_SPREAD_MS = 50000 };

static struct renewal {
    uint64_t due_ms;
    member_set owners;
    member_set witnesses; /* the intact disks that have the renewed value */
    uint32_t value;
} renewals[MANAGED_KEYS];

bool renewals_are_selected(void) {
    return only_selects("restores", false) && only_selects("expiry", false);
}

uint32_t renewals_first_key(void) {
    return MANAGED_KEYS - (renewals_are_selected() ? EXPIRING_KEYS : 0);
}

static void put(uint32_t key, uint64_t ttl_ms) {
    expiry_set_lifetime(ttl_ms);
    (void)clients_submit(&world.members[draw(DICE_EXPIRY, world.stores_used)], 0, key, ACTION_PUT,
                         TIMEOUT_MS);
    expiry_set_lifetime(0);
}

void renewals_begin(void) {
    for (uint32_t key = renewals_first_key(); key < MANAGED_KEYS; key++) {
        const uint64_t ttl_ms = LIFETIME_MS_MIN + draw(DICE_EXPIRY, LIFETIME_SPREAD_MS);
        renewals[key].owners = view_owners(world.members, key).current;
        renewals[key].due_ms = world.now_ms + ttl_ms / 2 + draw(DICE_EXPIRY, (uint32_t)ttl_ms / 2);
        put(key, ttl_ms);
    }
}

void renewals_step(void) {
    for (uint32_t key = renewals_first_key(); key < MANAGED_KEYS; key++) {
        if (world.now_ms >= renewals[key].due_ms) {
            renewals[key].due_ms = NEVER;
            put(key, DAY_MS);
        }
    }
}

static bool is_renewed(struct copy copy) {
    return copy.value != 0 && copy.expires_ms > world_wall_ms() + DAY_MS / 2;
}

void renewals_note_restore(member_set restored) {
    for (uint32_t key = renewals_first_key(); key < MANAGED_KEYS; key++) {
        struct renewal *renewal = &renewals[key];
        uint32_t copies = 0;
        for (uint32_t i = 0; i < world.stores_used; i++) {
            const struct copy copy = model.hosts[i].disk[key];
            copies += is_renewed(copy);
            if (is_renewed(copy) && !set_has(restored, i)) {
                renewal->witnesses |= set_of(i);
                renewal->value = copy.value;
            }
        }
        tally("renewals", renewal->witnesses == 0 ? "on no intact disk"
                          : copies == 1           ? "on one disk"
                                                  : "on several disks");
    }
}

void renewals_check_disks(void) {
    for (uint32_t key = renewals_first_key(); key < MANAGED_KEYS; key++) {
        for (uint32_t i = 0; i < world.stores_used && failures == 0; i++) {
            if (set_has(renewals[key].witnesses, i) &&
                model.hosts[i].disk[key].value != renewals[key].value) {
                fail(FAILURE_HISTORY, "m%u has lost the renewal of key %u", i, key);
            }
        }
    }
}

static bool has_recovered(uint32_t key) {
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const struct copy copy = model.hosts[i].disk[key];
        if (set_has(renewals[key].owners, i) && !is_renewed(copy) &&
            (copy.value != 0 || renewals[key].witnesses != 0)) {
            return false;
        }
    }
    return true;
}

void renewals_check_recovery(void) {
    const uint64_t deadline_ms = world.now_ms + RECOVERY_MS;
    for (uint32_t key = renewals_first_key(); key < MANAGED_KEYS; key++) {
        while (!has_recovered(key) && failures == 0) {
            world_run(1000);
            renewals_check_disks();
            if (world.now_ms > deadline_ms) {
                fail(FAILURE_STUCK, "key %u is neither renewed nor deleted on some owner", key);
            }
        }
    }
}
