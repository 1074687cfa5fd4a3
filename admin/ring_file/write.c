/* write.c - writes a ring file. See ring_file.h. */
#include "admin/ring_file/ring_file.h"

#include <inttypes.h>
#include <string.h>

static void put_label(const char *key, const char *label, FILE *out) {
    if (label != NULL && label[0] != '\0') {
        fprintf(out, " %s=", key);
        ring_file_put_word(label, out);
    }
}

void ring_file_write_member(const struct henge_ring_spec *spec,
                            const struct henge_ring_member *member, FILE *out) {
    const bool is_derived = spec->table == NULL && spec->tokens_count == 0;
    fputs("member ", out);
    ring_file_put_word(member->name, out);
    put_label("zone", member->zone, out);
    put_label("region", member->region, out);
    put_label("role", member->role, out);
    if (spec->tokens_count == 0) {
        fprintf(out, " weight=%u", member->weight);
    }
    if (is_derived) {
        fprintf(out, " vnodes=%u", member->vnodes);
    }
    if (spec->table == NULL) {
        fprintf(out, " state=%s", ring_file_states[member->ring_state]);
    }
    for (size_t i = 0; is_derived && i < member->choices_bytes; i++) {
        fprintf(out, "%s%02x", i == 0 ? " choices=" : "", member->choices[i]);
    }
    fputc('\n', out);
}

/* Writes each run of equal rows as one line. Rows that equal those of `except` are omitted. */
static void put_rows(const struct henge_ring_spec *spec, const char *keyword, const uint16_t *table,
                     const uint16_t *except, FILE *out) {
    const size_t width = spec->replicas, row_bytes = width * sizeof(*table);
    for (size_t first = 0, last; first < spec->partitions; first = last + 1) {
        const uint16_t *row = &table[first * width];
        last = first;
        if (except != NULL && memcmp(row, &except[first * width], row_bytes) == 0) {
            continue;
        }
        while (last + 1 < spec->partitions &&
               memcmp(row, &table[(last + 1) * width], row_bytes) == 0) {
            last++;
        }
        fprintf(out, "%s %zu", keyword, first);
        if (last > first) {
            fprintf(out, "-%zu", last);
        }
        for (size_t rank = 0; rank < width; rank++) {
            fputc(' ', out);
            ring_file_put_word(spec->members[row[rank]].name, out);
        }
        fputc('\n', out);
    }
}

/* Returns whether the member is gone once the change has completed. `table` is the next one. */
static bool has_departed(const struct henge_ring_spec *spec, const uint16_t *table, size_t index) {
    if (table == NULL) {
        return spec->members[index].ring_state == HENGE_RING_DRAINING;
    }
    bool is_kept = spec->members[index].weight > 0;
    for (size_t i = 0; !is_kept && i < (size_t)spec->partitions * spec->replicas; i++) {
        is_kept = table[i] == index;
    }
    return !is_kept;
}

bool ring_file_next_version(uint64_t version, uint64_t *next_out, struct reason *reason_out) {
    *next_out = version + 1;
    return version < UINT64_MAX ||
           reason_set(reason_out,
                      "the installed ring has the highest possible version; to reset it, "
                      "stop all nodes and delete NAME.installed from each data_dir");
}

void ring_file_write(const struct henge_ring_spec *spec, uint64_t version,
                     enum henge_ring_which which, FILE *out) {
    const bool is_next = which == HENGE_RING_NEXT;
    const uint16_t *table = is_next && spec->next_table != NULL ? spec->next_table : spec->table;
    fprintf(out, "version %" PRIu64 "\nhash %s\n", version, spec->has_own_hash ? "own" : "henge");
    for (size_t i = 0; i < spec->members_count; i++) {
        struct henge_ring_member member = spec->members[i];
        member.ring_state = is_next ? HENGE_RING_ACTIVE : member.ring_state;
        if (!is_next || !has_departed(spec, table, i)) {
            ring_file_write_member(spec, &member, out);
        }
    }
    for (size_t i = 0; i < spec->tokens_count; i++) {
        if (!is_next || !has_departed(spec, NULL, spec->tokens[i].member)) {
            fprintf(out, "token %016" PRIx64 " ", spec->tokens[i].hash);
            ring_file_put_word(spec->members[spec->tokens[i].member].name, out);
            fputc('\n', out);
        }
    }
    if (table != NULL) {
        fprintf(out, "partitions %u\n", spec->partitions);
        put_rows(spec, "partition", table, NULL, out);
    }
    if (!is_next && spec->next_table != NULL) {
        put_rows(spec, "next", spec->next_table, table, out);
    }
}
