/* tools/sim/history/store/torn_save.h - makes a simulated crash interrupt a save of the state file
 * (services/transfers/state_log.h). Header-only, because the data oracle also uses it. */
#ifndef TOOLS_SIM_HISTORY_STORE_TORN_SAVE_H
#define TOOLS_SIM_HISTORY_STORE_TORN_SAVE_H

#include "base/assert.h"
#include "base/hash.h"
#include "services/transfers/state_log.h"
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

/* Appends some of the log's oldest rows, which would undo later saves if they counted. */
static inline void torn_save_append(const char *path) {
    uint8_t bytes[4096];
    const int fd = open(path, O_RDWR | O_APPEND | O_CLOEXEC);
    const ssize_t size = read(fd, bytes, sizeof(bytes));
    ASSERT(size >= 0);
    struct bytes_reader header = bytes_reader_of(bytes, (size_t)size);
    if (size > STATE_LOG_HEADER_BYTES && bytes_get_u32(&header) == STATE_MAGIC &&
        bytes_get_u32(&header) == STATE_FORMAT_LOG) {
        const size_t count =
            hash64(bytes, STATE_LOG_HEADER_BYTES) % (size_t)(size - STATE_LOG_HEADER_BYTES);
        const ssize_t written = write(fd, bytes + STATE_LOG_HEADER_BYTES, count);
        ASSERT(written == (ssize_t)count);
    }
    close(fd);
}

static inline void torn_save_leave(const char *data_dir) {
    char pattern[PATH_MAX];
    glob_t found = {0};
    (void)snprintf(pattern, sizeof(pattern), "%s/*.store-????????", data_dir);
    (void)glob(pattern, 0, NULL, &found); /* NOLINT(concurrency-mt-unsafe): there is one thread */
    for (size_t i = 0; i < found.gl_pathc; i++) {
        torn_save_append(found.gl_pathv[i]);
    }
    globfree(&found);
}

#endif
