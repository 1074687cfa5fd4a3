/* core/node/detector_node.c - see detector_node.h. */
#include "core/node/detector_node.h"
#include "base/assert.h"

static bool on_report(void *context, const struct detector_report *report) {
    struct detector_node *node = context;
    const struct role_message message = {
        .kind = ROLE_REPORT, .node = node->id, .as.report = *report};
    return node->hooks.to_gossip(node->hooks.context, &message);
}

static void on_contact(void *context, uint32_t slot, uint64_t now_ns, uint32_t rtt_us) {
    struct detector_node *node = context;
    live_status_contact(node->live_status, slot, now_ns, rtt_us);
}

/* A slow answer is reported only if the two before it were in time, or came from the same member.
 * Otherwise the cause is likely this node or the whole network, and reports would add to the
 * load. */
static void check_round_trip(struct detector_node *node, uint32_t slot, uint64_t round_trip_ns) {
    const bool is_slow = node->slow_ns > 0 && round_trip_ns > node->slow_ns;
    uint32_t *before = node->slow_slots;
    if (is_slow && (before[0] == 0 || before[0] == slot) && (before[1] == 0 || before[1] == slot)) {
        const struct detector_report report = {.kind = REPORT_PEER_SLOW, .slot = slot};
        (void)on_report(node, &report);
    }
    before[1] = before[0];
    before[0] = is_slow ? slot : 0;
}

static void on_round_trip(void *context, uint32_t slot, uint64_t round_trip_ns) {
    struct detector_node *node = context;
    check_round_trip(node, slot, round_trip_ns);
    if (node->hooks.on_round_trip != NULL) {
        node->hooks.on_round_trip(node->hooks.context, round_trip_ns);
    }
}

struct detector_node *detector_node_create(const struct detector_settings *settings, uint32_t id,
                                           const struct detector_node_hooks *hooks,
                                           struct live_status *live_status,
                                           struct peer_interning *peer_interning,
                                           struct memory *memory, uint64_t now_ns) {
    struct detector_node *node = memory_alloc_zeroed(memory, sizeof(*node), HENGE_MEMORY_CORE);
    if (node == NULL) {
        return NULL;
    }
    node->id = id;
    node->slow_ns = settings->slow_ns;
    node->hooks = *hooks;
    node->memory = memory;
    node->live_status = live_status;
    const struct detector_observer observer = {.context = node,
                                               .on_report = on_report,
                                               .on_contact = on_contact,
                                               .on_round_trip = on_round_trip};
    node->detector = detector_create(settings, &observer, peer_interning, memory, now_ns);
    if (node->detector == NULL) {
        memory_release(memory, node, sizeof(*node), HENGE_MEMORY_CORE);
        return NULL;
    }
    return node;
}

void detector_node_destroy(struct detector_node *node) {
    detector_destroy(node->detector);
    memory_release(node->memory, node, sizeof(*node), HENGE_MEMORY_CORE);
}

void detector_node_message(struct detector_node *node, const struct role_message *message) {
    struct detector *detector = node->detector;
    switch (message->kind) {
    case ROLE_PEER_SET:
        if (message->flag) {
            live_status_contact_reset(node->live_status, message->as.peer.slot);
        }
        detector_peers_expect(detector, message->as.peer.slots_expected);
        detector_peer_set(detector, message->as.peer.slot, &message->as.peer.peer);
        break;
    case ROLE_PEER_REMOVE:
        detector_peer_remove(detector, message->as.peer.slot);
        break;
    case ROLE_CONTACTED:
        detector_contacted(detector);
        break;
    case ROLE_SUSPECTED:
        detector_suspected(detector, message->as.incarnation.generation,
                           message->as.incarnation.version);
        break;
    case ROLE_VERIFY:
    case ROLE_VERIFY_URGENTLY:
        if (message->kind == ROLE_VERIFY_URGENTLY) {
            detector_majority_in_doubt(detector);
        }
        detector_verify(detector, message->as.incarnation.slot, message->as.incarnation.generation,
                        message->as.incarnation.version, message->flag);
        break;
    case ROLE_STREAM_PAYLOAD_DONE:
        detector_stream_payload_done(detector, message->as.token);
        break;
    case ROLE_GENERATION:
        detector_generation_set(detector, message->as.incarnation.generation);
        if (message->flag) {
            detector_silence(detector);
        }
        break;
    case ROLE_FINGERPRINT:
        detector_fingerprint_set(detector, message->as.fingerprint.fingerprint,
                                 message->as.fingerprint.since_ns);
        detector_checksums_set(detector, message->as.fingerprint.ring,
                               message->as.fingerprint.shared_settings);
        break;
    default:
        ASSERT(false && "unexpected message for the detector role");
    }
}

void detector_node_step(struct detector_node *node, uint64_t now_ns, uint64_t watermark_ns,
                        struct outbox *outbox) {
    struct detector_counters counters;
    detector_step(node->detector, now_ns, watermark_ns, outbox);
    detector_counters_get(node->detector, &counters);
    counters_set(node->counters, &counters, sizeof(counters));
}
