/* down_sample.c - see down_sample.h. */
#include "admin/requests/down_sample.h"

#include <henge/ring.h>
#include <string.h>

size_t down_sample(const char *self, const struct henge_down_member *members, size_t count,
                   size_t indexes_out[DOWN_SAMPLE_MAX]) {
    uint64_t scores[DOWN_SAMPLE_MAX] = {0}; /* of the chosen members, in descending order */
    uint64_t pair[2] = {henge_ring_hash(self, strlen(self)), 0};
    size_t chosen = 0;
    for (size_t index = 0; index < count; index++) {
        pair[1] = henge_ring_hash(members[index].name, strlen(members[index].name));
        const uint64_t score = henge_ring_hash(pair, sizeof(pair));
        if (chosen < DOWN_SAMPLE_MAX) {
            chosen++;
        } else if (score <= scores[DOWN_SAMPLE_MAX - 1]) {
            continue;
        }
        size_t place = chosen - 1;
        for (; place > 0 && scores[place - 1] < score; place--) {
            scores[place] = scores[place - 1];
            indexes_out[place] = indexes_out[place - 1];
        }
        scores[place] = score;
        indexes_out[place] = index;
    }
    return chosen;
}
