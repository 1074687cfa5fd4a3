/* replication/lib/replica/requests/handover.c - lets a former primary finish its writes.
 *
 * When an epoch moves a primary that is alive, members learn of it at different times. A write that
 * some owners accept and others reject would be left in doubt by a perfectly healthy cluster. So an
 * owner keeps the old view pinned, and keeps admitting writes under it, until each primary that it
 * has recently served has seen the new epoch and has no such write in flight.
 *
 * This only delays the moment at which the member adopts the epoch, so safety does not depend on
 * it. An epoch that merely marks members down is not delayed, unless they still answer requests.
 *
 * A member that is marked down may only be paused. When it resumes, it may read the waiting
 * requests before gossip delivers the epoch, and the writes that it started would end in doubt. So
 * it is sent the same question with a body of one byte, and starts none until it has the epoch. */
#include "core/managed/record/fault_report.h"
#include "replication/lib/replica/requests/requests.h"

enum { HANDOVER_MS = 1000 };
#define RECENT_NS (30 * NS_PER_S)

struct question {
    struct list_link link;
    uint64_t epoch, id, deadline_ns;
    bool is_marked_down;
};

/* --- The owner --- */

static bool may_move_live_primaries(const struct topology_record *record, uint64_t since_epoch) {
    bool has_promotion = false;
    for (uint32_t i = 0; i < record->members_count; i++) {
        has_promotion |=
            record->members[i].status == TOPOLOGY_UP && record->members[i].up_epoch > since_epoch;
    }
    return has_promotion || record->rings_epoch > since_epoch;
}

static void answered(struct henge_shard *shard, void *owner, const struct answer *answer) {
    (void)owner;
    (void)answer;
    shard->handover.awaited--;
}

static bool was_recently_served(const struct henge_shard *shard, const struct peer_link *link) {
    return link->served_ns != 0 && shard->now_ns < link->served_ns + RECENT_NS;
}

/* Returns whether the member has asked to be set aside, and can still answer. FAULT_SPACE_FULL
 * counts because a full member may withdraw its request while the epoch is being committed. */
static bool is_aside_by_request(const struct henge_view *view, uint32_t slot) {
    struct henge_member member;
    if (henge_members_by_slot(view, slot, &member) != HENGE_OK) {
        return false;
    }
    const uint32_t faults =
        fault_report_read(henge_member_metadata_get(&member, FAULT_REPORT_KEY)).flags;
    const bool has_asked =
        (faults & (FAULTS_STORAGE | FAULT_SPACE_FULL | FAULT_VIEW_PINNED)) != 0 ||
        henge_member_health(&member) == HENGE_FAILING;
    return has_asked && (faults & FAULTS_HUNG) == 0 && !silence_is_reported(view, member.name);
}

/* The epoch does not say why a member is down. Waiting for one that has failed would prolong the
 * failover, so this needs evidence of a harmless cause. */
static bool still_answers(const struct henge_view *view, uint32_t slot, const char *name) {
    return henge_view_is_up(view, slot) &&
           (is_aside_by_request(view, slot) ||
            (lag_is_reported(view, name) && !MUTANT(LAG_WITHOUT_HANDOVER)));
}

/* A member that is set aside but still answers gets to finish its writes. */
static void notify_down_members(struct henge_shard *shard, const struct henge_view *view) {
    struct handover *handover = &shard->handover;
    const struct request request = {.kind = REQUEST_HANDOVER,
                                    .token = henge_view_epoch(view),
                                    .body = "",
                                    .body_bytes = 1,
                                    .timeout_ms = HANDOVER_MS};
    for (uint32_t i = 0; i < shard->peers.links_count; i++) {
        struct peer_link *link = shard->peers.links[i];
        const struct topology_member *member = roster_at(view, link->slot);
        if (member != NULL && member->status == TOPOLOGY_DOWN &&
            member->status_epoch > shard->epoch &&
            (link->calls > 0 || shard->now_ns < link->served_ns + RECENT_NS)) {
            const bool waits = handover->hold == 0 && was_recently_served(shard, link) &&
                               still_answers(view, link->slot, member->name);
            const struct call *call =
                call_send(shard, link, &request, answered, waits ? handover : NULL);
            handover->awaited += waits && call != NULL;
        }
    }
}

void handover_begin(struct henge_shard *shard, const struct henge_view *view) {
    struct handover *handover = &shard->handover;
    const struct request request = {
        .kind = REQUEST_HANDOVER, .token = henge_view_epoch(view), .timeout_ms = HANDOVER_MS};
    if (shard->epoch == 0 || view->topology == NULL) {
        return;
    }
    notify_down_members(shard, view);
    if (handover->hold != 0) {
        return;
    }
    const bool may_move =
        may_move_live_primaries(&view->topology->record, shard->epoch) && !MUTANT(NO_HANDOVER);
    for (uint32_t i = 0; may_move && i < shard->peers.links_count; i++) {
        struct peer_link *link = shard->peers.links[i];
        const struct topology_member *member = roster_at(view, link->slot);
        if (was_recently_served(shard, link) && henge_view_is_up(view, link->slot) &&
            (member == NULL || member->status != TOPOLOGY_DOWN)) {
            handover->awaited += call_send(shard, link, &request, answered, handover) != NULL;
        }
    }
    if (handover->awaited > 0) {
        handover->hold = fence_begin_handover(shard);
    }
}

/* --- The primary --- */

void handover_receive(struct henge_shard *shard, const struct request *request, uint64_t id) {
    struct question *question = blocks_alloc(&shard->blocks, sizeof(*question));
    if (question == NULL) {
        respond_with(shard, (struct respondent){.id = id}, ANSWER_REJECTED);
        return;
    }
    *question = (struct question){.epoch = request->token,
                                  .id = id,
                                  .is_marked_down = request->body_bytes > 0,
                                  .deadline_ns = shard->now_ns + HANDOVER_MS * NS_PER_MS};
    list_insert_last(&shard->handover.questions, &question->link);
}

bool handover_is_deposed(const struct henge_shard *shard) {
    LIST_FOR_EACH(link, &shard->handover.questions) {
        const struct question *question = LIST_ITEM(link, struct question, link);
        if (question->is_marked_down && question->epoch > shard->epoch) {
            return true;
        }
    }
    return false;
}

static void question_free(struct henge_shard *shard, struct question *question) {
    list_remove(&question->link);
    blocks_release(&shard->blocks, question, sizeof(*question));
}

void handover_step(struct henge_shard *shard) {
    struct handover *handover = &shard->handover;
    uint64_t checked_epoch = 0;
    bool is_finished = false;
    if (handover->hold != 0 && handover->awaited == 0) {
        fence_end_handover(shard, handover->hold);
        handover->hold = 0;
    }
    LIST_FOR_EACH(link, &handover->questions) {
        struct question *question = LIST_ITEM(link, struct question, link);
        if (question->epoch != checked_epoch) {
            checked_epoch = question->epoch;
            is_finished =
                shard->epoch >= checked_epoch && !rounds_have_old_write(shard, checked_epoch);
        }
        if (is_finished || shard->now_ns >= question->deadline_ns) {
            respond_with(shard, (struct respondent){.id = question->id}, ANSWER_DONE);
            question_free(shard, question);
        } else {
            shard_wake_at(shard, question->deadline_ns);
        }
    }
}

void handover_init(struct henge_shard *shard) {
    list_init(&shard->handover.questions);
}

void handover_free(struct henge_shard *shard) {
    LIST_FOR_EACH(link, &shard->handover.questions) {
        question_free(shard, LIST_ITEM(link, struct question, link));
    }
}
