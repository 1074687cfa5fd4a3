/* henge/admin.h - the operator interface of henged, for any application.
 *
 * One call serves the control socket for the `henge` command, `henge --on` from other members, the
 * status page, /metrics, /healthz and /readyz. It is a separate library: link libhenge-admin
 * (pkg-config henge-admin, or henge::admin in CMake). docs/operating/admin.md is the guide.
 *
 *     const struct henge_admin_options options = {.size_bytes = sizeof(options)};
 *     struct henge_admin *admin;
 *     if (henge_admin_open(node, &config, &options, &admin, reason, sizeof(reason)) != HENGE_OK) {
 *         fprintf(stderr, "%s\n", reason);
 *     }
 *     ...
 *     henge_admin_close(admin);
 *
 * Requests are served by dedicated threads, with all signals blocked, and HTTP by a child process,
 * henge-http. The application's threads never wait for either. */
#ifndef HENGE_ADMIN_H
#define HENGE_ADMIN_H

#include <henge/node.h>
#include <henge/topology.h>

#ifdef __cplusplus
extern "C" {
#endif

struct henge_admin;         /* opaque */
struct henge_admin_metrics; /* opaque: collects the application's samples during one scrape */

/* Every field may be NULL.
 *
 * Callbacks run on threads of this library, so they must be thread-safe, although none runs
 * concurrently with itself. Each returns HENGE_OK, or another status after writing an explanation
 * for the operator to reason_out. One that does not return in time is reported as failed, and is
 * not called again until it has returned. */
struct henge_admin_options {
    size_t size_bytes;
    /* henged's settings of these names. NULL takes the value of HENGE_CONTROL, HENGE_HTTP or
     * HENGE_REMOTE, and "" ignores that variable. The event handlers (HENGE_ON_JOIN and so on)
     * always come from the environment. */
    const char *control; /* the socket's path; with only `http`, henged's default path */
    const char *http;    /* PORT on 127.0.0.1, or ADDRESS:PORT; port 0 picks a free one */
    const char *remote;  /* what other members may do: none, read (the default) or change */
    /* Required if the node has a topology, such as that of henge_replica_topology. The application
     * keeps polling it, and does not see the results of operators' changes. */
    struct henge_topology *topology;
    /* Receives membership events, operators' commands and failures of the callbacks. It is copied,
     * and may be the runtime's log. */
    const struct henge_log *log;

    void *context; /* the first argument of the callbacks */
    /* Adds samples to /metrics with henge_admin_counter and henge_admin_gauge, within 500 ms. If it
     * fails, the scrape has henge's metrics only, and henge_application_metrics_ok is 0. */
    enum henge_status (*metrics)(void *context, struct henge_admin_metrics *metrics,
                                 char *reason_out, size_t reason_bytes);
    /* Says within 500 ms whether the application can serve. If not, the node reports the condition
     * application_not_ready, which fails /readyz. With a `topology`, it also does so until this
     * member is up and has caught up, with or without this callback. */
    enum henge_status (*ready)(void *context, char *reason_out, size_t reason_bytes);

    /* These give `henge leave`, `drain`, `activate` and `reload` their meaning; without its
     * callback, a command is refused. They run one at a time and have 4 seconds, so they should
     * only begin anything that takes longer. A node with transfers (henge/transfers.h) needs none
     * for `drain` and `activate`, which then set its ring state, unless too few owners would
     * remain. */
    enum henge_status (*leave)(void *context, char *reason_out, size_t reason_bytes);
    enum henge_status (*drain)(void *context, char *reason_out, size_t reason_bytes);
    enum henge_status (*activate)(void *context, char *reason_out, size_t reason_bytes);
    /* `config` has the settings in force. Change it to the desired ones, which are then applied as
     * by henge_node_reconfigure, and reported to the operator. */
    enum henge_status (*reload)(void *context, struct henge_config *config, char *reason_out,
                                size_t reason_bytes);
};

/* Starts serving the node, which was created with `config`. If the options and the environment ask
 * for no socket, port, remote access or event handler, it opens nothing, and returns HENGE_OK with
 * *admin_out NULL. That is also NULL after a failure, which leaves the node unaffected. `options`
 * and `reason_out` may be NULL.
 *
 * Uses a reader, a subscription and the messenger service HENGE_SERVICE_DAEMON. With a data_dir, it
 * keeps the lists of known and former members there, as henged does.
 *
 *   HENGE_INVALID      A setting is malformed.
 *   HENGE_SYSTEM       The socket or the port is in use or cannot be opened, or henge-http is not
 *                      installed.
 *   HENGE_UNSUPPORTED  The runtime has `threads = 0`.
 *
 * May also return HENGE_FULL, HENGE_STOPPED or HENGE_NO_MEMORY. [may block] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_admin_open(struct henge_node *node, const struct henge_config *config,
                 const struct henge_admin_options *options, struct henge_admin **admin_out,
                 char *reason_out, size_t reason_bytes);

/* Stops serving, and waits for running callbacks, so it must not be called from one. Call it before
 * destroying the topology or the node. It does not leave the cluster. `admin` may be NULL.
 * [may block] */
HENGE_PUBLIC void henge_admin_close(struct henge_admin *admin);

/* These return the path of the control socket and the URL of the status page, or "" if there is
 * none. `admin` may be NULL. Any thread. [wait-free] */
HENGE_PUBLIC const char *henge_admin_control(const struct henge_admin *admin);
/* See henge_admin_control. [wait-free] */
HENGE_PUBLIC const char *henge_admin_url(const struct henge_admin *admin);

/* Adds a sample, in the `metrics` callback. `labels` is NULL, or alternating names and values that
 * end with NULL; the label `node` is added. The samples of one metric must be consecutive. An
 * invalid name, the reserved prefix henge_, or more than 4 MiB of samples count as a failure of
 * the callback. [may block: allocates] */
HENGE_PUBLIC void henge_admin_counter(struct henge_admin_metrics *metrics, const char *name,
                                      const char *help, const char *const *labels, double value);
/* See henge_admin_counter. [may block: allocates] */
HENGE_PUBLIC void henge_admin_gauge(struct henge_admin_metrics *metrics, const char *name,
                                    const char *help, const char *const *labels, double value);

#ifdef __cplusplus
}
#endif
#endif
