/* ring_diff.c - `henge ring --diff FROM TO`: what moves between two rings saved in files. */
#include "tools/henge/ring/ring_diff.h"
#include "admin/common/json_tools.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/show.h"
#include "tools/henge/cli/table.h"

#include <henge/config.h>
#include <henge/ring.h>

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { READ_BYTES_MIN = 64 * 1024 };

/* Reads the whole file. Stops once it is larger than any saved ring. NULL without memory. */
static char *read_all(FILE *file, size_t *bytes_out) {
    size_t capacity = 0;
    size_t bytes = 0;
    char *buffer = NULL;
    while (bytes == capacity && capacity <= RING_FILE_BYTES_MAX) {
        capacity = capacity == 0 ? READ_BYTES_MIN : 2 * capacity;
        char *bigger = realloc(buffer, capacity);
        if (bigger == NULL) {
            free(buffer);
            return NULL;
        }
        buffer = bigger;
        bytes += fread(buffer + bytes, 1, capacity - bytes, file);
    }
    *bytes_out = bytes;
    return buffer;
}

/* Loads the ring from a file. NULL with the reason. */
static struct henge_ring *ring_read(const char *path, struct reason *reason) {
    FILE *file = fopen(path, "rb");
    if (file == NULL) {
        reason_set(reason, "%.300s: %s", path, strerror(errno));
        return NULL;
    }
    size_t size = 0;
    char *bytes = read_all(file, &size);
    const bool is_read = !ferror(file);
    fclose(file);
    struct henge_ring *ring = NULL;
    if (!is_read) {
        reason_set(reason, "%.300s: cannot be read", path);
    } else if (bytes == NULL) {
        reason_set(reason, "%.300s: out of memory", path);
    } else {
        const enum henge_status status = henge_ring_load(NULL, bytes, size, &ring);
        if (status != HENGE_OK) {
            reason_set(reason, "%.300s: not a saved ring: %s", path, henge_status_text(status));
        }
    }
    free(bytes);
    return ring;
}

/* The names of the owners whose bit is set. */
static json_t *names_json(const struct henge_ring *ring, const uint16_t *slots, uint32_t count,
                          uint32_t bits) {
    json_t *list = json_array();
    for (uint32_t i = 0; i < count; i++) {
        if ((bits & 1u << i) != 0) {
            json_append_text(list, henge_ring_name(ring, slots[i]));
        }
    }
    return list;
}

static json_t *move_json(const struct henge_ring *from, const struct henge_ring *to,
                         const struct henge_ring_move *move) {
    json_t *object = json_object();
    json_put_hex(object, "after", move->after);
    json_put_hex(object, "until", move->until);
    json_put(object, "old", names_json(from, move->old_slots, move->old_count, UINT32_MAX));
    json_put(object, "new", names_json(to, move->new_slots, move->new_count, UINT32_MAX));
    json_put(object, "lost", names_json(from, move->old_slots, move->old_count, move->lost));
    json_put(object, "gained", names_json(to, move->new_slots, move->new_count, move->gained));
    return object;
}

static json_t *ring_json(const char *path, const struct henge_ring *ring) {
    json_t *object = json_object();
    json_put_text(object, "file", path);
    json_put_hex(object, "ring_fingerprint", henge_ring_fingerprint(ring));
    json_put_u64(object, "members_count", henge_ring_members_count(ring));
    json_put_u64(object, "points", henge_ring_points_count(ring));
    return object;
}

static json_t *ranges_json(const struct henge_ring *from, const struct henge_ring *to,
                           size_t count) {
    json_t *ranges = json_array();
    struct henge_ring_diff_cursor cursor;
    struct henge_ring_move move;
    if (henge_ring_diff_begin(from, to, count, &cursor) == HENGE_OK) {
        while (henge_ring_diff_next(&cursor, &move) == HENGE_OK) {
            (void)json_array_append_new(ranges, move_json(from, to, &move));
        }
    }
    return ranges;
}

static json_t *compare(const struct henge_ring *from, const struct henge_ring *to, size_t count,
                       struct reason *reason) {
    struct henge_ring_diff_sum primaries;
    struct henge_ring_diff_sum lists;
    if (henge_ring_diff(from, to, 1, NULL, 0, &primaries) != HENGE_OK ||
        henge_ring_diff(from, to, count, NULL, 0, &lists) != HENGE_OK) {
        reason_set(reason, "the replica count must be from 1 to %d", HENGE_ROUTE_OWNERS_MAX);
        return NULL;
    }
    json_t *document = json_object();
    json_put_u64(document, "count", count);
    json_put(document, "moved", json_real(primaries.share));
    json_put(document, "lists_moved", json_real(lists.share));
    json_put(document, "copies", json_real(lists.copies));
    json_put_u64(document, "moves", lists.moves);
    json_put(document, "ranges", ranges_json(from, to, count));
    return document;
}

json_t *ring_diff_json(const char *from, const char *to, size_t count, struct reason *reason_out) {
    struct henge_ring *old_ring = ring_read(from, reason_out);
    struct henge_ring *new_ring = old_ring == NULL ? NULL : ring_read(to, reason_out);
    json_t *document = NULL;
    if (new_ring != NULL) {
        document = compare(old_ring, new_ring, count, reason_out);
        json_put(document, "from", ring_json(from, old_ring));
        json_put(document, "to", ring_json(to, new_ring));
    }
    henge_ring_destroy(old_ring);
    henge_ring_destroy(new_ring);
    return document;
}

/* ---- for people ---- */

static bool is_among(const json_t *name, const json_t *names) {
    size_t index;
    json_t *other;
    json_array_foreach(names, index, other) {
        if (json_equal(name, other)) {
            return true;
        }
    }
    return false;
}

/* The owners in order, with a mark before those that are also in the list `marked`: "n1 -n2" */
static void owners_cell(struct table *table, const json_t *range, const char *key,
                        const char *marked, const char *mark) {
    char text[HENGE_ROUTE_OWNERS_MAX * (HENGE_NAME_BYTES + 2)] = "";
    size_t bytes = 0;
    size_t index;
    json_t *owner;
    json_array_foreach(json_object_get(range, key), index, owner) {
        const int more = snprintf(
            text + bytes, sizeof(text) - bytes, "%s%s%s", index == 0 ? "" : " ",
            is_among(owner, json_object_get(range, marked)) ? mark : "", json_string_value(owner));
        bytes += more > 0 && (size_t)more < sizeof(text) - bytes ? (size_t)more : 0;
    }
    table_cell(table, "%s", text);
}

static void ring_print(const char *which, const json_t *ring, FILE *out) {
    fprintf(out, "%s %s: fingerprint %s  %" PRId64 " members  %" PRId64 " points\n", which,
            json_text(ring, "file", "?"), json_text(ring, "ring_fingerprint", "?"),
            json_number(ring, "members_count", 0), json_number(ring, "points", 0));
}

void show_ring_diff(const json_t *document, FILE *out) {
    static const char *const headings[] = {"AFTER", "UNTIL", "OLD", "NEW", NULL};
    struct table *table = table_create(headings);
    size_t index;
    json_t *range;
    json_array_foreach(json_object_get(document, "ranges"), index, range) {
        table_cell(table, "%s", json_text(range, "after", "?"));
        table_cell(table, "%s", json_text(range, "until", "?"));
        owners_cell(table, range, "old", "lost", "-");
        owners_cell(table, range, "new", "gained", "+");
    }
    table_finish(table, out);
    ring_print("from", json_object_get(document, "from"), out);
    ring_print("to", json_object_get(document, "to"), out);
    show_moved(document, out);
}

int verb_ring_diff(const char *from, const char *to, size_t count) {
    struct reason reason = {""};
    json_t *document = ring_diff_json(from, to, count, &reason);
    if (document == NULL) {
        return command_fail("%s", reason.text);
    }
    int code = command_show(document, show_ring_diff);
    json_decref(document);
    return code;
}
