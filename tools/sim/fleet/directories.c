/* tools/sim/fleet/directories.c - see directories.h. */
#include "tools/sim/fleet/directories.h"
#include "base/file_replace.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "services/transfers/state_log.h"
#include <dirent.h>
#include <err.h>
#include <fnmatch.h>
#include <ftw.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

enum { TORN_BYTES_MAX = 4096 };

struct saved_file {
    struct saved_file *next;
    char name[NAME_MAX + 1];
    size_t size;
    char bytes[];
};

/* NOLINTBEGIN(concurrency-mt-unsafe): there is one thread */
static void require(bool is_done, const char *path) {
    if (!is_done) {
        err(2, "cannot keep simulated data directories in %s", path);
    }
}

void directory_create_root(char root_out[DIRECTORY_ROOT_BYTES]) {
    const char *temporary = getenv("TMPDIR");
    const char *parent = temporary != nullptr ? temporary : "/tmp";
    parent = access("/dev/shm", W_OK) == 0 ? "/dev/shm" : parent;
    (void)snprintf(root_out, DIRECTORY_ROOT_BYTES, "%s/henge-sim-XXXXXX", parent);
    require(mkdtemp(root_out) != nullptr, parent);
}

static int remove_entry(const char *path, const struct stat *, int, struct FTW *) {
    return remove(path);
}

void directory_destroy(const char *path) {
    require(nftw(path, remove_entry, 4, FTW_DEPTH | FTW_PHYS) == 0 || errno == ENOENT, path);
}

/* Returns null at the end. */
static const char *next_name(DIR *directory) {
    const struct dirent *entry = readdir(directory);
    while (entry != nullptr && entry->d_name[0] == '.') {
        entry = readdir(directory);
    }
    return entry != nullptr ? entry->d_name : nullptr;
}
/* NOLINTEND(concurrency-mt-unsafe) */

void directory_clear(const char *path) {
    directory_destroy(path);
    require(mkdir(path, 0700) == 0, path);
}

struct saved_file *directory_save(const char *path) {
    struct saved_file *files = nullptr;
    DIR *directory = opendir(path);
    require(directory != nullptr, path);
    for (const char *name; (name = next_name(directory)) != nullptr;) {
        struct stat status;
        const int fd = openat(dirfd(directory), name, O_RDONLY | O_CLOEXEC);
        require(fd >= 0 && fstat(fd, &status) == 0, path);
        struct saved_file *file = malloc(sizeof(*file) + (size_t)status.st_size);
        require(file != nullptr, path);
        *file = (struct saved_file){.next = files, .size = (size_t)status.st_size};
        (void)snprintf(file->name, sizeof(file->name), "%s", name);
        require(read(fd, file->bytes, file->size) == status.st_size, path);
        close(fd);
        files = file;
    }
    closedir(directory);
    return files;
}

void directory_discard(struct saved_file *files) {
    for (struct saved_file *next; files != nullptr; files = next) {
        next = files->next;
        free(files);
    }
}

/* Appends some of the log's oldest rows, which would undo later saves if they counted. */
static bool tear(int fd, const struct saved_file *file) {
    const size_t size = min_of(file->size, (size_t)TORN_BYTES_MAX);
    struct bytes_reader header = bytes_reader_of(file->bytes, size);
    if (fnmatch("*.store-????????", file->name, 0) != 0 || size <= STATE_LOG_HEADER_BYTES ||
        bytes_get_u32(&header) != STATE_MAGIC || bytes_get_u32(&header) != STATE_FORMAT_LOG) {
        return true;
    }
    const size_t count =
        hash64(file->bytes, STATE_LOG_HEADER_BYTES) % (size - STATE_LOG_HEADER_BYTES);
    return file_write_all(fd, file->bytes + STATE_LOG_HEADER_BYTES, count);
}

static void restore(const char *path, struct saved_file *files, bool is_torn) {
    char name[PATH_MAX];
    directory_clear(path);
    for (const struct saved_file *file = files; file != nullptr; file = file->next) {
        (void)snprintf(name, sizeof(name), "%s/%s", path, file->name);
        const int fd = open(name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        require(fd >= 0 && file_write_all(fd, file->bytes, file->size) &&
                    (!is_torn || tear(fd, file)),
                path);
        close(fd);
    }
    directory_discard(files);
}

void directory_restore(const char *path, struct saved_file *files) {
    restore(path, files, false);
}

void directory_restore_torn(const char *path, struct saved_file *files) {
    restore(path, files, true);
}

void directory_copy(const char *from, const char *to) {
    directory_restore(to, directory_save(from));
}

size_t directory_largest_file(const char *path, const char *except, char *name_out,
                              size_t name_bytes) {
    size_t largest = 0;
    struct saved_file *files = directory_save(path);
    for (const struct saved_file *file = files; file != nullptr; file = file->next) {
        if (strstr(file->name, except) == nullptr && file->size > largest) {
            largest = file->size;
            (void)snprintf(name_out, name_bytes, "%s", file->name);
        }
    }
    directory_discard(files);
    return largest;
}

size_t directory_bytes(const char *path, const char *part) {
    size_t bytes = 0;
    struct saved_file *files = directory_save(path);
    for (const struct saved_file *file = files; file != nullptr; file = file->next) {
        bytes += strstr(file->name, part) != nullptr ? file->size : 0;
    }
    directory_discard(files);
    return bytes;
}
