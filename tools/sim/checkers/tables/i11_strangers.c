/* tools/sim/checkers/tables/i11_strangers.c - I11: nothing enters the table from a packet that is
 * not authentic or has another cluster's label.
 *
 * The simulator does not seal packets. tests/integration/test_isolation.c shows that daemons with
 * other keys, other labels or none never mix, and tests/unit/io that damaged packets are dropped.
 * This checker shows that a table has only hosts of this run, at addresses that they have or had,
 * whatever an intruder from another cluster (with other ring parameters) sends: see
 * tests/sim/intruder.h. */
#include "tools/sim/checkers/checker.h"

static void on_change(struct watch *watch, void *state, const struct sight *sight) {
    (void)state;
    if (sight->subject == SIM_NOBODY && sight->change->is_new) {
        watch_report(watch, 11, sight->host, SIM_NOBODY,
                     "the table contains a foreign member: no host of this cluster has its name");
    }
}

const struct checker checker_strangers = {.number = 11, .on_change = on_change};
