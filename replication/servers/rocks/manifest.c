/* manifest.c - see manifest.h.
 *
 * A manifest is a log (logs.c) of edits, each of which is a sequence of tagged fields. RocksDB
 * defines them in db/version_edit.h. Numbers are varints, and strings begin with their size. */
#include "replication/servers/rocks/manifest.h"

#include "replication/servers/rocks/logs.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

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

struct changes {
    struct table_set removed, added;
    struct table_set incomplete; /* those of `added` whose files are missing or truncated */
};

struct replay {
    int directory;
    struct table_set obsolete;
    struct table_set lost; /* the incomplete outputs of compactions that are still live */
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

static void add_all(struct table_set *set, const struct table_set *from,
                    const struct table_set *except) {
    for (size_t i = 0; i < count_of(from); i++) {
        if (except == NULL || !table_set_has(except, number_at(from, i))) {
            add(set, number_at(from, i));
        }
    }
}

static void skip_string(struct slice *edit) {
    (void)raw_take(edit, raw_take_varint(edit));
}

static uint64_t take_table(struct slice *edit) {
    (void)raw_take_varint(edit); /* its level */
    return raw_take_varint(edit);
}

/* A table's first and last key and sequence number, and its tagged attributes. */
static void skip_description(struct slice *edit) {
    skip_string(edit);
    skip_string(edit);
    (void)raw_take_varint(edit);
    (void)raw_take_varint(edit);
    while (edit->bytes != NULL && raw_take_varint(edit) != END_OF_ATTRIBUTES) {
        skip_string(edit);
    }
}

static void take_added_table(struct slice *edit, int directory, struct changes *changes) {
    const uint64_t number = take_table(edit);
    const uint64_t size = raw_take_varint(edit);
    char name[32];
    struct stat file;
    skip_description(edit);
    add(&changes->added, number);
    snprintf(name, sizeof(name), "%06" PRIu64 ".sst", number);
    if (fstatat(directory, name, &file, 0) != 0 || (uint64_t)file.st_size < size) {
        add(&changes->incomplete, number);
    }
}

/* Returns false if it is malformed, or has a field that no compaction is known to write. */
static bool parse_edit(struct slice edit, int directory, struct changes *changes) {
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
            add(&changes->removed, take_table(&edit));
            break;
        case TAG_ADDED_TABLE:
            take_added_table(&edit, directory, changes);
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
static void visit_edit(void *context, struct slice edit) {
    struct replay *replay = context;
    struct changes changes = {0};
    if (parse_edit(edit, replay->directory, &changes) && count_of(&changes.removed) > 0) {
        struct table_set lost = {0};
        add_all(&replay->obsolete, &changes.removed, &changes.added);
        add_all(&lost, &replay->lost, &changes.removed);
        add_all(&lost, &changes.incomplete, NULL);
        buffer_free(&replay->lost.numbers);
        replay->lost = lost;
    }
    buffer_free(&changes.removed.numbers);
    buffer_free(&changes.added.numbers);
    buffer_free(&changes.incomplete.numbers);
}

void manifest_find_obsolete(struct file_image file, int directory, struct table_set *obsolete) {
    struct replay replay = {.directory = directory};
    (void)log_read_records(file, visit_edit, &replay);
    if (count_of(&replay.lost) == 0) {
        add_all(obsolete, &replay.obsolete, NULL);
    }
    buffer_free(&replay.obsolete.numbers);
    buffer_free(&replay.lost.numbers);
}
