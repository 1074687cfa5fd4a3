/* repair.c - anti-entropy: copies what this shard lacks from the other owners.
 *
 * A write needs only a quorum, so an owner can miss it without being marked down. The primary
 * remembers in which regions that has happened and notifies the owner, which repairs those soon. */
#include "services/replica/background/background.h"

#define REPORT_NS NS_PER_S
#define POSTPONE_NS NS_PER_S
/* The pause between passes for missed writes. If a pass took longer than this, the pause is as long
 * as the pass. */
#define MISSED_PAUSE_NS (5 * NS_PER_S)
enum { RANGES_PER_STEP = 1024, REPORT_MS = 5000 };

/* --- Reporting missed writes --- */

static void report(struct henge_shard *shard, struct task *task) {
    (void)task;
    shard->peers.has_missed = false;
    for (uint32_t i = 0; i < shard->peers.links_count; i++) {
        struct peer_link *link = shard->peers.links[i];
        const struct topology_member *member = roster_at(shard->view, link->slot);
        const struct request request = {
            .kind = REQUEST_MISSED, .token = link->missed, .timeout_ms = REPORT_MS};
        if (link->missed == 0) {
            continue;
        }
        /* A member that is down catches up on everything when it returns. */
        if (member == NULL || member->status == TOPOLOGY_DOWN ||
            !peer_understands(shard, link->slot, REQUEST_MISSED)) {
            link->missed = 0;
            continue;
        }
        struct call *call = call_send(shard, link, &request, NULL, NULL);
        if (call != NULL) {
            call->regions = link->missed;
            link->missed = 0;
        }
        shard->peers.has_missed |= call == NULL;
    }
}

void repair_receive(struct henge_shard *shard, uint64_t regions, uint64_t id) {
    struct repair *repair = &shard->repair;
    if (repair->missed_regions == 0) { /* wait, so that one pass covers the whole outage */
        repair->missed_ns = time_later(repair->missed_ns, shard->now_ns + REPORT_NS);
    }
    repair->missed_regions |= regions;
    respond_with(shard, (struct respondent){.id = id}, ANSWER_DONE);
}

/* --- A pass --- */

static void pass_end(struct henge_shard *shard) {
    struct repair *repair = &shard->repair;
    absence_end_pass(shard);
    repair->regions = 0;
    repair->missed_ns =
        shard->now_ns + time_later(MISSED_PAUSE_NS, shard->now_ns - repair->began_ns);
}

/* Returns the last hash of the range that starts at the cursor. All hashes in that range have the
 * same owners, and are either all inside the pass's regions or all outside them. */
static uint64_t range_last(const struct henge_shard *shard, uint64_t cursor) {
    const struct henge_ring *ring = henge_view_ring(shard->view, HENGE_RING_CURRENT);
    const uint64_t regions = shard->repair.regions;
    const bool is_included = (regions & region_bit(cursor)) != 0;
    uint64_t last = cursor | UINT64_MAX >> (64 - REGION_SHIFT);
    while (last != UINT64_MAX && ((regions & region_bit(last + 1)) != 0) == is_included) {
        last += UINT64_C(1) << REGION_SHIFT;
    }
    return is_included ? time_earlier(ring_range_last(ring, cursor), last) : last;
}

static void copy_ended(struct henge_shard *shard, void *owner, bool is_complete) {
    struct repair *repair = owner;
    if (!is_complete && repair->rings_epoch == shard->view->topology->record.rings_epoch) {
        COUNT(shard, repair_failures, 1);
        /* Mark all regions from the cursor to the end of the range. */
        repair->missed_regions |=
            2 * region_bit(range_last(shard, repair->cursor)) - region_bit(repair->cursor);
    }
    repair->owner++;
    repair->compared += is_complete;
    task_schedule(shard, &repair->task, 0);
}

/* Returns false once all owners of the cursor's range have been compared. */
static bool compare_with_next(struct henge_shard *shard, uint64_t last) {
    struct repair *repair = &shard->repair;
    const struct henge_route route = current_owners(shard->view, repair->cursor);
    if ((repair->regions & region_bit(repair->cursor)) == 0 ||
        !henge_route_has(&route, shard->self)) {
        return false;
    }
    for (; repair->owner < route.owners_count; repair->owner++) {
        const uint32_t slot = route.owners[repair->owner].slot;
        const struct copy_options options = {.source = slot,
                                             .first = repair->cursor,
                                             .last = last,
                                             .is_repair = true,
                                             .ended = copy_ended,
                                             .owner = repair};
        if (slot == shard->self) {
            continue;
        }
        /* Without digests, every pass would transfer all keys. */
        if (roster_is_up(shard->view, slot) && peer_understands(shard, slot, REQUEST_COMPARE) &&
            (repair->copy = copy_create(shard, &options)) != NULL) {
            copy_run(shard, repair->copy);
            return true;
        }
        COUNT(shard, repair_failures, 1);
    }
    return false;
}

static void pass_continue(struct henge_shard *shard, struct task *task) {
    struct repair *repair = &shard->repair;
    copy_destroy(shard, repair->copy);
    repair->copy = NULL;
    /* Fetches are more urgent, and a member that is not up is about to catch up anyway. */
    if (!list_is_empty(&shard->jobs) || fence_ready_epoch(shard) == 0 ||
        (roster_at(shard->view, shard->self) != NULL && !roster_is_up(shard->view, shard->self))) {
        task_schedule(shard, task, shard->now_ns + POSTPONE_NS);
        return;
    }
    if (repair->rings_epoch != shard->view->topology->record.rings_epoch) {
        repair->rings_epoch = shard->view->topology->record.rings_epoch;
        repair->owner = repair->compared = 0;
    }
    for (uint32_t i = 0; i < RANGES_PER_STEP; i++) {
        const uint64_t last = range_last(shard, repair->cursor);
        if (compare_with_next(shard, last)) {
            return;
        }
        absence_note_range(shard, repair->cursor, last, repair->compared);
        repair->cursor = last + 1;
        repair->owner = repair->compared = 0;
        if (last == UINT64_MAX) {
            pass_end(shard);
            return;
        }
    }
    task_schedule(shard, task, 0);
}

void repair_init(struct henge_shard *shard) {
    task_init(&shard->repair.task, pass_continue);
    task_init(&shard->repair.report_task, report);
}

void repair_step(struct henge_shard *shard) {
    struct repair *repair = &shard->repair;
    if (shard->peers.has_missed && !task_is_scheduled(&repair->report_task)) {
        task_schedule(shard, &repair->report_task, shard->now_ns + REPORT_NS);
    }
    if (shard->epoch == 0 || repair->regions != 0) {
        return;
    }
    if (repair->missed_regions != 0 && shard->now_ns >= repair->missed_ns) {
        repair->regions = repair->missed_regions;
        repair->missed_regions = 0;
        repair->began_ns = shard->now_ns;
        absence_begin_pass(shard);
        task_schedule(shard, &repair->task, 0);
        return;
    }
    shard_wake_at(shard, repair->missed_regions != 0 ? repair->missed_ns : TIME_NEVER);
}
