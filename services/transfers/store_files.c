/* services/transfers/store_files.c - see store_files.h. */
#include "services/transfers/store_files.h"
#include "base/hash.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define STORE_PREFIX "store-"

enum { ID_DIGITS = 8, CHECKSUM_BYTES = 8 };

struct data_file store_file_named(const struct henge_config *config, uint32_t role_id,
                                  uint32_t name_id, const char *extension,
                                  char suffix[STORE_SUFFIX_BYTES]) {
    (void)snprintf(suffix, STORE_SUFFIX_BYTES, STORE_PREFIX "%08" PRIx32 "%s",
                   (uint32_t)hash64_pair(role_id, name_id), extension);
    return (struct data_file){
        .directory = config->data_dir, .name = config->name, .suffix = suffix};
}

struct data_file store_file_of(const struct henge_transfers *transfers, const char *extension,
                               char suffix[STORE_SUFFIX_BYTES]) {
    return store_file_named(transfers->env->config, transfers->link->role_id,
                            transfers->link->name_id, extension, suffix);
}

size_t store_file_owner_bytes(const char *file_name) {
    const char *dot = strrchr(file_name, '.');
    if (dot == NULL || strncmp(dot + 1, STORE_PREFIX, strlen(STORE_PREFIX)) != 0) {
        return 0;
    }
    const char *id = dot + 1 + strlen(STORE_PREFIX);
    const bool has_id = strlen(id) == ID_DIGITS && strspn(id, "0123456789abcdef") == ID_DIGITS;
    return has_id ? (size_t)(dot - file_name) : 0;
}

enum henge_status store_file_read(struct memory *memory, const struct data_file *file,
                                  struct file_content *content_out) {
    char path[DATA_PATH_BYTES];
    const size_t size = file->directory[0] == '\0' ? 0 : data_file_size(file);
    *content_out = (struct file_content){.size = size, .capacity = size};
    FILE *in = size == 0 ? NULL : fopen(data_file_path(file, path), "re");
    if (in == NULL) {
        return size == 0 ? HENGE_NOT_FOUND : HENGE_SYSTEM;
    }
    uint8_t *bytes = content_out->bytes = memory_alloc(memory, size, HENGE_MEMORY_CORE);
    const bool is_read = bytes != NULL && fread(bytes, 1, size, in) == size;
    (void)fclose(in);
    if (!is_read) {
        return bytes == NULL ? HENGE_NO_MEMORY : HENGE_SYSTEM;
    }
    return HENGE_OK;
}

void store_file_release(struct memory *memory, const struct file_content *content) {
    memory_release(memory, content->bytes, content->capacity, HENGE_MEMORY_CORE);
}

bool store_file_verify(const struct file_content *content, struct bytes_reader *reader_out) {
    if (content->size < CHECKSUM_BYTES) {
        return false;
    }
    *reader_out = bytes_reader_of(content->bytes, content->size - CHECKSUM_BYTES);
    struct bytes_reader checksum = bytes_reader_of(reader_out->end, CHECKSUM_BYTES);
    return bytes_get_u64(&checksum) == hash64(content->bytes, content->size - CHECKSUM_BYTES);
}
