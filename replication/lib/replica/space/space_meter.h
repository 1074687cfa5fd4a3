/* replication/lib/replica/space/space_meter.h - measures a member's directories and their file
 * systems.
 *
 * A disk can hang, so the measuring is offloaded. One thread at a time may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_SPACE_SPACE_METER_H
#define REPLICATION_LIB_REPLICA_SPACE_SPACE_METER_H

#include "core/background/offload.h"
#include "replication/lib/replica/space/volumes.h"

struct space_meter; /* opaque */

/* Copies data_dir and the options' `directories`. Returns NULL if out of memory. */
struct space_meter *space_meter_create(struct memory *memory, const char *data_dir,
                                       const struct henge_replica_options *options);
/* Waits for a measurement in progress. NULL is ignored. */
void space_meter_destroy(struct memory *memory, struct space_meter *meter);

/* The previous measurement must have been taken. */
void space_meter_begin(struct space_meter *meter, struct offload_owner owner);
/* Returns false while the measurement is in progress. One that has failed is all zeros. */
bool space_meter_take(struct space_meter *meter, struct volume_summary *summary_out);

#endif
