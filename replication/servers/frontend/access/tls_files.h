/* tls_files.h - loads the certificates and the key of the client ports into OpenSSL. Any thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_ACCESS_TLS_FILES_H
#define REPLICATION_SERVERS_FRONTEND_ACCESS_TLS_FILES_H

#include "replication/servers/frontend/access/secret_file.h"

#include <stdint.h>

/* PEM files. If client_ca_file is not empty, clients must present a certificate that it signed. */
struct tls_files {
    const char *cert_file, *key_file, *client_ca_file;
};

/* The certificates on which a handshake depends. */
enum tls_certificate {
    TLS_OWN_CERTIFICATE,
    TLS_ISSUER, /* the first intermediate */
    /* The later one that expires first. It may be cross-signed, and then clients do not need it. */
    TLS_LATER_ISSUER,
    TLS_CLIENT_CA, /* all of them together, because any one may be in use */
    TLS_CERTIFICATE_COUNT
};

/* In Unix time. Both are 0 if there is no such certificate. */
struct validity {
    int64_t not_before_s, not_after_s;
};

/* The earliest expiry time in cert_file, or 0 without one. */
int64_t tls_files_expiry_s(const struct validity validity[TLS_CERTIFICATE_COUNT]);

struct ssl_ctx_st;

/* if_exposed applies to the key. `reason` has HENGE_REASON_BYTES. */
bool tls_files_use(struct ssl_ctx_st *ssl, struct tls_files files, enum if_exposed if_exposed,
                   struct validity validity_out[TLS_CERTIFICATE_COUNT], char *reason);
#endif
