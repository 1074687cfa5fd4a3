/* secret_file.h - the contents of a file with passwords or keys, which are erased after use. Any
 * thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_ACCESS_SECRET_FILE_H
#define REPLICATION_SERVERS_FRONTEND_ACCESS_SECRET_FILE_H

#include <stddef.h>

struct secret_file {
    char *bytes;
    size_t size, capacity; /* the capacity suffices for base/plain_text.h */
};

/* `setting` names the file in `reason`, which has HENGE_REASON_BYTES. */
bool secret_file_read(const char *setting, const char *path, size_t bytes_max,
                      struct secret_file *out, char *reason);
void secret_file_free(struct secret_file *file);
#endif
