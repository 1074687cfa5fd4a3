/* core/storage/owners_file.c - see owners_file.h. */
#include "core/storage/owners_file.h"
#include "base/hash.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define HEADER_FORMAT "# henge owners\nhash = %016" PRIx64 "\nowners = "

enum {
    HEADER_BYTES = sizeof("# henge owners\nhash = 0123456789abcdef\nowners = ") - 1,
    FILE_BYTES_MAX = 200 << 20 /* a full table of the largest records */
};

static void header_write(const uint8_t *bytes, size_t size, char header_out[HEADER_BYTES + 1]) {
    (void)snprintf(header_out, HEADER_BYTES + 1, HEADER_FORMAT, hash64(bytes, size));
}

/* The format is canonical, so the header must match what would be written for these bytes. */
static enum henge_status parse(struct memory *memory, const char *text, enum owners_part part,
                               struct saved_owners **saved) {
    const size_t bytes = strlen(text);
    if (bytes <= HEADER_BYTES || (bytes - HEADER_BYTES) % 2 != 1 || text[bytes - 1] != '\n') {
        return HENGE_CORRUPT;
    }
    const size_t size = (bytes - HEADER_BYTES) / 2, before = *saved != NULL ? (*saved)->size : 0;
    struct saved_owners *longer = part == OWNERS_PART_RING
                                      ? saved_owners_create(memory, size, 0)
                                      : saved_owners_create(memory, before, size);
    if (longer == NULL) {
        return HENGE_NO_MEMORY;
    }
    char header[HEADER_BYTES + 1];
    if (data_hex_read(text + HEADER_BYTES, size, longer->bytes + before)) {
        header_write(longer->bytes + before, size, header);
        if (memcmp(text, header, HEADER_BYTES) == 0) {
            if (*saved != NULL) {
                memcpy(longer->bytes, (*saved)->bytes, before);
            }
            saved_owners_destroy(memory, *saved);
            *saved = longer;
            return HENGE_OK;
        }
    }
    saved_owners_destroy(memory, longer);
    return HENGE_CORRUPT;
}

static void text_release(struct memory *memory, char *text, size_t capacity) {
    const int reason = errno;
    memory_release(memory, text, capacity, HENGE_MEMORY_RING);
    errno = reason;
}

enum henge_status owners_file_read(struct memory *memory, const struct data_file *file,
                                   enum owners_part part, struct saved_owners **saved) {
    const size_t capacity = data_file_size(file) + 1;
    if (capacity > FILE_BYTES_MAX) {
        return HENGE_CORRUPT;
    }
    char *text = memory_alloc(memory, capacity, HENGE_MEMORY_RING);
    enum henge_status status =
        text != NULL ? data_file_read(file, text, capacity) : HENGE_NO_MEMORY;
    if (status == HENGE_OK) {
        status = parse(memory, text, part, saved);
    }
    text_release(memory, text, capacity);
    return status == HENGE_NOT_FOUND ? HENGE_OK : status;
}

enum henge_status owners_file_write(struct memory *memory, const struct data_file *file,
                                    enum owners_part part, const struct saved_owners *saved) {
    const uint8_t *start = saved->bytes + (part == OWNERS_PART_RING ? 0 : saved->ring_size);
    const size_t size =
        part == OWNERS_PART_RING ? saved->ring_size : saved->size - saved->ring_size;
    if (size == 0 && data_file_size(file) <= HEADER_BYTES + 1) {
        return HENGE_OK;
    }
    const size_t bytes = HEADER_BYTES + 2 * size + 1;
    char *text = memory_alloc(memory, bytes, HENGE_MEMORY_RING);
    if (text == NULL) {
        return HENGE_NO_MEMORY;
    }
    header_write(start, size, text);
    *data_hex_write(start, size, text + HEADER_BYTES) = '\n';
    const enum henge_status status = data_file_write(file, text, bytes);
    text_release(memory, text, bytes);
    return status;
}
