/* tools/sim/history/fleet/directories.h - the data directories of simulated machines. They are
 * real, and are kept in memory if the host has /dev/shm. A failure ends the program. */
#ifndef TOOLS_SIM_HISTORY_FLEET_DIRECTORIES_H
#define TOOLS_SIM_HISTORY_FLEET_DIRECTORIES_H

#include <stddef.h>

enum { DIRECTORY_ROOT_BYTES = 128 };

void directory_create_root(char root_out[DIRECTORY_ROOT_BYTES]);
/* Leaves an empty directory, whether or not it existed. */
void directory_clear(const char *path);
/* Replaces the files of `to`. */
void directory_copy(const char *from, const char *to);
/* Also removes its subdirectories. */
void directory_remove(const char *path);
/* Returns the size of the largest file without `except` in its name, and stores that name. */
size_t directory_largest_file(const char *path, const char *except, char *name_out,
                              size_t name_bytes);
/* Returns the total size of the files with `part` in their names. */
size_t directory_bytes(const char *path, const char *part);

#endif
