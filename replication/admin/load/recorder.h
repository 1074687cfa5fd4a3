/* recorder.h - remembers this member's load over the last hour, and answers "load report" with it.
 * It sends nothing by itself. The server's thread only.
 *
 * The request may have "points" and "age_ms". It then asks for the load at so many moments,
 * LOAD_PERIOD_MS apart, the newest of which is so long ago. Ages need no synchronized clocks.
 *
 *     {"window_ms","submitted":{KIND:HISTOGRAM},"executed":{KIND:HISTOGRAM},
 *      "read_bytes","written_bytes","syncs","sync_ns",       these cover the last window_ms
 *      "keys","key_count","capacity_bytes","free_bytes","stored_bytes","is_nearly_full","is_full",
 *      "hot_keys":[{"key","key_bytes","operations_per_s","writes_per_s"}],
 *      "history":[[period_ms, stored_bytes, READS, WRITES]]}  newest first; submitted here
 *
 * kinds.h has the names and the histograms. "history" ends where the member's records do. */
#ifndef REPLICATION_ADMIN_LOAD_RECORDER_H
#define REPLICATION_ADMIN_LOAD_RECORDER_H

#include "replication/admin/load/kinds.h"

enum { LOAD_PERIOD_MS = 5000, LOAD_POINTS = 720 };

struct load_recorder;

/* Call it every LOAD_PERIOD_MS. It creates the recorder once the node has a replica. */
void load_recorder_turn(struct load_recorder **recorder, struct henge_node *node, uint64_t now_ms);
/* `recorder` may be NULL in these. */
void load_recorder_destroy(struct load_recorder *recorder);
json_t *load_recorder_report(const struct load_recorder *recorder, struct henge_node *node,
                             const json_t *request, uint64_t now_ms);

#endif
