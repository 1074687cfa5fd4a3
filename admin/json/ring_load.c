/* ring_load.c - see ring_load.h. */
#include "admin/json/ring_load.h"
#include "admin/common/json_tools.h"

#include <stdio.h>
#include <stdlib.h>

/* Smaller ratios are within the normal variation of token placement. */
static const double uneven_ratio = 1.1;

/* `pairs` has a bit for each pair of slots that is known to share a key. */
static void peers_add(struct ring_load *load, const struct henge_ring_move *move, uint8_t *pairs) {
    for (uint32_t i = 0; i < move->new_count; i++) {
        for (uint32_t k = 0; k < move->new_count; k++) {
            const size_t high = move->new_slots[i], low = move->new_slots[k];
            const size_t bit = high * (high - 1) / 2 + low;
            if (low < high && (pairs[bit / 8] >> bit % 8 & 1) == 0) {
                pairs[bit / 8] |= (uint8_t)(1 << bit % 8);
                load->by_slot[high].peers++;
                load->by_slot[low].peers++;
            }
        }
    }
}

/* The difference from an empty ring lists every range with its owners in one pass. Looking up the
 * owners of each range would take minutes if one zone has few members. */
static enum henge_status shares_add(struct ring_load *load, size_t replicas) {
    struct henge_ring *empty = NULL;
    struct henge_ring_diff_cursor cursor;
    struct henge_ring_move move;
    uint8_t *pairs = calloc((size_t)load->slots * load->slots / 16 + 1, 1);
    enum henge_status status =
        pairs != NULL ? henge_ring_build(NULL, NULL, 0, &empty) : HENGE_NO_MEMORY;
    if (status == HENGE_OK) {
        status = henge_ring_diff_begin(empty, load->ring, replicas, &cursor);
    }
    while (status == HENGE_OK && henge_ring_diff_next(&cursor, &move) == HENGE_OK) {
        const double width =
            move.until == move.after ? 1.0 : (double)(move.until - move.after) * 0x1p-64;
        load->replicas = move.new_count;
        load->by_slot[move.new_slots[0]].share += width;
        for (uint32_t k = 0; k < move.new_count; k++) {
            load->by_slot[move.new_slots[k]].replica_share += width;
        }
        peers_add(load, &move, pairs);
    }
    free(pairs);
    henge_ring_destroy(empty);
    return status;
}

/* With partitions, a member may hold replicas without being the first owner of any range. */
static void capacities_add(struct ring_load *load, const json_t *weights) {
    size_t named = 0;
    for (uint32_t slot = 0; slot < HENGE_NO_SLOT &&
                            (slot < load->slots || named < henge_ring_members_count(load->ring));
         slot++) {
        const char *name = henge_ring_name(load->ring, slot);
        if (name == NULL) {
            continue;
        }
        struct slot_load *own = &load->by_slot[slot];
        own->capacity = weights != NULL ? (uint32_t)json_number(weights, name, 0) : own->points;
        load->capacity += own->capacity;
        load->slots = slot < load->slots ? load->slots : slot + 1;
        named++;
    }
}

enum henge_status ring_load_measure(const struct henge_ring *ring, size_t replicas,
                                    const json_t *weights, struct ring_load *load_out) {
    /* Pages of slots that are not in use are never touched. */
    *load_out = (struct ring_load){.ring = ring,
                                   .by_slot = calloc(HENGE_NO_SLOT, sizeof(struct slot_load)),
                                   .fullest = HENGE_NO_SLOT};
    if (load_out->by_slot == NULL) {
        return HENGE_NO_MEMORY;
    }
    struct henge_ring_range range;
    for (size_t i = 0; henge_ring_range_at(ring, i, &range) == HENGE_OK; i++) {
        load_out->by_slot[range.slot].points++;
        load_out->slots = range.slot < load_out->slots ? load_out->slots : range.slot + 1;
    }
    capacities_add(load_out, weights);
    const enum henge_status status = shares_add(load_out, replicas);
    for (uint32_t slot = 0; slot < load_out->slots; slot++) {
        if (ring_load_ratio(load_out, slot) > ring_load_ratio(load_out, load_out->fullest)) {
            load_out->fullest = slot;
        }
    }
    return status;
}

void ring_load_release(struct ring_load *load) {
    free(load->by_slot);
    *load = (struct ring_load){.fullest = HENGE_NO_SLOT};
}

json_t *ring_load_weights(const struct henge_ring_member *members, size_t count) {
    json_t *weights = json_object();
    for (size_t i = 0; i < count; i++) {
        (void)json_object_set_new_nocheck(weights, members[i].name,
                                          json_integer(members[i].weight));
    }
    return weights;
}

struct slot_load ring_load_of(const struct ring_load *load, uint32_t slot) {
    return slot < load->slots ? load->by_slot[slot] : (struct slot_load){0};
}

static double fair_share(const struct ring_load *load, uint32_t capacity) {
    return load->capacity > 0 ? (double)capacity / (double)load->capacity : 0;
}

double ring_load_relative(const struct ring_load *load, uint32_t slot, double share) {
    const uint32_t capacity = ring_load_of(load, slot).capacity;
    return capacity > 0 ? share / fair_share(load, capacity) : 0;
}

double ring_load_ratio(const struct ring_load *load, uint32_t slot) {
    const double share = ring_load_of(load, slot).replica_share;
    return load->replicas > 0 ? ring_load_relative(load, slot, share / load->replicas) : 0;
}

/* Whether the fullest member's zone is both smaller than another and overloaded as a whole. Returns
 * that zone's totals in zone_out. */
static bool is_zone_too_small(const struct ring_load *load, struct slot_load *zone_out) {
    const uint32_t own = henge_ring_zone_number(load->ring, load->fullest);
    uint32_t *by_zone = calloc(HENGE_NO_SLOT, sizeof(*by_zone));
    uint32_t largest = 0;
    *zone_out = (struct slot_load){0};
    for (uint32_t slot = 0; by_zone != NULL && slot < load->slots; slot++) {
        const uint32_t zone = henge_ring_zone_number(load->ring, slot);
        if (zone == HENGE_NO_SLOT) {
            continue;
        }
        by_zone[zone] += load->by_slot[slot].capacity;
        largest = by_zone[zone] > largest ? by_zone[zone] : largest;
        if (zone == own) {
            zone_out->capacity += load->by_slot[slot].capacity;
            zone_out->replica_share += load->by_slot[slot].replica_share;
        }
    }
    free(by_zone);
    return largest > uneven_ratio * zone_out->capacity &&
           zone_out->replica_share / load->replicas >
               uneven_ratio * fair_share(load, zone_out->capacity);
}

/* A member holds at most one replica of a key, so the others carry what it cannot. HENGE_NO_SLOT if
 * no member's fair share exceeds that limit. */
static uint32_t too_heavy_find(const struct ring_load *load) {
    for (uint32_t slot = 0; slot < load->slots; slot++) {
        if (fair_share(load, load->by_slot[slot].capacity) * load->replicas > uneven_ratio) {
            return slot;
        }
    }
    return HENGE_NO_SLOT;
}

void ring_load_put_balance(json_t *object, const struct ring_load *load, const char *zone,
                           const char *absent) {
    const double balance = ring_load_ratio(load, load->fullest);
    const char *name = henge_ring_name(load->ring, load->fullest);
    const uint32_t heavy = too_heavy_find(load);
    const char *cause = "";
    char note[512] = "";
    char restore[192];
    struct slot_load total;
    snprintf(restore, sizeof(restore),
             "%s is down, so restart or evict it before you change any weights",
             absent != NULL ? absent : "");
    if (balance > uneven_ratio && is_zone_too_small(load, &total)) {
        const bool is_named = zone != NULL && zone[0] != '\0';
        cause = "uneven zones";
        snprintf(note, sizeof(note),
                 "%s %s has %.0f%% of the capacity but holds %.0f%% of all replicas, because each "
                 "key is spread across zones; %s",
                 is_named ? "zone" : "the zone of", is_named ? zone : name,
                 100 * fair_share(load, total.capacity), 100 * total.replica_share / load->replicas,
                 absent != NULL ? restore : "give the zones equal total weight");
    } else if (balance > uneven_ratio && heavy != HENGE_NO_SLOT) {
        cause = "uneven weights";
        snprintf(
            note, sizeof(note),
            "%s has %.0f%% of the capacity but can hold only one of each key's %u replicas; %s",
            henge_ring_name(load->ring, heavy),
            100 * fair_share(load, load->by_slot[heavy].capacity), (unsigned)load->replicas,
            absent != NULL ? restore : "even out the weights or add members");
    }
    json_put(object, "replica_balance", json_real(balance));
    json_put_text(object, "replica_fullest", name != NULL ? name : "");
    json_put_text(object, "replica_cause", cause);
    json_put_text(object, "replica_note", note);
}

void ring_load_put_moves(json_t *object, const struct henge_ring *from, const struct henge_ring *to,
                         size_t owners) {
    struct henge_ring_diff_sum primaries, lists;
    if (henge_ring_diff(from, to, 1, NULL, 0, &primaries) == HENGE_OK &&
        henge_ring_diff(from, to, owners, NULL, 0, &lists) == HENGE_OK) {
        json_put(object, "moved", json_real(primaries.share));
        json_put(object, "lists_moved", json_real(lists.share));
        json_put(object, "copies", json_real(lists.copies));
        json_put_u64(object, "moves", lists.moves);
    }
}
