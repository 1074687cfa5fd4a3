/* Installs a table of partitions, with a next table, on the node of gossip_world.h. */
#ifndef TESTS_UNIT_RUNTIME_INSTALLED_TABLE_H
#define TESTS_UNIT_RUNTIME_INSTALLED_TABLE_H

#include "ring/spec.h"
#include "tests/unit/runtime/gossip_world.h"
#include <criterion/criterion.h>

/* Each row has consecutive members, whatever their zones. The last member only joins. */
static inline void install_table(uint32_t width, uint32_t zones, bool has_own_hash,
                                 const char *role) {
    enum { COUNT = 9, ROWS = 64 };
    static const char *const names[COUNT] = {"a", "b", "c", "d", "e", "f", "g", "h", "i"};
    static uint16_t tables[2][ROWS * HENGE_ROUTE_OWNERS_MAX];
    struct henge_ring_member members[COUNT];
    for (uint32_t i = 0; i < COUNT; i++) {
        const struct record_fields fields = fields_of(names[i], 2000, (uint16_t)(2000 + i));
        members[i] = (struct henge_ring_member){.size_bytes = sizeof(*members),
                                                .name = names[i],
                                                .zone = names[i % zones],
                                                .role = role};
        if (i != 1) {
            hear_member(&fields, 1, i == 2 ? HENGE_SUSPECT : HENGE_ALIVE);
        }
    }
    for (uint32_t i = 0; i < ROWS * width; i++) {
        tables[0][i] = (uint16_t)((i / width + i % width) % (COUNT - 1));
        tables[1][i] = i % 11 == 0 ? COUNT - 1 : tables[0][i];
    }
    const struct henge_ring_spec spec = {.size_bytes = sizeof(spec),
                                         .members = members,
                                         .members_count = COUNT,
                                         .table = tables[0],
                                         .next_table = tables[1],
                                         .partitions = ROWS,
                                         .replicas = width,
                                         .has_own_hash = has_own_hash};
    uint8_t *bytes;
    size_t size;
    cr_assert(ring_spec_write(&world.memory, &spec, &bytes, &size, NULL, 0) == HENGE_OK);
    cr_assert(gossip_node_install_ring(world.node, 1, bytes, size, world.now_ns) == HENGE_OK);
    memory_release(&world.memory, bytes, size, HENGE_MEMORY_RING);
}

#endif
