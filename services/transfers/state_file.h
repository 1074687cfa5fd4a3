/* services/transfers/state_file.h - reads a state file without its store, as a conversion to a
 * managed topology does. Any thread; blocks for the disk. */
#ifndef SERVICES_TRANSFERS_STATE_FILE_H
#define SERVICES_TRANSFERS_STATE_FILE_H

#include "base/memory.h"
#include "henge/config.h"
#include "henge/ring.h"

struct file_content; /* store_files.h */

/* If the content is a log, replaces it with its image (state_format.h), which has yet to be
 * verified. Fails with HENGE_CORRUPT, HENGE_UNSUPPORTED or HENGE_NO_MEMORY. Release the content
 * even then. */
enum henge_status state_file_image(struct memory *memory, struct file_content *content);

/* Loads the current ring and the number of replicas that the transfers with the default name and
 * role have saved. The ring is NULL if there is no usable file; free it with henge_ring_destroy.
 * Returns HENGE_OK or HENGE_NO_MEMORY. */
enum henge_status state_file_ring(struct memory *memory, const struct henge_config *config,
                                  struct henge_ring **ring_out, uint32_t *replicas_out);

#endif
