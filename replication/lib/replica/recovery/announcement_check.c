/* announcement_check.c - decides what it means that a co-owner holds an announcement which this
 * disk lacks. announcements.c describes the protocol. */
#include "replication/lib/replica/recovery/receipts.h"

/* A co-owner that is first heard this long after a write was absent for that write. */
#define ABSENT_NS NS_PER_S

/* The file's entry for the shard itself names the last process that has served. */
uint64_t announcement_service_epoch(const struct henge_shard *shard) {
    return shard->announcements.is_service_recorded
               ? shard->announcements.earlier_service_epoch
               : announcement_held(shard, shard->self, shard->index).epoch;
}

void announcement_check(struct henge_shard *shard, struct announcement announcement) {
    struct announcements *state = &shard->announcements;
    if (!history_lacks(&shard->receipt_file.history, announcement.receipt) ||
        MUTANT(ANNOUNCEMENT_IGNORED)) {
        return;
    }
    state->is_rolled_back = true;
    state->has_served_alone |=
        announcement_service_epoch(shard) > announcement.epoch || MUTANT(ANY_ROLLBACK_REPORTED) ||
        (state->first_write_ns != 0 && shard->now_ns >= state->first_write_ns + ABSENT_NS);
    continuity_note_lost_deletions(&shard->continuity);
}
