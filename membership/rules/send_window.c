/* membership/rules/send_window.c - see send_window.h. */
#include "membership/rules/send_window.h"
#include "base/assert.h"
#include "base/min_max.h"
#include "membership/rules/limits.h"
#include "membership/rules/zone_delay.h"
#include <stddef.h>

enum {
    /* Enough for the repeats that the dissemination bound needs, if the packet is small. */
    HASTE_BYTES = 2048,
    SMALL_PACKET_BYTES = 250, /* with one typical record */
    PROVEN_BYTES_MAX = 8192,  /* a shaper may let only a burst through so quickly */
    GROWTH_BYTES_MAX = 1 << 20,
    WIDE_DIVISOR = 3,
    IDLE_HOPS = 5,
    DECAY_DIVISOR = 8,
    PATIENCE_FACTOR = 3, /* for the packet, its answer, and what is ahead of them */
    PAUSE_FACTOR = 4
};

/* A queue of up to this length is accepted. */
static uint64_t target_ns(struct window_limits limits) {
    return limits.hop_ns / 4;
}

struct window_limits send_window_limits(uint64_t period_ns, uint32_t members, uint32_t senders) {
    return (struct window_limits){.hop_ns = period_ns / HOPS_PER_PERIOD,
                                  .floor_bytes = THIN_LINK_BYTES / HOPS_PER_PERIOD / 2 * members /
                                                 max_of(senders, 1U),
                                  .senders = senders};
}

static uint64_t shortest_recent_ns(const struct send_window *window) {
    uint64_t shortest_ns = window->samples_ns[0];
    for (size_t i = 1; i < SEND_WINDOW_SAMPLES; i++) {
        shortest_ns = min_of(shortest_ns, window->samples_ns[i]);
    }
    return shortest_ns;
}

/* The time that this window's share of the thinnest link takes for the bytes. */
static uint64_t thinnest_ns(struct window_limits limits, uint32_t bytes) {
    return limits.hop_ns / 2 * bytes / max_of(limits.floor_bytes, 1U);
}

/* Likewise for a single packet, which shares the link with at most one other sender. */
static uint64_t sending_ns(struct window_limits limits, uint32_t bytes) {
    return thinnest_ns(limits, bytes) / max_of(limits.senders / 2, 1U);
}

/* Returns whether an answer has come much sooner than the thinnest link would allow. */
static bool is_proven_wide(const struct send_window *window, struct window_limits limits) {
    return window->base_ns != 0 &&
           window->base_ns <= sending_ns(limits, SMALL_PACKET_BYTES) / WIDE_DIVISOR;
}

bool send_window_has_slack(const struct send_window *window, struct window_limits limits,
                           uint64_t now_ns) {
    const uint64_t idle_since_ns = time_later(window->answered_ns, window->open_ns);
    const bool is_idle =
        window->unanswered_bytes == 0 && now_ns >= idle_since_ns + IDLE_HOPS * limits.hop_ns;
    const uint32_t needed_bytes = is_idle ? SMALL_PACKET_BYTES : HASTE_BYTES;
    return (is_proven_wide(window, limits) || limits.floor_bytes >= needed_bytes) &&
           (is_idle || !send_window_has_queue(window, limits));
}

/* The round trip by which a queue is judged. A thin link leaves no time to rule out jitter. */
static uint64_t judged_ns(const struct send_window *window, struct window_limits limits) {
    return is_proven_wide(window, limits) ? shortest_recent_ns(window) : window->samples_ns[0];
}

bool send_window_has_queue(const struct send_window *window, struct window_limits limits) {
    const uint64_t accepted_ns = target_ns(limits) * (is_proven_wide(window, limits) ? 2 : 1);
    return window->base_ns != 0 && judged_ns(window, limits) > window->base_ns + accepted_ns;
}

/* A round trip that is several times shorter than the thinnest link would take shows that this one
 * is as many times wider. */
static uint32_t floor_bytes(const struct send_window *window, struct window_limits limits) {
    if (window->base_ns == 0 || send_window_has_queue(window, limits)) {
        return limits.floor_bytes;
    }
    const uint64_t proven_bytes =
        limits.floor_bytes * sending_ns(limits, SMALL_PACKET_BYTES) / window->base_ns;
    return max_of(limits.floor_bytes, (uint32_t)min_of(proven_bytes, (uint64_t)PROVEN_BYTES_MAX));
}

uint32_t send_window_space(const struct send_window *window, struct window_limits limits) {
    const uint32_t size = floor_bytes(window, limits) + window->growth_bytes;
    return size - min_of(size, window->unanswered_bytes);
}

bool send_window_is_clear(const struct send_window *window, struct window_limits limits,
                          uint32_t bytes) {
    return window->base_ns != 0 && !send_window_has_queue(window, limits) &&
           bytes <= send_window_space(window, limits);
}

uint64_t send_window_patience_ns(const struct send_window *window, struct window_limits limits,
                                 uint32_t bytes) {
    const uint64_t longest_ns = sending_ns(limits, bytes);
    const uint64_t measured_ns = window->round_trip_ns != 0 ? window->round_trip_ns : longest_ns;
    /* A window that has grown by so much has carried such a packet without a queue. */
    return longest_ns > 2 * limits.hop_ns && bytes > window->growth_bytes
               ? PATIENCE_FACTOR * min_of(longest_ns, measured_ns)
               : 0;
}

uint64_t send_window_haste_ns(const struct send_window *window, struct window_limits limits,
                              uint32_t bytes) {
    if (bytes <= send_window_space(window, limits)) {
        return 0;
    }
    if (send_window_has_queue(window, limits) || window->unanswered_bytes + bytes > HASTE_BYTES) {
        return TIME_NEVER;
    }
    /* Only a short round trip proves that a link is wide. A long one may also be a thin link. */
    const bool is_wide = is_proven_wide(window, limits) ||
                         (window->round_trip_ns != 0 && window->round_trip_ns <= target_ns(limits));
    const uint64_t haste_ns = is_wide ? 0 : sending_ns(limits, bytes);
    return haste_ns <= 2 * limits.hop_ns ? haste_ns : TIME_NEVER;
}

void send_window_sent(struct send_window *window, struct window_limits limits, uint32_t bytes,
                      uint64_t now_ns) {
    /* The link or its route may have changed during an idle period. */
    const uint64_t idle_since_ns = time_later(window->answered_ns, window->open_ns);
    if (now_ns > idle_since_ns + HOPS_PER_PERIOD * limits.hop_ns) {
        window->base_ns = 0;
        window->growth_bytes = 0;
    }
    window->unanswered_bytes += bytes;
}

void send_window_release(struct send_window *window, uint32_t bytes) {
    ASSERT(bytes <= window->unanswered_bytes);
    window->unanswered_bytes -= bytes;
}

/* A multiple of the queue's length, or of what the thinnest link takes for the bytes if that is
 * less. The distance does not count, since it keeps no link busy. */
static uint64_t pause_ns(const struct send_window *window, struct window_limits limits,
                         uint32_t bytes) {
    const uint64_t queue_ns = judged_ns(window, limits) - window->base_ns;
    return PAUSE_FACTOR * min_of(thinnest_ns(limits, bytes), queue_ns);
}

void send_window_answered(struct send_window *window, struct window_limits limits,
                          struct window_sample sample, uint64_t now_ns) {
    const uint64_t sample_ns =
        min_of(max_of(sample.round_trip_ns, UINT64_C(1)), HOPS_PER_PERIOD * limits.hop_ns);
    if (window->base_ns == 0 || sample_ns > window->round_trip_ns) {
        window->round_trip_ns = sample_ns;
    }
    window->round_trip_ns -= (window->round_trip_ns - sample_ns) / DECAY_DIVISOR;
    for (size_t i = SEND_WINDOW_SAMPLES - 1; i > 0; i--) {
        window->samples_ns[i] = window->base_ns == 0 ? sample_ns : window->samples_ns[i - 1];
    }
    window->samples_ns[0] = sample_ns;
    window->base_ns = window->base_ns == 0 ? sample_ns : min_of(window->base_ns, sample_ns);
    window->answered_ns = now_ns;
    if (send_window_has_queue(window, limits)) {
        window->open_ns =
            time_later(window->open_ns, now_ns) + pause_ns(window, limits, sample.bytes);
        window->growth_bytes /= 2;
    } else if (sample.was_limit && sample_ns <= window->base_ns + target_ns(limits) &&
               window->growth_bytes < GROWTH_BYTES_MAX) {
        window->growth_bytes += sample.bytes / 2;
    }
}

void send_window_timed_out(struct send_window *window) {
    window->growth_bytes /= 2;
}
