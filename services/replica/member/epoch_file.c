/* services/replica/member/epoch_file.c - see epoch_file.h. */
#include "services/replica/member/epoch_file.h"
#include "core/storage/data_file.h"
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { FILE_BYTES = 2 * 17 };

static struct data_file file_of(const struct henge_config *config) {
    return (struct data_file){
        .directory = config->data_dir, .name = config->name, .suffix = "storage"};
}

uint64_t epoch_file_read(const struct henge_config *config, uint64_t disk_id) {
    const struct data_file file = file_of(config);
    char text[FILE_BYTES + 1];
    char *end;
    if (config->data_dir[0] == '\0' || data_file_read(&file, text, sizeof(text)) != HENGE_OK ||
        strtoull(text, &end, 16) != disk_id) {
        return 0;
    }
    const uint64_t epoch = strtoull(end, &end, 16);
    return end == text + FILE_BYTES - 1 ? epoch : 0;
}

/* Overwriting in place needs no free space, and a single sector is not torn. */
bool epoch_file_write(const struct henge_config *config, uint64_t disk_id, uint64_t epoch) {
    const struct data_file file = file_of(config);
    char path[DATA_PATH_BYTES], text[FILE_BYTES + 1];
    const int fd = open(data_file_path(&file, path), O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    if (fd < 0) {
        return false;
    }
    (void)snprintf(text, sizeof(text), "%016" PRIx64 " %016" PRIx64 "\n", disk_id, epoch);
    const bool is_written = write(fd, text, FILE_BYTES) == FILE_BYTES;
    return close(fd) == 0 && is_written;
}
