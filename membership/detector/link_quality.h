/* membership/detector/link_quality.h - judges this node's own link by how its last periodic probes
 * were answered. A probe succeeds on any reply, which hides two faults.
 *
 * Packet loss. Most probes succeed only on a retry, through an indirect prober or over a stream.
 * Among thousands of nodes with moderate loss, some node always has such a streak by chance. So the
 * lost round trips must also pass a sequential test (Page, Biometrika 41, 1954), which weighs a
 * loss of 40% in each direction against one of 10%.
 *
 * A death that this node would not hear of. If a firewall passes only its outgoing connections, its
 * probes succeed while the others suspect it and declare it dead. Their ACKs over streams say so. A
 * refutation would bring the node back into their rings until they declare it dead again, so it is
 * *shut out*: it refutes nothing until one of them reaches it. A single such node also sees that it
 * gets no pings (reachability.h), but several behind one firewall keep pinging each other.
 *
 * The findings are only reported, and move no key. Detector thread only. */
#ifndef MEMBERSHIP_DETECTOR_LINK_QUALITY_H
#define MEMBERSHIP_DETECTOR_LINK_QUALITY_H

#include <stdbool.h>
#include <stdint.h>

struct detector;
struct incoming;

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

/* Call it just before the next periodic probe begins. By then, the replies that lost the race to
 * complete the last one have arrived too. */
void link_quality_sample(struct detector *detector);
/* Call it for each ACK, NACK and PING for this incarnation, before refuting a held status. */
void link_quality_received(struct detector *detector, const struct incoming *incoming);

#endif
