/* henge/topology_store.h - the compare-and-swap register that orders topology changes.
 *
 * A managed topology (henge/topology.h) keeps one record in a linearizable store. Open one of the
 * built-in stores, or fill in a struct henge_topology_store to use your own consensus log. The
 * store is never on the request path.
 *
 * The functions of a store are called only by the thread that polls the topology, and must not
 * block. At most one operation is in flight. */
#ifndef HENGE_TOPOLOGY_STORE_H
#define HENGE_TOPOLOGY_STORE_H

#include <henge/config.h>
#include <henge/status.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

enum {
    HENGE_TOPOLOGY_RECORD_BYTES_MAX = 1000000, /* fits etcd's and Kubernetes' default limits */
    HENGE_REVISION_BYTES = 64
};

/* A revision is a string, chosen by the store, that changes whenever the record does. The empty
 * string means that there is no record. */
struct henge_store_request {
    bool is_swap; /* replace the record if it is at `revision`; otherwise read it */
    /* For a read, the revision that the caller has. If it is current, the store may omit the
     * record from the result. */
    const char *revision;
    const void *record; /* a swap's new record; valid until the result has been taken */
    size_t record_bytes;
    uint32_t timeout_ms; /* the store must deliver a result by then */
};

struct henge_store_result {
    /* HENGE_OK         The record was read or replaced.
     * HENGE_NOT_FOUND  A read found no record, or a swap found no place for it and changed nothing.
     * HENGE_STALE      A swap found another revision, and changed nothing.
     * HENGE_REFUSED    The credentials were rejected, and nothing was changed.
     * HENGE_FULL       The store is full or the record is too large, and nothing was changed.
     * HENGE_CORRUPT    The store holds something that is not a record.
     * After any other status, such as HENGE_TIMEOUT, a swap may have succeeded or still succeed.
     * Two of those tell the operator where to look: HENGE_INVALID means that this member's
     * credential files are unusable, and HENGE_UNSUPPORTED that the server lacks the store's
     * API. */
    enum henge_status status;
    char revision[HENGE_REVISION_BYTES]; /* HENGE_OK: of the record that was read or written */
    const void *record; /* what a read found, or NULL if omitted; valid until the next `begin` */
    size_t record_bytes;
    char reason[HENGE_REASON_BYTES]; /* explains a failure; appears in logs, so no credentials */
};

struct henge_topology_store {
    size_t size_bytes;
    void *context;
    const char *name; /* for logs and status, without credentials */
    /* Readable while a result is waiting. With -1, the topology asks at every poll, and schedules
     * one at least every 10 ms while an operation is in flight. */
    int fd;
    void (*begin)(void *context, const struct henge_store_request *request);
    /* Returns false if the operation is still in flight. */
    bool (*take_result)(void *context, struct henge_store_result *result_out);
    /* Abandons any operation and frees the store. May be NULL. */
    void (*close)(void *context);
};

/* Opens a store in a local file, which the processes of one machine share through flock. The file's
 * directory must exist, and gets PATH.lock and PATH.tmp too.
 * Pass the store to henge_topology_create, or call its `close`.
 * HENGE_INVALID: the path is unusable. HENGE_SYSTEM, HENGE_NO_MEMORY. Any thread. [may block] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_file_store_open(const char *path, struct henge_topology_store *store_out, char *reason_out,
                      size_t reason_bytes);

/* The rest is in libhenge-stores (pkg-config henge-stores), which loads libcurl when a network
 * store is opened. An application that has used OpenSSL before then must close the store before it
 * exits, because OpenSSL's cleanup at exit can crash the store's thread. */

/* Paths of files, each of which may be NULL or empty. They are read again for each operation or
 * login, so credentials can be rotated. */
struct henge_store_credentials {
    size_t size_bytes;
    const char *ca_file;              /* default: the system's, or that of the service account */
    const char *cert_file, *key_file; /* a client certificate */
    const char *password_file;        /* etcd: USER:PASSWORD. Kubernetes: a bearer token */
};

/* Opens the store that a URL names. It does not connect yet. `credentials` may be NULL.
 *
 *   file:///var/lib/henge/topology
 *   etcd://HOST:PORT[,HOST:PORT...][/KEY]       also http://; the default key is henge/topology
 *   etcds://HOST:PORT[,HOST:PORT...][/KEY]      with TLS; also https://
 *   kubernetes://[HOST:PORT]/[NAMESPACE/]NAME   a ConfigMap; the defaults are those of the pod
 *
 * Proxy environment variables are ignored. A pod's token is sent to an explicit HOST only if the
 * pod's CA verifies it. etcd:// sends a password only over loopback. If a proxy encrypts the
 * connection, write http:// instead.
 *
 * HENGE_INVALID: the URL is malformed or contains credentials, a file cannot be read, or a secret
 * is exposed (henge/secrets.h). HENGE_UNSUPPORTED: libcurl is not available. HENGE_SYSTEM,
 * HENGE_NO_MEMORY. Any thread. [may block] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_store_open(const char *url, const struct henge_store_credentials *credentials,
                 struct henge_topology_store *store_out, char *reason_out, size_t reason_bytes);

/* Checks the topology.* settings without connecting. Unlike henge_store_open, which leaves time for
 * the files to be repaired, it also returns HENGE_INVALID for TLS files that cannot work at
 * present, such as an expired certificate or a key that does not match it.
 * Any thread. [may block] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_store_validate(const struct henge_config *config, char *reason_out, size_t reason_bytes);

/* Reads when topology.cert_file and topology.ca_file expire, in seconds since the Unix epoch: the
 * earliest date in a certificate chain, and the latest in a bundle of CAs. A result is 0 if the
 * file is not set or not readable, or if libcurl does not use OpenSSL. Any thread. [may block] */
HENGE_PUBLIC void henge_store_expiry(const struct henge_config *config, uint64_t *cert_s_out,
                                     uint64_t *ca_s_out);

struct henge_topology_options; /* henge/topology.h */

/* Applies the topology.* settings to `options`, and leaves its other fields unchanged. Unless
 * topology.store is empty or "none", it opens that store in *store_out and points options->store at
 * it. Pass the options to henge_topology_create, or call the store's `close`.
 * Fails like henge_store_open, and then changes no options. Any thread. [may block] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_topology_configure(const struct henge_config *config, struct henge_topology_options *options,
                         struct henge_topology_store *store_out, char *reason_out,
                         size_t reason_bytes);

#ifdef __cplusplus
}
#endif
#endif
