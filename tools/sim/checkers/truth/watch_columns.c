/* tools/sim/checkers/truth/watch_columns.c - assigns each watched member a column; see watch.h. */
#include "base/prefetch.h"
#include "tools/sim/checkers/truth/watch.h"

uint32_t watch_subject(struct watch *watch, uint64_t name_hash) {
    enum { COLUMNS_AHEAD = 2 };
    const uint32_t next = watch->column_last + 1;
    if (next >= watch->columns_count || watch->columns[next].name_hash != name_hash) {
        const uint32_t subject = sim_host_of_name_hash(watch->sim, name_hash);
        watch->column_last = subject != SIM_NOBODY ? watch->column_of[subject] : 0;
        return subject;
    }
    if (next + COLUMNS_AHEAD < watch->columns_count) {
        PREFETCH_FIELDS(&watch->hosts[watch->columns[next + COLUMNS_AHEAD].subject], is_up,
                        issued[0]);
    }
    watch->column_last = next;
    return watch->columns[next].subject;
}

uint32_t watch_column(struct watch *watch, uint32_t host, uint32_t subject) {
    if (host == subject) {
        return 0;
    }
    if (watch->column_of[subject] == 0) {
        watch->column_of[subject] = watch->columns_count;
        watch->columns[watch->columns_count++] =
            (struct column){watch->sim != NULL ? sim_name_hash(watch->sim, subject) : 0, subject};
    }
    return watch->column_of[subject];
}
