/* ring/assignment/assign.c - computes the next partition table from the previous one.
 *
 * The aim is an even load with few peers per member, because failures are then unlikely to hit two
 * owners of one partition (Cidon et al., "Copysets", USENIX ATC 2013). The steps are in
 * ring/assignment:
 *
 *   1. shares.c derives each member's share of the replicas from the weights and zones.
 *   2. state.c reads the previous table, and vacates the cells that break a rule.
 *   3. moves.c fills the vacancies and the members that lack partitions, about a tenth of a share
 *      at a time, preferring members that are peers already. It then moves up to a quarter as much
 *      again to relieve those that are close to a limit on load or peers.
 *   4. order.c orders each row, balancing the primaries both with all members up and with one down.
 *      For an imported table, keep_order.c preserves the previous order instead.
 *
 * The zone rules always hold. The limits on load, peers and movement are targets of a heuristic:
 * very unequal weights or zones can make them unreachable, and peers then give way to load. */
#include "ring/assignment/assignment.h"
#include <stdlib.h>
#include <string.h>

static int compare_rows(const void *one, const void *other) {
    const struct row *first = one;
    const struct row *second = other;
    for (uint32_t i = 0; i < ROW_WIDTH; i++) {
        if (first->owners[i] != second->owners[i]) {
            return first->owners[i] - second->owners[i];
        }
    }
    return 0;
}

/* Partitions that had the same row are interchangeable, so sorting their new rows lengthens the
 * runs of equal rows at no cost. */
static void write_table(struct assignment *assignment, uint16_t *table) {
    const size_t replicas = assignment->replicas;
    const size_t row_bytes = replicas * sizeof(*table);
    for (size_t first = 0, end = 1; first < assignment->partitions; end++) {
        if (end < assignment->partitions &&
            memcmp(&table[first * replicas], &table[end * replicas], row_bytes) == 0) {
            continue;
        }
        if (end - first > 1) {
            qsort(&assignment->rows[first], end - first, sizeof(struct row), compare_rows);
        }
        for (; first < end; first++) {
            memcpy(&table[first * replicas], assignment->rows[first].owners, row_bytes);
        }
    }
}

enum henge_status partitions_assign(struct memory *memory, const struct partition_layout *layout,
                                    uint16_t *table) {
    struct partition_shares shares;
    enum henge_status status = partition_shares_compute(memory, layout, &shares);
    if (status != HENGE_OK) {
        return status;
    }
    if (layout->may_be_uneven && shares.zones < shares.width) {
        partition_shares_relax(&shares, layout->partitions);
    }
    struct assignment assignment;
    if (shares.owners == 0) {
        memset(table, 0xff, (size_t)layout->partitions * layout->replicas * sizeof(*table));
    } else if (assignment_open(&assignment, memory, layout, &shares, table)) {
        assignment_move_replicas(&assignment);
        if (layout->keeps_order) {
            assignment_keep_order(&assignment);
        } else {
            assignment_order_owners(&assignment);
        }
        write_table(&assignment, table);
        memory_release(memory, assignment.block, assignment.block_bytes, HENGE_MEMORY_RING);
    } else {
        status = HENGE_NO_MEMORY;
    }
    partition_shares_release(memory, &shares);
    return status;
}
