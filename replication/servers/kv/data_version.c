/* data_version.c - an ID of the store, and a number that grows with its changes, so that henge can
 * refuse kv.lmdb and kv.log if they are replaced without the rest of data_dir.
 *
 * Both are part of the store's identity, which every version of kv preserves. The number is raised
 * at most once a second, so under load it adds one small record to a batch that is being synced
 * anyway. */
#include "base/min_max.h"
#include "replication/servers/kv/kv.h"

#include <endian.h>
#include <string.h>
#include <sys/random.h>

static constexpr uint64_t INTERVAL_NS = 1'000'000'000;

bool data_id_assign(struct data_version *version, struct store *store) {
    struct store_identity identity = store->state.identity;
    uint64_t random;
    if (data_id_of(&identity) == 0 && getentropy(&random, sizeof(random)) == 0) {
        identity.refill_epoch = random | DATA_ID_BIT;
        (void)store_save(store, &identity);
        store_commit(store, true);             /* a rollback removes it again */
        version->batch = store->durable_batch; /* new files stay new */
    }
    return data_id_of(&store->state.identity) != 0;
}

/* Files without a version count as older than any that have one. */
uint64_t data_version_of(const struct store *store) {
    uint64_t bytes = 0;
    memcpy(&bytes, store->state.identity.data_version, sizeof(store->state.identity.data_version));
    return max_of(le64toh(bytes), UINT64_C(1));
}

static bool has_version(const struct store *store) {
    return data_version_of(store) > 1;
}

bool store_is_new(const struct store *store) {
    return store->state.bytes == 0 && !has_version(store);
}

/* The version grows whatever the clock says. Following the clock, in milliseconds, also puts
 * restored files ahead of the backups that were made after them. */
static bool raise_version(struct store *store) {
    struct store_identity identity = store->state.identity;
    const uint64_t bytes = htole64(max_of(data_version_of(store) + 1, wall_ns() / 1'000'000));
    memcpy(identity.data_version, &bytes, sizeof(identity.data_version));
    return store_save(store, &identity);
}

void data_version_turn(struct data_version *version, struct store *store,
                       struct henge_transfers *transfers, uint64_t now) {
    /* A rollback has restored the durable version. Only a new change is a reason to try again. */
    if (version->rollbacks != store->rollbacks) {
        version->rollbacks = store->rollbacks;
        version->batch = store->durable_batch;
    }
    if (store->durable_batch >= version->batch) {
        henge_transfers_committed(transfers, data_version_of(store));
    }
    const bool is_first =
        !has_version(store) && henge_transfers_get_state(transfers) == HENGE_TRANSFERS_COMPLETE;
    if ((is_first || store_last_batch(store) > version->batch) && now >= version->due_ns &&
        !store_must_wait(store, sizeof(struct record) + sizeof(struct store_identity))) {
        version->due_ns = now + INTERVAL_NS;
        version->batch = raise_version(store) ? store_last_batch(store) : version->batch;
        version->rollbacks = store->rollbacks; /* any that these calls have found came earlier */
    }
}

void data_version_close(struct store *store, struct henge_transfers *transfers) {
    (void)raise_version(store); /* otherwise the previous one stays */
    store_commit(store, true);
    henge_transfers_committed(transfers, data_version_of(store));
}
