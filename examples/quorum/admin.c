/* admin.c - the operator interface: the `henge` command, /readyz and /metrics.
 *
 * It comes from libhenge-admin, which a library-only build of henge lacks. Define WITHOUT_ADMIN to
 * build the store with libhenge alone. */
#include "store.h"

#ifndef WITHOUT_ADMIN

#include <err.h>
#include <henge/admin.h>
#include <stdio.h>
#include <stdlib.h>

/* A rollout stops the next member once this one is ready, so this one must have its data by then.
 * Later fetches do not count: a ring change would make many members unready together, although
 * each of them can still coordinate any request. */
static enum henge_status check_ready(void *context, char *reason_out, size_t reason_bytes) {
    const struct store *store = context;
    if (!store->has_been_complete) {
        snprintf(reason_out, reason_bytes, "this member does not have its data yet");
        return HENGE_BUSY;
    }
    if (!henge_transfers_sees_majority(store->transfers)) {
        snprintf(reason_out, reason_bytes, "this member does not reach a majority");
        return HENGE_REFUSED;
    }
    return HENGE_OK;
}

/* NOLINTNEXTLINE(readability-non-const-parameter): the signature is henge's */
static enum henge_status add_metrics(void *context, struct henge_admin_metrics *metrics, char *why,
                                     size_t why_bytes) {
    const struct store *store = context;
    (void)why, (void)why_bytes;
    henge_admin_gauge(metrics, "store_records", "Records on this disk, including tombstones", NULL,
                      (double)disk_count(&store->disk));
    henge_admin_counter(metrics, "store_copied_records_total",
                        "Records that fetches and repairs have stored", NULL,
                        (double)store->copied_records);
    return HENGE_OK;
}

struct henge_admin *admin_open(struct store *store, const struct henge_config *config,
                               const struct henge_log *log) {
    const struct henge_admin_options options = {.size_bytes = sizeof(options),
                                                .log = log,
                                                .context = store,
                                                .ready = check_ready,
                                                .metrics = add_metrics,
                                                .reload = read_settings};
    struct henge_admin *admin;
    char reason[HENGE_REASON_BYTES];
    if (henge_admin_open(store->node, config, &options, &admin, reason, sizeof(reason)) !=
        HENGE_OK) {
        errx(EXIT_FAILURE, "%s", reason);
    }
    return admin;
}

void admin_close(struct henge_admin *admin) {
    henge_admin_close(admin);
}

#else

struct henge_admin *admin_open(struct store *store, const struct henge_config *config,
                               const struct henge_log *log) {
    (void)store, (void)config, (void)log;
    return NULL;
}

void admin_close(struct henge_admin *admin) {
    (void)admin;
}

#endif
