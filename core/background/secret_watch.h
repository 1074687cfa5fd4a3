/* core/background/secret_watch.h - looks for files with secrets that have become exposed since the
 * start, and reports the first to the gossip thread, which raises secret_exposed.
 *
 * A file that is missing is not reported, because an application may delete a secret once it has
 * read it, or drop the privileges to see it. */
#ifndef CORE_BACKGROUND_SECRET_WATCH_H
#define CORE_BACKGROUND_SECRET_WATCH_H

#include "henge/secrets.h"

/* Checks all files. It may block, and the caller holds the node's maintenance_lock. */
void secret_watch_run(struct henge_node *node);
/* When no other thread uses the node. */
void secret_watch_free(struct henge_node *node);

#endif
