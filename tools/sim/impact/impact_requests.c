/* tools/sim/impact/impact_requests.c - failed and diverted requests, judged by direct links.
 *
 * Every working member sends requests at the same rate. Their shares are sampled every 100 ms, and
 * computed again only for an observer whose ring or routes have changed, or when the faults
 * have. */
#include "base/clock.h"
#include "base/min_max.h"
#include "tools/sim/impact/impact.h"
#include "tools/sim/impact/impact_internal.h"
#include <math.h>

#define SAMPLE_NS (100 * NS_PER_MS)

enum { STATES = 4, CLASSES_MAX = REQUEST_ZONES_MAX * STATES * ANSWERS };

void impact_requests_touch(struct impact *impact, uint32_t observer) {
    impact->members[observer].are_requests_stale = true;
    impact->requests.is_stale = true;
}

static uint64_t *shared_set(const struct impact *impact, uint32_t which) {
    return impact->requests.sets + which * impact->words;
}

void impact_requests_truth(struct impact *impact) {
    for (uint32_t i = 0; i < impact->count; i++) {
        const enum reach_state state = impact->reach.members[i].state;
        member_set_put(shared_set(impact, SHARED_WORKING), i, state == REACH_WORKING);
        member_set_put(shared_set(impact, SHARED_IMPAIRED), i, state == REACH_IMPAIRED);
        member_set_put(shared_set(impact, SHARED_ZONES + i % impact->zones % REQUEST_ZONES_MAX), i,
                       true);
    }
}

void impact_links(struct impact *impact, const struct reach_truth *truth) {
    for (uint32_t one = 0; one < impact->count; one++) {
        impact->members[one].is_partitioned = false;
        impact_requests_touch(impact, one);
        for (uint32_t other = 0; other < one; other++) {
            const bool is_cut = !truth->delivers(truth->context, one, other) ||
                                !truth->delivers(truth->context, other, one);
            if (is_cut != member_set_has(impact_set(impact, one, SET_CUT), other)) {
                member_set_put(impact_set(impact, one, SET_CUT), other, is_cut);
                member_set_put(impact_set(impact, other, SET_CUT), one, is_cut);
            }
            if (is_cut) {
                impact->members[one].is_partitioned |= impact->reach.members[other].is_owner;
                impact->members[other].is_partitioned |= impact->reach.members[one].is_owner;
            }
        }
    }
}

bool impact_is_preferred(const struct impact *impact, uint32_t observer, uint32_t subject) {
    return !member_set_has(impact_set(impact, observer, SET_FLAGGED), subject) &&
           !member_set_has(impact_set(impact, observer, SET_FALLBACK), subject);
}

/* Writes the classes of the observer's owners in one zone, and returns how many there are. */
static uint32_t classify(const struct impact *impact, uint32_t observer, uint32_t zone,
                         struct owner_class *classes_out) {
    static const enum slot_state states[STATES] = {SLOT_SERVING, SLOT_SERVING | SLOT_UNREACHABLE,
                                                   SLOT_ONLY_SUSPECTED, SLOT_DOWN};
    uint32_t counts[STATES * ANSWERS] = {0};
    for (size_t word = 0; word < impact->words; word++) {
        const uint64_t owners = impact_set(impact, observer, SET_RING)[word] &
                                shared_set(impact, SHARED_ZONES + zone)[word];
        const uint64_t flagged = impact_set(impact, observer, SET_FLAGGED)[word];
        const uint64_t fallback = impact_set(impact, observer, SET_FALLBACK)[word];
        const uint64_t linked = ~impact_set(impact, observer, SET_CUT)[word];
        const uint64_t surely = linked & shared_set(impact, SHARED_WORKING)[word];
        const uint64_t maybe = linked & shared_set(impact, SHARED_IMPAIRED)[word];
        const uint64_t by_state[STATES] = {~flagged & ~fallback, ~flagged & fallback,
                                           flagged & fallback, flagged & ~fallback};
        const uint64_t by_answer[ANSWERS] = {surely, maybe, ~surely & ~maybe};
        for (uint32_t i = 0; i < STATES * ANSWERS; i++) {
            const uint64_t members = owners & by_state[i / ANSWERS] & by_answer[i % ANSWERS];
            counts[i] += members != 0 ? (uint32_t)__builtin_popcountll(members) : 0;
        }
    }
    uint32_t count = 0;
    for (uint32_t i = 0; i < STATES * ANSWERS; i++) {
        if (counts[i] > 0) {
            classes_out[count++] = (struct owner_class){counts[i], zone, states[i / ANSWERS],
                                                        (enum answer)(i % ANSWERS)};
        }
    }
    return count;
}

static struct request_shares shares_at(const struct impact *impact, uint32_t observer) {
    struct owner_class classes[CLASSES_MAX];
    uint32_t count = 0;
    for (uint32_t zone = 0; zone < min_of(impact->zones, (uint32_t)REQUEST_ZONES_MAX); zone++) {
        count += classify(impact, observer, zone, classes + count);
    }
    return request_shares_of(classes, count);
}

static struct request_sums sum_observers(struct impact *impact) {
    struct request_sums sums = {0};
    for (uint32_t i = 0; i < impact->observers; i++) {
        struct impact_member *member = &impact->members[i];
        if (impact->reach.members[i].state != REACH_WORKING) {
            continue;
        }
        if (member->are_requests_stale) {
            member->requests = shares_at(impact, i);
            member->are_requests_stale = false;
        }
        sums.sent++;
        sums.failed += member->requests.failed;
        sums.diverted += member->requests.diverted;
        sums.partitioned_sent += member->is_partitioned;
        sums.partitioned_failed += member->is_partitioned ? member->requests.failed : 0;
    }
    return sums;
}

static double share_of(double part, double whole) {
    return whole > 0 ? part / whole : 0;
}

void impact_requests_advance(struct impact *impact, uint64_t now_ns) {
    struct request_meter *meter = &impact->requests;
    const uint64_t due = now_ns / SAMPLE_NS - impact->now_ns / SAMPLE_NS;
    if (due == 0) {
        return;
    }
    if (meter->is_stale) {
        meter->latest = sum_observers(impact);
        meter->is_stale = false;
    }
    const struct request_sums *latest = &meter->latest;
    struct request_sums *total = &meter->total;
    total->sent += (double)due * latest->sent;
    total->failed += (double)due * latest->failed;
    total->diverted += (double)due * latest->diverted;
    total->partitioned_sent += (double)due * latest->partitioned_sent;
    total->partitioned_failed += (double)due * latest->partitioned_failed;

    const double failed = share_of(latest->failed, latest->sent);
    const double diverted = share_of(latest->diverted, latest->sent);
    /* What a sample shows may last until the next one. */
    const uint64_t until_ns = (now_ns / SAMPLE_NS + 1) * SAMPLE_NS - meter->mark_ns;
    struct impact_requests *result = &impact->result.requests;
    meter->worst.failed = fmax(meter->worst.failed, failed);
    meter->worst.diverted = fmax(meter->worst.diverted, diverted);
    result->failed = (struct request_measure){share_of(total->failed, total->sent),
                                              fmax(result->failed.peak, failed),
                                              failed > 0 ? until_ns : result->failed.until_ns};
    result->diverted = (struct request_measure){
        share_of(total->diverted, total->sent), fmax(result->diverted.peak, diverted),
        diverted > 0 ? until_ns : result->diverted.until_ns};
    result->failed_partitioned = share_of(total->partitioned_failed, total->partitioned_sent);
}

struct request_shares impact_take_worst_requests(struct impact *impact) {
    struct request_meter *meter = &impact->requests;
    const struct request_shares worst = meter->worst;
    meter->worst = (struct request_shares){share_of(meter->latest.failed, meter->latest.sent),
                                           share_of(meter->latest.diverted, meter->latest.sent)};
    return worst;
}
