/* summary.h - turns the members' reports into the reply to "load", and decides which members stand
 * out. The command and the page only display it. Any thread.
 *
 *     {"members_count","reporting",                     the totals cover those that report
 *      "capacity_bytes","free_bytes","stored_bytes","keys","key_count",
 *      "reads":RATES,"writes":RATES,"operations":{KIND:RATES},      as clients see them
 *      "read_bytes_per_s","written_bytes_per_s",
 *      "members":[{"name","zone","status","weight","flags":[FLAG],"notes":[TEXT],
 *                  "slow_at":["reads"|"writes"|"syncs"],"has_data",
 *                  "operations_per_s","reads":RATES,"writes":RATES,  as the primary
 *                  "submitted_per_s","read_bytes_per_s","written_bytes_per_s","sync_us",
 *                  "keys","key_count","capacity_bytes","free_bytes","stored_bytes"}],
 *      "hot_keys":[{"member","key","key_bytes","operations_per_s","writes_per_s","percent"}]}
 *
 * RATES is that of kinds.h, and a FLAG is "slow", "hot", "nearly_full" or "full". A member without
 * data has "reason" instead of the fields after "has_data". "key_count" is "counted", "estimated"
 * or "unknown", and the cluster's "keys" counts each key once. Only "failed_per_s" and the rates of
 * hot keys include operations that have failed. */
#ifndef REPLICATION_ADMIN_LOAD_SUMMARY_H
#define REPLICATION_ADMIN_LOAD_SUMMARY_H

#include <jansson.h>

/* Each of `members` has "name", "zone", "status", "weight", and a "report" (recorder.h) or the
 * "reason" why it has none. They are modified, and become part of the result. */
json_t *load_summary(json_t *members);

/* Sets the cluster's "keys" and "key_count". `copies` is how many of a key's owners know their
 * number of keys, on average, out of `owners`. */
void load_summary_count_keys(json_t *summary, double copies, double owners);

#endif
