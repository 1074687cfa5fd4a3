/* replication/lib/stores/network/network_store.h - the parts shared by the etcd and Kubernetes
 * stores: the URL, the credentials, and retries with failover between endpoints.
 *
 * After it has been opened, a store belongs to its worker thread. The main invariant is that a swap
 * is reported as having changed nothing only if every write that was sent for it was rejected. */
#ifndef REPLICATION_LIB_STORES_NETWORK_NETWORK_STORE_H
#define REPLICATION_LIB_STORES_NETWORK_NETWORK_STORE_H

#include "replication/lib/stores/network/tls_files.h"
#include "replication/lib/stores/store_worker.h"

enum {
    STORE_ENDPOINTS_MAX = 16,
    STORE_ENDPOINT_BYTES = 264, /* HOST:PORT */
    STORE_PATH_BYTES = 512
};

struct store_scheme {
    const char *prefix, *default_port;
    bool uses_tls;
    bool names_plain_text;                 /* the user has chosen to do without TLS */
    const struct store_protocol *protocol; /* NULL in a build without network stores */
};

struct store_url {
    const struct store_scheme *scheme;
    char endpoints[STORE_ENDPOINTS_MAX][STORE_ENDPOINT_BYTES];
    size_t endpoints_count;
    char path[STORE_PATH_BYTES]; /* without the leading slash */
};

/* The outcome of one attempt. In every case, the call's result has been set. */
enum attempt {
    ATTEMPT_DONE,
    ATTEMPT_AGAIN /* another endpoint, or a later attempt, may do better */
};

struct network_store {
    struct store_url url;
    struct tls_paths tls;
    char password_file[PATH_MAX];
    char place[STORE_PATH_BYTES + 32]; /* names the key or the ConfigMap in reasons */

    struct http_client *client;
    size_t endpoint;                        /* the one in use; it changes only after a failure */
    uint64_t retry_ms[STORE_ENDPOINTS_MAX]; /* the end of the backoff that each has requested */
    uint64_t attempt_timeout_ms; /* how long to wait for an endpoint before trying the next */
    unsigned writes_in_doubt; /* sent for the current call, and not known to have been rejected */
    char token[STORE_SECRET_BYTES]; /* sent with each request unless empty */
    bool is_authenticated;          /* etcd: `token` is assumed to be valid */
    uint64_t alarm_check_ms;        /* etcd: when to check its alarms again */
};

/* Everything that differs between the kinds of store. store_open.c maps URL schemes to these. */
struct store_protocol {
    /* Checks the URL, applies defaults and sets `place`. Returns NULL, or what is wrong. */
    const char *(*prepare)(struct network_store *store);
    /* Reads password_file with credential_read_line, and checks the form of its content. */
    bool (*read_secret)(const char *path, bool must_be_private, char secret_out[STORE_SECRET_BYTES],
                        char reason_out[HENGE_REASON_BYTES]);
    const char *token_prefix; /* precedes `token` in the Authorization header */
    /* Runs the call against the current endpoint. */
    enum attempt (*attempt)(struct network_store *store, struct backend_call *call);
};

extern const struct store_protocol etcd_protocol, kubernetes_protocol;

/* backend.c. With is_strict, TLS files that are currently unusable are an error. */
enum henge_status network_store_open(const struct store_scheme *scheme, const char *url,
                                     const struct henge_store_credentials *credentials,
                                     bool is_strict, struct henge_topology_store *store_out,
                                     char *reason_out, size_t reason_bytes);

/* Functions that return a string return NULL on success, or else what is wrong. It never quotes
 * their input. */

/* store_url.c */
const char *store_url_parse(const struct store_scheme *scheme, const char *text,
                            struct store_url *url_out);
const char *store_url_add_endpoint(struct store_url *url, const char *text, size_t length);
void store_url_format(const struct store_url *url, char *text_out, size_t text_bytes);

#endif
