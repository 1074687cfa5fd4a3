/* henge/henge.h - umbrella header, and the conventions that apply to the whole API.
 *
 * Most applications take one of four paths, which docs/embedding.md describes. The first three
 * start a node with henge_open (config.h, node.h), and can send requests with messenger.h.
 * docs/reference/api.md begins with the functions that they need. Everything else is advanced.
 *
 *   Membership only      The live members, their metadata, and events when they change.
 *                        members.h, events.h; examples/watch.c
 *   A cache or router    Also the owners of each key. The ring is eventually consistent, so nodes
 *                        disagree during a change or a partition.
 *                        reader.h, routing.h; examples/embed.c
 *   A storage engine     Also moving the data when the ring changes, and which copies are complete.
 *                        The engine replicates its own writes, and needs no external service.
 *                        transfers.h, copier.h; examples/cache, examples/quorum
 *   A replicated store   henge replicates your engine, linearizably, with etcd or Kubernetes.
 *                        server.h, storage.h, replica.h; replication/examples/replica.c
 *
 * Who owns a key. Obtain a view (reader.h), and use one lookup for reads and one for writes
 * (routing.h). A single lookup takes the key's henge_ring_hash, and a batch takes the keys.
 *
 *                                           One key                A batch
 *   A read: the first owner that is up      henge_view_locate      henge_view_locate_keys
 *   A write: all owners, and pending ones   henge_view_locate_all  henge_view_locate_all_keys
 *
 * The other lookups in routing.h, reader.h, ring.h and inline.h are variants of these. Under a
 * managed topology, henge_view_primary finds the one primary of a key. A replicated store needs no
 * lookup, because henge forwards each operation to that primary.
 *
 * Headers that are not listed at the end of this file, such as replica.h, admin.h and inline.h,
 * must be included separately.
 *
 * Threads. Each header states which threads may call it. A "henge thread" is one that the library
 * started; application code runs on such a thread only in callbacks. The tag at the end of a
 * function's description gives its progress guarantee:
 *
 *   [wait-free]     Completes in a bounded number of steps, regardless of other threads.
 *   [non-blocking]  May make system calls, but never waits. A messenger's calls may also allocate
 *                   memory, within its configured limits.
 *   [may block]     May wait or allocate memory.
 *
 * Process-wide effects. henge installs no signal handlers unless asked to (server.h). It aborts the
 * process only if an internal invariant is violated or a call breaks a rule that is documented as
 * fatal, and then writes the reason to stderr. It prints nothing else, except through
 * henge_log_to_stderr.
 *
 * Runtimes are independent of each other, but the library does keep some global state: a
 * mutex-protected registry of runtimes, which detects stale handles and forks, the CPUs that the
 * process had at load time, and counters that spread pinned threads across them. It lists its
 * sockets and locks, which a pthread_atfork handler closes in a child. Creating a runtime also
 * registers the process for membarrier(2) and initializes libsodium.
 *
 * ABI compatibility. README.md, under "Compatibility", says which releases work together. Among
 * those, an application runs with any older or newer libhenge that has the functions it calls.
 * Caller-allocated structs are of two kinds:
 *
 * - A struct whose first field is size_bytes is extensible: later versions may append fields. Set
 *   size_bytes to the size of the struct and zero the unused fields. `= {.size_bytes = sizeof(x)}`
 *   does both, as does henge_config_init for the config. A newer library uses defaults for fields
 *   that the caller's struct lacks. An older one, from 0.9 on, rejects an input with HENGE_INVALID
 *   if any byte beyond its own struct is nonzero. It never inspects padding or outputs.
 * - Every other struct keeps its size and field offsets. Additions use existing padding or come as
 *   new functions.
 *
 * C++. A function hides a struct of the same name, so each such struct also has an alias that ends
 * in _t, such as henge_replica_stats_t. henge.hpp and server.hpp have RAII wrappers. */
#ifndef HENGE_HENGE_H
#define HENGE_HENGE_H

#include <henge/address.h>
#include <henge/backup.h>
#include <henge/conditions.h>
#include <henge/config.h>
#include <henge/connections.h>
#include <henge/copier.h>
#include <henge/events.h>
#include <henge/fetch.h>
#include <henge/follower.h>
#include <henge/health.h>
#include <henge/installed_ring.h>
#include <henge/keys.h>
#include <henge/members.h>
#include <henge/messenger.h>
#include <henge/node.h>
#include <henge/primary.h>
#include <henge/reader.h>
#include <henge/ring.h>
#include <henge/ring_spec.h>
#include <henge/routing.h>
#include <henge/runtime.h>
#include <henge/sessions.h>
#include <henge/stats.h>
#include <henge/status.h>
#include <henge/topology.h>
#include <henge/topology_store.h>
#include <henge/transfers.h>
#include <henge/versions.h>
#include <henge/watchdog.h>

#endif
