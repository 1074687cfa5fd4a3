/* protocol.h - the protocol between `henge` and `henged` on the control socket.
 *
 * The socket is a Unix stream socket of mode 0600. Each connection carries one request, which is
 * one line of JSON,
 *
 *     {"verb":"lookup","key":"user:17","count":3}\n
 *
 * and one reply, after which the daemon closes the connection:
 *
 *     {"ok":true,"key":"user:17",...}\n
 *     {"error":"what is wrong","status":"not found"}\n
 *
 * Verbs, with their arguments ([] = optional):
 *
 *     members                                 what `henge members --json` prints
 *     info        [brief true]                brief: without the topology and the application
 *                 [with_moves true]           see admin/requests/move_survey.h
 *     move report                             this member only: admin/requests/move_survey.h
 *     lookup      key or hash, [count 1..8], [explain true]
 *                 [all_replicas true]         a topology's or a store's replicas replace count
 *     ring        [ranges true], [saved true] saved: the bytes of henge_ring_save in hexadecimal;
 *                                             left out if the reply would be too long
 *                 [placement_of member]       see admin/json/ring_report.h
 *     plan        [count], [add], [remove], [weights]: see admin/json/ring_plan.h
 *     ring check, ring install, ring export, ring download: see admin/requests/ring_requests.h
 *     events      [count], [follow true]      the last ones. follow: {"ok":true,"following":true}
 *                                             first, then one event per line until the client
 *                                             closes the connection
 *     metrics                                 {"text": Prometheus text}
 *     load        [with_keys], [with_history] see replication/admin/load/load_survey.h
 *     load report [points], [age_ms]          this member only: replication/admin/load/recorder.h
 *     join        addresses ["host:port",..], [timeout_ms]
 *     leave       [timeout_ms]
 *     set-meta    pairs {"key":"value"}       null instead of a value removes the pair
 *     set-weight  weight 0..100
 *     set-health  health "healthy" | "slow" | "failing"
 *     set-serving is_serving true | false
 *     report-check has_passed true | false, ttl_ms (0: the result does not expire)
 *     evict       name, [if_dead true]
 *     drain       [force]
 *     activate
 *     init                                    an error may have "already_exists":true, as may
 *                                             that of a topology change of the kind init
 *     config                                  the settings in force, and where they came from
 *     reload                                  reads the settings again: henged/reload.h
 *     keys                                    the fingerprints of the keys
 *     keys install  secret {key, [ring_salt]}, [timeout_ms]; "secret" is never logged
 *     keys use, keys remove  fingerprint, [timeout_ms]
 *     topology                                see replication/admin/topology/json_topology.h
 *     topology history, topology export
 *     topology plan, topology change  changes [{kind, [name], [new_name], [weight]}], [if_epoch],
 *                 [timeout_ms]                the kinds are the commands of `henge topology`
 *     topology ok-to-stop                     see admin/requests/stop_request.h
 *     on          member, request, [timeout_ms]  the reply of that member: admin/requests/remote.h
 *
 * A reply may include a "hint": a sentence that says why the answer may be out of date (this node
 * is alone, partitioned, or no longer a member), and what to do about it. */
#ifndef ADMIN_CONTROL_PROTOCOL_H
#define ADMIN_CONTROL_PROTOCOL_H

#include <jansson.h>

/* A request that starts like this may carry a ring file, and may be as long as a reply. */
#define CONTROL_LONG_REQUEST "{\"verb\": \"ring "

/* Limits. Reaching one is not an error; server.h describes what happens then. */
enum {
    CONTROL_REQUEST_BYTES_MAX = 64 * 1024,
    CONTROL_REPLY_BYTES_MAX = 64 * 1024 * 1024, /* a ring of some three million points */
    CONTROL_CHANGES_MAX = 256,                  /* in one request to change the topology */
    CONTROL_RANGES_MAX = 10000,                 /* in one reply to "topology ok-to-stop" */
    CONTROL_REQUEST_MS = 5000,                  /* to send a request */
    CONTROL_IDLE_MS = 10000,                    /* without progress in taking a reply */
    /* Followers, 32 waiting jobs (WORKER_JOBS_MAX) and 16 calls to other members (REMOTE_CALLS_MAX)
     * are never disconnected, and leave 8 connections for short requests such as probes. */
    CONTROL_CLIENTS_MAX = 80,
    CONTROL_FOLLOWERS_MAX = 24,
    CONTROL_GIVE_WAY_MS = 100, /* a full server replaces a connection that is idle this long */
    CONTROL_FOLLOW_BYTES_MAX = 256 * 1024, /* unsent events of one follower */
    CONTROL_LOST_MAX = 65536               /* events that a follower may lose */
};

/* The reply {"error": message, "status": status}; `status` is a text of henge_status_text. */
json_t *control_error(const char *status, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

#endif
