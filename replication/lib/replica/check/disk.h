/* replication/lib/replica/check/disk.h - the storage that a simulated shard sees, in front of the
 * engine.
 *
 * It holds each call for a random simulated time, and then runs it on the engine to completion. So
 * calls overlap and are reordered as the seed decides, however the engine schedules its work. */
#ifndef REPLICATION_LIB_REPLICA_CHECK_DISK_H
#define REPLICATION_LIB_REPLICA_CHECK_DISK_H

#include "replication/lib/replica/check/world.h"

struct disk {
    struct world *world;
    struct driver driver;
    struct delayed_call *calls;
    struct undo *undo_log; /* the writes since the last sync, newest first */
    struct henge_storage_state state, synced_state;
};

/* Opens the engine. Its problems become the world's, here and below. */
struct henge_storage disk_open(struct disk *disk);
/* Completes the calls that are due. Poll the shard afterwards. */
void disk_run(struct disk *disk);
/* Abandons the calls, and closes the engine as a power failure would. */
void disk_crash(struct disk *disk);

#endif
