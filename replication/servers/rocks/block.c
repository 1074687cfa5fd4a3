/* block.c - see block.h. */
#include "replication/servers/rocks/block.h"

#include "replication/servers/frontend/frontend.h"
#include "replication/servers/rocks/tables.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { TRAILER_BYTES = 5 };         /* after each block: its compression type, and its checksum */
enum { FOLIO_BYTES_MAX = 2 << 20 }; /* the page cache drops only whole ones */

/* --- Errors --- */
static bool number_after(const char **text, const char *label, uint64_t *number_out) {
    const char *found = strstr(*text, label);
    char *end = NULL;
    if (found != NULL) {
        *number_out = strtoull(found + strlen(label), &end, 10);
        *text = end;
    }
    return found != NULL && end != found + strlen(label);
}

/* "block checksum mismatch: stored = 1, computed = 2, type = 4  in D/9.sst offset 0 size 9" */
static bool parse_mismatch(const char *error, struct block *block_out) {
    const char *text = strstr(error, "block checksum mismatch");
    uint64_t stored, computed;
    if (text == NULL || !number_after(&text, " = ", &stored) ||
        !number_after(&text, "computed = ", &computed) || (text = strrchr(text, '/')) == NULL) {
        return false;
    }
    block_out->checksum_error = (uint32_t)(computed - stored);
    return number_after(&text, "/", &block_out->table) &&
           number_after(&text, ".sst offset ", &block_out->offset) &&
           number_after(&text, " size ", &block_out->bytes);
}

/* "IO error: While pread offset 0 len 9: D/9.sst: Input/output error" */
static bool parse_unreadable(const char *error, struct block *block_out, char path_out[PATH_MAX]) {
    const char *text = error, *cause = strrchr(error, ':');
    if (cause == NULL || cause[1] != ' ' || strcmp(cause + 2, strerror(EIO)) != 0 ||
        !number_after(&text, "While pread offset ", &block_out->offset) ||
        !number_after(&text, " len ", &block_out->bytes) || cause < text + 2) {
        return false;
    }
    snprintf(path_out, PATH_MAX, "%.*s", (int)(cause - text - 2), text + 2);
    const char *name = strrchr(path_out, '/');
    return name != NULL && number_after(&name, "/", &block_out->table) && strcmp(name, ".sst") == 0;
}

bool block_parse(const char *error, struct block *block_out) {
    char path[PATH_MAX];
    *block_out = (struct block){0};
    block_out->is_unreadable = error != NULL && parse_unreadable(error, block_out, path);
    return block_out->is_unreadable || (error != NULL && parse_mismatch(error, block_out));
}

/* The end of the table tells the difference, provided that it is not read from the page cache. */
bool block_is_disk_failing(const char *error) {
    char path[PATH_MAX], byte;
    struct stat file;
    if (!parse_unreadable(error, &(struct block){0}, path)) {
        return false;
    }
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return errno != ENOENT; /* compacted */
    }
    bool is_readable = fstat(fd, &file) == 0;
    if (is_readable) {
        const off_t last = file.st_size - 1;
        (void)posix_fadvise(fd, last - last % FOLIO_BYTES_MAX, 0, POSIX_FADV_DONTNEED);
        is_readable = pread(fd, &byte, 1, last) == 1;
    }
    close(fd);
    return !is_readable;
}

bool block_is_in_data(const char *error) {
    char path[PATH_MAX];
    struct block block = {0};
    struct file_image file;
    const char *begin = strstr(error, " in ");
    snprintf(path, sizeof(path), "%s", begin != NULL ? begin + strlen(" in ") : "");
    char *name = strrchr(path, '/');
    if (name == NULL || !parse_mismatch(error, &block)) {
        return false;
    }
    *name++ = '\0';
    name[strcspn(name, " ")] = '\0';
    const bool is_data =
        file_image_load(path, name, &file) && block.offset < table_data_bytes(file);
    file_image_free(&file);
    return is_data;
}

/* --- Overwriting --- */
/* A block of zeros is uncompressed and has no entries. The first call writes the zeros, and the
 * second their checksum, which RocksDB has computed by then, whatever the table's algorithm. */
static bool rewrite_block(int fd, const struct block *block) {
    const size_t size = block->bytes + TRAILER_BYTES, checked = block->bytes + 1;
    char *bytes = allocate(size);
    uint32_t checksum;
    bool is_ok = pread(fd, bytes, size, (off_t)block->offset) == (ssize_t)size;
    if (bytes[0] == 0 && memcmp(bytes, bytes + 1, checked - 1) == 0) {
        memcpy(&checksum, bytes + checked, sizeof(checksum));
        checksum = htole32(le32toh(checksum) + block->checksum_error);
        memcpy(bytes + checked, &checksum, sizeof(checksum));
    } else {
        memset(bytes, 0, size);
    }
    is_ok = is_ok && pwrite(fd, bytes, size, (off_t)block->offset) == (ssize_t)size &&
            fdatasync(fd) == 0;
    free(bytes);
    return is_ok;
}

/* Overwrites the first unreadable page from the failed read on. It must be written whole, or the
 * kernel would have to read it first. The other blocks in it then fail their checksums. */
static bool rewrite_page(int fd, const struct block *block) {
    const size_t size = (size_t)sysconf(_SC_PAGESIZE);
    const uint64_t end = block->offset + block->bytes;
    char *zeros = allocate(size), byte;
    uint64_t at = block->offset - block->offset % size;
    while (at < end && pread(fd, &byte, 1, (off_t)at) >= 0) {
        at += size;
    }
    const bool is_ok =
        at >= end ||
        (errno == EIO && pwrite(fd, zeros, size, (off_t)at) == (ssize_t)size && fdatasync(fd) == 0);
    free(zeros);
    return is_ok;
}

static bool rewrite_step(int fd, const void *context) {
    const struct block *block = context;
    return (block->is_unreadable ? rewrite_page : rewrite_block)(fd, block);
}

static bool rewrite_byte(int fd, const void *context) {
    const struct patch *patch = context;
    return pwrite(fd, &patch->byte, 1, (off_t)patch->offset) == 1 && fdatasync(fd) == 0;
}

static enum henge_status change_table(const char *directory, uint64_t table,
                                      bool (*rewrite)(int fd, const void *context),
                                      const void *context) {
    char path[PATH_MAX], text[PATH_MAX + 128];
    snprintf(path, sizeof(path), "%s/%06" PRIu64 ".sst", directory, table);
    const int fd = open(path, O_RDWR | O_CLOEXEC);
    const bool is_ok = fd >= 0 ? rewrite(fd, context) : errno == ENOENT; /* compacted */
    snprintf(text, sizeof(text), "cannot overwrite a damaged block of %s: %s", path,
             strerror(errno));
    if (fd >= 0) {
        close(fd);
    }
    return is_ok ? HENGE_OK : log_error(text);
}

enum henge_status block_blank(const char *directory, const struct block *block) {
    return change_table(directory, block->table, rewrite_step, block);
}

enum henge_status block_patch(const char *directory, struct patch patch) {
    return change_table(directory, patch.table, rewrite_byte, &patch);
}
