/* stop_request.h - answers the request "topology ok-to-stop" with henge/maintenance.h.
 *
 *     [members ["n1",..]], [zones ["a",..]], [batch_max], [is_local], [ranges_max], [ticket]
 *
 * While the members are being asked, the reply is {"is_pending":true,"ticket"}, and the client
 * repeats the request with that ticket. The final reply is
 *
 *     {"is_safe","result","reason","epoch","stopping":[name],
 *      "impaired":[{"name","zone","problem"}],
 *      "without_quorum","already_without_quorum","failing_over","ranges_count",
 *      "ranges":[{"after","until","ring","owners":[name]}]}
 *
 * "ranges" has the first ranges_max of the ranges that would lack a quorum. */
#ifndef ADMIN_REQUESTS_STOP_REQUEST_H
#define ADMIN_REQUESTS_STOP_REQUEST_H

#include <henge/maintenance.h>
#include <jansson.h>

/* What answers the question. `check` is like henge_topology_check_stop. */
struct stop_checker {
    enum henge_status (*check)(void *context, const struct henge_stop_query *query,
                               uint64_t *ticket, struct henge_stop_report *report_out,
                               char reason_out[HENGE_REASON_BYTES]);
    void *context;
    bool is_managed; /* in gossip mode, "epoch" is 0, and the reply also has "reaches_majority" */
};

/* Call it outside any section, on a thread that may use the checker. */
json_t *stop_request(const struct stop_checker *checker, const json_t *request);

#endif
