/* membership/state/diagnosis.h - a node's findings about its network and its differences from other
 * members. The runtime turns them into health conditions. Gossip thread only. Names point into the
 * member table, and are valid until it changes. */
#ifndef MEMBERSHIP_STATE_DIAGNOSIS_H
#define MEMBERSHIP_STATE_DIAGNOSIS_H

#include "henge/address.h"
#include "membership/state/record_marks.h"
#include "membership/state/settings.h"

enum udp_fault {
    UDP_WORKS = 0,
    UDP_BLOCKED_PROBES, /* members answer probes over streams only */
    UDP_BLOCKED_JOIN    /* a seed answers over streams only */
};

enum link_fault_kind {
    LINK_FAULT_NONE = 0,
    LINK_FAULT_RETRIES, /* most probes succeed only after their first ping was lost */
    LINK_FAULT_STREAMS, /* most succeed only over streams, although some datagrams pass */
    LINK_FAULT_DEAD     /* most members consider this node dead, and cannot reach it */
};

enum join_fault {
    JOIN_FAULT_NONE = 0,
    JOIN_FAULT_STREAM, /* a seed replied, but the stream with its member list keeps failing */
    JOIN_FAULT_REPLY   /* small datagrams arrive from the cluster, but no JOIN_REPLY does */
};

struct diagnosis {
    enum udp_fault udp;
    enum link_fault_kind link;

    enum join_fault join;
    struct henge_address join_source;         /* the member that was last heard from */
    uint32_t members_known, members_expected; /* expected: JOIN_FAULT_STREAM only */

    uint32_t other_rings;          /* at least this many members persistently have another ring */
    const char *other_ring_member; /* one of them */
    uint64_t other_ring;           /* its fingerprint */

    struct setting_difference {
        const char *member; /* NULL if no member is known to have another value */
        uint32_t own, other;
    } settings[SHARED_SETTINGS];
};

/* The last time that this node met an unrelated cluster, and so merged the two. */
struct cluster_merge {
    uint32_t number; /* counts from 1; 0 if there has been none */
    struct henge_address via;
    uint32_t own_members;
    uint32_t other_members; /* a lower bound */
};

enum { REFUSALS_KEPT = 16 };

/* The processes whose JOIN this node has refused because of their release (release_check.h). */
struct refusals {
    uint32_t count;
    char name[HENGE_NAME_BYTES], release[RELEASE_TEXT_BYTES]; /* of the last one */
    bool is_for_ring; /* its release is supported, but cannot read the installed ring */
    struct refused_process {
        uint64_t name_hash, generation;
    } latest[REFUSALS_KEPT]; /* circular */
};

#endif
