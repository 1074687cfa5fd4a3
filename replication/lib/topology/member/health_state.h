/* health_state.h - what a member has observed about its topology, and the rules
 * of the health conditions that it posts to its node (core/diagnostics/condition_list.h). Only the
 * thread that polls the topology uses it. */
#ifndef REPLICATION_LIB_TOPOLOGY_MEMBER_HEALTH_STATE_H
#define REPLICATION_LIB_TOPOLOGY_MEMBER_HEALTH_STATE_H

#include "core/diagnostics/condition_text.h"
#include "core/diagnostics/condition_list.h"
#include "core/managed/record/copy_report.h"
#include "replication/lib/topology/member/outage.h"
#include "replication/lib/topology/coordinator/interface.h"

/* The members that are up, but behind. */
struct lagging_copies {
    struct name_list members;
    struct copy_lag total, own;
};

/* The observations that are too costly for every poll. */
struct topology_health {
    uint64_t sample_ns;            /* when the next sample is due */
    enum henge_store_health store; /* this and the next two are as the coordinator reports them */
    enum topology_limit exceeded;
    bool lacks_space;
    /* By roster index, and only during a sample, which reads each several times. */
    struct presence *presences;
    struct name_list catching_up; /* the owners, as of the current epoch */

    /* Of the change in progress, if this member watches it. */
    uint64_t change_epoch; /* 0: it watches none */
    uint64_t progress_percent, progress_ns;
    bool is_blocked; /* it waits for a member that is down or in another zone */

    /* Sampled only after the members have changed. */
    uint64_t availability_ns, peers_version;
    struct availability availability;
    struct lagging_copies lagging;
    char next_step[HENGE_CONDITION_TEXT_BYTES];           /* "" if none is needed */
    char access_failure[HENGE_CONDITION_TEXT_BYTES - 64]; /* of some coordinators, or "" */
    struct name_list low_on_space;                        /* only while lacks_space is set */
    struct name_list outdated;  /* members that cannot follow partitions */
    uint32_t zone_load_percent; /* the replica load that the layout of the partitions forces */
    double zone_risk;           /* ring_zone_risk of the current ring; 0 while partitions move */
    uint64_t zone_risk_fingerprint; /* of that ring */
};

/* Both need an entered view, and are NULL for the conditions of others. */
extern const struct topology_rule {
    bool (*holds)(const struct henge_topology *topology);
    void (*describe)(const struct henge_topology *topology, struct henge_condition_state *out);
} topology_rules[CONDITION_COUNT];

#endif
