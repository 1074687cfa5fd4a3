/* membership/rules/zone_delay.h - tells from round-trip times whether a queue stands on the way to
 * a zone. It sees only numbers, and belongs to the detector thread.
 *
 * Silence cannot distinguish a congested link from a cut one, but the answers that still arrive
 * can: they are late. Three things are tracked:
 *
 *     the baseline   What is usual for the zone. A delay that persists although the regular probes
 *                    lose no ping belongs to the path, and becomes usual.
 *     the lead       By how many the late answers outnumber the timely ones. Some peers may merely
 *                    be distant, whereas a queue delays them all, so one late answer proves little.
 *                    It suffices if an earlier ping was lost, since a full queue does both.
 *                    A queue keeps its order and lasts, unlike peers that stall. So late answers
 *                    count once per round trip, and only if no timely one has overtaken them.
 *     the calm       How long the zone has been answering promptly.
 *
 * Once the lead is large enough, the smaller of the last two delays is the zone's *standing delay*,
 * and timeouts allow for it. The peers' own round-trip estimates would take many rounds of probes
 * to adapt, during which each probe would fail and cause more traffic.
 *
 * The first round-trip times are assumed to be usual, but a process may start while the link is
 * already congested. So the baseline has three states:
 *
 *     ASSUMED --- a check fails ---> REJECTED: any delay is late
 *        '------------------------------'--- probes lose no ping ---> CONFIRMED */
#ifndef MEMBERSHIP_RULES_ZONE_DELAY_H
#define MEMBERSHIP_RULES_ZONE_DELAY_H

#include <stdint.h>

enum {
    /* An answer is late if it takes this much longer than usual. That is more than the jitter of a
     * busy host, and less than the queue of a thin link. */
    LATE_MARGIN_US = 100000,
    /* With one distant member in three, chance rarely gives the late answers this lead. */
    LATE_LEAD = 4,
    /* At the loss of an overloaded link, so many first pings are rarely answered in a row. */
    LOSSLESS_PROBES = 4,
    /* Each of three zones gets about three regular probes in this many periods. */
    CALM_PERIODS = 10,
    /* The thinnest link that the manual allows carries this many bytes per period, for each member
     * of the cluster. */
    THIN_LINK_BYTES = 1000
};

enum baseline { BASELINE_ASSUMED, BASELINE_REJECTED, BASELINE_CONFIRMED };

/* Start with all zero. */
struct zone_delay {
    uint32_t usual_us, standing_us, latest_us;
    uint8_t baseline;    /* enum baseline */
    uint8_t first_tries; /* consecutive regular probes whose first ping was answered */
    bool is_probed;      /* that of the latest one has not been yet */
    uint8_t lead;
    uint32_t late_us;                  /* of the last late answer that counted */
    uint32_t late_at_us, timely_at_us; /* when the last sample of each kind arrived */
    uint64_t clear_until_ns;           /* a while after the latest answer; 0 if that was late */
    uint64_t probed_ns;                /* when the latest regular probe started */
    uint64_t doubted_ns;               /* when a peer last needed a check */
    uint64_t lossy_ns; /* when a check last lost a ping; 0 once the zone has recovered */
};

struct delay_clock {
    uint64_t now_ns, period_ns;
};

struct timed_answer {
    uint32_t round_trip_us; /* not 0 */
    uint32_t distance_us;   /* the peer's own round-trip time, or 0 if unknown */
    bool is_first_try;      /* it answers the first ping of the latest regular probe */
};

enum lateness {
    ANSWER_TIMELY,
    ANSWER_LATE,
    ANSWER_QUEUED /* late, and the lead suffices */
};

/* A regular probe of one of the zone's peers starts. */
void zone_delay_probed(struct zone_delay *delay, uint64_t now_ns);
/* A check of the path to one of its peers starts. */
void zone_delay_doubted(struct zone_delay *delay, uint64_t now_ns);
/* Such a check has ended with an answer after some losses, or without any answer. */
void zone_delay_check_lossy(struct zone_delay *delay, uint64_t now_ns);
void zone_delay_check_failed(struct zone_delay *delay, uint64_t now_ns);

/* Judges an answer. A link that `has_proved_thin` is given no benefit of the doubt, or any burst
 * would renew its overload before this node noticed. */
enum lateness zone_delay_judge(struct zone_delay *delay, struct timed_answer answer,
                               bool has_proved_thin, struct delay_clock clock);
/* Moves the baseline toward an answer that has been judged. `timeout_us` is the longest that a ping
 * may take by the settings. */
void zone_delay_learn(struct zone_delay *delay, struct timed_answer answer, bool is_congested,
                      uint32_t timeout_us, struct delay_clock clock);

/* The least time before a ping is repeated, given that the latest round trip may have been spent in
 * transmission on the thinnest link. A few packets ahead of the ping then multiply its delay, and
 * the retries of a single probe would fill the queue. From 48 members, this is at most the usual
 * minimum. */
uint64_t zone_delay_least_timeout_ns(const struct zone_delay *delay, uint32_t members,
                                     uint64_t period_ns);

/* Returns true, once, if the last check that lost a ping was a while ago, and the zone has answered
 * promptly since. */
bool zone_delay_take_recovery(struct zone_delay *delay, struct delay_clock clock);
/* Returns whether the latest answer is recent, and was timely. */
static inline bool zone_delay_is_clear(const struct zone_delay *delay, uint64_t now_ns) {
    return now_ns < delay->clear_until_ns;
}

#endif
