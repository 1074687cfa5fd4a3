/* services/replica/space/space_meter.h - measures a directory and its file system.
 *
 * A disk can hang, so a thread does the measuring, except in a runtime that must start none. One
 * thread at a time may call these functions. */
#ifndef SERVICES_REPLICA_SPACE_SPACE_METER_H
#define SERVICES_REPLICA_SPACE_SPACE_METER_H

#include "base/memory.h"
#include "henge/replica.h"

struct space_meter; /* opaque */

/* The thread wakes the messenger after each measurement. If that is NULL, there is no thread. The
 * path must outlive the meter. May return HENGE_NO_MEMORY or HENGE_SYSTEM. */
enum henge_status space_meter_create(struct memory *memory, const char *path,
                                     struct henge_messenger *messenger,
                                     struct space_meter **meter_out);
/* Waits for a measurement in progress. NULL is ignored. */
void space_meter_destroy(struct memory *memory, struct space_meter *meter);

/* The previous measurement must have been taken. */
void space_meter_begin(struct space_meter *meter);
/* Returns false while the measurement is in progress. One that has failed is all zeros. */
bool space_meter_take(struct space_meter *meter, struct henge_space *space_out);

#endif
