/* application.h - the parts of replies that come from an embedding application's callbacks
 * (henge/admin.h). henged has none. Nothing here may be called in a read-side critical section,
 * because a slow callback would then keep the node from adopting an epoch. */
#ifndef ADMIN_REQUESTS_APPLICATION_H
#define ADMIN_REQUESTS_APPLICATION_H

#include "admin/requests/hooks.h"
#include "admin/requests/reload.h"
#include "admin/support/callback.h"
#include "admin/support/worker.h"

#include <henge/admin.h>
#include <stdio.h>

struct application {
    struct henge_admin_options options;
    const char *node_name;
    /* Owned by the server's thread. */
    struct callback metrics, ready;
    char *metrics_text;
    bool have_metrics_failed;
    uint64_t unready_since_ms; /* 0: it was ready when last asked */
    /* Owned by the worker's thread. */
    struct callback command;
    struct henge_config *config; /* for `reload`; as large as the application's struct */
    size_t config_bytes;
};

/* Returns NULL without memory. */
struct application *application_create(const struct henge_admin_options *options,
                                       const struct henge_config *config, const char *node_name);
/* Waits for callbacks that are still running. Accepts NULL. */
void application_destroy(struct application *application);

/* Adds the condition application_not_ready to the reply to `info`, if it applies. If the standing
 * has a problem, the application is unready for that reason. Its callback is then asked only if
 * that problem `awaits_owners`, to find out whether it is the only one. */
void application_put_condition(struct application *application, struct topology_standing standing,
                               json_t *info);
void application_print_metrics(struct application *application, const char *problem, FILE *out);

/* The requests `leave`, `drain` and `activate`. */
worker_function application_command;
/* `context` is the struct application. */
reload_source application_read_settings;

#endif
