/* copy_report.h - the owners that lack writes of the keys whose primary is the reporter.
 *
 *     henge.behind = PEER SECONDS KEYS [PEER SECONDS KEYS]...
 *
 * The fields are hexadecimal numbers, and the owner that is furthest behind comes first. The pair
 * exists only while some owner is COPY_BEHIND_S or more behind, and is dropped whenever other
 * metadata needs its place. Any thread. */
#ifndef CORE_MANAGED_RECORD_COPY_REPORT_H
#define CORE_MANAGED_RECORD_COPY_REPORT_H

#include <stdint.h>

#define COPY_REPORT_KEY "henge.behind"
enum { COPY_REPORT_PEERS_MAX = 8, COPY_REPORT_BYTES = 3 * 9 * COPY_REPORT_PEERS_MAX };
/* A busy cluster misses writes too, but repairs them in about half of this time. */
enum { COPY_BEHIND_S = 10 };

struct copy_lag {
    uint32_t peer;    /* fault_peer_id */
    uint32_t seconds; /* the age of the oldest write that it lacks */
    uint32_t keys;    /* that it is known to lack; there may be more */
};

struct copy_report {
    uint32_t count;
    struct copy_lag lags[COPY_REPORT_PEERS_MAX];
};

/* Combines two measurements of one owner that concern different keys. */
void copy_lag_merge(struct copy_lag *total, struct copy_lag more);
/* Merges the lag into its owner's. A full report keeps the owners that are furthest behind. */
void copy_report_add(struct copy_report *report, struct copy_lag lag);
/* Returns the index of the peer, or report->count. */
uint32_t copy_report_find(const struct copy_report *report, uint32_t peer);
void copy_report_write(const struct copy_report *report, char text_out[COPY_REPORT_BYTES]);
/* Reads as many owners as are well-formed. NULL is an empty report. */
struct copy_report copy_report_read(const char *text);

#endif
