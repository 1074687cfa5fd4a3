/* tools/sim/history/fleet/directories.c - see directories.h. */
#include "tools/sim/history/fleet/directories.h"
#include "base/file_replace.h"
#include "tools/sim/engine/sim.h"
#include <dirent.h>
#include <ftw.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

static void require(bool is_done, const char *path) {
    if (!is_done) {
        fprintf(stderr, "henge-sim: cannot keep simulated data directories in %s: %s\n", path,
                strerror(errno));
        exit(SIM_EXIT_ERROR);
    }
}

void directory_create_root(char root_out[DIRECTORY_ROOT_BYTES]) {
    const char *temporary = getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/tmp";
    const char *parent = access("/dev/shm", W_OK) == 0 ? "/dev/shm" : temporary;
    snprintf(root_out, DIRECTORY_ROOT_BYTES, "%s/henge-sim-XXXXXX", parent);
    require(mkdtemp(root_out) != NULL, parent);
}

static int remove_entry(const char *path, const struct stat *status, int type, struct FTW *place) {
    (void)status, (void)type, (void)place;
    return remove(path);
}

void directory_remove(const char *path) {
    require(nftw(path, remove_entry, 4, FTW_DEPTH | FTW_PHYS) == 0 || errno == ENOENT, path);
}

void directory_clear(const char *path) {
    directory_remove(path);
    require(mkdir(path, 0700) == 0, path);
}

/* Returns NULL at the end. */
static const char *next_file(DIR *directory) {
    const struct dirent *entry;
    do {
        entry = readdir(directory);
    } while (entry != NULL && entry->d_name[0] == '.');
    return entry != NULL ? entry->d_name : NULL;
}

static void copy_file(DIR *from, const char *name, const char *to) {
    char path[PATH_MAX], bytes[4096];
    snprintf(path, sizeof(path), "%s/%s", to, name);
    const int source = openat(dirfd(from), name, O_RDONLY | O_CLOEXEC);
    const int target = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    require(source >= 0 && target >= 0, to);
    for (ssize_t count; (count = read(source, bytes, sizeof(bytes))) != 0;) {
        require(count > 0 && file_write_all(target, bytes, (size_t)count), to);
    }
    close(source);
    close(target);
}

void directory_copy(const char *from, const char *to) {
    DIR *directory = opendir(from);
    require(directory != NULL, from);
    directory_clear(to);
    for (const char *name; (name = next_file(directory)) != NULL;) {
        copy_file(directory, name, to);
    }
    closedir(directory);
}

static size_t file_bytes(DIR *directory, const char *name) {
    struct stat status;
    require(fstatat(dirfd(directory), name, &status, 0) == 0, name);
    return (size_t)status.st_size;
}

size_t directory_largest_file(const char *path, const char *except, char *name_out,
                              size_t name_bytes) {
    size_t largest = 0;
    DIR *directory = opendir(path);
    require(directory != NULL, path);
    for (const char *name; (name = next_file(directory)) != NULL;) {
        const size_t bytes = file_bytes(directory, name);
        if (strstr(name, except) == NULL && bytes > largest) {
            largest = bytes;
            snprintf(name_out, name_bytes, "%s", name);
        }
    }
    closedir(directory);
    return largest;
}

size_t directory_bytes(const char *path, const char *part) {
    size_t bytes = 0;
    DIR *directory = opendir(path);
    require(directory != NULL, path);
    for (const char *name; (name = next_file(directory)) != NULL;) {
        bytes += strstr(name, part) != NULL ? file_bytes(directory, name) : 0;
    }
    closedir(directory);
    return bytes;
}
