/* membership/ownership.c - connects the list of owners (owners/owners.h): carries out its
 * decisions, and forwards the commands and queries of membership.h. */
#include "membership/membership.h"
#include "membership/membership_internal.h"
#include "membership/owners/vote_release.h"
#include "membership/votes.h"

/* Decisions. */

static void merge(void *membership, const struct update *update, enum merge_origin origin) {
    (void)membership_merge(membership, update, origin);
}

static void apply(void *membership, const struct update *update,
                  const struct incoming_message *incoming) {
    struct record_fields scratch;
    (void)membership_apply(membership, update, &scratch, MERGE_SYNC, incoming);
}

static void forget(void *membership, uint32_t slot) {
    membership_forget(membership, slot);
}

static void seek(void *context, const struct former_peer *peer) {
    struct membership *membership = context;
    partition_healing_former_add(&membership->partition_healing, &membership->state, peer);
}

static void give_up_place(void *context) {
    struct membership *membership = context;
    place_undo_resumption(&membership->place, &membership->state);
}

bool ownership_create(struct membership *membership) {
    const struct owners_host host = {.context = membership,
                                     .merge = merge,
                                     .apply = apply,
                                     .forget = forget,
                                     .seek = seek,
                                     .give_up_place = give_up_place,
                                     .pulls = &membership->anti_entropy.pulls};
    membership->owners = owners_create(&membership->state, &host);
    return membership->owners != NULL;
}

static bool has_met_members(const struct membership *membership) {
    return membership->state.table.live_count > 0 &&
           (membership->join.state != JOIN_IN_PROGRESS ||
            !join_progress_is_incomplete(&membership->join.progress, &membership->state));
}

void ownership_step(struct membership *membership, uint64_t watermark_ns) {
    const struct owners_context context = {
        .has_met_members = has_met_members(membership),
        .claim = name_conflict_claim(&membership->name_conflict, &membership->state),
        .watermark_ns = watermark_ns};
    owners_step(membership->owners, &context);
}

/* Commands. */

void membership_owners_changed(struct membership *membership, bool is_placed) {
    owners_source_changed(membership->owners, is_placed);
}

void membership_back_transfers(struct membership *membership, bool is_restored) {
    membership->state.awaits_store = false;
    membership->state.stores.is_copy |= is_restored;
    membership->store_check.may_move |= is_restored;
    owners_back_transfers(membership->owners);
}

void membership_permit_release(struct membership *membership, bool holds_nothing) {
    vote_release_permit(membership->owners, holds_nothing);
}

bool membership_restore_missing(struct membership *membership, const struct missing_member *member,
                                uint64_t now_ns) {
    membership->state.now_ns = now_ns;
    return owners_restore_missing(membership->owners, member);
}

void membership_stop_awaiting(struct membership *membership, uint64_t wall_ms) {
    owners_stop_awaiting(membership->owners, wall_ms);
}

enum henge_status membership_restore_owners(struct membership *membership,
                                            const struct saved_owners *saved, uint64_t now_ns) {
    membership->state.now_ns = now_ns;
    return owners_restore(membership->owners, saved);
}

/* Queries. */

const struct record *membership_removed_voter(const struct membership *membership) {
    return vote_release_candidate(membership->owners);
}

uint64_t membership_owners_digest(const struct membership *membership) {
    return owners_saved_digest(membership->owners);
}

struct saved_owners *membership_save_owners(const struct membership *membership,
                                            struct memory *memory) {
    return owners_save(membership->owners, memory);
}

const struct owner_list *membership_owner_list(const struct membership *membership) {
    return membership->state.owners;
}

const char *membership_verify_owners(const struct membership *membership) {
    return owners_verify(membership->owners);
}

bool membership_majority_is_in_doubt(const struct membership *membership) {
    const struct head_count count = owners_head_count(membership->owners);
    return owners_have_majority(membership->owners) && count.suspect > 0 &&
           5 * count.alive < 3 * head_count_total(count);
}

bool membership_has_majority(const struct membership *membership) {
    return owners_have_majority(membership->owners);
}

bool membership_has_role_majority(const struct membership *membership) {
    return owners_have_role_majority(membership->owners);
}

struct head_count membership_head_count(const struct membership *membership) {
    return owners_head_count(membership->owners);
}

enum removal_limit membership_removal_limit(const struct membership *membership) {
    return owners_removal_limit(membership->owners);
}
