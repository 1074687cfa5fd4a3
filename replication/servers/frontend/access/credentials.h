/* credentials.h - the passwords and the TLS certificate of this process, and their rotation.
 *
 * A dedicated thread reloads the files when they change, so a slow file system delays no client.
 * Files that cannot be used are reported, and the previous contents stay in effect. A reload
 * affects only later handshakes and AUTH commands. Any thread may call these functions, once
 * credentials_open has returned; without that call, there are no passwords and no TLS. */
#ifndef REPLICATION_SERVERS_FRONTEND_ACCESS_CREDENTIALS_H
#define REPLICATION_SERVERS_FRONTEND_ACCESS_CREDENTIALS_H

#include "replication/servers/frontend/frontend.h"
#include "replication/servers/frontend/access/tls.h"

#include <henge/config.h>

/* A path is empty if it is not set. */
struct credential_files {
    const char *password_file;
    struct tls_files tls;
};

struct credentials_status {
    uint64_t failed_logins, failed_handshakes;
    struct validity validity[TLS_CERTIFICATE_COUNT]; /* of the files in effect */
    bool has_reload_failed;                          /* those are not the ones on disk */
    char reload_problem[HENGE_REASON_BYTES];
};

/* `reason` has HENGE_REASON_BYTES. The first function only checks that the files can be used. The
 * second keeps the paths, which must remain valid. */
bool credentials_check(const struct credential_files *files, char *reason);
bool credentials_open(const struct credential_files *files, char *reason);

bool credentials_require_password(void);
bool credentials_require_tls(void);
bool credentials_accept(struct slice user, struct slice password);
struct tls *credentials_open_tls(int fd); /* tls_open with the current certificate */

struct credentials_status credentials_status(void);
void credentials_describe(struct buffer *text); /* appends a section of INFO, if there are any */
#endif
