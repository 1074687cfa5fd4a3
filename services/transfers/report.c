/* services/transfers/report.c - logs which members block a join, a drain, a fill or a delete. Each
 * kind of wait is logged after a grace period and then once a minute. Stalled handoffs, a
 * refused disk and holders that cost the majority are health conditions. */
#include "base/log.h"
#include "core/diagnostics/condition_text.h"
#include "services/transfers/vote_tally.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define REPEAT_NS (60 * NS_PER_S)
#define GRACE_NS (10 * NS_PER_S)
/* Any maintenance pauses the collection of tombstones, and that matters only if it goes on. */
#define UNSETTLED_NS (3600 * NS_PER_S)

uint32_t write_names(const struct henge_transfers *transfers, peer_test *test,
                     char text[NAMES_BYTES]) {
    uint32_t count = 0;
    size_t used = 0;
    text[0] = '\0';
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        const struct store_peer *peer = transfers->peers.all[i];
        if (test(transfers, peer) && count++ < NAMED_MAX) {
            used +=
                (size_t)snprintf(text + used, NAMES_BYTES - used, "%s%s%s", used > 0 ? ", " : "",
                                 peer->name, peer->is_up ? "" : " (down)");
        }
    }
    if (count > NAMED_MAX) {
        (void)snprintf(text + used, NAMES_BYTES - used, " and %u more", count - NAMED_MAX);
    }
    return count;
}

/* The test must fail for every quiet peer. */
static bool is_any_busy(const struct henge_transfers *transfers, peer_test *test) {
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        if (test(transfers, peer)) {
            return true;
        }
    }
    return false;
}

/* *due_ns is 0 while the condition does not hold. */
static bool is_due(const struct henge_transfers *transfers, bool holds, uint64_t grace_ns,
                   uint64_t *due_ns) {
    if (!holds || *due_ns == 0) {
        *due_ns = holds ? transfers->now_ns + grace_ns : 0;
    }
    if (!holds || transfers->now_ns < *due_ns) {
        return false;
    }
    *due_ns = transfers->now_ns + REPEAT_NS;
    return true;
}

static void report_state(struct henge_transfers *transfers) {
    const bool is_joining = transfers->self->state == HENGE_RING_JOINING;
    char names[NAMES_BYTES];
    const char *reason = "waiting for these members to fetch their data: ";
    if (transfers->self->state != transfers->reports.ring_state) {
        transfers->reports.ring_state = transfers->self->state;
        transfers->reports.state_ns = 0;
    }
    if (!is_due(transfers,
                transfers->self->state != HENGE_RING_ACTIVE &&
                    transfers->release.drain == DRAIN_NONE,
                REPEAT_NS, &transfers->reports.state_ns) ||
        !holdings_have_next(&transfers->holdings)) {
        return;
    }
    const struct store_peer *obstacle = ownership_find_obstacle(transfers);
    if (obstacle != nullptr) {
        reason = "a drain in its ranges is held up until this dead member is restarted, removed or "
                 "evicted: ";
        (void)snprintf(names, sizeof(names), "%s", obstacle->name);
    } else if (write_names(transfers, delays_member, names) == 0) {
        if (is_joining) {
            return;
        }
        reason =
            transfers->holdings.owns[HENGE_RING_NEXT].count == 0
                ? "too few members can take its keys; add one, or close this one without a drain"
                : "the next ring still gives it keys; install one without it";
    }
    log_write(transfers->env->log, HENGE_LOG_WARN, "%s cannot %s yet: %s%s", transfers->self->name,
              is_joining ? "join" : "leave", reason, names);
}

/* Without having seen its marker, this store takes the peer to be like itself. */
static bool had_disk(const struct henge_transfers *transfers, const struct store_peer *peer) {
    return peer->has_disk || (!peer->has_no_disk && !is_in_memory(transfers));
}

/* A member that is up on an empty disk, or hides its marker, must not be evicted. So report_disks
 * and report_unpaired name those instead. */
bool blocks_fill(const struct henge_transfers *transfers, const struct store_peer *peer) {
    if (peer->is_up && (peer->marker.is_newcomer || peer->hides_markers)) {
        return false;
    }
    if (peer->id == transfers->inquiries.blocker) {
        return true;
    }
    for (uint32_t i = 0; peer_is_missing(peer) && i < peer->holds.count; i++) {
        if (ranges_overlap(&transfers->holdings.stalled, peer->holds.all[i])) {
            return true;
        }
    }
    return false;
}

static bool blocks_fill_with_disk(const struct henge_transfers *transfers,
                                  const struct store_peer *peer) {
    return blocks_fill(transfers, peer) && had_disk(transfers, peer);
}

static void report_fills(struct henge_transfers *transfers) {
    char names[NAMES_BYTES];
    if (is_due(transfers, transfers->holdings.stalled.count > 0, GRACE_NS,
               &transfers->reports.blocked_ns) &&
        write_names(transfers, blocks_fill, names) > 0) {
        log_write(
            transfers->env->log, HENGE_LOG_WARN,
            is_any_busy(transfers, blocks_fill_with_disk)
                ? "%s: some ranges are incomplete because members that may hold their data do "
                  "not answer: %s. Bring them back, or evict them to give up the writes that "
                  "only they have"
                : "%s: some ranges are incomplete because these members do not answer: %s. "
                  "Restart or evict them, or repair the network",
            transfers->self->name, names);
    }
}

static void report_surplus(struct henge_transfers *transfers) {
    char names[NAMES_BYTES];
    const bool is_held = transfers->release.calm_ns == TIME_NEVER &&
                         transfers->self->state == HENGE_RING_ACTIVE &&
                         holdings_have_surplus(&transfers->holdings);
    if (is_due(transfers, is_held, REPEAT_NS, &transfers->reports.surplus_ns) &&
        write_names(transfers, delays_handoff, names) > 0) {
        log_write(transfers->env->log, HENGE_LOG_WARN,
                  "%s: DELETE is held back until these members have fetched their data: %s",
                  transfers->self->name, names);
    }
}

static bool has_other_names(const struct henge_transfers *, const struct store_peer *peer) {
    return peer->is_up && peer->has_other_names && peer_is_in_a_ring(peer);
}

static bool hides_markers(const struct henge_transfers *, const struct store_peer *peer) {
    return peer->is_up && peer->hides_markers;
}

static void report_unpaired(struct henge_transfers *transfers) {
    char names[NAMES_BYTES];
    if (is_due(transfers, is_any_busy(transfers, has_other_names), GRACE_NS,
               &transfers->reports.names_ns) &&
        write_names(transfers, has_other_names, names) > 0) {
        log_write(transfers->env->log, HENGE_LOG_WARN,
                  "%s: no data can move to or from these members, because their transfers have "
                  "other names: %s. Use the same henge_transfers_options.name on every member",
                  transfers->self->name, names);
    }
    if (is_due(transfers, is_any_busy(transfers, hides_markers), GRACE_NS,
               &transfers->reports.hidden_ns) &&
        write_names(transfers, hides_markers, names) > 0) {
        log_write(transfers->env->log, HENGE_LOG_WARN,
                  "%s: no data can move to or from these members, and no tombstones can be "
                  "dropped, because they run henge 0.8 and their metadata has no marker: %s. Free "
                  "154 bytes of it, and 123 for each further store, and upgrade them",
                  transfers->self->name, names);
    }
}

/* Every member is untidy while a former one still counts, so that one is the cause. */
static bool unsettles(const struct henge_transfers *transfers, const struct store_peer *peer) {
    return settled_waits_for(transfers, peer) && !peer->is_up;
}

/* So is a member that has yet to fetch, because all that owe it a handoff are untidy. */
static bool lacks_data(const struct henge_transfers *, const struct store_peer *peer) {
    return peer_is_in_a_ring(peer) && (peer_is_owed(peer) || peer->marker.percent < 100);
}

static bool is_untidy(const struct henge_transfers *, const struct store_peer *peer) {
    return peer_is_in_a_ring(peer) && !peer->marker.is_tidy;
}

static void report_unsettled(struct henge_transfers *transfers) {
    char names[NAMES_BYTES];
    const struct settling *settling = &transfers->settling;
    const bool has_none = settling->ranges.count == 0 && transfers->holdings.complete.count > 0;
    const bool is_paused = transfers->disk.id != 0 && (settling->calm_ns == TIME_NEVER || has_none);
    if (is_due(transfers, is_paused, UNSETTLED_NS, &transfers->reports.unsettled_ns) &&
        (write_names(transfers, unsettles, names) > 0 ||
         write_names(transfers, settled_waits_for, names) > 0 ||
         write_names(transfers, lacks_data, names) > 0 ||
         write_names(transfers, is_untidy, names) > 0)) {
        log_write(transfers->env->log, HENGE_LOG_WARN,
                  "%s: no tombstones can be dropped, because these members are moving data or may "
                  "bring back old keys: %s. Restart or evict those that are down",
                  transfers->self->name, names);
        transfers->reports.unsettled_ns = transfers->now_ns + UNSETTLED_NS;
    }
}

static bool is_missing(const struct henge_transfers *transfers, const struct store_peer *peer) {
    return peer != transfers->self && peer_is_missing(peer);
}

static void report_majority(struct henge_transfers *transfers) {
    char names[NAMES_BYTES];
    if (is_due(transfers, !sees_majority(transfers), GRACE_NS, &transfers->reports.minority_ns) &&
        write_names(transfers, is_missing, names) > 0) {
        log_write(transfers->env->log, HENGE_LOG_WARN,
                  "%s cannot reach a majority of the %s. Missing: %s", transfers->self->name,
                  is_in_memory(transfers) ? "store's members" : "members that hold data", names);
    }
}

/* The peer has no fills left, and has yet to fetch a range that is not complete here. */
static bool is_unserved(const struct henge_transfers *transfers, const struct store_peer *peer) {
    struct range range;
    return peer_is_paired(peer) && !peer->is_behind && !peer->is_suspect &&
           ranges_find_difference(&peer->debt, &transfers->holdings.complete, 0, &range);
}

/* A node may have several stores, so it is the gossip thread that posts the condition. */
static bool post(struct henge_transfers *transfers, enum store_condition condition,
                 const struct henge_condition_state *texts) {
    struct store_call call = {.operation = STORE_CONDITION, .condition = condition, .texts = texts};
    return store_call(transfers, &call) == HENGE_OK;
}

/* `posted` is a hash of the cause that the node has, or 0. */
static void report_condition(struct henge_transfers *transfers, enum store_condition condition,
                             const struct henge_condition_state *state, uint64_t *posted) {
    const uint64_t cause = state->cause[0] == '\0' ? 0 : hash64_text(state->cause);
    if (cause != *posted && post(transfers, condition, state)) {
        *posted = cause;
    }
}

static bool report_stall(struct henge_transfers *transfers, const char *owners) {
    struct henge_condition_state stall = {0};
    if (owners[0] != '\0') {
        CONDITION_CAUSE(&stall,
                        "for over a minute, %s could not fetch the ranges that %s has to hand off, "
                        "which blocks their deletion and a drain; the application probably rejects "
                        "fetches where henge_transfers_has is false",
                        owners, transfers->env->config->name);
        CONDITION_REMEDY(&stall,
                         "make the application serve every key that it stores in a fetched range, "
                         "whatever henge_transfers_has returns; do not reply with no keys instead, "
                         "which can lose writes");
    }
    return post(transfers, STORE_HANDOFF_STALLED, &stall);
}

/* A storage engine that serves only the ranges for which henge_transfers_has is true cannot hand
 * off what it no longer owns. henge cannot compensate: reporting such a range as complete would
 * permit stale reads, and deleting it unread could lose writes. */
static void report_handoffs(struct henge_transfers *transfers) {
    char names[sizeof(transfers->reports.stalled_owners)] = "";
    const struct store_peer *first = NULL;
    uint32_t count = 0;
    const bool may_be_stalled = !transfers->debts.serves_all && transfers->release.is_quiesced;
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        if (may_be_stalled && is_unserved(transfers, peer) && count++ == 0) {
            first = peer;
        }
    }
    if (count == 0 || transfers->reports.unserved_ns == 0) {
        transfers->reports.unserved_ns = count == 0 ? 0 : transfers->now_ns;
    }
    if (count > 0 &&
        transfers->now_ns - transfers->reports.unserved_ns >= transfers->settle_ns + REPEAT_NS) {
        if (count == 1) {
            (void)snprintf(names, sizeof(names), "%s", first->name);
        } else {
            (void)snprintf(names, sizeof(names), "%s and %u more", first->name, count - 1);
        }
    }
    if (strcmp(names, transfers->reports.stalled_owners) != 0 && report_stall(transfers, names)) {
        memcpy(transfers->reports.stalled_owners, names, sizeof(names));
    }
}

static bool is_former_owner(const struct henge_transfers *transfers,
                            const struct store_peer *peer) {
    return is_missing(transfers, peer) && !peer_is_in_a_ring(peer);
}

static bool is_former_owner_with_disk(const struct henge_transfers *transfers,
                                      const struct store_peer *peer) {
    return is_former_owner(transfers, peer) && had_disk(transfers, peer);
}

static void describe_former_owners(const struct henge_transfers *transfers, const char *names,
                                   struct henge_condition_state *state) {
    const bool had_disks = is_any_busy(transfers, is_former_owner_with_disk);
    CONDITION_CAUSE(state,
                    "the transfers have no majority, because former owners %sstill count: %.150s",
                    had_disks ? "that may hold data " : "", names);
    CONDITION_REMEDY(
        state, "restart them%s, or if they are gone for good, run 'henge evict' with their names%s",
        had_disks ? " with their data" : "",
        had_disks ? ", which gives up the writes that only they have" : "");
}

/* Evictions and leaves shrink the node's majority, but not the engine's quorum. */
static bool lacks_owners(const struct henge_transfers *transfers) {
    const size_t owners = henge_ring_members_count(transfers->rings.of[HENGE_RING_NEXT]);
    return transfers->disk.id != 0 && belongs_to_store(transfers) &&
           owners <= transfers->replicas / 2;
}

static bool has_yet_to_open(const struct henge_transfers *transfers,
                            const struct store_peer *peer) {
    return vote_tally_is_unplaced(transfers, peer) && !peer_is_paired(peer);
}

static bool lacks_answers(const struct henge_transfers *transfers) {
    const struct vote_tally tally = vote_tally_count(transfers);
    return !vote_tally_has_quorum(transfers, &tally);
}

/* The node has a majority, so no other condition explains why the store cannot serve. */
static void report_holders(struct henge_transfers *transfers) {
    struct henge_condition_state state = {0};
    char names[NAMES_BYTES] = "";
    const bool is_outvoted = transfers->disk.standing == STANDING_CHECKING ||
                             (!sees_majority(transfers) && transfers->roster.holders_missing > 0);
    if (is_outvoted && roster_reaches_owners(transfers) &&
        write_names(transfers, is_former_owner, names) > 0) {
        describe_former_owners(transfers, names, &state);
    } else if (transfers->disk.standing == STANDING_CHECKING && roster_reaches_owners(transfers) &&
               write_names(transfers, has_yet_to_open, names) > 0 && lacks_answers(transfers)) {
        CONDITION_CAUSE(&state,
                        "this member's disk cannot be checked until more of these members have "
                        "opened their transfers: %.130s",
                        names);
        CONDITION_REMEDY(&state, "wait for their engines to start, or see their logs; do not "
                                 "evict them");
    } else if (lacks_owners(transfers) && roster_reaches_owners(transfers)) {
        CONDITION_CAUSE(&state,
                        "all keys are unavailable, because a quorum needs %u owners, and "
                        "fewer remain in the ring",
                        transfers->replicas / 2 + 1);
        CONDITION_REMEDY(&state, "add members; an evicted one must start with an empty disk, or "
                                 "as restored if it may have the only copy of some writes");
    }
    report_condition(transfers, STORE_HOLDERS_MISSING, &state, &transfers->reports.holders);
}

static bool lacks_its_disk(const struct henge_transfers *transfers, const struct store_peer *peer) {
    const bool is_empty = peer_is_refilling(peer) || peer_is_unfilled(peer);
    bool is_needed = peer->marker.awaits_disk;
    for (uint32_t i = 0; is_empty && !is_needed && i < peer->holds.count; i++) {
        is_needed = ranges_overlap(&transfers->takeover.blocked, peer->holds.all[i]);
    }
    return is_empty && is_needed;
}

static bool are_disks_missing(const struct henge_transfers *transfers) {
    bool has_any = takeover_lacks_disks(transfers);
    FOR_EACH_BUSY_PEER(peer, &transfers->peers) {
        has_any |= peer->is_up && peer->marker.awaits_disk;
    }
    return has_any;
}

static void report_disks(struct henge_transfers *transfers) {
    struct henge_condition_state state = {};
    char names[NAMES_BYTES];
    if (transfers->disk.standing == STANDING_CHECKING &&
        transfers->admission.ruling == FINDING_RETIRED &&
        transfers->now_ns - transfers->admission.round_ns >= GRACE_NS) {
        CONDITION_CAUSE(&state,
                        "%s runs on a disk that other copies have replaced, but too few of those "
                        "are up to refill it. Nothing has been deleted",
                        transfers->self->name);
        CONDITION_REMEDY(&state, "start the other members, and restart any that has used another "
                                 "data_dir since on that one, which loses nothing; only if those "
                                 "copies are gone, start this member once as restored, which can "
                                 "bring back deleted keys");
    } else if (are_disks_missing(transfers) && write_names(transfers, lacks_its_disk, names) > 0) {
        CONDITION_CAUSE(&state,
                        "some keys are unavailable, because too few of their disks remain. These "
                        "members run on empty ones: %.130s",
                        names);
        CONDITION_REMEDY(&state, "mount their volumes and restart them, which loses nothing; only "
                                 "if the disks are gone for good, run 'henge give-up' with those "
                                 "names, which loses the writes that only the missing disks had");
    }
    report_condition(transfers, STORE_DISKS_MISSING, &state, &transfers->reports.disks);
}

static bool is_foreigner(const struct henge_transfers *transfers, const struct store_peer *peer) {
    return peer->is_up && peer->marker.origin == transfers->roster.foreign_origin;
}

static void report_stores(struct henge_transfers *transfers) {
    struct henge_condition_state state = {0};
    char names[NAMES_BYTES];
    if (transfers->roster.foreign_origin != ORIGIN_NONE &&
        write_names(transfers, is_foreigner, names) > 0) {
        CONDITION_CAUSE(&state,
                        "this member belongs to the store %" PRIx64 ", but the store %" PRIx64
                        ", which began separately, is on %.120s",
                        transfers->creation.origin, transfers->roster.foreign_origin, names);
        CONDITION_REMEDY(&state, "if this lasts, stop the members of the store that does not "
                                 "belong here, and keep their disks; to merge their keys, start "
                                 "them once as restored");
    }
    report_condition(transfers, STORE_STORES_DIFFER, &state, &transfers->reports.stores);
}

static void describe_refusal(const struct henge_transfers *transfers,
                             struct henge_condition_state *state) {
    static const char *const reasons[FINDING_RETIRED + 1] = {
        [FINDING_NONE] = "an earlier run found it to be outdated",
        [FINDING_UNKNOWN] = "no owner remembers it",
        [FINDING_SUPERSEDED] = "another disk has since been used under this name",
        [FINDING_EVICTED] = "the member was evicted before its ranges had been refilled"};
    const char *reason = reasons[transfers->admission.ruling];
    if (transfers->disk.is_newcomer) {
        reason = "henge's files are missing, and is_empty does not say that the data is too";
    } else if (has_gone_back(transfers)) {
        reason = "it has gone back in time, as after the restore of a snapshot";
    }
    const bool is_stray = transfers->admission.refused_by != ORIGIN_NONE;
    char stores[96];
    if (is_stray) {
        (void)snprintf(stores, sizeof(stores),
                       "it belongs to the store %" PRIx64 ", and the cluster to the store %" PRIx64,
                       transfers->creation.origin, transfers->admission.refused_by);
        reason = stores;
    }
    CONDITION_CAUSE(state,
                    "the disk of %s is refused, because %s; its keys could undo deletions. Nothing "
                    "has been deleted",
                    transfers->env->config->name, reason);
    CONDITION_REMEDY(
        state, "keep this disk, which may have the only copy of some writes. Start the member "
               "on its current disk, or on another, empty one, which gets only what the "
               "others have; or start it once as restored, which merges these keys, even "
               "deleted ones");
}

void report_refusal(const struct henge_transfers *transfers) {
    struct henge_condition_state state = {0};
    describe_refusal(transfers, &state);
    log_write(transfers->env->log, HENGE_LOG_ERROR, "%s; %s", state.cause, state.remedy);
}

static void report_disk(struct henge_transfers *transfers) {
    const struct own_disk *disk = &transfers->disk;
    const bool awaits_majority = disk->standing == STANDING_CHECKING &&
                                 belongs_to_store(transfers) &&
                                 transfers->admission.ruling != FINDING_RETIRED;
    if (is_due(transfers, awaits_majority, GRACE_NS, &transfers->reports.checking_ns)) {
        log_write(
            transfers->env->log, HENGE_LOG_WARN,
            "%s cannot use its data until a majority of the owners has accepted its disk. Start "
            "the members and engines that are down, or repair the network",
            transfers->self->name);
    }
    if (disk_is_refilling(disk) && !transfers->reports.has_refill) {
        log_write(
            transfers->env->log, HENGE_LOG_INFO,
            "%s replaces another disk, so it serves no request until it has all of its ranges",
            transfers->self->name);
    }
    transfers->reports.has_refill = disk_is_refilling(disk);
    const bool is_discarding = disk->must_delete;
    if (is_discarding && !transfers->reports.has_discard) {
        log_write(transfers->env->log, HENGE_LOG_WARN,
                  "%s: its keys may be outdated, and the other owners have its ranges, so it "
                  "deletes them before it fetches",
                  transfers->self->name);
    }
    transfers->reports.has_discard = is_discarding;
    if (transfers->disk.standing == STANDING_REFUSED && !transfers->reports.has_refusal) {
        struct henge_condition_state state = {0};
        describe_refusal(transfers, &state);
        report_refusal(transfers); /* the application may exit before the condition is logged */
        transfers->reports.has_refusal = post(transfers, STORE_DISK_REFUSED, &state);
    }
}

void report_shortfall(struct henge_transfers *transfers, struct shortfall shortfall) {
    const uint64_t blocker = shortfall.blocker != NULL ? shortfall.blocker->id : 0;
    struct store_call call = {.operation = STORE_PROGRESS,
                              .percent = shortfall.percent,
                              .blocker = shortfall.blocker != NULL ? shortfall.blocker->name : ""};
    if ((shortfall.percent != transfers->reports.percent ||
         blocker != transfers->reports.blocker) &&
        store_call(transfers, &call) == HENGE_OK) {
        transfers->reports.percent = shortfall.percent;
        transfers->reports.blocker = blocker;
    }
}

static void report_replicas(struct henge_transfers *transfers) {
    const struct store_peer *owner = roster_find_other_replicas(transfers);
    struct henge_condition_state state = {};
    if (owner != nullptr) {
        CONDITION_CAUSE(
            &state,
            "%s cannot join the store, because it keeps %u copies of each key, and %s keeps %u",
            transfers->self->name, transfers->replicas, owner->name, owner->marker.replicas);
        CONDITION_REMEDY(
            &state,
            "restart it with the same number of replicas as the others; to change that number, restart all members together");
    }
    report_condition(transfers, STORE_REPLICAS_DIFFER, &state, &transfers->reports.replicas);
}

void report_step(struct henge_transfers *transfers) {
    report_replicas(transfers);
    report_handoffs(transfers);
    report_disk(transfers);
    report_stores(transfers);
    report_holders(transfers);
    report_disks(transfers);
    report_majority(transfers);
    report_unpaired(transfers);
    report_state(transfers);
    report_fills(transfers);
    report_surplus(transfers);
    report_unsettled(transfers);
}
