/* Opens a network store, and runs its calls with retries and failover. */
#include "replication/lib/stores/network/http.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { PAUSE_MS = 100, PAUSE_STEP_MS = 20 };

static void pause_before_retry(const struct backend_call *call) {
    for (int ms = 0; ms < PAUSE_MS && backend_call_remaining_ms(call) > 0; ms += PAUSE_STEP_MS) {
        (void)nanosleep(&(struct timespec){.tv_nsec = PAUSE_STEP_MS * 1000000L}, NULL);
    }
}

/* Unlike most failures, bad credentials are not worth retrying within a call. */
static bool has_bad_credentials(const struct backend_call *call) {
    const enum henge_status status = call->result.status;
    return status == HENGE_REFUSED || status == HENGE_INVALID;
}

/* An attempt that the deadline cuts short does not replace the error in an earlier response. */
static enum attempt try_endpoint(struct network_store *store, struct backend_call *call) {
    const struct henge_store_result earlier = call->result;
    const enum attempt outcome = store->url.scheme->protocol->attempt(store, call);
    if (call->result.status == HENGE_TIMEOUT && earlier.status != HENGE_TIMEOUT &&
        backend_call_remaining_ms(call) == 0) {
        call->result = earlier;
    }
    return outcome;
}

/* Tries each endpoint at most once. Returns whether the call's result is final. */
static bool try_endpoints(struct network_store *store, struct backend_call *call) {
    size_t refusals = 0;
    for (size_t i = 0; i < store->url.endpoints_count; i++) {
        if (backend_call_remaining_ms(call) == 0) {
            return true;
        }
        if (store_now_ms() >= store->retry_ms[store->endpoint]) {
            if (try_endpoint(store, call) == ATTEMPT_DONE) {
                return true;
            }
            refusals += has_bad_credentials(call) ? 1 : 0;
        }
        store->endpoint = (store->endpoint + 1) % store->url.endpoints_count;
    }
    return refusals == store->url.endpoints_count;
}

/* Sets the result for a call that sends no request. */
static void fail_unsent(const struct network_store *store, struct backend_call *call) {
    if (store_now_ms() < store->retry_ms[store->endpoint]) {
        backend_call_fail(call, HENGE_TIMEOUT,
                          "%s is overloaded and has asked its clients to back off",
                          store->url.endpoints[store->endpoint]);
    } else {
        backend_call_fail(call, HENGE_TIMEOUT,
                          "the timeout expired before a request could be sent");
    }
}

/* A server does not report why it rejected a client certificate, so look for the cause in the local
 * files. */
static void blame_tls_files(struct network_store *store, struct backend_call *call) {
    char reason[HENGE_REASON_BYTES];
    if (!tls_paths_check(&store->tls, reason)) {
        backend_call_fail(call, HENGE_INVALID, "%s", reason);
    }
    http_client_forget_tls_files(store->client);
}

static void run(void *state, struct backend_call *call) {
    struct network_store *store = state;
    store->writes_in_doubt = 0;
    if (!http_client_refresh(store, call)) {
        return;
    }
    fail_unsent(store, call);
    while (!try_endpoints(store, call)) {
        pause_before_retry(call);
    }
    if (call->result.status == HENGE_REFUSED) {
        blame_tls_files(store, call);
    }
    /* The result of a retry proves nothing about an earlier write, which may even have caused that
     * result. */
    if (store->writes_in_doubt > 0 && call->result.status != HENGE_OK) {
        const struct henge_store_result last = call->result;
        backend_call_fail(call, last.status == HENGE_SYSTEM ? HENGE_SYSTEM : HENGE_TIMEOUT,
                          "the write was not confirmed and may have been applied: %s", last.reason);
    }
}

static void destroy(void *state) {
    struct network_store *store = state;
    http_client_destroy(store->client);
    explicit_bzero(store->token, sizeof(store->token));
    free(store);
}

static bool copy_path(char path_out[PATH_MAX], const char *path) {
    return snprintf(path_out, PATH_MAX, "%s", path != NULL ? path : "") < PATH_MAX;
}

/* A host name other than localhost may resolve to anything. */
static bool is_loopback(const char *endpoint) {
    static const char localhost[] = "localhost:", ipv6[] = "[::1]:", ipv4[] = "127.";
    return strncmp(endpoint, localhost, strlen(localhost)) == 0 ||
           strncmp(endpoint, ipv6, strlen(ipv6)) == 0 ||
           (strncmp(endpoint, ipv4, strlen(ipv4)) == 0 &&
            endpoint[strspn(endpoint, "0123456789.")] == ':');
}

static bool would_leak_password(const struct network_store *store) {
    const struct store_url *url = &store->url;
    bool is_remote = false;
    for (size_t i = 0; i < url->endpoints_count; i++) {
        is_remote |= !is_loopback(url->endpoints[i]);
    }
    return is_remote && store->password_file[0] != '\0' && !url->scheme->uses_tls &&
           !url->scheme->names_plain_text;
}

static const char *take_credentials(struct network_store *store,
                                    const struct henge_store_credentials *credentials) {
    if (credentials == NULL) {
        return NULL;
    }
    if (!copy_path(store->tls.of[TLS_CA], credentials->ca_file) ||
        !copy_path(store->tls.of[TLS_CERT], credentials->cert_file) ||
        !copy_path(store->tls.of[TLS_KEY], credentials->key_file) ||
        !copy_path(store->password_file, credentials->password_file)) {
        return "the path of a credentials file is too long";
    }
    if (store->tls.of[TLS_KEY][0] != '\0' && store->tls.of[TLS_CERT][0] == '\0') {
        return "the store's key_file is set, but its cert_file is not";
    }
    if (!store->url.scheme->uses_tls &&
        (store->tls.of[TLS_CA][0] != '\0' || store->tls.of[TLS_CERT][0] != '\0')) {
        return "the store has a ca_file or cert_file, but its URL does not use TLS; use etcds://";
    }
    if (would_leak_password(store)) {
        return "etcd:// would send the store's password over the network unencrypted; use "
               "etcds://, or http://HOST:PORT if something else encrypts the connection";
    }
    return NULL;
}

/* The path of a secret is not quoted, in case it is the secret itself, pasted by mistake. */
static enum henge_status check_files(const struct network_store *store, char *reason_out,
                                     size_t reason_bytes) {
    const struct {
        const char *name, *path, *shown;
    } files[] = {{"ca_file ", store->tls.of[TLS_CA], store->tls.of[TLS_CA]},
                 {"cert_file ", store->tls.of[TLS_CERT], store->tls.of[TLS_CERT]},
                 {"key_file", store->tls.of[TLS_KEY], ""}};
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        if (files[i].path[0] != '\0' && faccessat(AT_FDCWD, files[i].path, R_OK, AT_EACCESS) != 0) {
            return store_explain(HENGE_INVALID, reason_out, reason_bytes,
                                 "cannot read the store's %s%s: %s", files[i].name, files[i].shown,
                                 strerror(errno));
        }
    }
    char secret[STORE_SECRET_BYTES];
    char reason[HENGE_REASON_BYTES];
    const bool is_read =
        store->password_file[0] == '\0' ||
        store->url.scheme->protocol->read_secret(store->password_file, true, secret, reason);
    explicit_bzero(secret, sizeof(secret));
    return is_read && tls_key_is_private(&store->tls, reason)
               ? HENGE_OK
               : store_explain(HENGE_INVALID, reason_out, reason_bytes, "%s", reason);
}

enum henge_status network_store_open(const struct store_scheme *scheme, const char *url,
                                     const struct henge_store_credentials *credentials,
                                     bool is_strict, struct henge_topology_store *store_out,
                                     char *reason_out, size_t reason_bytes) {
    struct network_store *store = calloc(1, sizeof(*store));
    if (store == NULL) {
        return store_explain(HENGE_NO_MEMORY, reason_out, reason_bytes, "out of memory");
    }
    const char *problem = store_url_parse(scheme, url, &store->url);
    if (problem == NULL) {
        problem = take_credentials(store, credentials);
    }
    if (problem == NULL) {
        problem = scheme->protocol->prepare(store);
    }
    enum henge_status status =
        problem != NULL ? store_explain(HENGE_INVALID, reason_out, reason_bytes, "%s", problem)
                        : check_files(store, reason_out, reason_bytes);
    if (status == HENGE_OK) {
        status = http_client_create(store, reason_out, reason_bytes);
    }
    char reason[HENGE_REASON_BYTES];
    if (status == HENGE_OK && is_strict && !tls_paths_check(&store->tls, reason)) {
        status = store_explain(HENGE_INVALID, reason_out, reason_bytes, "%s", reason);
    }
    if (status != HENGE_OK) {
        destroy(store);
        return status;
    }
    char name[sizeof(store->url) + 32];
    store_url_format(&store->url, name, sizeof(name));
    const struct store_backend backend = {.state = store, .run = run, .destroy = destroy};
    return store_worker_open(&backend, name, store_out, reason_out, reason_bytes);
}
