/* health.h - the health conditions of a server (henge/conditions.h), which tell the operator that
 * clients are being turned away, are about to be, or are misconfigured.
 *
 * None of them makes the member unready. An unauthenticated peer can fill the client table of a
 * server without a password, and members usually share a certificate, so all of them would become
 * unready together, and block the rolling update that fixes it. */
#ifndef REPLICATION_SERVERS_FRONTEND_PROCESS_HEALTH_H
#define REPLICATION_SERVERS_FRONTEND_PROCESS_HEALTH_H

#include "replication/servers/frontend/process/settings.h"

#include <henge/node.h>

/* Defines the conditions, and has the node watch the files with secrets. Call it before the
 * operator interface is opened. */
void health_open(struct henge_node *node, const struct server_settings *settings);
/* Call it in each loop iteration of one thread. It blocks briefly when a condition changes. */
void health_watch(struct henge_node *node, size_t clients_max, uint64_t now_ns);
#endif
