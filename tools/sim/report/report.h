/* tools/sim/report/report.h - a run's result for people and as JSON. */
#ifndef TOOLS_SIM_REPORT_REPORT_H
#define TOOLS_SIM_REPORT_REPORT_H

#include "tools/sim/report/run.h"
#include <jansson.h>

/* What a result does not know about its run. */
struct report_head {
    const char *scenario; /* "" when none */
    const char *replay;   /* the command that does it again */
    const struct sim_settings *settings;
};

/* Returns the report as JSON, or NULL if out of memory. A value that was not measured is null.
 * docs/benchmarking/simulator.md defines the fault set; a "healthy" node was never in it, and a
 * "faulty" one was. Clock steps, drift up to 1% and later-version messages are not faults. A
 * "verdict" is a node's own decision to declare a member dead. Distributions have median, p99, max
 * and count, taken over the samples.
 *
 *   seed, nodes, profile, scenario  as requested
 *   replay, trace_hash        the command that reproduces the run; 16 hex digits
 *   requests                  failed and diverted ones (docs/reference/results.md); null if
 *                             `impact` is
 *   interrupted               a signal stopped the run; the other fields cover the time until then
 *   virtual_s, wall_s, events simulated and real duration; node steps and arrivals processed
 *   violations                the first 64: invariant, at_ms, node, about (may be null), text
 *   violations_count          all of them
 *   liveness_unjudged         why I12 to I16 were not checked to the end; null if they were
 *   converged, converged_ms   whether all nodes ended with the same members and rings, and how soon
 *                             after the last action, mark or fault. Ignores evicted processes,
 *                             which do count in views_at_end and undetected
 *   majority_ms, idle_ms      likewise, how soon all nodes had a majority for good, and traffic was
 *                             near its idle level (I34); null if that was not so at the end
 *   uplink_calm_ms            likewise, how soon every uplink was less than half full
 *   uplink_percent            the load offered to the fullest uplink, over ten periods near the end
 *   verdicts                  all verdicts; verdicts_on_down are those about hosts that are down,
 *                             verdicts_on_faulty those about faulty hosts that are up
 *   false_positives           verdicts about healthy members; false_positives_healthy are those
 *                             made by healthy nodes
 *   needless_absences         counted by members that had stayed in the majority, as I21 defines it
 *   dead_seen_healthy, dead_seen_faulty
 *                             nodes that marked a running member dead, directly or through gossip
 *   crashes, undetected       crashed hosts; pairs of a host that is still down and a live node
 *                             that considers it ALIVE or SUSPECT at the end
 *   detect_ms                 from a crash until a node marks it dead, over crashes and the nodes
 *                             that were running then; detect_first_ms and detect_all_ms: until the
 *                             first and the last of those
 *   flag_all_ms               from a crash until the last node suspects it or marks it dead, and so
 *                             flags it as down in its routes
 *   outages, outage_ms, outage_first_ms
 *                             the same for unresponsive hosts (pause, deaf, at least 50% loss), as
 *                             seen by healthy nodes while the outage lasts
 *   updates, dissemination_ms metadata changes, and the time for one to reach each node
 *   undelivered               pairs of an update and a live node that lacked it when the host
 *                             changed again or exited, or the run ended
 *   update_bytes              what all nodes send in datagrams to spread one update, including
 *                             encryption overhead, but no gossip about anything else
 *   broadcasts                sent; expected (pairs of a broadcast and another live node that
 *                             supports them); received; ms until then; bytes_per_node
 *   topology                  null in gossip mode. epoch, record_bytes: of the last commit; behind:
 *                             live nodes without it at the end; epochs: commits since the mark;
 *                             reach_99_ms: from a commit until 99% of the nodes then running have
 *                             it, over the epochs that got so far; bytes_per_epoch: what all nodes
 *                             send to spread records in the second after a commit, including
 *                             encryption overhead of datagrams; store_requests_per_s; down_marks:
 *                             members that those commits marked down; wrong_marks: those whose
 *                             process was running and had not left; wrong_marks_on_healthy: those
 *                             that were healthy as well
 *   ring_versions_max, ring_versions_max_faulty
 *                             the most rings that a healthy or a faulty node published since the
 *                             mark or its start
 *   faulty_owners             running faulty hosts that own keys at the end: the most in any
 *                             healthy node's ring
 *   views_distinct            distinct rings published during the run
 *   views_at_end              distinct member tables of the live nodes at the end
 *   packets_per_node_s, bytes_per_node_s
 *                             mean, and max for one node in one second. Includes streams and 52
 *                             bytes of encryption overhead per datagram, but no IP or UDP headers
 *   datagrams                 how many all nodes have sent, by message type
 *   impact                    what a storage engine sees (docs/reference/results.md); null if
 *                             the run has only a bootstrap
 *   copies                    moved copies and the highest load (docs/reference/results.md);
 *                             null if `impact` is, and with a managed topology
 *   stream_bytes              of all nodes
 *   memory_bytes              tables, rings and records of all nodes at the end
 *   bytes_per_member          the same, divided by the square of the number of live nodes */
json_t *report_json(const struct report_head *head, const struct run_result *result);
/* The whole table. */
void report_text(const struct report_head *head, const struct run_result *result, FILE *out);
/* The deaths and detection times alone, which a run on real nodes reports too. */
void report_detection_json(json_t *object, const struct checkers_counts *counts,
                           const struct figures *figures);
/* `ms` is the name of the unit of time. */
void report_detection_text(const struct checkers_counts *counts, const struct figures *figures,
                           const char *ms, FILE *out);
/* One line per seed, and its headings. */
void report_line_head(FILE *out);
void report_line(const struct report_head *head, const struct run_result *result, FILE *out);
void report_violations(const struct report_head *head, const struct run_result *result, FILE *out);

#endif
