/* core/roles/own_metadata.h - changes one pair of this node's metadata, and explains why a change
 * is impossible. Gossip thread only. */
#ifndef CORE_ROLES_OWN_METADATA_H
#define CORE_ROLES_OWN_METADATA_H

#include "henge/node.h"
#include "membership/metadata_space.h"

enum { METADATA_EXCESS_TEXT_BYTES = 160 };

/* These implement henge_node_set_metadata and henge_node_check_metadata. */
enum henge_status own_metadata_set(struct henge_node *node, const char *key, const char *value,
                                   uint64_t now_ns);
enum henge_status own_metadata_check(const struct henge_node *node, const char *key,
                                     const char *value, char *reason, size_t reason_bytes);

/* Writes a clause such as "the metadata would exceed its limit by 12 bytes". */
void own_metadata_describe(struct metadata_excess excess,
                           char text_out[METADATA_EXCESS_TEXT_BYTES]);

#endif
