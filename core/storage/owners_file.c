/* core/storage/owners_file.c - see owners_file.h. */
#include "core/storage/owners_file.h"
#include "base/hash.h"
#include "base/mutant.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define HEADER_FORMAT "# henge owners\nhash = %016" PRIx64 "\nowners = "
#define VOTES_LABEL "\nvotes = "

enum {
    VOTES_LABEL_BYTES = sizeof(VOTES_LABEL) - 1,
    HEADER_BYTES = sizeof("# henge owners\nhash = 0123456789abcdef\nowners = ") - 1,
    FILE_BYTES_MAX = 200 << 20 /* a full table of the largest records */
};

static void header_write(const uint8_t *bytes, size_t size, char header_out[HEADER_BYTES + 1]) {
    (void)snprintf(header_out, HEADER_BYTES + 1, HEADER_FORMAT, hash64(bytes, size));
}

/* The format is canonical, so the header must match what would be written for these bytes. */
static enum henge_status parse(struct memory *memory, const char *text,
                               struct saved_owners **saved_out, bool *has_votes_out) {
    if (strnlen(text, HEADER_BYTES) < HEADER_BYTES) {
        return HENGE_CORRUPT;
    }
    const char *ring = text + HEADER_BYTES;
    const size_t ring_size = strcspn(ring, "\n") / 2;
    const bool has_votes = strncmp(ring + 2 * ring_size, VOTES_LABEL, VOTES_LABEL_BYTES) == 0;
    const char *votes = ring + 2 * ring_size + (has_votes ? VOTES_LABEL_BYTES : 0);
    const size_t votes_size = strcspn(votes, "\n") / 2;
    if (strcmp(votes + 2 * votes_size, "\n") != 0) {
        return HENGE_CORRUPT;
    }
    struct saved_owners *saved = saved_owners_create(memory, ring_size, votes_size);
    if (saved == NULL) {
        return HENGE_NO_MEMORY;
    }
    char header[HEADER_BYTES + 1];
    if (data_hex_read(ring, ring_size, saved->bytes) &&
        data_hex_read(votes, votes_size, saved->bytes + ring_size)) {
        header_write(saved->bytes, saved->size, header);
        if (memcmp(text, header, HEADER_BYTES) == 0) {
            *saved_out = saved;
            *has_votes_out = has_votes;
            return HENGE_OK;
        }
    }
    saved_owners_destroy(memory, saved);
    return HENGE_CORRUPT;
}

static void text_release(struct memory *memory, char *text, size_t capacity) {
    const int reason = errno;
    memory_release(memory, text, capacity, HENGE_MEMORY_RING);
    errno = reason;
}

enum henge_status owners_file_read(struct memory *memory, const struct data_file *file,
                                   struct saved_owners **saved_out, bool *has_votes_out) {
    *saved_out = NULL;
    *has_votes_out = false;
    const size_t capacity = data_file_size(file) + 1;
    if (capacity > FILE_BYTES_MAX) {
        return HENGE_CORRUPT;
    }
    char *text = memory_alloc(memory, capacity, HENGE_MEMORY_RING);
    enum henge_status status =
        text != NULL ? data_file_read(file, text, capacity) : HENGE_NO_MEMORY;
    if (status == HENGE_OK) {
        status = parse(memory, text, saved_out, has_votes_out);
    }
    text_release(memory, text, capacity);
    return status == HENGE_NOT_FOUND ? HENGE_OK : status;
}

/* The two files were written one after the other, so a crash may have changed just one. */
static enum henge_status append_votes(struct memory *memory, const struct saved_owners *votes,
                                      struct saved_owners **saved) {
    enum { BYTES_BEFORE_HASH = 16 };
    const size_t ring_size = *saved != NULL ? (*saved)->ring_size : 0;
    const uint8_t *ring = *saved != NULL ? (*saved)->bytes : votes->bytes;
    struct bytes_reader reader = bytes_reader_of(votes->bytes, votes->size);
    (void)bytes_get(&reader, BYTES_BEFORE_HASH);
    const bool is_stale = bytes_get_u64(&reader) != hash64(ring, ring_size);
    if (reader.failed || (is_stale && !MUTANT(STALE_VOTES_RESTORED))) {
        return HENGE_OK;
    }
    struct saved_owners *both =
        saved_owners_create(memory, ring_size, BYTES_BEFORE_HASH + bytes_left(&reader));
    if (both == NULL) {
        return HENGE_NO_MEMORY;
    }
    struct bytes_writer writer = bytes_writer_of(both->bytes, both->size);
    bytes_put(&writer, ring, ring_size);
    bytes_put(&writer, votes->bytes, BYTES_BEFORE_HASH);
    bytes_put(&writer, reader.at, bytes_left(&reader));
    saved_owners_destroy(memory, *saved);
    *saved = both;
    return HENGE_OK;
}

enum henge_status votes_file_read(struct memory *memory, const struct data_file *file,
                                  struct saved_owners **saved) {
    struct saved_owners *votes;
    bool has_fourth_line;
    enum henge_status status = owners_file_read(memory, file, &votes, &has_fourth_line);
    if (votes != NULL) {
        status = has_fourth_line ? HENGE_CORRUPT : append_votes(memory, votes, saved);
    }
    saved_owners_destroy(memory, votes);
    return status;
}

enum henge_status owners_file_write(struct memory *memory, const struct data_file *file,
                                    const struct saved_owners *saved) {
    const size_t bytes = HEADER_BYTES + 2 * saved->size + VOTES_LABEL_BYTES + 1;
    char *text = memory_alloc(memory, bytes, HENGE_MEMORY_RING);
    if (text == NULL) {
        return HENGE_NO_MEMORY;
    }
    header_write(saved->bytes, saved->size, text);
    char *end = data_hex_write(saved->bytes, saved->ring_size, text + HEADER_BYTES);
    end = mempcpy(end, VOTES_LABEL, VOTES_LABEL_BYTES);
    *data_hex_write(saved->bytes + saved->ring_size, saved->size - saved->ring_size, end) = '\n';
    const enum henge_status status = data_file_supersede(file, text, bytes, "votes");
    text_release(memory, text, bytes);
    return status;
}
