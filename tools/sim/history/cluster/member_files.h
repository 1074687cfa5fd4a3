/* tools/sim/history/cluster/member_files.h - NAME.members and NAME.former, which henged keeps in
 * addition to the library's files. This calls henged's own code, in the order of admin/server.c. */
#ifndef TOOLS_SIM_HISTORY_CLUSTER_MEMBER_FILES_H
#define TOOLS_SIM_HISTORY_CLUSTER_MEMBER_FILES_H

#include "henge/henge.h"

/* Call this before the node joins. */
void member_files_load(const struct henge_config *config, struct henge_node *node);
void member_files_save(const struct henge_config *config, struct henge_node *node,
                       struct henge_reader *reader, uint64_t wall_ms, uint64_t uptime_ms);

#endif
