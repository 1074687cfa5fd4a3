/* core/api/stop_check.h - what the checks of henge/maintenance.h have in common. Any thread. */
#ifndef CORE_API_STOP_CHECK_H
#define CORE_API_STOP_CHECK_H

#include "henge/maintenance.h"

/* Copies the caller's query, and returns false with a reason if it is malformed. */
bool stop_query_read(const struct henge_stop_query *given, struct henge_stop_query *query_out,
                     char reason[HENGE_REASON_BYTES]);
/* While a live member runs an unsupported release, nothing is known to be safe but stopping such
 * members. Overrides the result of any other query. */
void stop_result_check_releases(const struct henge_view *view, const struct henge_stop_query *query,
                                struct henge_stop_report *report, char reason[HENGE_REASON_BYTES]);
/* Passes a result on to the caller of a public function, and returns `status`. */
enum henge_status stop_result_write(enum henge_status status,
                                    const struct henge_stop_report *report, const char *reason,
                                    struct henge_stop_report *report_out, char *reason_out,
                                    size_t reason_bytes);

#endif
