/* reload.h - settings that change at run time: `henge reload`, and henged's SIGHUP.
 *
 * The worker's thread reads the settings again. If anything is wrong there, nothing changes.
 * Otherwise the node and the log get what can change without a restart. The log and the reply name
 * each change, and what needs a restart. */
#ifndef ADMIN_REQUESTS_RELOAD_H
#define ADMIN_REQUESTS_RELOAD_H

#include "admin/settings/option.h"
#include "admin/support/worker.h"

#include <pthread.h>

/* Reads the settings, on the worker's thread. Returns NULL, or the error for the client. */
typedef json_t *reload_source(void *context, const struct admin_options *in_force,
                              struct admin_options *fresh_out);

struct reload {
    /* Set by the owner. */
    reload_source *source;
    void *context;

    pthread_mutex_t lock; /* the worker's thread holds it to write the fields below */
    struct admin_options in_force;
    bool is_new; /* the server's thread has not copied it yet */
};

/* Before the worker starts. Returns the settings for its thread, which stay valid and change with
 * each reload. */
const struct henge_config *reload_init(struct reload *reload, const struct admin_options *options);

/* The request `reload`. The reply has "changed", a list of {"key","before","after"}, and
 * "needs_restart", a list of sentences. */
worker_function change_reload;

/* Logs the mistakes, of which `reasons` has one per line, and returns the error. */
json_t *reload_refusal(char *reasons);

/* The server's thread, before it sends the reply: takes over what has changed. */
void reload_take(struct reload *reload, struct admin_options *options);

#endif
