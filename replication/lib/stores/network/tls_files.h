/* replication/lib/stores/network/tls_files.h - the contents of a store's CA, certificate and key
 * files, and whether they are usable.
 *
 * libcurl finds out only during a handshake, so they are checked with the OpenSSL that it has
 * loaded. If it uses another library, only the PEM structure is checked. Any thread. */
#ifndef REPLICATION_LIB_STORES_NETWORK_TLS_FILES_H
#define REPLICATION_LIB_STORES_NETWORK_TLS_FILES_H

#include "replication/lib/stores/network/credential_file.h"

#include <limits.h>
#include <stdint.h>

enum tls_file { TLS_CA, TLS_CERT, TLS_KEY, TLS_FILES };

struct tls_paths {
    char of[TLS_FILES][PATH_MAX]; /* empty if not set */
};

struct tls_files {
    char *pem[TLS_FILES]; /* NULL if not set or not readable */
};

/* Returns false, with a reason, if a file is set but cannot be read. Release the files either
 * way. */
bool tls_files_read(const struct tls_paths *paths, struct tls_files *files_out,
                    char reason_out[HENGE_REASON_BYTES]);
void tls_files_release(struct tls_files *files);
bool tls_files_are_equal(const struct tls_files *one, const struct tls_files *other);

/* Returns false, with a reason, if no handshake can currently succeed with these files. */
bool tls_files_check(const struct tls_files *files, char reason_out[HENGE_REASON_BYTES]);

/* Reads and checks the files. */
bool tls_paths_check(const struct tls_paths *paths, char reason_out[HENGE_REASON_BYTES]);

/* Returns false, with a reason, if other users can reach a file that has a private key. */
bool tls_key_is_private(const struct tls_paths *paths, char reason_out[HENGE_REASON_BYTES]);

/* Returns the expiry of a TLS_CA or TLS_CERT file, as henge_store_expiry describes it. */
uint64_t tls_file_expiry(enum tls_file file, const char *path);

#endif
