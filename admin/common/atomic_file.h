/* atomic_file.h - replaces the content of a file in one step: readers, and a restart after a crash,
 * find either the old content or the new one.
 *
 * The content is written to PATH.part, synced and renamed. A symbolic link stays, and the file that
 * it names is replaced. Anything that is not a regular file (a FIFO, a terminal, /dev/null,
 * /dev/stdout) is written to directly. */
#ifndef ADMIN_COMMON_ATOMIC_FILE_H
#define ADMIN_COMMON_ATOMIC_FILE_H

#include <stddef.h>

/* False with errno. */
bool atomic_file_write(const char *path, const char *bytes, size_t size);

/* True if the path names this program's standard output. */
bool atomic_file_is_stdout(const char *path);

#endif
