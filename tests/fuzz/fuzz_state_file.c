/* The input as changes to a stored state file, whose checksums are then made right. A log that is
 * accepted yields an image with a valid checksum, whose ring either loads or is rejected. */
#include "base/hash.h"
#include "services/transfers/state_file.h"
#include "services/transfers/state_format.h"
#include "services/transfers/store_files.h"
#include "tests/fuzz/fuzz.h"

#ifndef STATE_VECTORS /* the build supplies an absolute path */
#define STATE_VECTORS "tests/vectors/state_file"
#endif

static void seal(const struct file_content *log) {
    struct bytes_reader rows =
        bytes_reader_of(log->bytes + STATE_LOG_HEADER_BYTES, log->size - STATE_LOG_HEADER_BYTES);
    uint64_t checksum = 0;
    while (!rows.failed && bytes_left(&rows) > 0) {
        const uint8_t *start = rows.at;
        (void)bytes_get(&rows, 5); /* the table and the index */
        (void)bytes_get(&rows, bytes_get_u32(&rows));
        checksum = hash64_pair(checksum, hash64(start, (size_t)(rows.at - start)));
    }
    struct bytes_writer header = bytes_writer_of(log->bytes + 16, 16);
    bytes_put_u64(&header, checksum);
    bytes_put_u64(&header, hash64(log->bytes, 24));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct data_file file = {.directory = STATE_VECTORS, .name = "format", .suffix = "3"};
    struct memory memory;
    struct file_content content;
    memory_init(&memory, NULL);
    ASSERT(store_file_read(&memory, &file, &content) == HENGE_OK);
    for (size_t i = 0; i + 2 < size; i += 3) {
        content.bytes[(size_t)(data[i] << 8 | data[i + 1]) % content.size] = data[i + 2];
    }
    seal(&content);
    const uint8_t *log = content.bytes;
    if (state_file_image(&memory, &content) == HENGE_OK && content.bytes != log) {
        struct bytes_reader reader;
        struct henge_ring *ring = NULL;
        uint32_t replicas;
        ASSERT(store_file_verify(&content, &reader));
        if (state_format_open(&reader)) {
            (void)state_format_ring(&memory, reader, &ring, &replicas);
        }
        henge_ring_destroy(ring);
    }
    store_file_release(&memory, &content);
    return 0;
}
