/* tools/sim/history/random_shape.c - draws the cluster of a random history. See script.h. */
#include "base/clock.h"
#include "base/min_max.h"
#include "tools/sim/history/operator/choices.h"
#include "tools/sim/history/script.h"

enum { DAYS_PERCENT = 1, DAYS_PERIOD_MS = 30000 };

/* Small clusters have the fewest votes to spare, and are the cheapest to simulate. */
static uint32_t any_size(struct random *random) {
    const uint32_t lot = between(random, 0, 99);
    if (lot < 65) {
        return between(random, 2, 6);
    }
    return lot < 96 ? between(random, 7, 12) : between(random, 13, CLUSTER_MEMBERS_MAX);
}

static void assign_roles(struct random *random, uint32_t count, struct cluster_shape *shape) {
    if (count > 2 && chance(random, 35)) {
        shape->members[ROLE_ROUTER] = between(random, 1, count / 3);
        count -= shape->members[ROLE_ROUTER];
    }
    if (count > 3 && chance(random, 35)) {
        shape->members[ROLE_WEB] = between(random, 1, count / 3);
        shape->members[ROLE_DB] = count - shape->members[ROLE_WEB];
    } else {
        shape->members[ROLE_PLAIN] = count;
    }
}

struct cluster_shape random_shape(uint64_t seed, uint32_t members, uint64_t *duration_ns_out) {
    static const uint32_t periods_ms[] = {1000, 2000, 3000, 4000, 5000};
    struct random random = random_of_seed(seed);
    struct cluster_shape shape = {.seeds = between(&random, 2, MACHINE_SEEDS_MAX)};
    const bool lasts_days = chance(&random, DAYS_PERCENT);
    const uint32_t size = lasts_days ? between(&random, 2, 4) : any_size(&random);
    shape.period_ms = lasts_days ? DAYS_PERIOD_MS : periods_ms[between(&random, 0, 4)];
    shape.is_storage = chance(&random, 50);
    shape.has_data_dirs = chance(&random, shape.is_storage ? 85 : 50);
    shape.forgets_dead = !shape.is_storage && chance(&random, 25);
    shape.zones = chance(&random, 50) ? 3 : 0;
    const uint64_t periods = lasts_days ? between(&random, 6000, 7000)
                                        : between(&random, 900, 1500) * 6 / max_of(size, 6U);
    *duration_ns_out = periods * shape.period_ms * NS_PER_MS;
    assign_roles(&random, members != 0 ? members : size, &shape);
    return shape;
}

struct cluster_shape random_store_shape(uint64_t seed, uint32_t members,
                                        uint64_t *duration_ns_out) {
    struct random random = random_of_seed(seed);
    struct cluster_shape shape = {.seeds = MACHINE_SEEDS_MAX,
                                  .period_ms = 1000,
                                  .is_storage = true,
                                  .has_data_dirs = true,
                                  .has_store = true};
    const uint32_t size = between(&random, 3, 7);
    shape.members[ROLE_PLAIN] = members != 0 ? members : size;
    shape.zones = chance(&random, 50) ? 3 : 0;
    *duration_ns_out = between(&random, 80, 180) * NS_PER_S;
    return shape;
}
