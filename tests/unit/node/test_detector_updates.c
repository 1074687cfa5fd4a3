/* What the detector is sent, in which order, and that a full queue loses nothing. */
#include "core/node/detector_updates.h"
#include <criterion/criterion.h>

enum { SLOTS = 3 * DETECTOR_UPDATES_LISTED };

static struct memory memory;
static struct detector_updates updates;
static uint64_t fingerprint;
static enum detector_update sent[SLOTS];
static uint32_t sent_count, sent_by_slot[SLOTS];

static void init(void) {
    memory_init(&memory, NULL);
    cr_assert(detector_updates_init(&updates, &memory, SLOTS));
}

static void deinit(void) {
    detector_updates_deinit(&updates);
    cr_assert_eq(memory.held_bytes[HENGE_MEMORY_MEMBER], 0);
}

TestSuite(detector_updates, .init = init, .fini = deinit);

static bool enqueue(void *context, enum detector_update update, uint32_t slot) {
    const uint32_t *capacity = context;
    if (sent_count == *capacity) {
        return false;
    }
    sent[sent_count++] = update;
    sent_by_slot[slot]++;
    return true;
}

/* Flushes into an empty queue with this capacity. */
static bool flush(uint32_t capacity) {
    sent_count = 0;
    const bool is_complete = detector_updates_flush(&updates, fingerprint, enqueue, &capacity);
    detector_updates_verify(&updates, SLOTS);
    return is_complete;
}

Test(detector_updates, a_full_queue_delays_updates_and_keeps_their_order) {
    detector_updates_checksums_changed(&updates);
    detector_updates_peer_changed(&updates, 5, false);
    detector_updates_generation_changed(&updates);
    cr_assert_not(flush(0));
    cr_assert(!flush(1) && sent[0] == DETECTOR_UPDATE_GENERATION);
    cr_assert(!flush(1) && sent[0] == DETECTOR_UPDATE_PEER);
    cr_assert(flush(1) && sent[0] == DETECTOR_UPDATE_CHECKSUMS);
    cr_assert(flush(0));
}

Test(detector_updates, changes_of_one_peer_coalesce_without_hiding_a_restart) {
    detector_updates_peer_changed(&updates, 5, true);
    detector_updates_peer_changed(&updates, 5, false);
    detector_updates_peer_wanted(&updates, 5);
    cr_assert(flush(1) && sent[0] == DETECTOR_UPDATE_NEW_PEER);
    detector_updates_peer_wanted(&updates, 5);
    cr_assert(flush(1) && sent[0] == DETECTOR_UPDATE_PEER);
}

Test(detector_updates, a_new_fingerprint_is_sent_once) {
    fingerprint = 7;
    cr_assert_not(flush(0));
    cr_assert(flush(1) && sent[0] == DETECTOR_UPDATE_CHECKSUMS);
    cr_assert(flush(0));
}

Test(detector_updates, a_snapshot_overflows_the_list_and_sends_each_peer_once) {
    for (uint32_t slot = 0; slot < SLOTS; slot++) {
        detector_updates_peer_changed(&updates, slot, true);
    }
    cr_assert_not(flush(SLOTS / 2));
    cr_assert(flush(SLOTS / 2));
    cr_assert_eq(sent_by_slot[0], 0, "this node is not a peer");
    for (uint32_t slot = 1; slot < SLOTS; slot++) {
        cr_assert_eq(sent_by_slot[slot], 1);
    }
}

Test(detector_updates, a_change_needs_no_memory) {
    memory_fail_after(&memory, 0);
    detector_updates_peer_changed(&updates, 5, false);
    cr_assert_eq(updates.unlisted, 1);
    cr_assert(flush(1));
    cr_assert_eq(sent_by_slot[5], 1);
}
