/* history.c - see history.h. */
#include "replication/lib/replica/rules/history.h"
#include "replication/lib/mutant.h"
#include "replication/lib/replica/rules/floor.h"

static const struct history_run *latest(const struct disk_history *history) {
    return &history->runs[(history->count + HISTORY_RUNS - 1) % HISTORY_RUNS];
}

struct receipt history_extend(struct disk_history *history, uint64_t run, uint64_t serial) {
    history->count += history->count == 0 || latest(history)->run != run;
    const uint64_t number = history->count - 1;
    history->runs[number % HISTORY_RUNS] = (struct history_run){run, serial};
    return (struct receipt){history->id, number, run, serial};
}

/* An engine that stores no serial has no stamp either, so it is judged by its data_dir. */
bool history_truncate(struct disk_history *history, uint64_t serial) {
    bool is_shorter = false;
    for (struct history_run *run = history->runs; run < history->runs + HISTORY_RUNS; run++) {
        if (serial_stamp(run->serial) == serial_stamp(serial) && run->serial > serial &&
            !MUTANT(RECEIPT_IGNORES_STORAGE)) {
            run->serial = serial;
            is_shorter = true;
        }
    }
    return is_shorter;
}

bool history_lacks(const struct disk_history *history, struct receipt receipt) {
    if (receipt.history != history->id) {
        return false;
    }
    if (MUTANT(RECEIPT_IGNORES_RUN)) {
        return (uint32_t)receipt.serial > (uint32_t)latest(history)->serial;
    }
    const struct history_run *run = &history->runs[receipt.number % HISTORY_RUNS];
    return receipt.number >= history->count ||
           (history->count - receipt.number <= HISTORY_RUNS &&
            (receipt.run != run->run || receipt.serial > run->serial));
}

void receipt_put(struct bytes_writer *writer, struct receipt receipt) {
    bytes_put_u64(writer, receipt.history);
    bytes_put_u64(writer, receipt.number);
    bytes_put_u64(writer, receipt.run);
    bytes_put_u64(writer, receipt.serial);
}

struct receipt receipt_get(struct bytes_reader *reader) {
    struct receipt receipt;
    receipt.history = bytes_get_u64(reader);
    receipt.number = bytes_get_u64(reader);
    receipt.run = bytes_get_u64(reader);
    receipt.serial = bytes_get_u64(reader);
    if (reader->failed) {
        return (struct receipt){0};
    }
    return receipt;
}
