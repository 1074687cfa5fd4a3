/* replication/tests/unit/storage_check/engine.h - a storage engine in memory, with one bug of the
 * test's choice.
 *
 * A sync copies the records to a simulated disk, which `open` finds by its directory. After a
 * `close`, the unsynced writes stay visible, as if in the page cache, until a `crash`. */
#ifndef REPLICATION_TESTS_UNIT_STORAGE_CHECK_ENGINE_H
#define REPLICATION_TESTS_UNIT_STORAGE_CHECK_ENGINE_H

#include "henge/storage_check.h"

enum completion { COMPLETES_INLINE, COMPLETES_IN_POLL, COMPLETES_ON_THREAD };

enum bug {
    BUG_NONE,
    BUG_STATE_UNINITIALIZED,
    BUG_COMPLETES_TWICE,
    BUG_NEVER_COMPLETES,
    BUG_READS_ONLY_SYNCED,
    BUG_SIGNED_HASHES,
    BUG_EXCLUSIVE_BOUND,
    BUG_SCAN_CONTINUES,
    BUG_IGNORES_KEY,
    BUG_PAGE_SKIPS,
    BUG_IGNORES_VERSIONS,
    BUG_LAST_IN_BATCH_WINS,
    BUG_REMOVE_LEAVES_TOMBSTONE,
    BUG_REMOVE_UNGUARDED,
    BUG_SIGNED_VERSIONS,
    BUG_REMOVE_NOT_DURABLE,
    BUG_STATE_TRUNCATED,
    BUG_SCAN_HIDES_TOMBSTONES,
    BUG_KEYS_ARE_STRINGS,
    BUG_EMPTY_IS_DELETED,
    BUG_16_BIT_LENGTH,
    BUG_KEEPS_POINTER,
    BUG_VERSION_BEFORE_VALUE, /* needs COMPLETES_IN_POLL */
    BUG_SYNC_DOES_NOTHING,
    BUG_SYNC_OMITS_RECORDS,
    BUG_SYNCS_ONLY_OWN_WRITES,
    BUG_CLOSE_TEARS,
    BUG_HINT_COVERS_MERGE,
    BUG_DISCARD_EXCEEDS_RANGE,
    BUG_DISCARD_UNCOVERS,
    BUG_REPORTS_DAMAGE,
    BUG_LIMITS_VALUES, /* to 64 bytes */
    BUG_GROUP_IN_NO_ORDER,
    BUG_GROUP_INCLUDES_UNTIL,
    BUG_GROUP_WITHOUT_VALUES,
    BUG_GROUP_SCAN_CONTINUES,
    BUG_NONE_WITHOUT_DISCARD /* has the struct henge_storage of an earlier release */
};

/* Returns the hooks of an engine, including `crash`. It discards all earlier engines' disks. */
struct henge_storage_check engine_hooks(enum completion completion, enum bug bug);
void engine_free_disks(void);

#endif
