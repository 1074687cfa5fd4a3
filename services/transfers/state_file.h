/* services/transfers/state_file.h - what a conversion to a managed topology needs to know about the
 * data that gossip mode has left in data_dir. Any thread; blocks for the disk. */
#ifndef SERVICES_TRANSFERS_STATE_FILE_H
#define SERVICES_TRANSFERS_STATE_FILE_H

#include "base/memory.h"
#include "henge/config.h"
#include "henge/ring.h"

/* Loads the current ring and the number of replicas that the transfers with the default name and
 * role have saved. The ring is NULL if there is no usable file; free it with henge_ring_destroy.
 * Returns HENGE_OK or HENGE_NO_MEMORY. */
enum henge_status state_file_ring(struct memory *memory, const struct henge_config *config,
                                  struct henge_ring **ring_out, uint32_t *replicas_out);

#endif
