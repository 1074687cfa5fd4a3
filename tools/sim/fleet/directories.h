/* tools/sim/fleet/directories.h - the data directories of simulated machines. They are real, have
 * no subdirectories, and are kept in memory if the host has /dev/shm. A failure ends the program.
 * One thread. */
#ifndef TOOLS_SIM_FLEET_DIRECTORIES_H
#define TOOLS_SIM_FLEET_DIRECTORIES_H

#include <stddef.h>

enum { DIRECTORY_ROOT_BYTES = 128 };

struct saved_file;

void directory_create_root(char root_out[DIRECTORY_ROOT_BYTES]);
/* Leaves an empty directory, whether or not it existed. */
void directory_clear(const char *path);
/* Also removes a root. The path need not exist. */
void directory_destroy(const char *path);

/* Returns a snapshot of the files, which is null if there are none. */
struct saved_file *directory_save(const char *path);
/* Makes the snapshot the contents of the directory, which need not exist, and frees it. */
void directory_restore(const char *path, struct saved_file *files);
void directory_discard(struct saved_file *files);
void directory_copy(const char *from, const char *to);
/* Turns an orderly shutdown into a crash: restores a snapshot from before it, in which a save of
 * the transfers' state file (services/transfers/state_log.h) was interrupted. */
void directory_restore_torn(const char *path, struct saved_file *files);

/* Returns the size of the largest file without `except` in its name, and stores that name. */
size_t directory_largest_file(const char *path, const char *except, char *name_out,
                              size_t name_bytes);
/* Returns the total size of the files with `part` in their names. */
size_t directory_bytes(const char *path, const char *part);

#endif
