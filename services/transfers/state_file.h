/* services/transfers/state_file.h - what a conversion to a managed topology needs to know about the
 * data that gossip mode has left in data_dir. Any thread; blocks for the disk. */
#ifndef SERVICES_TRANSFERS_STATE_FILE_H
#define SERVICES_TRANSFERS_STATE_FILE_H

#include "base/memory.h"
#include "henge/config.h"

/* Computes this member's digest (ring/owned_digest.h) in the ring that the transfers with the
 * default name and role have saved. It is 0 if there is no usable file, or the member is not in
 * that ring. Returns HENGE_OK or HENGE_NO_MEMORY. */
enum henge_status state_file_digest(struct memory *memory, const struct henge_config *config,
                                    uint32_t *digest_out);

#endif
