/* replication/tests/unit/simulation/test_table.c - the in-memory table agrees with an array of
 * versions. */
#include "base/random.h"
#include "replication/lib/simulation/table.h"
#include <criterion/criterion.h>

enum { KEYS = 600, KEYS_PER_HASH = 3, STEPS = 20000 };

Test(table, matches_a_model_with_colliding_hashes) {
    struct simtable table = {0};
    struct random random = random_of_seed(1);
    uint64_t versions[KEYS] = {0}, count = 0, previous = 0;
    for (uint32_t step = 0; step < STEPS; step++) {
        const uint64_t key = random_below(&random, KEYS), version = 1 + random_below(&random, 9);
        const struct henge_record record = {.hash = key / KEYS_PER_HASH,
                                            .version = {.low = version},
                                            .key = &key,
                                            .key_bytes = sizeof(key)};
        if (random_below(&random, 2) == 0) {
            cr_assert_eq(simtable_merge(&table, &record), version > versions[key]);
            versions[key] = version > versions[key] ? version : versions[key];
        } else {
            simtable_remove(&table, &record);
            versions[key] = versions[key] > version ? versions[key] : 0;
        }
        const struct simtable_row *row = simtable_find(&table, &record);
        cr_assert_eq(row != NULL ? row->record.version.low : 0, versions[key]);
    }
    simtable_discard(&table, 10, 19);
    for (uint32_t key = 0; key < KEYS; key++) {
        count += versions[key] != 0 && key / KEYS_PER_HASH / 10 != 1;
    }
    cr_assert_eq(table.count, count);
    for (const struct simtable_row *row = simtable_seek(&table, 0); row != NULL;
         row = row->next[0], count--) {
        cr_assert_geq(row->record.hash, previous);
        previous = row->record.hash;
    }
    cr_assert_eq(count, 0);
    simtable_discard(&table, 0, UINT64_MAX);
}
