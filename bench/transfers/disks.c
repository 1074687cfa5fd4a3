/* bench/transfers/disks.c - see disks.h. */
#include "bench/transfers/disks.h"
#include "bench/transfers/require.h"
#include <ftw.h>
#include <sys/stat.h>
#include <unistd.h>

static char root[64];
static uint64_t bytes_written;

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker's --wrap chooses these names */
ssize_t __real_write(int fd, const void *bytes, size_t count);
ssize_t __wrap_write(int fd, const void *bytes, size_t count);

ssize_t __wrap_write(int fd, const void *bytes, size_t count) {
    struct stat status;
    const ssize_t written = __real_write(fd, bytes, count);
    if (written > 0 && fstat(fd, &status) == 0 && S_ISREG(status.st_mode)) {
        bytes_written += (uint64_t)written;
    }
    return written;
}
/* NOLINTEND(bugprone-reserved-identifier) */

uint64_t disks_bytes_written(void) {
    return bytes_written;
}

static int remove_entry(const char *path, const struct stat *status, int type, struct FTW *place) {
    (void)status, (void)type, (void)place;
    return remove(path);
}

void disk_remove(const char *path) {
    /* NOLINTNEXTLINE(concurrency-mt-unsafe): there is one thread */
    if (nftw(path, remove_entry, 4, FTW_DEPTH | FTW_PHYS) != 0) {
        perror(path);
    }
}

static void remove_root(void) {
    disk_remove(root);
}

void disk_create(char path_out[HENGE_PATH_BYTES]) {
    if (root[0] == '\0') {
        snprintf(root, sizeof(root), "%s/henge-bench-XXXXXX",
                 access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp");
        require(mkdtemp(root) != NULL && atexit(remove_root) == 0,
                "cannot create a directory in /dev/shm or /tmp");
    }
    snprintf(path_out, HENGE_PATH_BYTES, "%s/XXXXXX", root);
    require(mkdtemp(path_out) != NULL, "cannot create a data directory");
}
