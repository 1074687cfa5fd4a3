/* ring/member_list.c - see member_list.h. */
#include "ring/member_list.h"
#include "base/bytes.h"
#include "ring/ring_internal.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    FORMAT = 1,
    HEADER_BYTES = 1 + 4,
    NUMBERS_BYTES = 2 + 2 + 1 + 1,           /* vnodes, weight, ring state, length of the choices */
    MEMBER_BYTES_MIN = 2 + 3 + NUMBERS_BYTES /* a one-byte name and three empty labels */
};

/* --- Writing --- */

static const char *text_of(const char *text) {
    return text == NULL ? "" : text;
}

/* Applies the rules of henge_ring_build, and the label limits of cluster members. */
static const char *problem_of(const struct henge_ring_member *members, size_t index) {
    const char *problem = ring_caller_member_problem(members, index);
    if (problem != NULL) {
        return problem;
    }
    const struct henge_ring_member member = ring_caller_member(members, index);
    const char *const labels[] = {member.zone, member.region, member.role};
    for (size_t i = 0; i < sizeof(labels) / sizeof(labels[0]); i++) {
        if (strlen(text_of(labels[i])) >= HENGE_LABEL_BYTES) {
            return "zone, region or role is longer than 63 bytes";
        }
    }
    return NULL;
}

bool member_list_check(const struct henge_ring_member *members, size_t count, char *reason_out,
                       size_t reason_bytes) {
    if (count > SLOTS_MAX) {
        snprintf(reason_out, reason_bytes, "%zu members; the limit is %d", count, SLOTS_MAX);
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        const char *problem = problem_of(members, i);
        if (problem != NULL) {
            snprintf(reason_out, reason_bytes, "member %zu: %s", i, problem);
            return false;
        }
    }
    return true;
}

static int compare_names(const void *left, const void *right) {
    const struct henge_ring_member *first = left;
    const struct henge_ring_member *second = right;
    return strcmp(first->name, second->name);
}

/* Copies the caller's members in name order, without trailing zero choices, which have no
 * effect. */
static enum henge_status take(const struct henge_ring_member *members, size_t count,
                              struct henge_ring_member *taken, char *reason, size_t capacity) {
    uint64_t points = 0;
    for (size_t i = 0; i < count; i++) {
        taken[i] = ring_caller_member(members, i);
        while (taken[i].choices_bytes > 0 && taken[i].choices[taken[i].choices_bytes - 1] == 0) {
            taken[i].choices_bytes--;
        }
        points += (uint64_t)taken[i].vnodes * taken[i].weight;
    }
    if (points > RING_POINTS_MAX) {
        snprintf(reason, capacity,
                 "%" PRIu64 " virtual nodes in total (vnodes * weight); the limit is "
                 "%d",
                 points, RING_POINTS_MAX);
        return HENGE_INVALID;
    }
    qsort(taken, count, sizeof(*taken), compare_names);
    for (size_t i = 1; i < count; i++) {
        if (strcmp(taken[i - 1].name, taken[i].name) == 0) {
            snprintf(reason, capacity, "two members are named '%s'", taken[i].name);
            return HENGE_INVALID;
        }
    }
    return HENGE_OK;
}

static size_t bytes_of(const struct henge_ring_member *members, size_t count) {
    size_t bytes = HEADER_BYTES;
    for (size_t i = 0; i < count; i++) {
        const struct henge_ring_member *member = &members[i];
        bytes += strlen(member->name) + strlen(text_of(member->zone)) +
                 strlen(text_of(member->region)) + strlen(text_of(member->role)) + 4 +
                 NUMBERS_BYTES + member->choices_bytes;
    }
    return bytes;
}

static void put_text(struct bytes_writer *writer, const char *text) {
    bytes_put(writer, text_of(text), strlen(text_of(text)) + 1);
}

static void put_members(struct bytes_writer *writer, const struct henge_ring_member *members,
                        size_t count) {
    bytes_put_u8(writer, FORMAT);
    bytes_put_u32(writer, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        put_text(writer, members[i].name);
        put_text(writer, members[i].zone);
        put_text(writer, members[i].region);
        put_text(writer, members[i].role);
        bytes_put_u16(writer, members[i].vnodes);
        bytes_put_u16(writer, members[i].weight);
        bytes_put_u8(writer, (uint8_t)members[i].ring_state);
        bytes_put_u8(writer, (uint8_t)members[i].choices_bytes);
        bytes_put(writer, members[i].choices, members[i].choices_bytes);
    }
}

enum henge_status member_list_write(struct memory *memory, const struct henge_ring_member *members,
                                    size_t count, uint8_t **bytes_out, size_t *size_out,
                                    char *reason_out, size_t reason_bytes) {
    if (!member_list_check(members, count, reason_out, reason_bytes)) {
        return HENGE_INVALID;
    }
    struct henge_ring_member *taken =
        memory_alloc_array(memory, count, sizeof(*taken), HENGE_MEMORY_RING);
    if (taken == NULL) {
        snprintf(reason_out, reason_bytes, "out of memory");
        return HENGE_NO_MEMORY;
    }
    enum henge_status status = take(members, count, taken, reason_out, reason_bytes);
    if (status == HENGE_OK) {
        const size_t size = bytes_of(taken, count);
        uint8_t *bytes = memory_alloc(memory, size, HENGE_MEMORY_RING);
        if (bytes != NULL) {
            struct bytes_writer writer = bytes_writer_of(bytes, size);
            put_members(&writer, taken, count);
            *bytes_out = bytes;
            *size_out = size;
        } else {
            snprintf(reason_out, reason_bytes, "out of memory");
            status = HENGE_NO_MEMORY;
        }
    }
    memory_release(memory, taken, count * sizeof(*taken), HENGE_MEMORY_RING);
    return status;
}

/* --- Reading --- */

static bool get_member(struct bytes_reader *reader, struct ring_member *member) {
    *member = (struct ring_member){0};
    member->name = bytes_get_text(reader, HENGE_NAME_BYTES);
    member->zone = bytes_get_text(reader, HENGE_LABEL_BYTES);
    member->region = bytes_get_text(reader, HENGE_LABEL_BYTES);
    member->role = bytes_get_text(reader, HENGE_LABEL_BYTES);
    member->vnodes = bytes_get_u16(reader);
    member->weight = bytes_get_u16(reader);
    member->ring_state = bytes_get_u8(reader);
    member->choices_bytes = bytes_get_u8(reader);
    member->choices = bytes_get(reader, member->choices_bytes);
    if (reader->failed || member->name[0] == '\0' || member->ring_state > HENGE_RING_DRAINING ||
        member->choices_bytes > RING_CHOICES_BYTES ||
        (member->choices_bytes > 0 && member->choices[member->choices_bytes - 1] == 0)) {
        return false;
    }
    member->hash = ring_member_hash(member);
    return true;
}

static bool get_members(struct bytes_reader *reader, struct ring_member *members, uint32_t count) {
    uint64_t points = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (!get_member(reader, &members[i]) ||
            (i > 0 && strcmp(members[i - 1].name, members[i].name) >= 0)) {
            return false;
        }
        points += (uint64_t)members[i].vnodes * members[i].weight;
    }
    return bytes_left(reader) == 0 && points <= RING_POINTS_MAX;
}

enum henge_status member_list_read(struct memory *memory, const void *bytes, size_t size,
                                   struct ring_member **members_out, uint32_t *count_out) {
    struct bytes_reader reader = bytes_reader_of(bytes, size);
    const uint8_t format = bytes_get_u8(&reader);
    const uint32_t count = bytes_get_u32(&reader);
    if (format > FORMAT) {
        return HENGE_UNSUPPORTED;
    }
    if (reader.failed || format == 0 || count > SLOTS_MAX ||
        (size_t)count * MEMBER_BYTES_MIN > bytes_left(&reader)) {
        return HENGE_CORRUPT;
    }
    struct ring_member *members =
        memory_alloc_array(memory, count, sizeof(*members), HENGE_MEMORY_RING);
    if (members == NULL) {
        return HENGE_NO_MEMORY;
    }
    if (!get_members(&reader, members, count)) {
        memory_release(memory, members, count * sizeof(*members), HENGE_MEMORY_RING);
        return HENGE_CORRUPT;
    }
    *members_out = members;
    *count_out = count;
    return HENGE_OK;
}

static int compare_name(const void *name, const void *member) {
    return strcmp(name, ((const struct ring_member *)member)->name);
}

const struct ring_member *member_list_find(const struct ring_member *members, uint32_t count,
                                           const char *name) {
    return count > 0 ? bsearch(name, members, count, sizeof(*members), compare_name) : NULL;
}
