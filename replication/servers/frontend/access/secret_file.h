/* secret_file.h - the contents of a file with passwords or keys, which are erased after use. Any
 * thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_ACCESS_SECRET_FILE_H
#define REPLICATION_SERVERS_FRONTEND_ACCESS_SECRET_FILE_H

#include <stddef.h>

struct secret_file {
    char *bytes;
    size_t size, capacity; /* the capacity suffices for base/plain_text.h */
};

/* What to do with a file that other users can reach (henge/secrets.h). A start refuses it. A reload
 * accepts it, because the change may revoke a password. A certificate is not a secret. */
enum if_exposed { REFUSE_IF_EXPOSED, ACCEPT_IF_EXPOSED };

/* `setting` names the file in `reason`, which has HENGE_REASON_BYTES. */
bool secret_file_read(const char *setting, const char *path, enum if_exposed if_exposed,
                      size_t bytes_max, struct secret_file *out, char *reason);
void secret_file_free(struct secret_file *file);
#endif
