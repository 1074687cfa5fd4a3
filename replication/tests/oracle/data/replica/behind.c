/* replication/tests/oracle/data/replica/behind.c - see behind.h. */
#include "replication/tests/oracle/data/replica/behind.h"
#include "replication/tests/oracle/data/managed/operator.h"
#include "replication/tests/oracle/data/replica/shape.h"
#include "tests/oracle/data/view.h"

enum { BEHIND_MS = 10000 };

static struct lack {
    struct copy copy;
    uint64_t since_ms; /* 0: the member lacks nothing */
} lacks[STORES_MAX][KEYS_MAX];

static bool is_behind_on(uint32_t index, uint32_t key, member_set owners) {
    struct lack *lack = &lacks[index][key];
    const struct copy own = model.hosts[index].disk[key];
    struct copy oldest = own; /* of the newer ones */
    uint32_t newer = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const struct copy copy = model.hosts[i].disk[key];
        if (set_has(owners, i) && copy_is_newer(copy, own)) {
            oldest = newer++ == 0 || copy_is_newer(oldest, copy) ? copy : oldest;
        }
    }
    if (!set_has(owners, index) || 2 * newer <= set_count(owners)) {
        lack->since_ms = 0;
    } else if (lack->since_ms == 0 || !copy_is_newer(lack->copy, own)) {
        *lack = (struct lack){oldest, world.now_ms};
    }
    return lack->since_ms != 0 && world.now_ms >= lack->since_ms + BEHIND_MS;
}

bool behind_is_due_to_overload(void) {
    const struct member *observer = operator_informant();
    member_set reported = 0, behind = 0;
    if (observer == NULL || shape.load_percent <= 100) {
        return false;
    }
    for (uint32_t i = 0; i < world.stores_used; i++) {
        reported |= model_roster_entry(observer, &world.members[i]).lag_seconds > 0 ? set_of(i) : 0;
    }
    for (uint32_t key = 0; key < model.keys && reported != 0; key++) {
        const member_set owners = view_owners(observer, key).current;
        for (uint32_t i = 0; i < world.stores_used; i++) {
            behind |= is_behind_on(i, key, owners) ? set_of(i) : 0;
        }
    }
    return reported != 0 && (reported & ~behind) == 0;
}
