/* replication/lib/topology/coordinator/failover/liveness.c - records failures, restarts and lost
 * disks.
 *
 *     UP --> DOWN --> CATCHING_UP --> UP       a new run also leads from UP to CATCHING_UP
 *
 * Marking a member down by mistake is safe and moves no data, so it happens on the first firm
 * evidence. */
#include "replication/lib/topology/coordinator/failover/liveness.h"
#include "base/clock.h"
#include "core/managed/record/change_phase.h"
#include "replication/lib/mutant.h"
#include "replication/lib/topology/coordinator/failover/set_aside.h"
#include <string.h>

/* How long a member's recorded run may be missing from gossip, as it is after a cold start. */
#define MISSING_NS (3 * NS_PER_S)
/* How long before it was last seen alive a member may have started to miss writes. This covers the
 * probe interval, primaries with a lagging view, and the skew between proposers' clocks. */
enum { MISSED_MARGIN_MS = 5000, UNOBSERVED_MARGIN_MS = 30000 };

/* Returns the epoch that was current when the member may first have missed a write. */
static uint64_t missed_since(const struct draft *draft, const struct watch *watch) {
    const struct situation *situation = draft->situation;
    const struct topology_record *base = draft->base;
    if (base->history_count == 0) {
        return 0;
    }
    uint64_t time_ms = base->history[base->history_count - 1].time_ms;
    uint64_t margin_ms = UNOBSERVED_MARGIN_MS;
    if (watch != NULL && watch->alive_ns != TIME_NEVER) {
        time_ms = situation->wall_ms;
        /* A gray failure begins well before it is reported. */
        const uint64_t since_ns = time_earlier(watch->alive_ns, watch->blamed_ns);
        margin_ms = (watch->blamed_ns != TIME_NEVER ? UNOBSERVED_MARGIN_MS : MISSED_MARGIN_MS) +
                    (situation->now_ns - since_ns) / NS_PER_MS;
    }
    for (uint32_t i = base->history_count; i-- > 0;) {
        if (base->history[i].time_ms + margin_ms <= time_ms) {
            return base->history[i].epoch;
        }
    }
    /* A history that is not full begins with the first epoch. */
    return base->history_count < TOPOLOGY_HISTORY_MAX ? base->history[0].epoch : 0;
}

static void set_status(struct draft *draft, struct topology_member *member,
                       enum topology_status status) {
    const struct watch *watch = watches_find(draft->situation->watches, member->name);
    member_change_status(member, status, draft->record.epoch, missed_since(draft, watch));
    if (status != TOPOLOGY_DOWN) {
        member_change_role(member, ROLE_PARDON, 0);
    }
}

static bool is_new_run(const struct topology_member *member, const struct peer *peer) {
    return peer->report.run != member->run &&
           (member->run == 0 || peer->report.previous_run == member->run);
}

/* A lost member that returns with its data is a source again. A change in progress starts over,
 * because the new owners may have finished their fetches without it. */
static void revoke_loss(struct draft *draft, struct topology_member *member) {
    if (member->disk == TOPOLOGY_DISK_LOST) {
        member_change_disk(member, DISK_HAS_DATA);
        if (member->weight != 0 && change_has_next_ring(&draft->record)) {
            draft->record.change_epoch = draft->record.epoch;
        }
    }
}

/* Where a supervisor reuses names, as when a StatefulSet grows again, an operator removes a disk
 * rather than a name, so a process on a new disk may join like any new member. Without a
 * data_dir every restart has a new disk, and a lost member must not return by accident. */
static void release_name(struct topology_member *member, uint64_t disk_id) {
    if (member_role(member) == TOPOLOGY_ROLE_REMOVED && !member_is_lost(member) &&
        member_match_disk(member, disk_id) == DISK_IS_UNKNOWN && !disk_is_volatile(disk_id)) {
        member_change_role(member, ROLE_ADMIT, 0);
        member->asked_weight = 0;
    }
}

static void record_run(struct draft *draft, struct topology_member *member,
                       const struct peer *peer) {
    const bool is_first = member->disk_id == 0; /* a replacement that has just started */
    const bool has_new_disk = !is_first && peer->report.disk_id != member->disk_id;
    if (has_new_disk && draft->situation->reuses_names) {
        release_name(member, peer->report.disk_id);
    }
    if (member_match_disk(member, peer->report.disk_id) == DISK_IS_FORMER) {
        member_change_disk(member, DISK_HAS_DATA);
    } else if (has_new_disk && !MUTANT(EMPTY_DISK_UNRECORDED)) {
        member_change_disk(member, DISK_REPLACED);
    }
    member->run = peer->report.run;
    member->disk_id = peer->report.disk_id;
    /* A restarted primary has forgotten its version counter, so it needs a new token. */
    if (has_new_disk || member->status == TOPOLOGY_DOWN || !MUTANT(RESTART_KEEPS_TOKEN)) {
        set_status(draft, member, TOPOLOGY_CATCHING_UP);
    }
    if (is_first || has_new_disk) {
        member->disk_epoch = draft->record.epoch;
        member->missed_since = 0;
    }
    if (is_first) {
        member->asked_weight = peer_request(peer);
    }
    revoke_loss(draft, member);
    const char *disk_note = member_is_empty(member) ? "empty" : "disk returned";
    draft_note(draft, has_new_disk ? disk_note : is_first ? "started" : "restarted", member->name);
}

static bool has_failed(const struct draft *draft, const struct topology_member *member,
                       const struct peer *peer, const struct watch *watch) {
    if (strcmp(member->name, draft->situation->self) == 0) {
        return false;
    }
    /* Another coordinator has recorded a return that this one has not seen yet. Wait for gossip,
     * or the two would undo each other's epochs as fast as the store allows. */
    const bool is_disputed = watch->alive_ns == TIME_NEVER || watch->alive_ns < watch->return_ns;
    if (is_disputed && !draft_is_due(draft, watch_reversal_ns(watch))) {
        return false;
    }
    if (peer != NULL &&
        (!peer_is_live(peer) || !peer_has_report(peer) || peer_is_foreign(peer, draft->base) ||
         aside_for_silence(draft, member, peer, watch))) {
        return true;
    }
    return watch->missing_ns != TIME_NEVER && draft_is_due(draft, watch->missing_ns + MISSING_NS);
}

static void update_member(struct draft *draft, struct topology_member *member) {
    /* A lost member that is being removed must not become a primary or a source again. */
    if (member_is_lost(member) && member->status == TOPOLOGY_DOWN &&
        member_role(member) == TOPOLOGY_ROLE_EVICTING) {
        return;
    }
    const struct peer *peer = survey_find(draft->situation->survey, member->name);
    const struct watch *watch = watches_find(draft->situation->watches, member->name);
    const bool follows = peer_follows(peer, draft->base);
    const bool is_present = follows && peer_is_recorded(peer, member);
    const char *aside = is_present ? aside_reason(draft, member, peer, watch) : NULL;
    if (follows && is_new_run(member, peer)) {
        record_run(draft, member, peer);
    } else if (member->status == TOPOLOGY_DOWN) {
        if (is_present && aside == NULL && !aside_for_silence(draft, member, peer, watch)) {
            set_status(draft, member, TOPOLOGY_CATCHING_UP);
            revoke_loss(draft, member);
            draft_note(draft, "returned", member->name);
        }
    } else if (has_failed(draft, member, peer, watch)) {
        set_status(draft, member, TOPOLOGY_DOWN);
        draft_note(draft, "down", member->name);
    } else if (aside != NULL) {
        set_status(draft, member, TOPOLOGY_DOWN);
        draft_note(draft, aside, member->name);
    } else if (member->status == TOPOLOGY_CATCHING_UP && is_present &&
               peer->report.caught_up_epoch == member->status_epoch &&
               (member_is_empty(member) || draft_is_due(draft, watch_promotion_ns(watch)))) {
        set_status(draft, member, TOPOLOGY_UP);
        member_change_disk(member, DISK_HAS_DATA);
        draft_note(draft, "up", member->name);
    }
}

/* If every owner is empty and none had a data_dir, there is no copy left to wait for. A disk that
 * is missing may only be unmounted, so only an operator may give up on it. */
static void give_up_if_all_empty(struct draft *draft) {
    const struct topology_record *record = &draft->record;
    uint32_t owners[TOPOLOGY_DISK_LOST_EMPTY + 1] = {0}; /* by the state of their disks */
    for (uint32_t i = 0; i < record->members_count; i++) {
        owners[record->members[i].disk] += record->members[i].weight != 0;
    }
    if (owners[TOPOLOGY_DISK_WIPED] == 0 || owners[TOPOLOGY_DISK_INTACT] > 0 ||
        owners[TOPOLOGY_DISK_MISSING] > 0) {
        return;
    }
    for (uint32_t i = 0; i < record->members_count; i++) {
        if (record->members[i].weight != 0) {
            member_change_disk(&record->members[i], DISK_DECLARED_LOST);
        }
    }
    draft_note(draft, "all data lost", "no owner has kept its data");
}

void liveness_update(struct draft *draft) {
    for (uint32_t i = 0; i < draft->record.members_count; i++) {
        update_member(draft, &draft->record.members[i]);
    }
    give_up_if_all_empty(draft);
}

static bool is_running(const struct draft *draft, const struct peer *peer) {
    return peer_is_live(peer) && !peer_is_foreign(peer, draft->base);
}

void liveness_record_restarts(struct draft *draft) {
    for (uint32_t i = 0; i < draft->record.members_count; i++) {
        struct topology_member *member = &draft->record.members[i];
        const struct peer *peer = survey_find(draft->situation->survey, member->name);
        if (!member_is_lost(member) && peer_follows(peer, draft->base) &&
            is_new_run(member, peer)) {
            record_run(draft, member, peer);
        }
    }
}

static void declare_lost(struct draft *draft, struct topology_member *member) {
    const struct peer *peer = survey_find(draft->situation->survey, member->name);
    if (member->status != TOPOLOGY_DOWN && !(is_running(draft, peer) && member_is_empty(member))) {
        set_status(draft, member, TOPOLOGY_DOWN);
    }
    if (!member_is_lost(member)) {
        member->up_epoch = draft->record.epoch; /* see topology_record_accepts_loss */
    }
    member_change_disk(member, DISK_DECLARED_LOST);
    if (member->status == TOPOLOGY_DOWN) {
        member_change_role(member, ROLE_CONDEMN, 0); /* the policy will remove it */
    }
    draft_note(draft, "lost", member->name);
}

static enum henge_status declare_empty_lost(struct draft *draft) {
    enum henge_status status = HENGE_REFUSED;
    for (uint32_t i = 0; i < draft->record.members_count; i++) {
        struct topology_member *member = &draft->record.members[i];
        if (member_is_empty(member) && member_is_in_a_ring(member)) {
            declare_lost(draft, member);
            status = HENGE_OK;
        }
    }
    return status == HENGE_OK ? status : draft_refuse(draft, status, "no member has an empty disk");
}

enum henge_status liveness_declare_lost(struct draft *draft, const char *name) {
    if (strcmp(name, HENGE_EMPTY_MEMBERS) == 0) {
        return declare_empty_lost(draft);
    }
    struct topology_member *member = topology_record_find(&draft->record, name);
    if (member == NULL) {
        return draft_refuse(draft, HENGE_INVALID, "%s is not a member of the topology", name);
    }
    const struct peer *peer = survey_find(draft->situation->survey, name);
    if (is_running(draft, peer) && !member_is_empty(member) && peer_is_recorded(peer, member)) {
        return draft_refuse(
            draft, HENGE_REFUSED,
            "%s is alive and has its data, so it is not lost; drain it instead. If it has only just stopped, try again in a few seconds",
            name);
    }
    declare_lost(draft, member);
    return HENGE_OK;
}

static bool has_old_records(const struct draft *draft, const struct topology_member *member) {
    const struct peer *peer = survey_find(draft->situation->survey, member->name);
    return member_is_empty(member) && peer_is_recorded(peer, member) &&
           peer->report.has_old_records && (!member_is_lost(member) || is_running(draft, peer));
}

/* A disk that is only missing may have newer data than any old records. */
static bool may_have_data(const struct draft *draft, const struct topology_member *member) {
    return member->disk == TOPOLOGY_DISK_INTACT ||
           (member->disk == TOPOLOGY_DISK_MISSING && !has_old_records(draft, member));
}

/* The member becomes the source from which the others refill. That must happen in the epoch that
 * declares them lost, or they would finish with nothing, and form a quorum that lacks its keys. */
void liveness_adopt_last_copies(struct draft *draft) {
    struct topology_record *record = &draft->record;
    for (uint32_t i = 0; i < record->members_count; i++) {
        if (record->members[i].weight != 0 && may_have_data(draft, &record->members[i])) {
            return;
        }
    }
    for (uint32_t i = 0; i < record->members_count; i++) {
        struct topology_member *member = &record->members[i];
        if (member->weight != 0 && has_old_records(draft, member)) {
            if (member->status != TOPOLOGY_DOWN) { /* it may become a primary, with a new token */
                set_status(draft, member, TOPOLOGY_CATCHING_UP);
            }
            member_change_role(member, ROLE_PARDON, 0);
            member_change_disk(member, DISK_HAS_DATA);
            member->missed_since = 0;
            draft_note(draft, "last copy", member->name);
        }
    }
}
