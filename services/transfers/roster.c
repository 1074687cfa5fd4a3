/* services/transfers/roster.c - keeps the peer table in sync with the membership: which members are
 * up, have restarted, have their data, or no longer count as holders. */
#include "base/min_max.h"
#include "core/node/views/view.h"
#include "membership/rules/majority.h"
#include "services/transfers/transfers_internal.h"
#include "henge/conditions.h"
#include <string.h>

/* How many evicted members are remembered, for stores that missed the eviction. */
enum { OUT_MAX = 1024 };

static void holders_changed(struct henge_transfers *transfers) {
    schedule_add(&transfers->schedule, CHORE_REPLAN | CHORE_LIST_MISSING);
    schedule_scan(&transfers->schedule);
    schedule_save(&transfers->schedule);
}

/* The peer may have missed writes or lost its data, so its receipts have expired. */
static void interrupt(struct henge_transfers *transfers, struct store_peer *peer) {
    peer_table_touch(&transfers->peers, peer);
    peer->lifetime++;
    source_interrupt(&peer->source, &transfers->memory);
    if (!MUTANT(RETURNS_WITHOUT_FETCHING)) {
        debts_owe_all(transfers, peer);
    }
    if (peer_is_in_a_ring(peer) || peer->holds.count > 0) {
        holders_changed(transfers);
    }
}

void roster_mark_out(struct henge_transfers *transfers, struct store_peer *peer) {
    if (!peer->is_out) {
        /* Its writes lose a copy, unless it has handed them off to a quorum. A fate that is known
         * has been accounted for, and a ring without a majority says nothing about the owners. */
        const size_t owners = henge_ring_members_count(transfers->rings.of[HENGE_RING_NEXT]);
        const bool has_too_few = owners <= transfers->replicas / 2 && sees_majority(transfers);
        const bool has_handed_off = peer->marker.is_clear && !has_too_few;
        if (!has_handed_off && peer->disk.fate < FATE_EVICTED) {
            disk_note_loss(&transfers->disk);
        }
        if (!has_handed_off) {
            leftovers_lose_holder(transfers, peer);
        }
        peer->is_out = true;
        peer->seen_ns = transfers->now_ns;
        peer_table_clear_holds(&transfers->peers, peer);
        holders_changed(transfers);
    }
}

void roster_note(struct henge_transfers *transfers, const struct store_note *note) {
    struct store_peer *peer = peer_table_find(&transfers->peers, note->member);
    if (note->kind == STORE_DISK_GIVEN_UP) {
        takeover_give_up(transfers, peer);
        return;
    }
    if (peer == NULL || peer == transfers->self) {
        return;
    }
    const bool is_outdated = note->generation != 0 && note->generation < peer->generation;
    if (peer->generation == 0 || (!peer->is_up && note->generation > peer->generation)) {
        peer->is_out = peer->marker.is_clear = false;
        peer->generation = note->generation;
    }
    if (peer->is_up) {
        interrupt(transfers, peer);
    }
    if (note->kind == STORE_MEMBER_EVICTED && !is_outdated) {
        witness_fate(transfers, peer, FATE_EVICTED);
        roster_mark_out(transfers, peer);
    }
    schedule_scan(&transfers->schedule);
}

void roster_rings_changed(struct henge_transfers *transfers) {
    peer_table_touch_all(&transfers->peers);
    transfers->roster.is_departing &= !transfers->self->is_in_ring[HENGE_RING_NEXT];
    schedule_scan(&transfers->schedule);
}

static void classify(const struct henge_transfers *transfers, struct store_peer *peer) {
    peer->is_foreign =
        peer != transfers->self && origin_is_foreign(transfers->creation.origin, &peer->marker);
    peer->is_behind |= peer->is_foreign;
}

void roster_origin_changed(struct henge_transfers *transfers) {
    for (uint32_t i = 0; i < transfers->peers.count; i++) {
        classify(transfers, transfers->peers.all[i]);
    }
    peer_table_touch_all(&transfers->peers);
    transfers->roster.has_read_markers = false;
    schedule_scan(&transfers->schedule);
    roster_publish_majority(transfers);
}

/* --- What other stores and the state file report --- */

void roster_take_holder(struct henge_transfers *transfers, struct store_peer *peer,
                        uint64_t generation) {
    if (!peer->is_up && generation > peer->generation) {
        peer->generation = generation;
        peer->is_out = peer->marker.is_clear = false;
        peer->is_new_name |= !peer->had_store;
        peer->had_store = true;
        schedule_scan(&transfers->schedule);
    }
}

bool roster_add_holds(struct henge_transfers *transfers, struct store_peer *peer,
                      struct range range) {
    if (!ranges_have(&peer->holds, range)) {
        schedule_save_soon(&transfers->schedule, transfers->now_ns);
    }
    return peer_table_add_holds(&transfers->peers, peer, range);
}

/* An empty disk does not answer for the one that had its name. */
bool roster_remove_holds(struct henge_transfers *transfers, struct store_peer *peer,
                         struct range range) {
    return peer_lacks_known_disk(peer) || peer_table_remove_holds(&transfers->peers, peer, range);
}

void roster_take_out(struct henge_transfers *transfers, struct store_peer *peer,
                     uint64_t generation) {
    if (!peer->is_up && peer->generation <= generation) {
        peer->generation = generation;
        roster_mark_out(transfers, peer);
    }
}

void roster_restore(struct store_peer *peer, const struct saved_peer *saved) {
    peer->generation = saved->generation;
    peer->instance = saved->instance;
    peer->is_out = saved->is_out;
    peer->had_store = saved->had_store;
    peer->is_new_name = saved->is_new_name;
    peer->marker.is_clear = saved->is_clear;
}

/* --- This member's own progress --- */

void roster_own_digest(struct henge_transfers *transfers, uint32_t digest) {
    transfers->self->is_behind = digest != peer_digest(transfers->self);
}

void roster_own_marker(struct henge_transfers *transfers, const struct marker *marker) {
    transfers->self->marker = *marker;
    transfers->self->extent = marker_extent(marker);
}

/* --- Views --- */

static bool has_chosen_tokens(const struct henge_member *member) {
    const struct record *record = member->record;
    return record->choices_bytes > 0;
}

static void take_self(struct henge_transfers *transfers, const struct henge_view *view,
                      const struct henge_member *member) {
    struct store_peer *self = transfers->self;
    const bool has_left_ring =
        member->ring_state == HENGE_RING_JOINING && self->state != HENGE_RING_JOINING;
    /* Before the first scan, nothing is complete yet. */
    if (self->generation != 0 && !MUTANT(RETURNS_WITHOUT_FETCHING)) {
        if (has_left_ring) {
            schedule_add(&transfers->schedule, CHORE_DROP_COMPLETE);
        }
        if (has_left_ring || member->generation != self->generation ||
            view->absences != transfers->roster.absences) {
            schedule_add(&transfers->schedule, CHORE_DOUBT_DISK);
        }
    }
    disk_note_generation(&transfers->disk, member->generation);
    /* A drain ends with the loss of this disk, so every owner must have read it. Reads count only
     * once the member is out of the next ring, which an installed ring can delay: until then, it
     * may be the only next owner that stores a write. */
    const bool is_departing =
        member->ring_state == HENGE_RING_DRAINING && !self->is_in_ring[HENGE_RING_NEXT];
    for (uint32_t i = 0;
         is_departing && !transfers->roster.is_departing && i < transfers->peers.count; i++) {
        debts_owe_all(transfers, transfers->peers.all[i]);
    }
    transfers->roster.is_departing = is_departing;
    if (member->generation != self->generation) {
        schedule_save(&transfers->schedule);
    }
    if (view->absences != transfers->roster.absences) {
        schedule_add(&transfers->schedule, CHORE_PUBLISH);
    }
    transfers->roster.absences = view->absences;
    self->generation = member->generation;
    self->state = member->ring_state;
    self->has_chosen_tokens = has_chosen_tokens(member);
    self->is_up = member->status <= HENGE_SUSPECT;
    self->scan = transfers->roster.scans;
}

/* Call this before had_store and is_out take account of the new marker. */
static void note_first_disk(struct henge_transfers *transfers, struct store_peer *peer) {
    bool is_new = peer->is_new_name || !peer->had_store || peer->is_out;
    if (peer->marker.instance != 0) {
        is_new &= peer->marker.is_newcomer;
    }
    if (is_new != peer->is_new_name) {
        peer->is_new_name = is_new;
        schedule_save_soon(&transfers->schedule, transfers->now_ns);
    }
}

/* Call this before the peer takes account of the new record. A member that was forgotten has lost
 * its keys then. */
static void note_lost_keys(struct henge_transfers *transfers, const struct store_peer *peer,
                           const struct henge_member *member, const struct marker *marker) {
    const bool is_forgotten = peer_is_marked(peer) && !peer->forgotten.is_question;
    if (marker != nullptr && marker->began_empty && peer->had_store && !is_forgotten &&
        (peer->generation != member->generation || peer->instance != marker->instance)) {
        leftovers_lose_holder(transfers, peer);
    }
}

static bool is_in_a_store(const struct henge_transfers *transfers,
                          const struct henge_member *member, const struct marker *marker) {
    return marker != nullptr ? marker->origin != ORIGIN_NONE
                             : henge_member_metadata_get(member, STORE_ARRIVED_KEY) != nullptr &&
                                   marker_is_closed(member, transfers->link);
}

static void take_marker(struct henge_transfers *transfers, struct store_peer *peer,
                        const struct henge_member *member, const struct marker *marker) {
    peer->marker = marker != NULL ? *marker : (struct marker){0};
    peer->is_in_a_store = is_in_a_store(transfers, member, marker);
    peer->is_stalled = record_has_stalled_store(member->record);
    peer->lacks_markers = member->status <= HENGE_SUSPECT && record_lacks_markers(member->record);
    peer->hides_markers = record_may_hide_markers(member->record);
    peer->is_before_0_9 = record_is_before_0_9(member->record);
    note_first_disk(transfers, peer);
    peer->had_store |= marker != NULL || peer->lacks_markers;
    /* The last marker of a store that is closed stands, but a hidden one may have keys anywhere. */
    if (marker != NULL || peer->hides_markers) {
        peer->extent = marker_extent(&peer->marker);
        peer->keeps_data = !peer->marker.is_expendable;
        peer->has_no_disk = peer->marker.is_in_memory;
        peer->has_disk = !peer->has_no_disk;
    }
    classify(transfers, peer);
}

static void take_member(struct henge_transfers *transfers, struct store_peer *peer,
                        const struct henge_member *member, const struct marker *marker) {
    const bool is_up = member->status <= HENGE_SUSPECT;
    const bool has_restarted = peer->generation != 0 && peer->generation != member->generation;
    const bool hid_markers = peer->hides_markers; /* so a new store would have gone unnoticed */
    const bool has_new_store =
        marker != NULL &&
        (hid_markers || (peer->instance != 0 && peer->instance != marker->instance) ||
         (peer->marker.origin != ORIGIN_NONE && peer->marker.origin != marker->origin));
    const bool has_data = peer_is_in_a_ring(peer) || peer->holds.count > 0;
    const bool was_paired = peer->marker.instance != 0;
    const bool was_readable = peer_is_readable(peer), was_void = peer_is_void(peer);
    const bool was_refilling = peer_is_refilling(peer), was_unfilled = peer_is_unfilled(peer);
    peer_table_touch(&transfers->peers, peer);
    note_lost_keys(transfers, peer, member, marker);
    if (has_restarted || has_new_store || (peer->is_up && !is_up)) {
        interrupt(transfers, peer);
    } else if (peer->is_up != is_up || was_paired != (marker != NULL)) {
        schedule_add(&transfers->schedule, CHORE_LIST_MISSING | (has_data ? CHORE_REPLAN : 0));
    }
    if (peer->generation != member->generation || (is_up && !peer->is_up)) {
        peer->seen_ns = transfers->now_ns;
        if (is_up && has_data) {
            schedule_add(&transfers->schedule, CHORE_ASK_NEWCOMER);
        }
    }
    if (marker != NULL && peer->instance != marker->instance) {
        schedule_save_soon(&transfers->schedule, transfers->now_ns);
    }
    if (peer->marker.is_clear != (marker != NULL && marker->is_clear) && has_data) {
        schedule_save(&transfers->schedule);
    }
    peer->instance = marker != NULL ? marker->instance : has_restarted ? 0 : peer->instance;
    take_marker(transfers, peer, member, marker);
    peer->generation = member->generation;
    peer->state = member->ring_state;
    peer->has_chosen_tokens = has_chosen_tokens(member);
    peer->is_up = is_up;
    peer->is_out &= !is_up && !has_restarted;
    peer->scan = transfers->roster.scans;
    const struct record *record = member->record;
    witness_marker(transfers, peer, peer->payload_version != record->payload_version);
    peer->payload_version = record->payload_version;
    if (was_refilling && peer_is_readable(peer)) {
        debts_owe_all(transfers, peer); /* it has rejected the writes during its refill */
    }
    if (was_unfilled && !peer_is_unfilled(peer) && transfers->takeover.blocked.count > 0) {
        schedule_add(&transfers->schedule, CHORE_REPLAN);
    }
    if ((peer->marker.disk != 0 || peer->is_foreign || peer->hides_markers != hid_markers) &&
        (was_readable != peer_is_readable(peer) || was_void != peer_is_void(peer))) {
        schedule_add(&transfers->schedule, CHORE_REPLAN);
    }
}

static bool is_expected_in_ring(const struct henge_transfers *transfers,
                                const struct henge_member *member) {
    return member->status <= HENGE_SUSPECT && member->weight > 0 && member->vnodes > 0 &&
           (transfers->role[0] == '\0' || strcmp(member->role, transfers->role) == 0);
}

enum henge_status roster_check_no_store(const struct henge_transfers *transfers) {
    enum henge_status status = HENGE_OK;
    const struct henge_view *view;
    struct henge_member member;
    struct markers markers;
    henge_reader_begin(transfers->reader, &view);
    for (size_t i = 0; status != HENGE_REFUSED && henge_members_at(view, i, &member) == HENGE_OK;
         i++) {
        if (member.is_self || member.status == HENGE_LEFT) {
            continue;
        }
        markers_read(&member, transfers->link->role_id, &markers);
        const struct marker *marker = markers_find(&markers, transfers->link->name_id);
        if (is_in_a_store(transfers, &member, marker)) {
            status = HENGE_REFUSED;
        } else if (record_lacks_markers(member.record)) {
            status = HENGE_BUSY;
        }
    }
    henge_reader_end(transfers->reader);
    return status;
}

static bool take_members(struct henge_transfers *transfers, const struct henge_view *view,
                         bool is_full) {
    struct henge_member member;
    struct markers markers;
    bool lacks_member = false;
    for (uint32_t i = 0; i < view->count; i++) {
        if ((!is_full && last_scan_covers(&transfers->last_scan, &transfers->peers, view, i)) ||
            henge_members_at(view, i, &member) != HENGE_OK) {
            continue;
        }
        const struct record *record = member.record;
        struct store_peer *peer = peer_table_find(&transfers->peers, record->name_hash);
        last_scan_set(&transfers->last_scan, view, i, peer);
        lacks_member |=
            is_expected_in_ring(transfers, &member) && (peer == NULL || !peer_is_in_a_ring(peer));
        if (member.is_self) {
            continue;
        }
        if (peer != NULL && peer->is_suspect != (member.status == HENGE_SUSPECT)) {
            peer->is_suspect = member.status == HENGE_SUSPECT;
            peer_table_touch(&transfers->peers, peer);
        }
        if (peer != NULL && peer->is_up && member.status <= HENGE_SUSPECT &&
            transfers->roster.has_read_markers && peer->generation == member.generation &&
            peer->payload_version == record->payload_version) {
            peer->scan = transfers->roster.scans;
            continue;
        }
        markers_read(&member, transfers->link->role_id, &markers);
        const struct marker *marker = markers_find(&markers, transfers->link->name_id);
        const bool has_store = henge_member_metadata_get(&member, STORE_ARRIVED_KEY) != NULL;
        if (peer == NULL && (!has_store || member.status > HENGE_SUSPECT)) {
            continue; /* a client, or a member that was gone before this store knew it */
        }
        peer = peer != NULL ? peer : peer_table_get(&transfers->peers, member.name);
        if (peer == NULL) {
            return false;
        }
        /* The view may still list a generation that is older than another store has reported. */
        if (member.status <= HENGE_SUSPECT || member.generation >= peer->generation) {
            take_member(transfers, peer, &member, marker);
            peer->has_other_names = marker == NULL && markers.count > 0;
        }
    }
    transfers->roster.is_ring_pending = henge_view_is_ring_pending(view);
    transfers->roster.lacks_member = lacks_member && transfers->roster.is_ring_pending;
    return true;
}

void roster_update_pending(struct henge_transfers *transfers, bool has_tentative_tokens) {
    transfers->roster.has_tentative_tokens = has_tentative_tokens;
    transfers->roster.is_pending = transfers->roster.lacks_member || has_tentative_tokens;
}

static void forget_if_expendable(struct henge_transfers *transfers, struct store_peer *peer) {
    const enum forgetting_outcome outcome = forgetting_judge(transfers, peer);
    if (outcome == PEER_FORGOTTEN) {
        roster_mark_out(transfers, peer);
    } else if (outcome == PEER_DROPPED && peer->holds.count > 0) {
        leftovers_lose_holder(transfers, peer);
        peer_table_clear_holds(&transfers->peers, peer);
        holders_changed(transfers);
    }
}

static void evaluate_peer(struct henge_transfers *transfers, struct store_peer *peer) {
    if (peer->scan != transfers->roster.scans && peer->is_up) {
        interrupt(transfers, peer);
        peer->is_up = false;
    }
    if (!peer->is_up && peer_is_in_a_ring(peer) && !MUTANT(RETURNS_WITHOUT_FETCHING)) {
        debts_owe_all(transfers, peer);
    }
    if (peer->marker.is_clear && !peer->is_up && !peer->is_in_ring[HENGE_RING_NEXT]) {
        roster_mark_out(transfers, peer);
    }
    forget_if_expendable(transfers, peer);
    witness_removal(transfers, peer, peer->scan == transfers->roster.scans);
    if (peer->is_up && peer->is_foreign) {
        transfers->roster.foreign_origin = peer->marker.origin;
    }
    const bool has_arrived = peer->marker.digest == peer_digest(peer) && !peer->is_foreign;
    peer->is_behind = !peer->is_up || !has_arrived;
}

/* Returns whether there is a reason to remember the peer. */
static bool is_needed(const struct store_peer *peer) {
    return peer_is_in_a_ring(peer) || peer->is_out || peer_is_marked(peer) ||
           peer_disk_is_covered(peer) ||
           (peer->is_up && (peer->marker.instance != 0 || peer->lacks_markers)) ||
           (peer->holds.count > 0 && peer->generation != 0);
}

static void remove_peer(struct henge_transfers *transfers, uint32_t index) {
    peer_table_remove(&transfers->peers, index);
    last_scan_clear(&transfers->last_scan, &transfers->memory);
}

static void evaluate_peers(struct henge_transfers *transfers, bool is_full) {
    struct peer_table *peers = &transfers->peers;
    uint32_t known = 0, reachable = 0, out = 0;
    const struct store_peer *oldest_out = NULL;
    bool is_covered = transfers->disk.is_covered;
    transfers->roster.has_outsiders = false;
    transfers->roster.foreign_origin = ORIGIN_NONE;
    transfers->roster.holders_missing = 0;
    for (uint32_t i = peers->count; i-- > 0;) {
        if (!is_full && !peer_table_is_busy(peers, i)) {
            known++;
            reachable++;
            continue;
        }
        struct store_peer *peer = peers->all[i];
        if (peer != transfers->self) {
            evaluate_peer(transfers, peer);
        }
        if (peer != transfers->self && !is_needed(peer)) {
            remove_peer(transfers, i);
            continue;
        }
        const bool is_known = !peer->is_out && (peer_is_in_a_ring(peer) || peer->holds.count > 0);
        known += is_known;
        is_covered &= !is_known || !peer->disk.is_uncovered;
        reachable += is_known && peer->is_up && !peer->is_suspect;
        transfers->roster.holders_missing += is_known && !peer->is_up && !peer_is_in_a_ring(peer);
        transfers->roster.has_outsiders |=
            peer_is_paired(peer) && !peer->is_in_ring[HENGE_RING_CURRENT];
        if (peer->is_out && !peer_is_in_a_ring(peer)) {
            debts_cancel(transfers, peer); /* it owns nothing */
            out++;
            oldest_out =
                oldest_out == NULL || peer->seen_ns < oldest_out->seen_ns ? peer : oldest_out;
        }
    }
    peer_table_prune_holders(peers);
    if (out > OUT_MAX) {
        remove_peer(transfers, oldest_out->index);
    }
    /* With quorum writes, the node's list of owners is the only electorate. */
    transfers->roster.holders_missing = is_covered ? 0 : transfers->roster.holders_missing;
    transfers->roster.reaches_holders =
        transfers->self->is_up && (is_covered || is_majority(reachable, known));
}

/* The node's list of owners covers the rings of all members and of its own role. It has what a view
 * lacks: the owners that were already missing when this store started, which ones are newcomers,
 * and how many of the ALIVE ones are out of reach. */
bool roster_reaches_owners(const struct henge_transfers *transfers) {
    const struct service_env *env = transfers->env;
    if (transfers->role[0] == '\0') {
        return transfers->disk.id != 0 ? henge_node_has_majority(transfers->node)
                                       : counter_get(env->gossip.has_majority) != 0;
    }
    return strcmp(transfers->role, env->config->role) != 0 ||
           counter_get(env->gossip.has_role_majority) != 0;
}

void roster_publish_majority(struct henge_transfers *transfers) {
    const bool has_majority = (belongs_to_store(transfers) || is_in_memory(transfers)) &&
                              !transfers->creation.is_blank && !transfers->creation.is_outranked &&
                              !key_hash_refuses_ring(&transfers->key_hash) &&
                              transfers->roster.reaches_holders && roster_reaches_owners(transfers);
    /* Relaxed: nothing else is read through it. Other threads keep the line cached. */
    if (sees_majority(transfers) != has_majority) {
        atomic_store_explicit(&transfers->roster.sees_majority, has_majority, memory_order_relaxed);
    }
}

/* A drain ends with the loss of this disk, so it is too risky to rely on the state file alone. But
 * witnesses may yet vouch for it: no drain ends during their check, and its end brings a scan. */
static bool may_store_more(const struct henge_transfers *transfers) {
    return transfers->holdings.content != CONTENT_KNOWN &&
           transfers->disk.standing != STANDING_CHECKING && !MUTANT(DRAIN_TRUSTS_ANY_FILE);
}

/* A scan is a full one if it was requested, or the view has other members. Otherwise it skips the
 * quiet peers whose records are the same: a suspicion or a death always brings a request. */
bool roster_scan(struct henge_transfers *transfers, const struct henge_view *view) {
    struct henge_member self;
    if (henge_members_by_slot(view, henge_view_self(view), &self) != HENGE_OK) {
        return false;
    }
    if (self.ring_state == HENGE_RING_DRAINING && may_store_more(transfers) &&
        !debts_assume_the_worst(transfers)) {
        return false;
    }
    const bool is_full = transfers->schedule.scanned_view == 0 ||
                         !transfers->roster.has_read_markers ||
                         !last_scan_has_same_members(&transfers->last_scan, view);
    schedule_scan(&transfers->schedule); /* the scan after a failure is a full one */
    transfers->roster.scans += is_full;
    take_self(transfers, view, &self);
    if ((is_full && !last_scan_resize(&transfers->last_scan, &transfers->memory, view->count)) ||
        !take_members(transfers, view, is_full)) {
        return false;
    }
    transfers->roster.has_read_markers = true;
    evaluate_peers(transfers, is_full);
    roster_publish_majority(transfers);
    schedule_scanned(&transfers->schedule, henge_view_number(view));
    release_scanned(&transfers->release, henge_view_number(view));
    return true;
}

const struct store_peer *roster_find_other_replicas(const struct henge_transfers *transfers) {
    const bool is_joining =
        transfers->is_expendable && transfers->self->state == HENGE_RING_JOINING;
    for (uint32_t i = 0; is_joining && i < transfers->peers.count; i++) {
        const struct store_peer *peer = transfers->peers.all[i];
        if (peer_is_paired(peer) && peer->is_in_ring[HENGE_RING_CURRENT] &&
            peer->marker.replicas != 0 && peer->marker.replicas != transfers->replicas) {
            return peer;
        }
    }
    return nullptr;
}
