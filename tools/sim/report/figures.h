/* tools/sim/report/figures.h - the measurements of a run, as plain data. */
#ifndef TOOLS_SIM_REPORT_FIGURES_H
#define TOOLS_SIM_REPORT_FIGURES_H

#include "tools/sim/impact/impact_result.h"
#include "tools/sim/report/broadcast_measures.h"
#include "tools/sim/report/copy_measures.h"
#include "tools/sim/report/datagram_measures.h"
#include "tools/sim/report/epoch_measures.h"
#include "tools/sim/report/samples.h"

struct figures {
    /* A crash (the host stays down): until one more live node holds it DEAD. */
    struct spread detect;         /* over crashes and nodes */
    struct spread detect_first;   /* over crashes: the first node */
    struct spread detect_all;     /* over crashes: the last node */
    uint64_t crashes, undetected; /* undetected: pairs of crash and live node, at the end */
    /* Over crashes: until the last node has stopped considering it ALIVE. */
    struct spread flag_all;
    /* A host that does not answer (pause, deaf, half or more of its packets lost): until one more
     * node that never was in the fault set holds it DEAD, while it lasts. */
    struct spread outage;       /* over outages and nodes */
    struct spread outage_first; /* over outages that were noticed: the first node */
    uint64_t outages;
    /* A metadata change: until one more node holds the new payload. */
    struct spread dissemination;
    uint64_t updates;
    uint64_t undelivered;  /* pairs of update and live node, by the next one of the same host */
    uint64_t update_bytes; /* per update (update_measures.h); UINT64_MAX if there was none */
    struct broadcast_counts broadcasts;
    struct spread broadcast; /* over broadcasts and nodes */
    struct epoch_counts topology;
    struct spread epoch_reach; /* over epochs */
    /* Published by one node, since the mark or its boot: that never was in the fault set; that was.
     */
    uint64_t ring_versions_max, ring_versions_max_faulty;
    uint64_t views_distinct; /* different rings that were published, over all nodes; 65536 are
                                exact, more an estimate within a percent or two */
    uint64_t views_at_end;   /* different tables (fingerprints) of the nodes that are up */
    /* Nodes that came to hold a member DEAD while it was up, by judging or by hearing. */
    uint64_t dead_seen_healthy; /* it never was in the fault set */
    uint64_t dead_seen_faulty;
    /* Of the hosts that ever were in the fault set and are up, how many a well node counts among
     * the ring's owners at the end: the most at any. */
    uint64_t faulty_owners;
    uint64_t packets_per_node_s_milli;
    uint64_t bytes_per_node_s_mean, bytes_per_node_s_max; /* max: one node, one second */
    struct datagram_counts datagrams;
    uint64_t stream_bytes;
    uint64_t memory_bytes;             /* of all nodes together, at the end */
    uint64_t bytes_per_member;         /* that, by hosts that are up squared */
    uint64_t failed_ppm, diverted_ppm; /* impact.requests, rounded up; UINT64_MAX without it */
    bool has_impact;
    struct impact_result impact;
    struct copy_counts copies; /* measured together with `impact` */
};

#endif
