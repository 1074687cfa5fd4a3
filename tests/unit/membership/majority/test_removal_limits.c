/* How many members the storage policy may remove from rings of different shapes. */
#include "membership/rules/removal_limits.h"
#include "tests/unit/membership/majority/scripted_peers.h"

enum { ZONES_MAX = 8, POINTS = 100 };

struct row {
    uint32_t members[ZONES_MAX]; /* by zone */
    struct replication replication;
    uint32_t removable; /* from the first zone */
    enum removal_limit limit;
};

static const struct row rows[] = {
    {{3}, {3, false}, 0, REMOVAL_TOO_FEW_OWNERS},
    {{5}, {3, false}, 2, REMOVAL_TOO_FEW_OWNERS},
    {{20}, {3, false}, 8, REMOVAL_OVERLOAD},
    {{2, 2, 2}, {3, false}, 2, REMOVAL_ALLOWED}, /* the last one takes its zone with it */
    {{3, 3, 3}, {3, false}, 1, REMOVAL_OVERLOAD},
    {{20, 20, 20}, {3, false}, 8, REMOVAL_OVERLOAD},
    {{20, 20, 20}, {1, false}, 20, REMOVAL_ALLOWED},
    {{20, 20}, {3, false}, 8, REMOVAL_OVERLOAD}, /* an application may use two replicas */
    {{20, 20, 20}, {6, true}, 8, REMOVAL_OVERLOAD},
    {{10, 10, 10, 10}, {3, false}, 4, REMOVAL_OVERLOAD},
    {{9, 9, 9, 9, 9, 9, 9, 9}, {3, false}, 9, REMOVAL_ALLOWED},
    {{1, 1, 1, 1}, {3, false}, 1, REMOVAL_ALLOWED},
    {{4, 20, 20}, {3, false}, 0, REMOVAL_OVERLOAD}, /* it is overloaded already */
};

Test(removal_limits, table) {
    for (size_t i = 0; i < ROWS(rows); i++) {
        uint64_t zone_points[ZONES_MAX];
        struct ring_weights ring = {.zone_points = zone_points, .zones = ZONES_MAX};
        for (uint32_t zone = 0; zone < ZONES_MAX; zone++) {
            zone_points[zone] = (uint64_t)rows[i].members[zone] * POINTS;
            ring.members += rows[i].members[zone];
            ring.complete_points += zone_points[zone];
        }
        uint32_t removed = 0;
        enum removal_limit limit = REMOVAL_ALLOWED;
        while (zone_points[0] > 0 && (limit = removal_limit_of(&ring, rows[i].replication, 0,
                                                               POINTS)) == REMOVAL_ALLOWED) {
            zone_points[0] -= POINTS;
            ring.members--;
            removed++;
        }
        cr_expect(removed == rows[i].removable && limit == rows[i].limit, "row %zu: %u, limit %d",
                  i, removed, limit);
    }
}

Test(removal_limits, a_small_zone_does_not_block_removals_that_leave_it_alone) {
    uint64_t zone_points[] = {20, 20, 4};
    const struct ring_weights ring = {zone_points, 3, 44, 44};
    cr_assert_eq(removal_limit_of(&ring, (struct replication){3, false}, 0, 1), REMOVAL_ALLOWED);
}

Test(removal_limits, exactly_a_quarter_is_no_outage) {
    cr_assert_not(are_too_many_down(2, 8));
    cr_assert(are_too_many_down(2, 7));
}

Test(removal_limits, a_removal_survives_the_wire_and_ranks_above_its_death) {
    for (int has_age = 0; has_age <= 1; has_age++) {
        const struct update death = {
            .name_hash = 1, .liveness = {5, 2, .status = HENGE_DEAD}, .has_age = has_age};
        struct update removal = death, decoded;
        removal.liveness.is_removed = true;
        uint8_t bytes[64];
        struct bytes_writer writer = bytes_writer_of(bytes, sizeof(bytes));
        wire_update_put(&writer, &removal);
        cr_assert_eq(bytes_written(&writer), wire_update_bytes(&death) + 1);
        struct bytes_reader reader = bytes_reader_of(bytes, bytes_written(&writer));
        cr_assert(wire_update_check(&reader, NULL, &decoded));
        cr_assert_eq(liveness_compare(&decoded.liveness, &removal.liveness), 0);
        cr_assert_gt(liveness_compare(&removal.liveness, &death.liveness), 0);
        cr_assert_lt(liveness_compare(&removal.liveness, &(struct liveness){5, .version = 3}), 0);
    }
}

static bool is_removed(uint32_t number) {
    return slot_of(number) == NO_SLOT || member_at(self, slot_of(number))->is_removed;
}

Test(removal_limits, replaced_owners_are_no_outage, .fini = stop) {
    form(9);
    self->settings.keeps_dead_owners = true;
    self->settings.removal_delay_ns = 30 * NS_PER_S;
    for_each(5, 8, declare_dead);
    for_each(9, 12, boot);
    run(120 * SECOND);
    cr_assert(is_removed(5));
}
