/* services/messenger/silence.c - notices when a member's traffic stops, and asks the failure
 * detector to check that member (detector_check_silence).
 *
 * Input is expected on a connection while requests are waiting for replies, and after a steady
 * stream of messages. The latter covers a primary that only sends requests to this member. Traffic
 * stops for many harmless reasons, so the check decides, and it normally costs one ping.
 *
 * Connections are sampled on a timer, which adds no work per message. The timer runs only while
 * there is traffic. */
#include "core/runtime/node_hints.h"
#include "services/messenger/extensions.h"
#include "services/messenger/messenger_internal.h"

enum {
    SAMPLES_PER_PERIOD = 20,
    SAMPLES_PER_STALL = 60,
    STEADY_SAMPLES = 4, /* of the last eight had input */
    /* A check may be inconclusive, so it is repeated after twice as many samples each time. */
    FIRST_CHECK = 2,
    LAST_CHECK = 16
};

void messenger_watch_silence(struct henge_messenger *messenger) {
    messenger->watches_silence = true;
}

/* Returns whether the connection needs further samples. */
static bool sample(struct connection *connection) {
    const bool has_input = connection->received_bytes != connection->received_at_sample;
    const bool is_expected = connection->missed_samples > 0 ||
                             __builtin_popcount(connection->input_history) >= STEADY_SAMPLES ||
                             !list_is_empty(&connection->requests);
    connection->received_at_sample = connection->received_bytes;
    connection->input_history = (uint8_t)(connection->input_history << 1 | has_input);
    if (has_input) {
        connection->missed_samples = 0;
        connection->is_check_due = false;
    } else if (is_expected && connection->missed_samples < LAST_CHECK) {
        const uint32_t missed = ++connection->missed_samples;
        connection->is_check_due |= missed >= FIRST_CHECK && (missed & (missed - 1)) == 0;
        return true;
    }
    return connection->input_history != 0;
}

/* When clients are blocked on one member, traffic to all members may stop. Only a few hints
 * fit, so the other members wait for the next sample. */
struct checked {
    uint32_t count;
    uint32_t slots[NODE_HINTS_MAX];
};

/* Returns false if the check has to wait. */
static bool check(struct henge_messenger *messenger, const struct connection *connection,
                  struct checked *checked) {
    bool is_done = connection->slot == HENGE_NO_SLOT;
    for (uint32_t i = 0; i < checked->count; i++) {
        is_done |= checked->slots[i] == connection->slot;
    }
    if (!is_done && checked->count < NODE_HINTS_MAX) {
        checked->slots[checked->count++] = connection->slot;
        node_hint_silence(messenger->node, connection->name);
        return true;
    }
    return is_done;
}

/* A higher topology.stall_ms says that longer pauses are normal, so it delays the checks too. */
static uint64_t sample_interval_ns(const struct henge_config *config) {
    return time_later(config->probe_period_ms * NS_PER_MS / SAMPLES_PER_PERIOD,
                      config->topology_stall_ms * NS_PER_MS / SAMPLES_PER_STALL);
}

void silence_tick(struct henge_messenger *messenger, uint64_t now_ns) {
    const struct henge_config *config = &messenger->node->config;
    if (!messenger->watches_silence || now_ns < messenger->silence_ns) {
        return;
    }
    bool is_active = messenger->has_unsampled_input || messenger->hints_ns != 0;
    messenger->has_unsampled_input = false;
    if (messenger->silence_ns != 0) {
        struct checked checked = {0};
        is_active = false;
        for (struct list_link *link = messenger->live.next; link != &messenger->live;
             link = link->next) {
            struct connection *connection = LIST_ITEM(link, struct connection, live);
            is_active |= sample(connection);
            connection->is_check_due =
                connection->is_check_due && !check(messenger, connection, &checked);
            is_active |= connection->is_check_due;
        }
    }
    messenger->silence_ns = is_active && messenger->is_managed && config->topology_stall_ms != 0
                                ? now_ns + sample_interval_ns(config)
                                : 0;
}
