/* core/managed/faults/observations.h - the parts of a fault report, which fault_detector.c puts
 * together.
 *
 * Each sets faults.due_ns if it needs another sample soon. Gossip thread. */
#ifndef CORE_MANAGED_FAULTS_OBSERVATIONS_H
#define CORE_MANAGED_FAULTS_OBSERVATIONS_H

#include "base/map.h"
#include "core/managed/record/zone_links.h"
#include "core/runtime/runtime_internal.h"

/* stalls.c: the node's own threads and disk. */
uint32_t stalls_sample(struct henge_node *node, uint64_t now_ns);
/* Returns whether a state that began at since_ns has lasted for topology.stall_ms. Time during
 * which the whole process was paused does not count. */
bool has_stalled(struct henge_node *node, uint64_t since_ns, uint64_t now_ns);

/* link_report.c: adds the failing or lagging links, and the flags that describe them. */
void link_report_sample(struct henge_node *node, struct fault_report *report, uint64_t now_ns);

/* probe_evidence.c: what the membership's failure detector has noticed. */
void missed_owners_sample(struct henge_node *node, struct fault_report *report, uint64_t now_ns);
void silence_sample(struct henge_node *node, struct fault_report *report, uint64_t now_ns);

/* link_tally.c: the links that all members report. Start with zeros. */
struct link_tally {
    bool is_taken, has_links;
    struct map reporters;
    struct zone_links zones;
};
/* O(members), but does nothing if the tally has been taken. If out of memory, it misses links. */
void link_tally_take(struct link_tally *tally, struct henge_node *node);
/* Returns how many other members report their links to a peer. Those across a bridged partition
 * count separately, so that they do not suppress the reports of a fault of its own. */
uint32_t link_tally_reporters(const struct link_tally *tally, uint32_t peer_id, bool is_bridged);
void link_tally_release(struct link_tally *tally);

/* zones.c: failures that affect a whole zone. */
/* Probes this node's share of a zone in which several members are suspected. */
void zone_check_step(struct henge_node *node, uint64_t now_ns);
/* Sets SYMPTOM_PARTITIONED on exactly the links that cross a bridged partition. */
void zone_partitions_sample(struct henge_node *node, const struct zone_links *zones);

/* suppression.c: keeps a large cluster from reporting the same thing many times. */
enum { FAULT_REPORTERS_MAX = 3 }; /* further reports about the same member would add nothing */
/* Returns how long this node waits before it reports something about `peer`. */
uint64_t suppression_ns(const struct henge_node *node, const struct record *peer, uint64_t step_ns);
/* Returns whether enough other members have a report for which `names` holds. O(members). */
bool has_enough_reporters(const struct henge_node *node, const struct record *peer,
                          bool (*names)(const struct fault_report *, uint32_t peer_id));

#endif
