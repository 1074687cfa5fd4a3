/* scrub.c - reads every value, so that the engine verifies its checksums.
 *
 * A comparison looks only at keys and versions, so the damage in a value that no client reads would
 * stay hidden until its other copies were damaged too. storage.c handles what the engine reports.
 * A scrub runs alongside the repair passes, so that missed writes do not wait for it. */
#include "services/replica/background/background.h"

/* Periodic scrubs use at most one part in this many of stream_bytes_per_s. */
enum { BUDGET_PARTS = 10 };

static void step(struct henge_shard *shard, struct task *task);

static void scrub_end(struct henge_shard *shard) {
    struct scrub *scrub = &shard->scrub;
    scrub->last_began_ns = scrub->began_ns;
    scrub->served_request = scrub->request;
    scrub->began_ns = 0;
}

static void schedule(struct henge_shard *shard, uint64_t bytes) {
    shard->scrub.bytes += bytes;
    pacer_charge(shard, &shard->receiving, bytes);
    task_schedule_paced(shard, &shard->scrub.task, 0, &shard->receiving, 0);
}

static void got(struct henge_shard *shard, struct henge_storage_call *call) {
    COUNT(shard, records_verified, call->status == HENGE_OK);
    schedule(shard, SCAN_COST_BYTES + call->output.size);
}

static void scanned(struct henge_shard *shard, struct henge_storage_call *call) {
    struct scrub *scrub = call->owner;
    if (call->status != HENGE_OK) {
        COUNT(shard, repair_failures, 1);
        scrub_end(shard);
        return;
    }
    byte_buffer_move(&shard->blocks, &scrub->listing, &call->output);
    scrub->unread = bytes_reader_of(scrub->listing.bytes, scrub->listing.size);
    scrub->cursor = call->covered + 1;
    scrub->is_at_end = scrub->cursor == 0;
    schedule(shard, 0);
}

static void step(struct henge_shard *shard, struct task *task) {
    struct scrub *scrub = (struct scrub *)task;
    const struct scan scan = {scrub->cursor, UINT64_MAX, LANE_ALL,
                              page_scaled(shard, PAGE_RECORDS)};
    struct henge_record key;
    bool is_begun = false;
    if (!list_is_empty(&shard->jobs) ||
        damage_count(&shard->storage.damage) >= DAMAGED_RANGES_MAX / 16) {
        /* Fetches are more urgent, and so is restoring what has been found already. */
    } else if (scrub->listing.size > 0 && listing_next(&scrub->unread, &key)) {
        is_begun = storage_get(shard, &key, 0, got, scrub) != NULL;
    } else if (scrub->is_at_end) {
        byte_buffer_free(&shard->blocks, &scrub->listing);
        scrub_end(shard);
        return;
    } else {
        byte_buffer_free(&shard->blocks, &scrub->listing);
        is_begun = storage_scan(shard, &scan, 0, scanned, scrub) != NULL;
    }
    if (!is_begun) {
        task_schedule(shard, task, shard->now_ns + BACKGROUND_RETRY_NS);
    }
}

static bool has_rested(const struct henge_shard *shard) {
    const struct scrub *scrub = &shard->scrub;
    return (shard->now_ns - scrub->last_began_ns) / NS_PER_S >=
           BUDGET_PARTS * scrub->bytes / pacer_ceiling(shard);
}

void scrub_step(struct henge_shard *shard, bool is_periodic) {
    struct scrub *scrub = &shard->scrub;
    const uint64_t request = counter_get(&shard->replica->repair_requests);
    if (shard->storage.engine.discard == NULL || MUTANT(VALUES_NOT_VERIFIED)) {
        scrub->served_request = request; /* such an engine cannot report damage */
    } else if (scrub->began_ns == 0 &&
               (request != scrub->served_request || (is_periodic && has_rested(shard)))) {
        *scrub = (struct scrub){
            .began_ns = shard->now_ns, .request = request, .served_request = scrub->served_request};
        task_init(&scrub->task, step);
        schedule(shard, 0);
    }
}
