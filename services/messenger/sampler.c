/* services/messenger/sampler.c - samples and checks the connections (sampler_state.h).
 *
 * A connection that waits for input prompts the membership's failure detector in two ways. Traffic
 * stops for many harmless reasons, so both only cause a probe, and both are repeated at doubling
 * intervals.
 *
 * A hint (detector_hint) can lead to a suspicion. Under a managed topology, the first comes after
 * 0.75 probe periods, so a process that pauses for one period is back before the probe fails.
 * Gossip mode waits twice as long, because there repeated suspicions move data (quarantine).
 *
 * A silence check (detector_check_silence) comes much sooner, and only from a replica's messenger.
 * That also expects input after a steady stream of messages, which covers a primary that only sends
 * requests to this member. */
#include "base/min_max.h"
#include "core/service/node_hints.h"
#include "services/messenger/links.h"
#include "services/messenger/messenger_internal.h"

enum {
    HISTORY_SAMPLES = 8,
    STEADY_SAMPLES = 4,  /* of those had input */
    SILENCE_REPEATS = 3, /* a silence check may be inconclusive */
};
/* After a longer gap between checks, the state of the connections is out of date. */
#define LATE_NS (2500 * NS_PER_MS)

/* One walk over the connections. */
struct walk {
    uint64_t now_ns, interval_ns;
    uint64_t elapsed_ns; /* since the previous one */
    uint64_t hint_ns;    /* the wait before the first hint */
    uint64_t silence_ns; /* the wait before the first silence check; 0: there are none */
    uint32_t silent_count;
    uint32_t silent_slots[NODE_HINTS_MAX];
};

void messenger_watch_silence(struct henge_messenger *messenger) {
    messenger->sampler.watches_silence = messenger->env->config->topology_stall_ms != 0;
}

/* A higher topology.stall_ms says that longer pauses are normal, so it delays the checks too. */
static uint64_t first_silence_check_ns(const struct henge_messenger *messenger) {
    const struct henge_config *config = messenger->env->config;
    return messenger->sampler.watches_silence && messenger->is_managed
               ? max_of(config->probe_period_ms * NS_PER_MS / 10,
                        config->topology_stall_ms * NS_PER_MS / 30)
               : 0;
}

/* Returns whether a wait has just reached `first_ns`, or twice that, four times, and so on. */
static bool passes_doubling(uint64_t before_ns, uint64_t after_ns, uint64_t first_ns) {
    const uint64_t before = before_ns / first_ns, after = after_ns / first_ns;
    return (before ^ after) > before;
}

/* When clients are blocked on one member, traffic to all members may stop. Only a few checks fit,
 * so this returns false if the member has to wait for the next sample. */
static bool check_silence(struct henge_messenger *messenger, const struct connection *connection,
                          struct walk *walk) {
    bool is_done = connection->slot == HENGE_NO_SLOT;
    for (uint32_t i = 0; i < walk->silent_count; i++) {
        is_done |= walk->silent_slots[i] == connection->slot;
    }
    if (!is_done && walk->silent_count < NODE_HINTS_MAX) {
        walk->silent_slots[walk->silent_count++] = connection->slot;
        node_hint_silence(messenger->node, connection->name);
        return true;
    }
    return is_done;
}

static bool awaits_replies(const struct connection *connection) {
    return !list_is_empty(&connection->requests) || connection->monitor.has_timed_out;
}

static void note_input(struct connection *connection, const struct walk *walk) {
    struct connection_monitor *monitor = &connection->monitor;
    monitor->has_input = true;
    monitor->has_timed_out = monitor->needs_silence_check = false;
    monitor->waited_ns = 0;
    monitor->is_waiting =
        awaits_replies(connection) ||
        (walk->silence_ns != 0 && __builtin_popcount(monitor->input_history) >= STEADY_SAMPLES);
}

static void note_no_input(struct henge_messenger *messenger, struct connection *connection,
                          const struct walk *walk) {
    struct connection_monitor *monitor = &connection->monitor;
    const uint64_t before_ns = monitor->waited_ns;
    const bool may_be_silent = monitor->is_waiting && before_ns < walk->silence_ns
                                                                      << SILENCE_REPEATS;
    const bool was_waiting = monitor->is_waiting;
    monitor->is_waiting = awaits_replies(connection) || may_be_silent;
    monitor->waited_ns = was_waiting && monitor->is_waiting ? before_ns + walk->elapsed_ns : 0;
    if (may_be_silent && passes_doubling(before_ns, monitor->waited_ns, walk->silence_ns)) {
        monitor->needs_silence_check = true;
    }
    if (awaits_replies(connection) &&
        passes_doubling(before_ns, monitor->waited_ns, walk->hint_ns)) {
        node_hint(messenger->node, connection->name);
        monitor->has_timed_out = false;
    }
}

static void sample(struct henge_messenger *messenger, struct connection *connection,
                   struct walk *walk) {
    struct connection_monitor *monitor = &connection->monitor;
    const uint64_t bytes = connection->received_bytes - monitor->sampled_bytes;
    monitor->sampled_bytes = connection->received_bytes;
    /* The samples that it has skipped had no input. */
    const uint64_t intervals =
        monitor->inactive_ns != 0 ? (walk->now_ns - monitor->inactive_ns) / walk->interval_ns : 1;
    const uint64_t shift = min_of(max_of(intervals, 1), HISTORY_SAMPLES);
    monitor->input_history = (uint8_t)(monitor->input_history << shift | (bytes != 0));
    monitor->inactive_ns = 0;
    if (bytes != 0) {
        note_input(connection, walk);
    } else {
        note_no_input(messenger, connection, walk);
    }
    if (monitor->needs_silence_check) {
        monitor->needs_silence_check = !check_silence(messenger, connection, walk);
    }
    if (!monitor->is_waiting && !monitor->needs_silence_check) {
        monitor->inactive_ns = walk->now_ns;
        list_remove(&monitor->active);
    }
}

static void sample_all(struct henge_messenger *messenger, uint64_t now_ns) {
    struct sampler *sampler = &messenger->sampler;
    const uint64_t period_ns = messenger->env->config->probe_period_ms * NS_PER_MS;
    const uint64_t silence_ns = first_silence_check_ns(messenger);
    const uint64_t interval_ns =
        min_of(period_ns / 8, silence_ns != 0 ? silence_ns / 2 : TIME_NEVER);
    struct walk walk = {.now_ns = now_ns,
                        .interval_ns = interval_ns,
                        .elapsed_ns = min_of(now_ns - sampler->sampled_ns, interval_ns),
                        .hint_ns = messenger->is_managed ? period_ns * 3 / 4 : period_ns * 3 / 2,
                        .silence_ns = silence_ns};
    for (struct list_link *link = sampler->active.next; link != &sampler->active;) {
        struct connection *connection = LIST_ITEM(link, struct connection, monitor.active);
        link = link->next;
        sample(messenger, connection, &walk);
    }
    /* Traffic that restarts the timer may do so only once per interval. */
    const bool continues = sampler->has_traffic || !list_is_empty(&sampler->active);
    sampler->sampled_ns = now_ns;
    sampler->has_traffic = false;
    if (now_ns >= sampler->sample_ns) {
        sampler->sample_ns = continues ? now_ns + interval_ns : 0;
    }
}

static void check_all(struct henge_messenger *messenger, uint64_t now_ns) {
    struct sampler *sampler = &messenger->sampler;
    const uint64_t elapsed_ns = now_ns - sampler->checked_ns;
    const struct henge_view *view;
    sampler->checked_ns = now_ns;
    sampler->probing_ns = now_ns < sampler->probing_ns ? sampler->probing_ns : 0;
    henge_reader_begin(messenger->reader, &view);
    messenger_check_view(messenger, view);
    const bool checks_links = links_are_watched(messenger) && elapsed_ns <= LATE_NS;
    for (struct list_link *link = messenger->live.next; link != &messenger->live;) {
        struct connection *connection = LIST_ITEM(link, struct connection, live);
        link = link->next;
        upkeep_check(messenger, connection, min_of(elapsed_ns, IDLE_CHECK_NS));
        if (checks_links && connection->state != CONNECTION_CLOSING) {
            links_check(messenger, view, connection, now_ns);
        }
        connection->monitor.has_input = false;
    }
    if (checks_links && sampler->probing_ns != 0) {
        probes_send(messenger, view);
    }
    henge_reader_end(messenger->reader);
}

void sampler_step(struct henge_messenger *messenger, uint64_t now_ns) {
    struct sampler *sampler = &messenger->sampler;
    const bool is_check_due =
        now_ns >= sampler->checked_ns + LINK_CHECK_NS &&
        (now_ns >= sampler->checked_ns + IDLE_CHECK_NS || links_are_watched(messenger));
    if (sampler->sample_ns == 0) {
        sampler->has_traffic |= requests_deadline(messenger) != TIME_NEVER;
    }
    const bool is_sample_due =
        sampler->sample_ns != 0 ? now_ns >= sampler->sample_ns : sampler->has_traffic;
    if (is_sample_due || is_check_due) {
        sample_all(messenger, now_ns);
    }
    if (is_check_due) {
        check_all(messenger, now_ns);
    }
}

uint64_t sampler_deadline(const struct henge_messenger *messenger) {
    const struct sampler *sampler = &messenger->sampler;
    uint64_t check_ns = TIME_NEVER;
    if (sampler->probing_ns != 0 && links_are_watched(messenger)) {
        check_ns = sampler->checked_ns + LINK_CHECK_NS;
    } else if (messenger->live_count > 0) {
        check_ns = sampler->checked_ns + IDLE_CHECK_NS;
    }
    return sampler->sample_ns != 0 ? time_earlier(sampler->sample_ns, check_ns) : check_ns;
}

/* A crash resets or refuses connections. */
void sampler_connection_failed(struct henge_messenger *messenger,
                               const struct connection *connection) {
    if (connection->state != CONNECTION_CLOSING && connection->slot != HENGE_NO_SLOT) {
        node_hint(messenger->node, connection->name);
    }
}
