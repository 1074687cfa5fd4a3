/* topology_tables.c - encodes, decodes and validates the partitions of a topology record.
 *
 *     u8 log2 of the number of partitions in the current ring, and in the next; 0: it has tokens
 *     and unless both are 0:
 *     u32 hash_id, u32 partitions_max, u16 table_id of each member
 *     the rows of the current ring, unless it has tokens
 *     the rows of the next ring, if a change is in progress
 *
 * A row lists the owners of one partition, and is encoded against a reference row. For the next
 * ring, that is the row of the same hashes in the current ring, if there is one. Otherwise it is
 * the preceding row. All numbers in the rows are LEB128:
 *
 *     0, n      the next n rows each equal their reference
 *     1..8      one owner: the member at that position of the reference
 *     9 + id    one owner that the reference lacks
 *
 * A change therefore takes space only for the partitions that it moves. Rows name members by an ID
 * that does not shift with the roster, which keeps the delta between two epochs small as well. */
#include "base/bytes.h"
#include "henge/topology.h"
#include "ring/partitions.h"
#include "core/managed/record/topology_record.h"
#include <string.h>

enum { CODE_RUN = 0, CODE_ID = 1 + HENGE_ROUTE_OWNERS_MAX, BITS_MAX = 16, NUMBER_BITS = 21 };

static_assert(1 << BITS_MAX == PARTITIONS_MAX, "the encoding covers every table");

bool topology_tables_are_needed(const struct topology_record *record) {
    bool is_needed = record->is_partitioned;
    for (uint32_t i = 0; i < record->queue_count; i++) {
        is_needed |= record->queue[i].kind == HENGE_CHANGE_PARTITION;
    }
    return is_needed;
}

static uint32_t width_of(const struct topology_record *record, enum henge_ring_which which) {
    uint32_t owners = 0;
    for (uint32_t i = 0; i < record->members_count && owners < record->replicas; i++) {
        owners += topology_member_weight(&record->members[i], which) != 0;
    }
    return owners;
}

static size_t table_bytes(const struct topology_table *table) {
    return (size_t)table->partitions * table->width * sizeof(*table->ids);
}

/* --- Validation --- */

struct id_set {
    uint64_t words[(UINT16_MAX + 1) / 64];
};

static bool id_set_has(const struct id_set *set, uint16_t id) {
    return (set->words[id / 64] >> id % 64 & 1) != 0;
}

static void id_set_add(struct id_set *set, uint16_t id) {
    set->words[id / 64] |= UINT64_C(1) << id % 64;
}

static bool is_count_valid(uint32_t count) {
    return count >= 2 && count <= PARTITIONS_MAX && (count & (count - 1)) == 0;
}

static const char *table_problem(const struct topology_record *record,
                                 enum henge_ring_which which) {
    const struct topology_table *table = &record->tables[which];
    if (!is_count_valid(table->partitions) || table->width == 0 ||
        table->width != width_of(record, which)) {
        return "the number of partitions, or of their owners, is wrong";
    }
    struct id_set owners = {{0}};
    for (uint32_t i = 0; i < record->members_count; i++) {
        if (topology_member_weight(&record->members[i], which) != 0) {
            id_set_add(&owners, record->members[i].table_id);
        }
    }
    for (size_t partition = 0; partition < table->partitions; partition++) {
        const uint16_t *row = table->ids + partition * table->width;
        for (uint32_t rank = 0; rank < table->width; rank++) {
            bool is_valid = id_set_has(&owners, row[rank]);
            for (uint32_t before = 0; before < rank; before++) {
                is_valid &= row[before] != row[rank];
            }
            if (!is_valid) {
                return "an owner of a partition is not in that ring, or occurs twice";
            }
        }
    }
    return NULL;
}

const char *topology_tables_problem(const struct topology_record *record) {
    const struct topology_table *current = &record->tables[HENGE_RING_CURRENT];
    const struct topology_table *next = &record->tables[HENGE_RING_NEXT];
    if (!record->is_partitioned) {
        return (current->partitions | next->partitions) == 0 ? NULL
                                                             : "a ring of tokens has partitions";
    }
    struct id_set ids = {{0}};
    for (uint32_t i = 0; i < record->members_count; i++) {
        if (id_set_has(&ids, record->members[i].table_id)) {
            return "two members have the same ID";
        }
        id_set_add(&ids, record->members[i].table_id);
    }
    if (next->partitions < current->partitions ||
        (record->partitions_max != 0 &&
         (!is_count_valid(record->partitions_max) || next->partitions > record->partitions_max))) {
        return "the next ring has too few or too many partitions";
    }
    const char *problem =
        current->partitions != 0 ? table_problem(record, HENGE_RING_CURRENT) : NULL;
    if (record->change_epoch != 0) {
        return problem != NULL ? problem : table_problem(record, HENGE_RING_NEXT);
    }
    return current->partitions != 0 && topology_tables_are_same(current, next)
               ? problem
               : "the next ring has other partitions, but no change is in progress";
}

/* --- Rows --- */

struct row {
    const uint16_t *ids;
    uint32_t width;
};

static struct row row_at(const struct topology_table *table, size_t partition) {
    return (struct row){table->ids + partition * table->width, table->width};
}

static struct row reference_of(const struct topology_record *record, enum henge_ring_which which,
                               size_t partition) {
    const struct topology_table *current = &record->tables[HENGE_RING_CURRENT];
    const struct topology_table *table = &record->tables[which];
    if (which == HENGE_RING_NEXT && current->partitions != 0) {
        return row_at(current, partition * current->partitions / table->partitions);
    }
    return partition > 0 ? row_at(table, partition - 1) : (struct row){table->ids, 0};
}

static bool rows_are_equal(struct row one, struct row other) {
    return one.width == other.width &&
           memcmp(one.ids, other.ids, one.width * sizeof(*one.ids)) == 0;
}

static uint32_t code_of(struct row reference, uint16_t id) {
    for (uint32_t rank = 0; rank < reference.width; rank++) {
        if (reference.ids[rank] == id) {
            return 1 + rank;
        }
    }
    return CODE_ID + (uint32_t)id;
}

/* --- Encoding --- */

static size_t put_number(struct bytes_writer *writer, uint32_t number) {
    size_t size = 1;
    for (; number >= 0x80; number >>= 7, size++) {
        bytes_put_u8(writer, (uint8_t)(number | 0x80));
    }
    bytes_put_u8(writer, (uint8_t)number);
    return size;
}

static size_t put_run(struct bytes_writer *writer, uint32_t length) {
    if (length == 0) {
        return 0;
    }
    bytes_put_u8(writer, CODE_RUN);
    return 1 + put_number(writer, length);
}

static size_t put_rows(const struct topology_record *record, enum henge_ring_which which,
                       struct bytes_writer *writer) {
    const struct topology_table *table = &record->tables[which];
    size_t size = 0;
    uint32_t run = 0;
    for (size_t partition = 0; partition < table->partitions; partition++) {
        const struct row row = row_at(table, partition);
        const struct row reference = reference_of(record, which, partition);
        if (rows_are_equal(row, reference)) {
            run++;
            continue;
        }
        size += put_run(writer, run);
        run = 0;
        for (uint32_t rank = 0; rank < row.width; rank++) {
            size += put_number(writer, code_of(reference, row.ids[rank]));
        }
    }
    return size + put_run(writer, run);
}

size_t topology_tables_put(const struct topology_record *record, struct bytes_writer *writer) {
    for (size_t which = 0; which < 2; which++) {
        const uint32_t partitions = record->tables[which].partitions;
        bytes_put_u8(writer, (uint8_t)(partitions == 0 ? 0 : __builtin_ctz(partitions)));
    }
    if (!record->is_partitioned) {
        return 2;
    }
    bytes_put_u32(writer, record->hash_id);
    bytes_put_u32(writer, record->partitions_max);
    for (uint32_t i = 0; i < record->members_count; i++) {
        bytes_put_u16(writer, record->members[i].table_id);
    }
    const size_t size = 2 + 2 * sizeof(uint32_t) + record->members_count * sizeof(uint16_t) +
                        put_rows(record, HENGE_RING_CURRENT, writer);
    return size + (record->change_epoch != 0 ? put_rows(record, HENGE_RING_NEXT, writer) : 0);
}

/* --- Decoding. It rejects everything that the encoder would have written differently. --- */

static uint32_t get_number(struct bytes_reader *reader) {
    uint32_t number = 0;
    for (uint32_t shift = 0; shift < NUMBER_BITS; shift += 7) {
        const uint8_t byte = bytes_get_u8(reader);
        number |= (uint32_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            reader->failed |= byte == 0 && shift > 0;
            return number;
        }
    }
    reader->failed = true;
    return 0;
}

/* `code` is that of the first owner. */
static void get_row(struct bytes_reader *reader, uint32_t code, struct row reference, uint16_t *ids,
                    uint32_t width) {
    for (uint32_t rank = 0; rank < width; rank++) {
        code = rank == 0 ? code : get_number(reader);
        ids[rank] =
            code - 1 < reference.width ? reference.ids[code - 1] : (uint16_t)(code - CODE_ID);
        reader->failed |= code != code_of(reference, ids[rank]);
    }
    reader->failed |= rows_are_equal((struct row){ids, width}, reference);
}

static void get_rows(struct bytes_reader *reader, const struct topology_record *record,
                     enum henge_ring_which which) {
    const struct topology_table *table = &record->tables[which];
    uint32_t run = 0;
    bool follows_run = false;
    for (size_t partition = 0; partition < table->partitions && !reader->failed; partition++) {
        const struct row reference = reference_of(record, which, partition);
        uint16_t *ids = table->ids + partition * table->width;
        if (run == 0) {
            const uint32_t code = get_number(reader);
            if (code != CODE_RUN) {
                get_row(reader, code, reference, ids, table->width);
                follows_run = false;
                continue;
            }
            run = get_number(reader);
            reader->failed |= follows_run || run == 0 || reference.width != table->width;
            follows_run = true;
        }
        if (!reader->failed) {
            memcpy(ids, reference.ids, table->width * sizeof(*ids));
            run--;
        }
    }
    reader->failed |= run != 0;
}

static bool get_table(struct memory *memory, struct bytes_reader *reader,
                      struct topology_record *record, enum henge_ring_which which, uint8_t bits) {
    struct topology_table *table = &record->tables[which];
    const uint32_t width = width_of(record, which);
    reader->failed |= width == 0 || width > HENGE_ROUTE_OWNERS_MAX;
    if (reader->failed) {
        return true;
    }
    *table = (struct topology_table){.partitions = UINT32_C(1) << bits, .width = width};
    table->ids = memory_alloc(memory, table_bytes(table), HENGE_MEMORY_RING);
    if (table->ids != NULL) {
        get_rows(reader, record, which);
    }
    return table->ids != NULL;
}

bool topology_tables_get(struct memory *memory, struct bytes_reader *reader,
                         struct topology_record *record) {
    const uint8_t bits = bytes_get_u8(reader);
    const uint8_t next_bits = bytes_get_u8(reader);
    reader->failed |= bits > next_bits || next_bits > BITS_MAX ||
                      (record->change_epoch == 0 && bits != next_bits);
    record->is_partitioned = next_bits != 0;
    if (reader->failed || !record->is_partitioned) {
        return true;
    }
    record->hash_id = bytes_get_u32(reader);
    record->partitions_max = bytes_get_u32(reader);
    for (uint32_t i = 0; i < record->members_count; i++) {
        record->members[i].table_id = bytes_get_u16(reader);
        reader->failed |= bits != 0 && record->members[i].choices_bytes != 0;
    }
    if (bits != 0 && !get_table(memory, reader, record, HENGE_RING_CURRENT, bits)) {
        return false;
    }
    if (record->change_epoch != 0) {
        return get_table(memory, reader, record, HENGE_RING_NEXT, next_bits);
    }
    record->tables[HENGE_RING_NEXT] = record->tables[HENGE_RING_CURRENT];
    return true;
}

void topology_tables_release(struct memory *memory, struct topology_record *record) {
    const struct topology_table *current = &record->tables[HENGE_RING_CURRENT];
    const struct topology_table *next = &record->tables[HENGE_RING_NEXT];
    if (next->ids != current->ids) {
        memory_release(memory, next->ids, table_bytes(next), HENGE_MEMORY_RING);
    }
    memory_release(memory, current->ids, table_bytes(current), HENGE_MEMORY_RING);
}
