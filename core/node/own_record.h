/* core/node/own_record.h - builds this node's record from its settings, and edits it. */
#ifndef CORE_NODE_OWN_RECORD_H
#define CORE_NODE_OWN_RECORD_H

#include "henge/config.h"
#include "henge/versions.h"
#include "membership/state/record.h"

/* What every node of this library advertises in its boot ID (record_marks.h). */
extern const struct henge_version own_version;

/* The strings point into `config`. The caller fills in the address, generation and boot ID. Returns
 * HENGE_INVALID if the metadata is not lines of key=value, or has too many pairs. */
enum henge_status own_record_fields(const struct henge_config *config,
                                    struct record_fields *fields_out);

/* Sets one pair, or removes it if `value` is NULL, and keeps the pairs sorted. The keys "role",
 * "region" and "zone" set those fields. The strings are borrowed. Returns HENGE_INVALID for an
 * invalid key, HENGE_FULL beyond the limits, and HENGE_NOT_FOUND if there is nothing to remove. */
enum henge_status own_record_set_pair(struct record_fields *fields, const char *key,
                                      const char *value);
/* Returns the enum record_label that this key sets, or 0 if it is ordinary metadata. */
uint32_t own_record_label(const char *key);

#endif
