/* ring/spec_write.c - validates and encodes an application's spec. See spec.h. */
#include "base/bytes.h"
#include "base/caller_struct.h"
#include "ring/member_list.h"
#include "ring/ring_internal.h"
#include "ring/spec.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { HEADER_BYTES = 3 + 4, TABLE_HEADER_BYTES = 4 + 1 };

static size_t cells_of(const struct henge_ring_spec *spec) {
    return (size_t)spec->partitions * spec->replicas;
}

static const char *shape_problem(const struct henge_ring_spec *spec) {
    static const uint8_t zeros[sizeof(spec->unused)];
    const bool has_size = spec->partitions != 0 || spec->replicas != 0;
    if (memcmp(spec->unused, zeros, sizeof(zeros)) != 0) {
        return CALLER_STRUCT_UNKNOWN("henge_ring_spec");
    }
    if ((spec->members == NULL && spec->members_count > 0) ||
        (spec->tokens == NULL && spec->tokens_count > 0)) {
        return "the members or the tokens are NULL, but their count is not 0";
    }
    if (spec->members_count == 0 && (has_size || spec->tokens_count > 0 || spec->has_own_hash)) {
        return "a ring without members returns the cluster to gossip mode, so it cannot have "
               "tokens, a table or its own hash";
    }
    if (spec->tokens_count > 0 && has_size) {
        return "a ring has either tokens or a table, but not both";
    }
    if (spec->tokens_count > RING_POINTS_MAX) {
        return "a ring has at most 16777216 tokens";
    }
    if (spec->next_table != NULL && spec->table == NULL) {
        return "a next table needs a current one";
    }
    if ((has_size || spec->table != NULL) &&
        (spec->partitions < 1 || spec->partitions > HENGE_RING_PARTITIONS_MAX ||
         spec->replicas < 1 || spec->replicas > HENGE_ROUTE_OWNERS_MAX)) {
        return "a table has 1 to 65536 partitions, with 1 to 8 replicas each";
    }
    return NULL;
}

static bool check_table(const struct henge_ring_spec *spec, const uint16_t *table, const char *name,
                        char *reason, size_t capacity) {
    for (size_t i = 0; table != NULL && i < cells_of(spec); i++) {
        const size_t partition = i / spec->replicas, rank = i % spec->replicas;
        if (table[i] >= spec->members_count) {
            snprintf(reason, capacity,
                     "partition %zu of the %s: owner %u is not in the list of %zu members; every "
                     "partition needs %u owners",
                     partition, name, table[i], spec->members_count, spec->replicas);
            return false;
        }
        if (contains(&table[i - rank], rank, table[i])) {
            snprintf(reason, capacity, "partition %zu of the %s lists '%s' twice", partition, name,
                     ring_caller_member(spec->members, table[i]).name);
            return false;
        }
    }
    return true;
}

static const char *role_of(const struct henge_ring_member *member) {
    return member->role != NULL ? member->role : "";
}

/* A role cannot have a part of a table, so one owner with another role would empty its rings. */
static bool check_roles(const struct henge_ring_spec *spec, const uint16_t *table, char *reason,
                        size_t capacity) {
    if (table == NULL) {
        return true;
    }
    const struct henge_ring_member first = ring_caller_member(spec->members, spec->table[0]);
    for (size_t i = 0; i < cells_of(spec); i++) {
        const struct henge_ring_member owner = ring_caller_member(spec->members, table[i]);
        if (strcmp(role_of(&first), role_of(&owner)) != 0) {
            snprintf(reason, capacity,
                     "all owners in a table need the same role, or that role's ring would be "
                     "empty, but '%s' has \"%s\" and '%s' has \"%s\"",
                     first.name, role_of(&first), owner.name, role_of(&owner));
            return false;
        }
    }
    return true;
}

bool ring_spec_take(const struct henge_ring_spec *given, struct henge_ring_spec *spec_out,
                    char *reason_out, size_t reason_bytes) {
    const size_t first_bytes = CALLER_STRUCT_FIRST_BYTES(struct henge_ring_spec, unused);
    *spec_out = (struct henge_ring_spec){.size_bytes = sizeof(*spec_out)};
    const char *problem = given == NULL || !caller_struct_has_size(given, first_bytes)
                              ? "size_bytes is not set to sizeof(struct henge_ring_spec)"
                          : !caller_struct_read(spec_out, sizeof(*spec_out), first_bytes, given)
                              ? CALLER_STRUCT_UNKNOWN("henge_ring_spec")
                              : shape_problem(spec_out);
    if (problem != NULL) {
        snprintf(reason_out, reason_bytes, "%s", problem);
        return false;
    }
    return member_list_check(spec_out->members, spec_out->members_count, reason_out,
                             reason_bytes) &&
           check_table(spec_out, spec_out->table, "table", reason_out, reason_bytes) &&
           check_table(spec_out, spec_out->next_table, "next table", reason_out, reason_bytes) &&
           check_roles(spec_out, spec_out->table, reason_out, reason_bytes) &&
           check_roles(spec_out, spec_out->next_table, reason_out, reason_bytes);
}

/* --- Encoding an imported spec --- */

struct encoder {
    struct memory *memory;
    const struct henge_ring_spec *spec;
    char *reason;
    size_t capacity;
    enum spec_kind kind;
    /* These four are one block. */
    struct henge_ring_member *members; /* in the caller's order, as they are encoded */
    uint64_t *points;                  /* twice the tokens, half of which is scratch space */
    uint32_t *offsets;                 /* by rank */
    uint16_t *ranks;                   /* by the caller's index */
    uint8_t *list;
    size_t list_bytes;
    struct ring_spec listed; /* that list, decoded */
};

/* Clears the fields that the kind ignores, so that they cannot make equal rings differ. With
 * tokens, `vnodes` is their number. */
static bool take_members(const struct encoder *encoder) {
    const struct henge_ring_spec *spec = encoder->spec;
    for (size_t i = 0; i < spec->members_count; i++) {
        struct henge_ring_member *member = &encoder->members[i];
        *member = ring_caller_member(spec->members, i);
        member->size_bytes = sizeof(*member);
        if (encoder->kind == SPEC_TOKENS) {
            member->vnodes = member->weight = 0;
            member->choices_bytes = 0;
        } else if (encoder->kind == SPEC_TABLE) {
            member->vnodes = 1;
            member->ring_state = HENGE_RING_ACTIVE;
            member->choices_bytes = 0;
        }
    }
    for (size_t i = 0; i < spec->tokens_count; i++) {
        if (spec->tokens[i].member >= spec->members_count) {
            snprintf(encoder->reason, encoder->capacity,
                     "token %zu: member %" PRIu64 " is not in the list of %zu members", i,
                     spec->tokens[i].member, spec->members_count);
            return false;
        }
        struct henge_ring_member *member = &encoder->members[spec->tokens[i].member];
        if (member->vnodes == HENGE_RING_MEMBER_TOKENS_MAX) {
            snprintf(encoder->reason, encoder->capacity, "'%s' has more than %d tokens",
                     member->name, HENGE_RING_MEMBER_TOKENS_MAX);
            return false;
        }
        member->vnodes++;
        member->weight = 1;
    }
    return true;
}

/* Sorts the tokens, as points of the members' ranks. Returns false if two are equal. */
static bool sort_tokens(const struct encoder *encoder) {
    const struct henge_ring_spec *spec = encoder->spec;
    uint64_t *points = encoder->points;
    for (size_t i = 0; i < spec->tokens_count; i++) {
        points[i] =
            (spec->tokens[i].hash & POINT_TOKEN_MASK) | encoder->ranks[spec->tokens[i].member];
    }
    points_sort(points, points + spec->tokens_count, spec->tokens_count);
    for (size_t i = 1; i < spec->tokens_count; i++) {
        if (point_token(points[i - 1]) == point_token(points[i])) {
            snprintf(encoder->reason, encoder->capacity,
                     "'%s' and '%s' have tokens with the same upper 48 bits, %012" PRIx64
                     "; drop the one that owns no keys",
                     encoder->listed.members[point_slot(points[i - 1])].name,
                     encoder->listed.members[point_slot(points[i])].name, point_token(points[i]));
            return false;
        }
    }
    return true;
}

/* A counting sort by rank, which leaves each member's tokens in ascending order. */
static void put_tokens(const struct encoder *encoder, struct bytes_writer *writer) {
    const size_t count = encoder->spec->tokens_count;
    uint64_t *by_rank = encoder->points + count;
    for (uint32_t rank = 0, offset = 0; rank < encoder->listed.count; rank++) {
        encoder->offsets[rank] = offset;
        offset += encoder->listed.members[rank].vnodes;
    }
    for (size_t i = 0; i < count; i++) {
        by_rank[encoder->offsets[point_slot(encoder->points[i])]++] = encoder->points[i];
    }
    for (size_t i = 0; i < count; i++) {
        const uint64_t token = htole64(point_token(by_rank[i]));
        bytes_put(writer, &token, RING_TOKEN_BYTES);
    }
}

static bool has_next_table(const struct henge_ring_spec *spec) {
    return spec->next_table != NULL &&
           memcmp(spec->table, spec->next_table, cells_of(spec) * sizeof(*spec->table)) != 0;
}

static void put_tables(const struct encoder *encoder, struct bytes_writer *writer) {
    const struct henge_ring_spec *spec = encoder->spec;
    const uint16_t *const tables[] = {spec->table, has_next_table(spec) ? spec->next_table : NULL};
    bytes_put_u32(writer, spec->partitions);
    bytes_put_u8(writer, (uint8_t)spec->replicas);
    for (size_t which = 0; which < 2 && tables[which] != NULL; which++) {
        for (size_t i = 0; i < cells_of(spec); i++) {
            bytes_put_u16(writer, encoder->ranks[tables[which][i]]);
        }
    }
}

static enum henge_status put_all(const struct encoder *encoder, uint8_t **bytes_out,
                                 size_t *size_out) {
    const struct henge_ring_spec *spec = encoder->spec;
    const size_t tables_bytes =
        TABLE_HEADER_BYTES + (has_next_table(spec) ? 2 : 1) * cells_of(spec) * sizeof(uint16_t);
    const size_t size =
        HEADER_BYTES + encoder->list_bytes +
        (encoder->kind == SPEC_TABLE ? tables_bytes : spec->tokens_count * RING_TOKEN_BYTES);
    uint8_t *bytes = memory_alloc(encoder->memory, size, HENGE_MEMORY_RING);
    if (bytes == NULL) {
        return HENGE_NO_MEMORY;
    }
    struct bytes_writer writer = bytes_writer_of(bytes, size);
    bytes_put_u8(&writer, SPEC_FORMAT_IMPORTED);
    bytes_put_u8(&writer, spec->has_own_hash);
    bytes_put_u8(&writer, (uint8_t)encoder->kind);
    bytes_put_u32(&writer, (uint32_t)encoder->list_bytes);
    bytes_put(&writer, encoder->list, encoder->list_bytes);
    if (encoder->kind == SPEC_TABLE) {
        put_tables(encoder, &writer);
    } else {
        put_tokens(encoder, &writer);
    }
    *bytes_out = bytes;
    *size_out = size;
    return HENGE_OK;
}

static enum henge_status encode(struct encoder *encoder, uint8_t **bytes_out, size_t *size_out) {
    const size_t count = encoder->spec->members_count;
    enum henge_status status =
        take_members(encoder)
            ? member_list_write(encoder->memory, encoder->members, count, &encoder->list,
                                &encoder->list_bytes, encoder->reason, encoder->capacity)
            : HENGE_INVALID;
    if (status == HENGE_OK) {
        status =
            ring_spec_read(encoder->memory, encoder->list, encoder->list_bytes, &encoder->listed);
    }
    if (status != HENGE_OK) {
        return status;
    }
    for (size_t i = 0; i < count; i++) {
        encoder->ranks[i] = (uint16_t)ring_spec_rank_of(&encoder->listed, encoder->members[i].name);
    }
    status = sort_tokens(encoder) ? put_all(encoder, bytes_out, size_out) : HENGE_INVALID;
    ring_spec_release(encoder->memory, &encoder->listed);
    return status;
}

static enum henge_status write_imported(struct encoder *encoder, uint8_t **bytes_out,
                                        size_t *size_out) {
    const size_t count = encoder->spec->members_count, words = 2 * encoder->spec->tokens_count;
    const size_t block_bytes =
        count * (sizeof(*encoder->members) + sizeof(*encoder->offsets) + sizeof(*encoder->ranks)) +
        words * sizeof(*encoder->points);
    encoder->members = memory_alloc(encoder->memory, block_bytes, HENGE_MEMORY_RING);
    if (encoder->members == NULL) {
        return HENGE_NO_MEMORY;
    }
    encoder->points = (void *)(encoder->members + count);
    encoder->offsets = (void *)(encoder->points + words);
    encoder->ranks = (void *)(encoder->offsets + count);
    const enum henge_status status = encode(encoder, bytes_out, size_out);
    memory_release(encoder->memory, encoder->list, encoder->list_bytes, HENGE_MEMORY_RING);
    memory_release(encoder->memory, encoder->members, block_bytes, HENGE_MEMORY_RING);
    return status;
}

enum henge_status ring_spec_write(struct memory *memory, const struct henge_ring_spec *given,
                                  uint8_t **bytes_out, size_t *size_out, char *reason_out,
                                  size_t reason_bytes) {
    struct henge_ring_spec spec;
    if (!ring_spec_take(given, &spec, reason_out, reason_bytes)) {
        return HENGE_INVALID;
    }
    if (spec.partitions != 0 && spec.table == NULL) {
        snprintf(reason_out, reason_bytes, "`partitions` is set, but the table is NULL");
        return HENGE_INVALID;
    }
    struct encoder encoder = {.memory = memory,
                              .spec = &spec,
                              .reason = reason_out,
                              .capacity = reason_bytes,
                              .kind = spec.table != NULL      ? SPEC_TABLE
                                      : spec.tokens_count > 0 ? SPEC_TOKENS
                                                              : SPEC_DERIVED};
    if (encoder.kind == SPEC_DERIVED && !spec.has_own_hash) {
        return member_list_write(memory, spec.members, spec.members_count, bytes_out, size_out,
                                 reason_out, reason_bytes);
    }
    const enum henge_status status = write_imported(&encoder, bytes_out, size_out);
    if (status == HENGE_NO_MEMORY) {
        snprintf(reason_out, reason_bytes, "out of memory");
    }
    return status;
}
