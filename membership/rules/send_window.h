/* membership/rules/send_window.h - limits the bytes that are in flight to one zone. It sees only
 * numbers, and belongs to the gossip thread.
 *
 * A link may be as thin as the manual allows, and probes fail within a few hops' time once its
 * queue is full. That is too soon to wait for a sign of congestion, so a sender starts with a
 * *floor* that even such a link carries within half a hop, and sends more only as answers arrive.
 * The queue then stays short at any rate of updates. A short round trip proves that the link is
 * wider, and raises the floor in proportion.
 *
 * Beyond the floor, the window follows the delay, as in LEDBAT (RFC 6817). It grows while it is the
 * limit and round trips stay near the shortest one, so a distant zone with a wide link is not held
 * back. A longer round trip shows a queue. It halves the growth, but even the floor would keep
 * the link busy, and probes that are answered late are repeated. So the sender then also pauses
 * after each answer, which leaves most of the link to them.
 *
 * Jitter or a slow member also delays answers, but only some, whereas a queue delays all. So once a
 * short round trip has shown that the link is several times wider than the thinnest, a queue is
 * judged by the shortest of the last few. That also notices a shaper whose burst is used up. */
#ifndef MEMBERSHIP_RULES_SEND_WINDOW_H
#define MEMBERSHIP_RULES_SEND_WINDOW_H

#include <stdint.h>

enum { SEND_WINDOW_SAMPLES = 4 };

/* Start with all zero. */
struct send_window {
    uint64_t samples_ns[SEND_WINDOW_SAMPLES]; /* the latest round trips, newest first */
    uint64_t base_ns;       /* the shortest round trip since the window was last idle, or 0 */
    uint64_t round_trip_ns; /* the longest recent one, or 0 */
    uint64_t answered_ns;
    uint64_t open_ns; /* the end of a pause */
    uint32_t growth_bytes;
    uint32_t unanswered_bytes; /* including repeats */
};

struct window_limits {
    uint64_t hop_ns; /* HOPS_PER_PERIOD */
    uint32_t floor_bytes;
    uint32_t senders;
};

struct window_sample {
    uint64_t round_trip_ns;
    uint32_t bytes; /* that the answer has taken out of flight */
    bool was_limit; /* more were waiting for space */
};

/* The limits of one of `senders` windows that share a link, in a cluster of this size. */
struct window_limits send_window_limits(uint64_t period_ns, uint32_t members, uint32_t senders);

/* How many more bytes fit. An empty window takes one packet of any size, however. */
uint32_t send_window_space(const struct send_window *window, struct window_limits limits);
/* Returns whether the bytes fit, and the latest answers have shown no queue. */
bool send_window_is_clear(const struct send_window *window, struct window_limits limits,
                          uint32_t bytes);
/* Returns whether the link can take a few small packets that the window does not count. */
bool send_window_has_slack(const struct send_window *window, struct window_limits limits,
                           uint64_t now_ns);
bool send_window_has_queue(const struct send_window *window, struct window_limits limits);
/* The least time to wait for the answer to a packet so large that the thinnest link would take
 * longer than two hops for it, and otherwise 0. */
uint64_t send_window_patience_ns(const struct send_window *window, struct window_limits limits,
                                 uint32_t bytes);
/* How soon a packet that is overdue may be repeated, without waiting for the last copy's answer:
 * 0 if at any time, and TIME_NEVER if not at all. */
uint64_t send_window_haste_ns(const struct send_window *window, struct window_limits limits,
                              uint32_t bytes);

void send_window_sent(struct send_window *window, struct window_limits limits, uint32_t bytes,
                      uint64_t now_ns);
/* These bytes are no longer in flight, whether or not they have been answered. */
void send_window_release(struct send_window *window, uint32_t bytes);
void send_window_answered(struct send_window *window, struct window_limits limits,
                          struct window_sample sample, uint64_t now_ns);
void send_window_timed_out(struct send_window *window);

#endif
