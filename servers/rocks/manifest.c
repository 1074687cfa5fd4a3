/* manifest.c - see manifest.h.
 *
 * A manifest is a log (logs.c) of edits, each of which is a sequence of tagged fields. RocksDB
 * defines them in db/version_edit.h. Numbers are varints, and strings begin with their size. */
#include "servers/rocks/manifest.h"

#include "servers/rocks/logs.h"

enum {
    TAG_LOG = 2,
    TAG_NEXT_FILE = 3,
    TAG_LAST_SEQUENCE = 4,
    TAG_REMOVED_TABLE = 6,
    TAG_PREVIOUS_LOG = 9,
    TAG_OLDEST_LOG = 10,
    TAG_ADDED_TABLE = 103,
    TAG_IS_OPTIONAL = 1 << 13, /* a flag; such a field is a string */
    END_OF_ATTRIBUTES = 1
};

static size_t count_of(const struct table_set *set) {
    return buffer_size(&set->numbers) / sizeof(uint64_t);
}

static uint64_t number_at(const struct table_set *set, size_t index) {
    return ((const uint64_t *)(const void *)buffer_bytes(&set->numbers))[index];
}

static void add(struct table_set *set, uint64_t number) {
    buffer_append(&set->numbers, &number, sizeof(number));
}

bool table_set_has(const struct table_set *set, uint64_t number) {
    for (size_t i = 0; i < count_of(set); i++) {
        if (number_at(set, i) == number) {
            return true;
        }
    }
    return false;
}

static void skip_string(struct slice *edit) {
    (void)raw_take(edit, raw_take_varint(edit));
}

static uint64_t take_table(struct slice *edit) {
    (void)raw_take_varint(edit); /* its level */
    return raw_take_varint(edit);
}

/* A table's size, its first and last key and sequence number, and its tagged attributes. */
static void skip_description(struct slice *edit) {
    (void)raw_take_varint(edit);
    skip_string(edit);
    skip_string(edit);
    (void)raw_take_varint(edit);
    (void)raw_take_varint(edit);
    while (edit->bytes != NULL && raw_take_varint(edit) != END_OF_ATTRIBUTES) {
        skip_string(edit);
    }
}

/* Returns false if it is malformed, or has a field that no compaction is known to write. */
static bool parse_edit(struct slice edit, struct table_set *removed, struct table_set *added) {
    while (edit.size > 0) {
        const uint64_t tag = raw_take_varint(&edit);
        switch (tag) {
        case TAG_LOG:
        case TAG_NEXT_FILE:
        case TAG_LAST_SEQUENCE:
        case TAG_PREVIOUS_LOG:
        case TAG_OLDEST_LOG:
            (void)raw_take_varint(&edit);
            break;
        case TAG_REMOVED_TABLE:
            add(removed, take_table(&edit));
            break;
        case TAG_ADDED_TABLE:
            add(added, take_table(&edit));
            skip_description(&edit);
            break;
        default:
            if ((tag & TAG_IS_OPTIONAL) == 0) {
                return false;
            }
            skip_string(&edit);
        }
    }
    return edit.bytes != NULL;
}

/* A table that moves to another level is both removed and added. */
static void visit_edit(void *obsolete, struct slice edit) {
    struct table_set removed = {0}, added = {0};
    const bool is_understood = parse_edit(edit, &removed, &added);
    for (size_t i = 0; is_understood && i < count_of(&removed); i++) {
        if (!table_set_has(&added, number_at(&removed, i))) {
            add(obsolete, number_at(&removed, i));
        }
    }
    buffer_free(&removed.numbers);
    buffer_free(&added.numbers);
}

void manifest_find_obsolete(struct file_image file, struct table_set *obsolete) {
    (void)log_read_records(file, visit_edit, obsolete);
}
