/* core/roles/store_watch.c - see store_watch.h. */
#include "core/roles/store_watch.h"
#include "base/mutant.h"
#include "core/events/subscriptions.h"
#include "core/roles/store_record.h"
#include "core/runtime/runtime_internal.h"

/* henge_transfers_poll asks to be called at least once a second. */
#define SAMPLE_NS NS_PER_S
enum { STALL_SAMPLES = 5 };

/* A late sample counts as one, because a pause of the whole process is no fault of the store. */
static void sample(struct henge_node *node, struct store_link *link, uint64_t now_ns) {
    const bool has_polled =
        atomic_exchange_explicit(&link->has_polled, false, memory_order_relaxed);
    link->watch.sample_ns = now_ns + SAMPLE_NS;
    link->watch.silent_samples = has_polled ? 0 : link->watch.silent_samples + 1;
    const bool is_stalled =
        link->watch.silent_samples > STALL_SAMPLES && !MUTANT(STALLED_STORE_COUNTS);
    if (link->watch.silent_samples == STALL_SAMPLES + 1) {
        store_link_alarm(link, &link->alarms->gaps);
    }
    if (is_stalled == link->watch.is_stalled || !store_record_may_change(node)) {
        return;
    }
    link->watch.is_stalled = is_stalled;
    if (store_record_publish(node, now_ns) != HENGE_OK) {
        link->watch.is_stalled = !is_stalled; /* the next sample tries again */
    }
}

uint64_t store_watch_step(struct henge_node *node, uint64_t now_ns) {
    uint64_t due_ns = TIME_NEVER;
    for (struct store_link *link = node->store_links; link != NULL; link = link->next) {
        if (now_ns >= link->watch.sample_ns) {
            node->gossip->now_ns = now_ns;
            sample(node, link, now_ns);
        }
        due_ns = time_earlier(due_ns, link->watch.sample_ns);
    }
    return due_ns;
}

void store_watch_begin(const struct henge_node *node, struct store_link *link) {
    const struct pause_counts pauses = membership_pauses(node->gossip->membership);
    link->absences = membership_absences(node->gossip->membership);
    link->pauses = pauses.all;
    link->untolerated_pauses = pauses.untolerated;
}

static void watch_node(const struct henge_node *node, struct store_link *link) {
    const struct gossip_node_counters *counters = &node->gossip->counters;
    const struct pause_counts pauses = membership_pauses(node->gossip->membership);
    const bool has_majority = counter_get(&counters->has_majority) != 0;
    const bool has_role_majority = counter_get(&counters->has_role_majority) != 0;
    const bool is_outvoted = link->role[0] == '\0' ? link->has_majority && !has_majority
                                                   : link->has_role_majority && !has_role_majority;
    /* A paused process is a minority of one. */
    const bool has_lost_majority = is_outvoted || pauses.untolerated != link->untolerated_pauses;
    link->has_lost_majority |= has_lost_majority;
    if (has_lost_majority || membership_absences(node->gossip->membership) != link->absences) {
        store_link_alarm(link, &link->alarms->doubts);
    }
    if (pauses.all != link->pauses) {
        store_link_alarm(link, &link->alarms->gaps);
    }
    if (has_majority != link->has_majority || has_role_majority != link->has_role_majority) {
        link->has_majority = has_majority;
        link->has_role_majority = has_role_majority;
        subscription_signal(link->events);
    }
    store_watch_begin(node, link);
}

void store_watch_node(const struct henge_node *node) {
    for (struct store_link *link = node->store_links; link != NULL; link = link->next) {
        watch_node(node, link);
    }
}
