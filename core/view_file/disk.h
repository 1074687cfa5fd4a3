/* core/view_file/disk.h - a publisher's operations on its file. They may block, and keep no
 * descriptor open. Nothing is synced, because followers read the page cache, and the checksums
 * expose whatever a power failure leaves behind. */
#ifndef CORE_VIEW_FILE_DISK_H
#define CORE_VIEW_FILE_DISK_H

#include "core/view_file/image.h"
#include <limits.h>

/* Makes the path absolute, because a host changes its working directory when it daemonizes. It
 * stays relative if that directory has no name, or the result would be too long. Followers use this
 * too. */
void view_disk_resolve(const char *path, char resolved_out[PATH_MAX]);

/* Returns false, and sets errno, if the result would be too long. */
bool view_disk_extension_path(const char *path, char extension_out[PATH_MAX]);
/* Likewise, for a follower. The extension is next to the view file itself, so this follows `path`
 * for as long as it names a symbolic link. Returns false, and sets errno, if that fails. */
bool view_disk_extension_find(const char *path, char extension_out[PATH_MAX]);

/* Atomically replaces the file with a sealed image. On failure, errno has the cause. */
bool view_disk_replace(const char *path, const struct view_image *image);
/* Likewise for the extension of the file at `path`. Removes it if the image has none. */
bool view_disk_replace_extension(const char *path, const struct view_image *image);
/* Overwrites only the state. Returns false if that fails, or if the rest of the file is not the
 * image's. Each call compares the size, the header, and the slice of each section that `round`
 * selects, so that any damage is eventually found. */
bool view_disk_update(const char *path, const struct view_image *image, uint64_t round);

enum view_disk_owner {
    VIEW_DISK_VACANT,    /* no file, or a view file without a valid header */
    VIEW_DISK_OWN,       /* this publisher's, possibly from its previous process */
    VIEW_DISK_OTHER,     /* another publisher's */
    VIEW_DISK_UNRELATED, /* not recognizable as a view file */
};

enum view_disk_owner view_disk_owner(const char *path, uint64_t publisher);

#endif
