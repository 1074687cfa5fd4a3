/* services/messenger/probes.c - tests the links that have symptoms, until they work again.
 *
 * The application's requests to a member stop once the primaries have moved, so the messenger keeps
 * pinging it. It also pings a few others, which shows whether the fault is on this side. A
 * messenger probes only the links that it has seen fail, or each of a node's messengers would
 * connect to every unreachable member.
 *
 * A connection that retransmits is tested with a new one, a trial, because under packet loss TCP
 * backs off for seconds on a path that still works. Opening the trial counts as an answer. It then
 * sends more than a packet's worth of ordinary pings, to which the server returns as many pongs. If
 * the peer's kernel does not acknowledge them, the path drops large packets: a path MTU black hole
 * (RFC 2923). Only the sender can distinguish that from a slow application, so each end reports its
 * own direction.
 *
 * A trial also ends the symptoms that a ping cannot disprove: failed connects and lost replies.
 * One messenger at a time runs them, or the trials of many shards would saturate a slow link. */
#include "base/hash.h"
#include "services/messenger/links.h"
#include "services/messenger/messenger_internal.h"

#define TRIAL_NS NS_PER_S /* how long each step of a trial may take */
/* A messenger that still needs trials renews its claim in its next check. */
#define CLAIM_NS (LINK_CHECK_NS * 3 / 2)
/* More than a jumbo frame, but within TCP's initial congestion window. */
enum { TRIAL_BYTES = 10 * 1024 };
enum { CONTROL_PEERS = 2 };

static bool is_probed(const struct henge_view *view, uint32_t slot) {
    return slot != HENGE_NO_SLOT && slot != henge_view_self(view) && henge_view_is_up(view, slot);
}

void trial_begin(struct henge_messenger *messenger, const struct henge_view *view, uint32_t slot) {
    struct connection *trial;
    if (is_probed(view, slot) &&
        link_claim(links_of(messenger), slot, messenger->inbox->owner_id, CLAIM_NS) &&
        connection_to(messenger, view, slot, 0, LINKS_TRIAL_SERVICE, &trial) == HENGE_OK &&
        trial->state == CONNECTION_CONNECTING) {
        trial->tried_service = messenger->sampler.probed_service;
    }
}

static bool trial_send(struct henge_messenger *messenger, struct connection *trial) {
    bool is_queued = true;
    for (uint32_t bytes = 0; bytes < TRIAL_BYTES && is_queued; bytes += MESSENGER_HEADER_BYTES) {
        is_queued = outbox_add_control(messenger, trial, MESSAGE_PING);
    }
    outbox_write(messenger, trial);
    trial->attempt_ns = env_now_ns(messenger->env);
    return is_queued;
}

void trial_received(struct henge_messenger *messenger, struct connection *trial) {
    if (trial->state != CONNECTION_OPEN) {
        return;
    }
    if (trial->received_bytes >= TRIAL_BYTES) {
        link_symptom_gone(links_of(messenger), trial->slot, SYMPTOM_BLACK_HOLE);
        link_symptom_gone(links_of(messenger), trial->slot, SYMPTOM_NO_REPLIES);
        connection_close(messenger, trial, HENGE_GONE);
    } else if (trial->blocks_made == 0 && !trial_send(messenger, trial)) {
        connection_close(messenger, trial, HENGE_GONE);
    }
}

/* A hello can be stuck too, behind a firewall that passes only the TCP handshake. A trial that is
 * merely slow is replaced by the next one. It starts no series, but prolongs one of lost replies,
 * whose connection may have been closed. */
void trial_check(struct henge_messenger *messenger, struct connection *trial, uint64_t now_ns) {
    if (stream_is_retransmitting(messenger->transport, trial->stream)) {
        link_note_failure(messenger, trial, SYMPTOM_BLACK_HOLE);
        connection_close(messenger, trial, HENGE_GONE);
    } else if (now_ns > trial->attempt_ns + TRIAL_NS) {
        const struct link_status link = link_read(links_of(messenger), trial->slot);
        if (trial->state == CONNECTION_OPEN && link.symptoms[SYMPTOM_NO_REPLIES].is_open) {
            link_note_failure(messenger, trial, SYMPTOM_NO_REPLIES);
        }
        connection_close(messenger, trial, HENGE_GONE);
    }
}

/* With `is_failing`, an unanswered probe is a failure. An adapter shows no retransmissions, so its
 * link would otherwise recover whenever it is idle. */
static void probe(struct henge_messenger *messenger, const struct henge_view *view, uint32_t slot,
                  bool is_failing) {
    struct connection *connection;
    if (connection_to(messenger, view, slot, 0, messenger->sampler.probed_service, &connection) !=
        HENGE_OK) {
        return;
    }
    if (is_failing && connection_awaits_pong(connection)) {
        link_failed(messenger, connection);
    }
    if (stream_is_retransmitting(messenger->transport, connection->stream) &&
        connection->state != CONNECTION_CONNECTING) {
        trial_begin(messenger, view, slot);
    } else {
        connection_ping(messenger, connection);
    }
}

/* Returns true if the control peers need trials too, because the link's symptom affects only large
 * packets or new connections, and may be on this side. */
static bool probe_link(struct henge_messenger *messenger, const struct henge_view *view,
                       uint32_t slot, const struct link_status *link) {
    const struct link_table *links = links_of(messenger);
    const struct symptom_series *symptoms = link->symptoms;
    const bool is_hole = symptoms[SYMPTOM_BLACK_HOLE].is_open;
    probe(messenger, view, slot,
          !is_hole && symptoms[SYMPTOM_UNANSWERED].span_ns >= links->failing_ns);
    if (is_hole || symptoms[SYMPTOM_NO_CONNECT].is_open || symptoms[SYMPTOM_NO_REPLIES].is_open) {
        trial_begin(messenger, view, slot);
    }
    return is_hole || link_blocks_all_connects(links, link, messenger->env->evidence.stall_ns / 4);
}

void probes_send(struct henge_messenger *messenger, const struct henge_view *view) {
    bool has_probed = false, needs_trials = false;
    for (uint32_t slot = 0; slot < link_table_slots(links_of(messenger)); slot++) {
        if (map_find(&messenger->sampler.probed_slots, slot) == NULL) {
            continue;
        }
        const struct link_status link = link_read(links_of(messenger), slot);
        if (!link.failures.is_open) {
            (void)map_remove(&messenger->sampler.probed_slots, slot);
        } else if (is_probed(view, slot)) {
            has_probed = true;
            needs_trials |= probe_link(messenger, view, slot, &link);
        }
    }
    if (!has_probed) {
        return;
    }
    /* The walk may also return this member, and one that has just been probed. */
    uint16_t control_peers[CONTROL_PEERS + 2];
    const size_t count = henge_ring_walk(henge_view_ring(view, HENGE_RING_CURRENT),
                                         hash64_text(messenger->env->config->name),
                                         CONTROL_PEERS + 2, control_peers);
    for (size_t i = 0; i < count; i++) {
        if (is_probed(view, control_peers[i])) {
            probe(messenger, view, control_peers[i], false);
        }
        if (needs_trials) {
            trial_begin(messenger, view, control_peers[i]);
        }
    }
}

bool messenger_reaches(struct henge_messenger *messenger, uint32_t slot, uint16_t service) {
    const struct henge_view *view;
    struct connection *connection;
    henge_reader_begin(messenger->reader, &view);
    messenger_check_view(messenger, view);
    const enum henge_status status = connection_to(messenger, view, slot, 0, service, &connection);
    henge_reader_end(messenger->reader);
    return status == HENGE_OK && connection->state == CONNECTION_OPEN;
}
