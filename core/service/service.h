/* core/service/service.h - the interface between a node and the code in services/.
 *
 * A service runs on an application's thread, whereas most of a node belongs to the runtime's
 * threads. So struct henge_node and struct henge_runtime are opaque to services, as they are to
 * applications. In addition to the public API, this header gives every service three things:
 *
 *   Environment    Settings, clocks, log, allocator and shared counters (service_env.h). A service
 *                  keeps the pointer that node_env returns, so using them takes no call.
 *   Lifetime       node_enter and node_exit keep the node alive during a call (node_guard.h).
 *   Control calls  Anything that needs the gossip thread's state runs on that thread (control.h).
 *
 * What only some services need has a separate header:
 *
 *   Messenger      roles/messenger_io.h, events/broadcasts.h, queues/inbox.h
 *   Topology       roles/topology_link.h, service/node_topology.h, service/node_census.h
 *   Transfers      roles/store_link.h
 *   Several        background/offload.h, events/subscriptions.h, health/condition_posts.h,
 *                  service/node_hints.h
 *
 * tools/dev/checks/layers has the complete list, which adds node/views/view.h and a few utilities.
 * It also fails if a service reaches runtime_internal.h through any chain of includes. */
#ifndef CORE_SERVICE_SERVICE_H
#define CORE_SERVICE_SERVICE_H

#include "core/runtime/node_guard.h"
#include "core/runtime/service_env.h"
#include "henge/henge.h"

/* Any thread. */
struct service_env *node_env(struct henge_node *node);
/* Waits for at most timeout_ns. The runtimes that the calling thread drives keep running. */
void service_pause(uint64_t timeout_ns);

#endif
