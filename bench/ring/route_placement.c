/* bench/ring/route_placement.c - see route_placement.h. */
#include "bench/ring/route_placement.h"
#include "base/min_max.h"
#include "bench/ring/route_node.h"
#include <stdio.h>
#include <stdlib.h>

/* In any unit. */
struct copies {
    double held[ROUTE_MEMBERS_MAX];       /* by member, before the join */
    double gained[ROUTE_MEMBERS_MAX + 1]; /* through the join */
};

size_t maglev_owners(const struct peers *peers, size_t entry, uint32_t owners_out[ROUTE_REPLICAS]) {
    size_t count = 0;
    for (unsigned zones = 0; count < ROUTE_REPLICAS && count < peers->members;) {
        const uint32_t member = peers->maglev[entry];
        const unsigned zone = 1u << member % ROUTE_ZONES;
        owners_out[count] = member;
        count += (zones & zone) == 0;
        zones |= zone;
        entry = entry + 1 < peers->maglev_size ? entry + 1 : 0;
    }
    return count;
}

static bool count_maglev(const struct peers *peers, struct copies *copies) {
    struct peers grown = {.members = peers->members + 1, .maglev_size = peers->maglev_size};
    const bool has_memory = maglev_build(&grown);
    for (size_t entry = 0; has_memory && entry < peers->maglev_size; entry++) {
        uint32_t old[ROUTE_REPLICAS] = {HENGE_NO_SLOT, HENGE_NO_SLOT, HENGE_NO_SLOT};
        uint32_t new[ROUTE_REPLICAS];
        for (size_t i = maglev_owners(peers, entry, old); i-- > 0;) {
            copies->held[old[i]]++;
        }
        for (size_t i = maglev_owners(&grown, entry, new); i-- > 0;) {
            copies->gained[new[i]] += new[i] != old[0] && new[i] != old[1] && new[i] != old[2];
        }
    }
    peers_release(&grown);
    return has_memory;
}

/* Returns NULL if out of memory. */
static struct henge_ring *ring_of(size_t count) {
    static const char *const zones[ROUTE_ZONES] = {"zone-0", "zone-1", "zone-2"};
    static struct henge_ring_member members[ROUTE_MEMBERS_MAX + 1];
    static char names[ROUTE_MEMBERS_MAX + 1][32];
    for (size_t i = 0; i < count; i++) {
        snprintf(names[i], sizeof(names[i]), "node-%zu", i);
        members[i] = (struct henge_ring_member){.size_bytes = sizeof(*members),
                                                .name = names[i],
                                                .zone = zones[i % ROUTE_ZONES],
                                                .vnodes = ROUTE_VNODES,
                                                .weight = 1,
                                                .ring_state = HENGE_RING_ACTIVE};
    }
    struct henge_ring *ring;
    return henge_ring_build(NULL, members, count, &ring) == HENGE_OK ? ring : NULL;
}

/* Adds up what each member gains when a ring grows. */
static bool count_ring(size_t old_members, size_t new_members, double *gained) {
    struct henge_ring *old = ring_of(old_members), *grown = ring_of(new_members);
    struct henge_ring_diff_cursor cursor;
    struct henge_ring_move move;
    const bool has_memory = old != NULL && grown != NULL &&
                            henge_ring_diff_begin(old, grown, ROUTE_REPLICAS, &cursor) == HENGE_OK;
    while (has_memory && henge_ring_diff_next(&cursor, &move) == HENGE_OK) {
        for (uint32_t i = 0; i < move.new_count; i++) {
            gained[move.new_slots[i]] +=
                (move.gained >> i & 1) * (double)(move.until - move.after - 1);
        }
    }
    henge_ring_destroy(old);
    henge_ring_destroy(grown);
    return has_memory;
}

static struct report_row row_of(const char *name, size_t members, double value) {
    return (struct report_row){
        .name = name, .n = members, .unit = "x", .value = value, .low = value, .high = value};
}

static double peak_load(const struct copies *copies, size_t members) {
    double sum = 0, peak = 0;
    for (size_t i = 0; i < members; i++) {
        sum += copies->held[i];
        peak = max_of(peak, copies->held[i]);
    }
    return peak * (double)members / sum;
}

static double movement(const struct copies *copies, size_t members) {
    double sum = 0;
    for (size_t i = 0; i <= members; i++) {
        sum += copies->gained[i];
    }
    return sum / copies->gained[members];
}

bool route_placement_measure(const struct peers *peers,
                             struct report_row rows_out[ROUTE_PLACEMENT_ROWS]) {
    const size_t members = peers->members;
    struct copies *ring = calloc(1, sizeof(*ring)), *maglev = calloc(1, sizeof(*maglev));
    const bool has_memory = ring != NULL && maglev != NULL && count_ring(0, members, ring->held) &&
                            count_ring(members, members + 1, ring->gained) &&
                            count_maglev(peers, maglev);
    if (has_memory) {
        rows_out[0] = row_of("ring, peak load", members, peak_load(ring, members));
        rows_out[1] = row_of("maglev, peak load", members, peak_load(maglev, members));
        rows_out[2] = row_of("ring, moved by a join", members, movement(ring, members));
        rows_out[3] = row_of("maglev, moved by a join", members, movement(maglev, members));
    }
    free(ring);
    free(maglev);
    return has_memory;
}
