/* henge/node.h - the local member of a cluster: joining, leaving and changing its state.
 *
 *     struct henge_config config;
 *     struct henge_node *node;
 *     char reason[HENGE_REASON_BYTES];
 *     henge_config_init(&config, HENGE_PRESET_LAN);
 *     ... henge_config_set or henge_config_load ...
 *     enum henge_status status = henge_open(&config, NULL, 5000, &node, reason, sizeof(reason));
 *     if (status == HENGE_OK || status == HENGE_TIMEOUT) {
 *         ... henge_reader_create and lookups: henge/reader.h ...
 *         henge_close(node, 1000);
 *     }
 *
 * Threads. Any number of application threads may call these functions concurrently for the same
 * node, but henge threads must not. A join or leave in progress does not delay other calls. Calls
 * return HENGE_STOPPED after henge_node_destroy or henge_runtime_stop, and in a forked child.
 *
 * Name conflicts. Member names are unique within a cluster. If two live processes use the same
 * name, exactly one of them keeps it, and the other node stops communicating permanently. The newer
 * one yields, unless a majority has accepted it as the other's replacement. The node that yields
 * receives HENGE_NAME_CONFLICT with its own name and the winner's address, and all of its mutating
 * calls return HENGE_CONFLICT. To recover, destroy it and create a node with a different name.
 *
 * Unsupported releases. On its first start with this release, a node withdraws if it meets a member
 * from before 0.8.0, even after henge_open has succeeded. It then has the condition
 * upgrade_refused, and calls that change its record or the ring return HENGE_REFUSED. */
#ifndef HENGE_NODE_H
#define HENGE_NODE_H

#include <henge/address.h>
#include <henge/config.h>
#include <henge/members.h>
#include <henge/runtime.h>

#ifdef __cplusplus
extern "C" {
#endif

struct henge_node; /* opaque */

/* Creates a node in a started runtime and binds its UDP and TCP ports. The node starts as a cluster
 * of one, and runs immediately: other nodes can join it, and after a restart it can find its former
 * peers, even before this call returns.
 *
 * The name, addresses, seeds, metadata and protocol settings come from `config`; thread and
 * transport settings are those of the runtime. reason_out, which may be NULL, explains a failure.
 * [may block] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_node_create(struct henge_runtime *runtime, const struct henge_config *config,
                  struct henge_node **node_out, char *reason_out, size_t reason_bytes);

/* Runs the checks of henge_node_create without creating the node: no socket is bound and no file is
 * written. Returns the status and reason that henge_node_create would, except for failures to bind
 * or to allocate. Also logs a warning if `bind` is not an address of this host, or if a seed file
 * or seed program is unusable. reason_out may be NULL. [may block] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_node_check(struct henge_runtime *runtime,
                                                                 const struct henge_config *config,
                                                                 char *reason_out,
                                                                 size_t reason_bytes);

/* Joins a cluster by contacting `count` seeds in parallel. A seed is "host:port" or any other form
 * that the `join` setting accepts. A `count` of 0 uses the configured seeds. The first seed to
 * accept the node completes the join.
 *
 *   HENGE_OK       The node has joined, and its view lists all members (or will as soon as a view
 *                  is released, if the memory for views is used up: see henge_view_pin).
 *   HENGE_INVALID  There are no seeds, more than HENGE_SEEDS_MAX, or a malformed one. No attempt
 *                  was made.
 *   HENGE_REFUSED  All seeds rejected the node, or it has found a member whose release is too old,
 *                  and has withdrawn (the condition upgrade_refused).
 *   HENGE_TIMEOUT  No seed accepted the node in time, but not all rejected it. The node keeps
 *                  retrying in the background, about once a second, and HENGE_JOIN_ENDED fires when
 *                  it succeeds. The log and henge_node_join_report show each seed's response.
 *   HENGE_STOPPED  Another thread called henge_node_leave, henge_node_destroy or
 *                  henge_runtime_stop.
 *
 * With timeout_ms 0, the call starts the join and returns HENGE_TIMEOUT without waiting for a
 * response. If no seed can be resolved yet, the lookup is retried in the background (see
 * henge_node_maintain) and the join continues.
 *
 * If the seeds are passed explicitly, or the node has joined before, only a response from one of
 * the seeds counts as success; a response from another member does not.
 *
 * Host names are resolved again for every attempt. A hung resolver does not delay the caller,
 * except with `threads = 0`, where the calling thread does the lookup (henge/runtime.h). Each
 * attempt contacts at most HENGE_SEEDS_MAX addresses, divided evenly among the seeds, and any
 * remaining addresses are tried in later attempts.
 *
 * Concurrent calls share one join: it uses the most recently passed seeds, and all callers get the
 * same result. A new node that chooses its tokens (ring.token_choices) remains JOINING until it has
 * done so, which takes from half a second to a few seconds.
 * [may block, timeout_ms plus up to 250 ms for name resolution] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_node_join(struct henge_node *node,
                                                                const char *const *seeds,
                                                                size_t count, unsigned timeout_ms);

/* Writes a diagnostic report on the current or most recent join, truncated to text_bytes. It has
 * one line for each seed that did not accept the node, giving the seed's address, how it responded
 * and what to check.
 *
 * The report is empty if there is nothing to report or no host name could be resolved. If no seed
 * yielded an address, it explains the failure of each srv:, file: and exec: seed.
 * [may block, about a millisecond] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_node_join_report(struct henge_node *node, char *text_out, size_t text_bytes);

/* Leaves the cluster gracefully, so that other members remove this node immediately instead of
 * waiting for failure detection.
 *
 * Returns HENGE_OK once three members have acknowledged, or all of them if there are fewer. After
 * one second, a single acknowledgement is sufficient. Returns HENGE_TIMEOUT if none arrived within
 * timeout_ms. In both cases the node has LEFT, and can rejoin as a new generation. A join in
 * progress returns HENGE_STOPPED, and a join requested during the leave starts after it.
 *
 * With timeout_ms 0, the call only starts the leave, which then takes at most five seconds and
 * completes with a HENGE_LEAVE_ENDED event. It returns HENGE_TIMEOUT, or HENGE_OK if there are no
 * other members. [may block, timeout_ms] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_node_leave(struct henge_node *node,
                                                                 unsigned timeout_ms);

/* Prepares to stop a node that will return, so that no request fails and no key moves. The node
 * stops serving (henge/health.h), and the call waits for as long as gossip needs to reach all
 * members. Keep answering requests until it returns. From then on, henge_close does not leave:
 *
 *     if (henge_node_prepare_restart(node, 5000) != HENGE_OK) { ... requests may still arrive ... }
 *     ... finish the requests in flight ...
 *     henge_close(node, 1000);
 *
 * The other members declare the stopped node dead, and it keeps its keys for the removal delay. So
 * use this with `ring.policy = storage`, or with an installed ring. The node never serves again,
 * but the next one with its name does. It can still leave, with henge_node_leave.
 *
 * Returns HENGE_TIMEOUT if timeout_ms is too short for the wait. The call has still taken effect,
 * so an event loop can pass 0 and wait by itself. [may block, timeout_ms] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_node_prepare_restart(struct henge_node *node,
                                                                           unsigned timeout_ms);

/* Closes the node's sockets and frees it. Unless the node has left, the cluster sees a crash. Calls
 * in progress on other threads return HENGE_STOPPED, and this function waits for them.
 *
 * Destroy the node's readers and unpin its views first. This function waits for open read-side
 * critical sections and pins, and after 30 seconds aborts the process with a message that names the
 * holder. Destroying a node twice also aborts. Any remaining reader is logged, and aborts the
 * process if it begins another section. [may block] */
HENGE_PUBLIC void henge_node_destroy(struct henge_node *node);

/* Sets one of this node's metadata keys, or removes it if `value` is NULL. The keys role, region
 * and zone set the corresponding member fields. Returns HENGE_FULL if the metadata would exceed
 * HENGE_METADATA_BYTES or would not fit in one datagram, counting the space that
 * henge_transfers_create has reserved. The log then says how many bytes are missing.
 *
 * After HENGE_OK, the next read-side critical section sees the change in both the member list and
 * the ring. If the memory for views is used up, the change becomes visible once old ones are
 * released. The same applies to all mutating calls below. [may block, about a millisecond] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_node_set_metadata(struct henge_node *node, const char *key, const char *value);

/* Returns what henge_node_set_metadata would, but changes nothing. For HENGE_FULL and
 * HENGE_INVALID, `reason` explains the problem, such as how many bytes are missing; it may be NULL.
 * [may block, about a millisecond] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_node_check_metadata(struct henge_node *node, const char *key, const char *value, char *reason,
                          size_t reason_bytes);

/* Sets the node's weight, 0..100, which multiplies its number of virtual nodes. Its share of the
 * keys is roughly proportional to the weight, and a node with weight 0 owns none. The value stays
 * in effect until the next call or until the node is destroyed; henge_node_keep_ring_settings
 * persists it. Any tokens chosen for the new weight (ring.token_choices) are saved in
 * data_dir before the call returns. With transfers and ring.await_data, a drop to 0 takes effect
 * only after a handoff (henge/transfers.h). [may block, about a millisecond, or for that write] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_node_set_weight(struct henge_node *node,
                                                                      unsigned weight);

/* Sets the node's ring state:
 *
 *   HENGE_RING_ACTIVE    Owns keys.
 *   HENGE_RING_DRAINING  Still owns its keys, but announces that it is about to leave.
 *   HENGE_RING_JOINING   Owns no keys, unless no other member is able to own them.
 *
 * The state stays in effect until the next call or until the node is destroyed;
 * henge_node_keep_ring_settings persists DRAINING. A node with transfers withdraws a drain that
 * would leave too few owners (henge/transfers.h). [may block, about a millisecond] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_node_set_ring_state(struct henge_node *node, enum henge_ring_state state);

/* Persists the current weight, and the DRAINING state if it is set, in data_dir. The next node with
 * the same name and data_dir starts with these values, except that the configured weight takes
 * precedence if it has changed in the meantime. Does nothing without a data_dir.
 *
 * Use this for changes made by an operator, as henged does after `henge drain`, `activate` and
 * `set-weight`. Returns HENGE_SYSTEM if data_dir is not writable, in which case the write is
 * retried later. [may block, for disk writes] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_node_keep_ring_settings(struct henge_node *node);

/* Reloads the settings of a running node. `config` must be complete, as for henge_node_create, and
 * is best built the same way, for example by rereading the same file. Settings for which
 * henge_config_can_change is true take effect immediately. Other changed settings keep their old
 * values, and reason_out lists each on a separate line, as in "probe.period_ms: 1000 -> 500 needs a
 * restart". reason_out is empty if there are none, and may be NULL.
 *
 * Returns HENGE_INVALID if a setting is invalid or missing. Nothing is changed in that case, and
 * reason_out explains why.
 *
 * New seeds apply to the next henge_node_join, and to a join in progress that uses the configured
 * seeds. With `threads = 0`, call henge_node_maintain so that partition healing uses them too.
 * ring.removal_delay_ms also applies to members that are already dead, so raising it may return
 * them to the ring. Weight, ring state and metadata are changed through their own functions.
 * [may block, about a millisecond] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_node_reconfigure(struct henge_node *node, const struct henge_config *config, char *reason_out,
                       size_t reason_bytes);

/* Forcibly removes a member, alive or not, on an operator's behalf. All members remove its current
 * generation. If the member is alive, it stops communicating until it is told to rejoin as a new
 * generation, or rejoins automatically if it has rejoin_after_eviction set.
 *
 * A dead member can be evicted for as long as it is down (henge/conditions.h). On a node with the
 * condition no_majority, the member may merely be partitioned, and is then removed when the
 * partition heals.
 *
 * Stores (henge/transfers.h) stop waiting for the data of an evicted member. For that purpose, a
 * member that has left or is no longer listed can also be evicted, on a node that is waiting for
 * it.
 *
 *   HENGE_NOT_FOUND  No member with this name is ALIVE, SUSPECT, down or being waited for.
 *   HENGE_INVALID    The name is this node's own. Use henge_node_leave instead.
 *   HENGE_NO_MEMORY  Nothing was changed.
 *
 * [may block, about a millisecond] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_node_evict(struct henge_node *node,
                                                                 const char *name);

/* Reports that the member with this name may have failed, because it has reset or refused one of
 * the application's connections, or is not answering. The node probes it immediately instead of
 * waiting for its turn. If the probe fails, the member becomes SUSPECT, and the routes of all
 * members flag it as down. If only this node cannot reach it, only its own lookups skip it.
 *
 * Only the probe decides, so a wrong or outdated hint costs one ping. Call this function on every
 * failure, without throttling: in each probe period, hints cause at most two probes of one member
 * and eight in total, plus about eight pings of members that turn out to be reachable. The rest are
 * dropped. A hint has no effect if `name` is NULL or is not that of another live member, or if the
 * profile is not henge.
 *
 * Any thread, inside or outside a read-side critical section. The call must not
 * overlap with henge_node_destroy or henge_close. [non-blocking] */
HENGE_PUBLIC void henge_node_hint_failure(struct henge_node *node, const char *name);

/* Performs the work that blocks on DNS or the disk. With `threads = 0`, call it every few seconds
 * from any application thread. Otherwise a maintenance thread does this automatically, and a call
 * only makes it happen sooner. Besides watching secrets (henge/secrets.h), it has two tasks:
 *
 * - Resolving seeds. Configured host names are refreshed every few seconds until the node has
 *   joined and after a seed has left or moved, and otherwise once a minute. The seeds of a join
 *   that has no address yet are retried on every call. This waits for a few seconds at most or,
 *   with `threads = 0`, for as long as the resolver takes.
 * - Updating the files in data_dir, only after a change and at most every two seconds. They hold
 *   the generation and the addresses of up to 64 members, which the next start falls back to if no
 *   seed responds. henge_node_destroy writes them one last time.
 *
 * The runtime saves tokens, installed rings and cluster keys as soon as they change, in a
 * short-lived thread. With `threads = 0`, this function saves them instead, without the two-second
 * limit, so also call it after each HENGE_RING_CHANGED and HENGE_KEYS_CHANGED.
 *
 *   HENGE_SYSTEM  data_dir is not writable. The log gives the reason, and the next call retries.
 *   HENGE_BUSY    Another application thread is already in this function.
 *
 * [may block, for disk writes] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_node_maintain(struct henge_node *node);

/* These return the node's name, its advertised address and its runtime, none of which change. The
 * node owns the name. Any thread. [wait-free] */
HENGE_PUBLIC const char *henge_node_name(const struct henge_node *node);
HENGE_PUBLIC struct henge_address henge_node_address(const struct henge_node *node);
HENGE_PUBLIC struct henge_runtime *henge_node_runtime(const struct henge_node *node);

/* Creates and starts a runtime with one node, and joins the configured seeds, if any. This is all
 * that most applications need. `options` and `reason_out` may be NULL.
 *
 * HENGE_TIMEOUT means that no seed accepted the node within join_timeout_ms. It is not fatal:
 * *node_out is set, the node keeps retrying, and it must eventually be closed. After any other
 * error, there is nothing to close. [may block] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_open(const struct henge_config *config, const struct henge_runtime_options *options,
           unsigned join_timeout_ms, struct henge_node **node_out, char *reason_out,
           size_t reason_bytes);

/* Leaves the cluster within leave_timeout_ms, then frees the node and its runtime, which must have
 * no other node. With `ring.policy = storage`, a node whose keys would move calls
 * henge_node_prepare_restart instead, unless it is draining. With 0, or after that call, no node
 * leaves. Other threads' calls are terminated, and they must not start new ones. [may block] */
HENGE_PUBLIC void henge_close(struct henge_node *node, unsigned leave_timeout_ms);

#ifdef __cplusplus
}
#endif
#endif
