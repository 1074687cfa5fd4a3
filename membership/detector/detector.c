/* membership/detector/detector.c - the detector's entry points and peer list. detector.h documents
 * the interface, and detector_internal.h lists the other source files. */
#include "membership/detector/detector.h"

#include "base/assert.h"
#include "base/clock.h"
#include "base/mutant.h"
#include "base/prefetch.h"
#include "henge/members.h"
#include "membership/detector/detector_internal.h"

struct detector *detector_create(const struct detector_settings *settings,
                                 const struct detector_observer *observer,
                                 struct peer_interning *peer_interning, struct memory *memory,
                                 uint64_t now_ns) {
    ASSERT(settings->period_ns > 0 && settings->timeout_min_ns <= settings->timeout_max_ns);
    ASSERT(settings->indirect <= INDIRECT_PROBERS_MAX);
    struct detector *detector = memory_alloc_zeroed(memory, sizeof(*detector), HENGE_MEMORY_MEMBER);
    if (detector == NULL) {
        return NULL;
    }
    detector->settings = *settings;
    if (detector->settings.profile == NULL) {
        detector->settings.profile = &profile_henge;
    }
    detector->observer = *observer;
    detector->memory = memory;
    detector->random = random_of_seed(settings->random_seed);
    (void)random_u64(&detector->random); /* discarded, to keep recorded simulator runs valid */
    peers_init(&detector->peers, peer_interning, memory, settings->peers_max);
    detector->peers.expected = settings->slots_expected;
    detector->indirect_pings.memory = memory;
    detector->late_answers.memory = memory;
    detector->unanswered_peers.memory = memory;
    detector->pending_reports.memory = memory;
    detector->now_ns = now_ns;
    detector->generation = settings->generation;
    detector->fingerprint_since_ns = now_ns;
    detector->next_period_ns = TIME_NEVER;
    detector->report_retry_ns = TIME_NEVER;
    detector->peers_due_ns = TIME_NEVER;
    detector->periods_to_dead = DEAD_PERIODS;
    detector->is_unscheduled = true;
    detector->recovery.due_ns = TIME_NEVER;
    detector->health.max = detector->settings.profile->has_local_health ? LOCAL_HEALTH_MAX : 0;
    /* A random initial sequence number keeps late replies to an earlier incarnation from
     * matching. */
    detector->sequence = (uint32_t)random_u64(&detector->random);
    if (!probing_grow(detector)) {
        detector_destroy(detector);
        return NULL;
    }
    return detector;
}

void detector_destroy(struct detector *detector) {
    if (detector == NULL) {
        return;
    }
    peers_deinit(&detector->peers);
    indirect_pings_deinit(&detector->indirect_pings);
    late_answers_deinit(&detector->late_answers);
    unanswered_peers_deinit(&detector->unanswered_peers);
    pending_reports_deinit(&detector->pending_reports);
    paths_clear(detector);
    send_deinit(detector);
    memory_release(detector->memory, detector->probes,
                   detector->probes_count * sizeof(*detector->probes), HENGE_MEMORY_MEMBER);
    memory_release(detector->memory, detector, sizeof(*detector), HENGE_MEMORY_MEMBER);
}

/* When the next probe, NACK or period is due. */
static uint64_t protocol_deadline(const struct detector *detector) {
    return time_earlier(probing_deadline(detector),
                        time_earlier(schedule_deadline(detector),
                                     indirect_pings_deadline(&detector->indirect_pings)));
}

/* Advances the clock before a packet or a deadline is handled. A call long after the deadline
 * indicates a pause. Pending reports and requested verifications do not count as deadlines here,
 * because gossip creates them between calls, stamped with the time of the previous one. */
static void advance_clock(struct detector *detector, uint64_t now_ns) {
    uint64_t deadline_ns = protocol_deadline(detector);
    if (now_ns > detector->now_ns) {
        detector->now_ns = now_ns;
    }
    if (!detector->is_unscheduled && deadline_ns < detector->now_ns && !MUTANT(WAKES_BLIND)) {
        own_step_late(detector, detector->now_ns - deadline_ns);
    }
}

void detector_receive(struct detector *detector, const uint8_t *message, size_t bytes,
                      const struct packet_source *source, uint64_t now_ns, struct outbox *outbox) {
    struct bytes_reader reader = bytes_reader_of(message, bytes);
    struct probe_message decoded;
    detector->outbox = outbox;
    advance_clock(detector, now_ns);
    if (detector->is_silent) {
        return;
    }
    switch (probe_wire_get(&reader, &decoded)) {
    case PROBE_WIRE_OK:
        if (bytes_left(&reader) > 0) {
            detector->counters.unknown_type++; /* fields from a later version, which are skipped */
        }
        receive_message(detector, &decoded, source);
        break;
    case PROBE_WIRE_MALFORMED:
        detector->counters.malformed++;
        break;
    case PROBE_WIRE_UNKNOWN:
        detector->counters.unknown_type++;
        break;
    }
}

void detector_step(struct detector *detector, uint64_t now_ns, uint64_t watermark_ns,
                   struct outbox *outbox) {
    detector->outbox = outbox;
    advance_clock(detector, now_ns);
    if (detector->is_silent) {
        return;
    }
    if (detector->pause_ns > 0) {
        own_resume(detector);
    }
    own_recover(detector);
    notify_step(detector);
    indirect_step(detector);
    probing_step(detector, watermark_ns);
    schedule_step(detector);
    paths_step(detector, watermark_ns);
}

uint64_t detector_deadline(const struct detector *detector) {
    if (detector->is_silent) {
        return TIME_NEVER;
    }
    if (detector->pause_ns > 0 || schedule_is_verification_due(detector)) {
        return detector->now_ns;
    }
    const uint64_t pings_ns = time_earlier(protocol_deadline(detector), paths_deadline(detector));
    return time_earlier(time_earlier(pings_ns, detector->recovery.due_ns),
                        time_earlier(detector->peers_due_ns, detector->report_retry_ns));
}

bool detector_wants_watermark(const struct detector *detector) {
    for (uint32_t i = 0; i < detector->probes_count && !detector->is_silent; i++) {
        if (detector->probes[i].stage == PROBE_WAITING) {
            return true;
        }
    }
    return !detector->is_silent && path_checks_want_watermark(&detector->paths.checks);
}

uint32_t detector_prefetch(const struct detector *detector, uint64_t sender, uint32_t stage) {
    if (stage == 0) {
        prefetch_bytes(detector, sizeof(*detector));
        return ROTATION_NONE;
    }
    if (stage == 1) {
        prefetch_bytes(detector->probes, detector->probes_count * sizeof(*detector->probes));
    }
    return peers_prefetch(&detector->peers, sender, stage - 1);
}

void detector_refused(struct detector *detector, const struct henge_address *address,
                      uint64_t now_ns) {
    advance_clock(detector, now_ns);
    detector->counters.refused++;
    for (uint32_t i = 0; i < detector->probes_count; i++) {
        struct probe *probe = &detector->probes[i];
        const struct peer *peer = peers_at(&detector->peers, probe->target.slot);
        if (probe->stage < PROBE_DIRECT || !peers_is_at(&detector->peers, peer, address)) {
            continue;
        }
        probing_refused(detector, probe);
    }
}

void detector_hint(struct detector *detector, uint64_t name_hash, enum hint_source source,
                   uint64_t now_ns) {
    advance_clock(detector, now_ns);
    const struct peer *peer = peers_find(&detector->peers, name_hash);
    if (peer != NULL && !detector->is_silent && detector->settings.profile->takes_hints) {
        schedule_hint(detector, peer, source);
        const uint32_t slot = peers_slot(&detector->peers, peer);
        (void)path_checks_begin(detector, slot, CHECK_FOR_HINT);
        path_connections_doubt(&detector->paths.connections, slot);
    }
}

void detector_check_silence(struct detector *detector, uint64_t name_hash, uint64_t now_ns) {
    advance_clock(detector, now_ns);
    const struct peer *peer = peers_find(&detector->peers, name_hash);
    if (peer != NULL && !detector->is_silent && detector->settings.profile->takes_hints) {
        schedule_silence_check(detector, peer);
    }
}

/* How a peer differs from the previous occupant of its slot. */
struct difference {
    bool is_other_member, is_other_generation, is_other_version, has_moved, has_died;
};

static struct difference difference_of(const struct peers *peers, uint32_t slot,
                                       const struct detector_peer *peer) {
    const struct peer *before = peers_at(peers, slot);
    if (before == NULL) {
        return (struct difference){.is_other_member = true};
    }
    const struct detector_peer *identity = peers_known(peers, before);
    return (struct difference){
        .is_other_member = identity->name_hash != peer->name_hash,
        .is_other_generation = identity->generation != peer->generation,
        .is_other_version = identity->version != peer->version,
        .has_moved = !peers_is_at(peers, before, &peer->address),
        .has_died = peer->status == HENGE_DEAD && identity->status != HENGE_DEAD,
    };
}

/* Drops pending reports that the peer's new state makes obsolete. */
static void drop_obsolete_reports(struct detector *detector, uint32_t slot,
                                  const struct detector_peer *peer,
                                  const struct difference *difference) {
    const struct pending *pending = pending_find(&detector->pending_reports, slot);
    if (pending == NULL) {
        return;
    }
    uint8_t reports = 0;
    if (difference->is_other_generation) {
        reports |= PENDING_FAILED | PENDING_NOT_ME;
    }
    if (difference->is_other_version) {
        reports |= PENDING_FAILED;
    }
    if (peer->generation > pending->alive_generation ||
        (peer->generation == pending->alive_generation &&
         peer->version >= pending->alive_version)) {
        reports |= PENDING_ALIVE;
    }
    pending_drop(&detector->pending_reports, slot, reports);
}

void detector_peers_expect(struct detector *detector, uint32_t slots) {
    detector->peers.expected = slots;
}

/* Returns zeros if the slot is unused. */
static struct detector_peer copy_of(const struct peers *peers, uint32_t slot) {
    const struct peer *peer = peers_at(peers, slot);
    return peer != NULL ? *peers_known(peers, peer) : (struct detector_peer){0};
}

void detector_peer_set(struct detector *detector, uint32_t slot, const struct detector_peer *peer) {
    struct peers *peers = &detector->peers;
    if (peer->name_hash == detector->settings.name_hash) {
        return; /* this node is not its own peer */
    }
    const struct difference difference = difference_of(peers, slot, peer);
    /* A probe and its failure apply to one incarnation at one address. */
    const bool is_same =
        !difference.is_other_member && !difference.is_other_generation && !difference.has_moved;
    if (!peers_is_probed(peer->status) || !is_same) {
        probing_abandon(detector, slot);
    }
    if (!is_same) {
        unanswered_drop(&detector->unanswered_peers, slot);
    } else if (difference.has_died) {
        unanswered_died(&detector->unanswered_peers, slot);
    }
    if (difference.is_other_member) {
        pending_drop(&detector->pending_reports, slot, PENDING_ALL);
    }
    bool was_idle = peers->probed.count == 0;
    const struct detector_peer before = copy_of(peers, slot);
    const bool is_set = peers_set(peers, &detector->random, slot, peer);
    paths_peer_changed(detector, slot, &before);
    if (!is_set) {
        detector->counters.peers_refused++;
        if (slot <= detector->settings.peers_max && detector->peers_due_ns == TIME_NEVER) {
            detector->peers_due_ns = detector->now_ns + detector->settings.period_ns;
        }
        return;
    }
    drop_obsolete_reports(detector, slot, peer, &difference);
    bool has_first = was_idle && peers->probed.count > 0;
    if (has_first || detector->next_period_ns == TIME_NEVER) {
        detector->is_unscheduled = true;
    }
}

void detector_peer_remove(struct detector *detector, uint32_t slot) {
    probing_abandon(detector, slot);
    unanswered_drop(&detector->unanswered_peers, slot);
    pending_drop(&detector->pending_reports, slot, PENDING_ALL);
    const struct detector_peer before = copy_of(&detector->peers, slot);
    peers_remove(&detector->peers, slot);
    paths_peer_changed(detector, slot, &before);
}

void detector_peers_clear(struct detector *detector) {
    probing_end_all(detector);
    unanswered_drop_all(&detector->unanswered_peers);
    pending_drop_all(&detector->pending_reports, PENDING_ALL);
    paths_clear(detector);
    peers_clear(&detector->peers);
}

void detector_fingerprint_set(struct detector *detector, uint64_t fingerprint, uint64_t since_ns) {
    detector->fingerprint = fingerprint;
    detector->fingerprint_since_ns = since_ns;
}

void detector_checksums_set(struct detector *detector, uint64_t ring, uint64_t shared_settings) {
    detector->ring = ring;
    detector->shared_settings = shared_settings;
}

uint32_t detector_version(const struct detector *detector) {
    return detector->version;
}

uint32_t detector_health(const struct detector *detector) {
    return detector->health.score;
}

void detector_counters_get(const struct detector *detector, struct detector_counters *out) {
    *out = detector->counters;
    out->health = detector->health.score;
    out->keeps_pausing = detector->now_ns < detector->pausing_until_ns;
}
