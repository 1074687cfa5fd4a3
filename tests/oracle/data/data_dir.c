/* tests/oracle/data/data_dir.c - see data_dir.h. */
#include "tests/oracle/data/data_dir.h"
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

struct saved_file {
    struct saved_file *next;
    char name[sizeof(((struct dirent *)0)->d_name)];
    size_t size;
    char bytes[];
};

static void require_io(bool is_done, const char *name) {
    if (!is_done) {
        perror(name);
        abort();
    }
}

static const char *next_name(DIR *directory) {
    const struct dirent *entry = readdir(directory);
    while (entry != NULL && entry->d_name[0] == '.') {
        entry = readdir(directory);
    }
    return entry != NULL ? entry->d_name : NULL;
}

struct saved_file *data_dir_save(const char *path) {
    struct saved_file *files = NULL;
    DIR *directory = opendir(path);
    require_io(directory != NULL, path);
    for (const char *name; (name = next_name(directory)) != NULL;) {
        struct stat info;
        const int fd = openat(dirfd(directory), name, O_RDONLY | O_CLOEXEC);
        require_io(fd >= 0 && fstat(fd, &info) == 0, name);
        struct saved_file *file = malloc(sizeof(*file) + (size_t)info.st_size);
        require_io(file != NULL, name);
        *file = (struct saved_file){.next = files, .size = (size_t)info.st_size};
        snprintf(file->name, sizeof(file->name), "%s", name);
        require_io(read(fd, file->bytes, file->size) == info.st_size, name);
        close(fd);
        files = file;
    }
    closedir(directory);
    return files;
}

void data_dir_restore(const char *path, struct saved_file *files) {
    DIR *directory = opendir(path);
    require_io(directory != NULL, path);
    for (const char *name; (name = next_name(directory)) != NULL;) {
        require_io(unlinkat(dirfd(directory), name, 0) == 0, name);
    }
    while (files != NULL) {
        struct saved_file *file = files;
        const int fd = openat(dirfd(directory), file->name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
        require_io(fd >= 0 && write(fd, file->bytes, file->size) == (ssize_t)file->size, path);
        close(fd);
        files = file->next;
        free(file);
    }
    closedir(directory);
}

void data_dir_discard(struct saved_file *files) {
    for (struct saved_file *next; files != NULL; files = next) {
        next = files->next;
        free(files);
    }
}

void data_dir_remove(const char *path) {
    if (access(path, F_OK) == 0) {
        data_dir_restore(path, NULL);
        require_io(rmdir(path) == 0, path);
    }
}

void data_dir_reset(const char *path) {
    data_dir_remove(path);
    require_io(mkdir(path, 0700) == 0, path);
}
