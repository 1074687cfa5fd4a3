/* replication/bench/store/disk.c - see disk.h. */
#include "replication/bench/store/disk.h"

static void finish(void *context, struct henge_storage_call *call) {
    const struct disk *disk = context;
    henge_storage_done(call, disk->is_broken ? HENGE_SYSTEM : HENGE_OK);
}

static void get(void *context, struct henge_storage_call *call, const struct henge_record *key) {
    struct disk *disk = context;
    const struct simtable_row *row = simtable_find(&disk->table, key);
    if (row != NULL && !disk->is_broken) {
        (void)henge_storage_yield(call, &row->record);
    }
    finish(disk, call);
}

static void scan(void *context, struct henge_storage_call *call, uint64_t first, uint64_t last) {
    struct disk *disk = context;
    const struct simtable_row *row = disk->is_broken ? NULL : simtable_seek(&disk->table, first);
    while (row != NULL && row->record.hash <= last && henge_storage_yield(call, &row->record)) {
        row = row->next[0];
    }
    finish(disk, call);
}

static void merge(void *context, struct henge_storage_call *call,
                  const struct henge_record *records, size_t count) {
    struct disk *disk = context;
    for (size_t i = 0; i < count && !disk->is_broken; i++) {
        (void)simtable_merge(&disk->table, &records[i]);
    }
    finish(disk, call);
}

static void erase(void *context, struct henge_storage_call *call,
                  const struct henge_record *records, size_t count) {
    struct disk *disk = context;
    for (size_t i = 0; i < count && !disk->is_broken; i++) {
        simtable_remove(&disk->table, &records[i]);
    }
    finish(disk, call);
}

static void save(void *context, struct henge_storage_call *call,
                 const struct henge_storage_state *state) {
    struct disk *disk = context;
    if (!disk->is_broken) {
        disk->state = *state;
    }
    finish(disk, call);
}

struct henge_storage disk_storage(struct disk *disk) {
    return (struct henge_storage){.size_bytes = sizeof(struct henge_storage),
                                  .context = disk,
                                  .state = disk->state,
                                  .get = get,
                                  .scan = scan,
                                  .merge = merge,
                                  .remove = erase,
                                  .save = save,
                                  .sync = finish};
}

uint64_t disk_count_tombstones(struct disk *disk) {
    uint64_t count = 0;
    for (const struct simtable_row *row = disk->table.first[0]; row != NULL; row = row->next[0]) {
        count += row->record.is_deleted;
    }
    return count;
}
