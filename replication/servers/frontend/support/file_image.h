/* file_image.h - a copy in memory of a file that may have unreadable pages. Any thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_SUPPORT_FILE_IMAGE_H
#define REPLICATION_SERVERS_FRONTEND_SUPPORT_FILE_IMAGE_H

#include <stddef.h>

struct file_image {
    char *bytes; /* aligned to a page; zeros where reading has failed with EIO */
    size_t size;
};

/* Holes take no memory. After a failure, errno is set and the image is empty. */
bool file_image_load(const char *directory, const char *name, struct file_image *image_out);
void file_image_free(struct file_image *image);

#endif
