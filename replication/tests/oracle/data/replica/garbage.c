/* garbage.c - see garbage.h. */
#include "replication/tests/oracle/data/replica/garbage.h"
#include "replication/tests/oracle/data/managed/epochs.h"
#include "replication/tests/oracle/data/managed/operator.h"
#include "replication/tests/oracle/data/replica/application.h"
#include "replication/tests/oracle/data/replica/shape.h"
#include "tests/oracle/data/tally.h"

enum { CHECK_MS = 500, DEADLINE_MS = 120000 };

static struct tombstone {
    const struct host *primary; /* NULL: the key had none */
    struct copy copy;
} tombstones[KEYS_MAX];

static void note_tombstones(void) {
    const struct member *observer = operator_informant();
    const struct henge_view *view;
    henge_reader_begin(observer->machine.reader, &view);
    for (uint32_t key = 0; key < model.keys; key++) {
        const uint32_t slot = henge_view_primary(view, world.keys[key].hash, NULL);
        const struct host *primary =
            slot != HENGE_NO_SLOT ? &model.hosts[model_owner_at(view, slot)] : NULL;
        tombstones[key] = (struct tombstone){.primary = NULL};
        if (primary != NULL && primary->disk[key].counter != 0 && primary->disk[key].value == 0) {
            tombstones[key] = (struct tombstone){primary, primary->disk[key]};
        }
    }
    henge_reader_end(observer->machine.reader);
}

static bool remains(uint32_t key) {
    const struct tombstone *noted = &tombstones[key];
    return noted->primary != NULL && noted->primary->disk[key].counter != 0 &&
           !copy_is_newer(noted->primary->disk[key], noted->copy);
}

static uint64_t missed_writes(void) {
    uint64_t count = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        count += world.members[i].is_open ? process_stats(&world.members[i]).writes_missed : 0;
    }
    return count;
}

void garbage_check_under_load(void) {
    const uint64_t epoch = epochs_latest(), deadline_ms = world.now_ms + DEADLINE_MS;
    const uint64_t missed = missed_writes();
    if (failures != 0) {
        return;
    }
    note_tombstones();
    for (uint32_t key = 0; key < model.keys; key++) {
        while (remains(key) && world.now_ms < deadline_ms && failures == 0 &&
               epochs_latest() == epoch) {
            world_run(CHECK_MS);
        }
        if (failures != 0 || epochs_latest() != epoch) {
            return;
        }
        /* A tombstone has to stay while an overloaded owner keeps missing writes. */
        if (remains(key) && shape.load_percent > 100 && missed_writes() > missed) {
            tally("garbage checked", "waits for an overloaded owner");
            return;
        }
        if (remains(key)) {
            fail(FAILURE_SURPLUS, "the tombstone of key %u is not collected under load", key);
            return;
        }
    }
    tally("garbage checked", "under load");
}
