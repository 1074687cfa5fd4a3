/* membership/detector/link_state.h - the probes by which link_quality.c judges this node's link,
 * and its findings. Detector thread only. */
#ifndef MEMBERSHIP_DETECTOR_LINK_STATE_H
#define MEMBERSHIP_DETECTOR_LINK_STATE_H

#include <stdint.h>

enum { LINK_SAMPLES = 16 };

/* Start with all zero. */
struct link_quality {
    struct link_sample {
        uint16_t slot;       /* the probe's target */
        uint8_t outcome;     /* enum outcome in link_quality.c */
    } samples[LINK_SAMPLES]; /* the latest first */
    uint64_t generation;     /* of this node, when they were taken */
    uint64_t pinged_ns;      /* when a PING last arrived by datagram */
    uint32_t failed_version; /* its version when a probe last failed */
    uint16_t pinger_slot;    /* the sender of that PING */
    uint16_t replies;        /* enum reply flags, for the periodic probe that began last */
    uint8_t probers;         /* bit i is set once its indirect prober i has replied by datagram */
    uint8_t evidence;        /* of loss: the cumulative sum of the sequential test */
    uint8_t findings;        /* enum link_findings */
    uint8_t reported;        /* the findings that the observer has accepted */
    bool is_excused;         /* a partition may explain its death, and it has not refuted since */
    bool is_shut_out;
};

#endif
