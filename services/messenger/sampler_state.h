/* services/messenger/sampler_state.h - what a messenger observes about its connections.
 *
 * One timer drives two walks over the connections. A *sample* only compares a byte count. It runs
 * several times per probe period, but visits only the connections that have had input or expect
 * some. A *check* visits all, also asks the kernel, and runs once or twice a second.
 *
 *     sample   how long has input been awaited?       -> hints and silence checks (sampler.c)
 *     check    is the connection idle or broken?      -> closes it (upkeep.c)
 *              is it stalled, or not getting replies? -> the node's link table (links.c)
 *
 * Both count a late poll as one interval, so that it cannot make a healthy peer look silent. Only
 * the messenger's thread uses this state. */
#ifndef SERVICES_MESSENGER_SAMPLER_STATE_H
#define SERVICES_MESSENGER_SAMPLER_STATE_H

#include "base/clock.h"
#include "base/map.h"
#include "base/list.h"

#define LINK_CHECK_NS (500 * NS_PER_MS) /* the interval of checks while links are watched */
#define IDLE_CHECK_NS NS_PER_S          /* their interval otherwise, and the longest sleep */

struct sampler {
    struct list_link active; /* the monitors that the next sample visits */
    uint64_t sample_ns;      /* when the next sample is due; 0: no input is expected */
    uint64_t sampled_ns, checked_ns;
    bool has_traffic;        /* since the last sample */
    bool watches_silence;    /* messenger_watch_silence */
    uint64_t probing_ns;     /* probes.c runs until this time, after a failure; 0: not now */
    uint16_t probed_service; /* of the connection that failed last */
    struct map probed_slots; /* a set: the members with which this messenger has had failures */
};

/* What the last check found. */
enum flow {
    FLOW_NORMAL = 0,
    FLOW_QUIET,      /* replies are awaited, and nothing has arrived; the peer has been pinged */
    FLOW_UNANSWERED, /* that ping has not been answered either */
    FLOW_STALLED     /* TCP is retransmitting */
};

struct connection_monitor {
    /* Samples. */
    struct list_link active;
    uint64_t inactive_ns;   /* when it last left that list; 0: it has been sampled since */
    uint64_t sampled_bytes; /* received_bytes at the last one */
    uint64_t waited_ns;     /* without input, while is_waiting */
    uint8_t input_history;  /* one bit per sample, set if it had input; bit 0 is the latest */
    bool is_waiting;
    bool has_timed_out; /* a request has timed out since the last input or hint */
    bool needs_silence_check;

    /* Checks. */
    bool has_input; /* since the last one */
    bool was_link_failing;
    enum flow flow;
    uint32_t failing_checks; /* since its last input, at which its link was failing */

    /* The wait of a ping, which measures the queue. */
    uint64_t id_at_check;               /* messenger.last_id */
    uint64_t timed_ping, timed_ping_ns; /* ping_block, and when a check first saw it */
};

/* Call it when the connection has input or a new request. */
static inline void sampler_activate(struct sampler *sampler, struct connection_monitor *monitor) {
    if (list_is_empty(&monitor->active)) {
        list_insert_last(&sampler->active, &monitor->active);
    }
}

#endif
