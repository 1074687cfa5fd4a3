/* tests/support/sample_record.c - see sample_record.h. */
#include "tests/support/sample_record.h"
#include <stdio.h>

struct topology_record sample_record(uint32_t members, uint16_t vnodes) {
    static const char *const zones[] = {"eu-central-1a", "eu-central-1b", "eu-central-1c"};
    static char names[SAMPLE_MEMBERS_MAX][16];
    static struct topology_member roster[SAMPLE_MEMBERS_MAX];
    static struct topology_fence fences[TOPOLOGY_FENCES_MAX];
    static struct topology_queued queue[TOPOLOGY_QUEUE_MAX];
    static struct topology_history history[TOPOLOGY_HISTORY_MAX];
    for (uint32_t i = 0; i < members; i++) {
        snprintf(names[i], sizeof(names[i]), "m%04u", i);
        roster[i] = (struct topology_member){.name = names[i],
                                             .zone = zones[i % 3],
                                             .region = "eu-central-1",
                                             .role = i % 2 == 0 ? "hot" : "cold",
                                             .vnodes = vnodes,
                                             .weight = 1,
                                             .next_weight = 1,
                                             .up_epoch = 1,
                                             .status_epoch = 1,
                                             .disk_epoch = 1};
    }
    fences[0] = (struct topology_fence){.until = UINT64_MAX, .epoch = 1};
    return (struct topology_record){.cluster_id = SAMPLE_CLUSTER_ID,
                                    .epoch = 1,
                                    .rings_epoch = 1,
                                    .replicas = 3,
                                    .members_count = members,
                                    .fences_count = 1,
                                    .members = roster,
                                    .fences = fences,
                                    .queue = queue,
                                    .history = history};
}

void sample_record_fences(struct topology_record *record, uint32_t count, struct random *random) {
    uint64_t until = 0;
    for (uint32_t i = 0; i < count; i++) {
        const uint64_t gap = random_u64(random) % ((UINT64_MAX - until) / (count - i));
        until += 1 + (random_below(random, 2) == 0 ? gap : gap >> random_below(random, 64));
        record->fences[i] =
            (struct topology_fence){.until = i + 1 == count ? UINT64_MAX : until,
                                    .epoch = 1 + random_u64(random) % record->epoch};
    }
    record->fences_count = count;
}

void sample_record_set_status(struct topology_record *record, uint32_t index,
                              enum topology_status status, bool is_empty) {
    struct topology_member *member = &record->members[index];
    member->status_epoch = ++record->epoch;
    if ((member->status == TOPOLOGY_UP) != (status == TOPOLOGY_UP)) {
        member->up_epoch = record->epoch;
    }
    member->status = (uint8_t)status;
    member->disk = is_empty ? TOPOLOGY_DISK_WIPED : TOPOLOGY_DISK_INTACT;
}
