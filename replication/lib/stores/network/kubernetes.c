/* The topology store in a Kubernetes ConfigMap, as the entry `topology` of its binaryData.
 *
 * A revision is NONCE-RESOURCE_VERSION. An annotation repeats the envelope's nonce, so the metadata
 * alone shows whether the record has changed, even after the cluster was restored from a backup. A
 * swap reads the ConfigMap, checks the revision, and updates it at that resourceVersion.
 *
 * An empty ConfigMap holds no record. RBAC cannot limit `create` to one name, so creating the
 * ConfigMap in advance allows a Role with only `get` and `update`. */
#include "replication/lib/stores/envelope.h"
#include "replication/lib/stores/network/base64_json.h"
#include "replication/lib/stores/network/http.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SERVICE_ACCOUNT "/var/run/secrets/kubernetes.io/serviceaccount/"
#define BEARER "Bearer "
#define ENTRY "topology"
#define NONCE_ANNOTATION "henge/nonce"
#define ACCEPT_METADATA                                                                            \
    "Accept: application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1,application/json"

static const char *name_of(const struct network_store *store) {
    return strchr(store->url.path, '/') + 1;
}

static bool has_text(const json_t *object, const char *field, const char *expected) {
    const char *text = json_string_value(json_object_get(object, field));
    return text != NULL && strcmp(text, expected) == 0;
}

static bool exchange(struct network_store *store, struct backend_call *call,
                     struct http_request request, struct http_response *response_out) {
    const char *name = name_of(store);
    const bool is_create = strcmp(request.method, "POST") == 0;
    char path[STORE_PATH_BYTES + 40];
    (void)snprintf(path, sizeof(path), "/api/v1/namespaces/%.*sconfigmaps%s",
                   (int)(name - store->url.path), store->url.path, is_create ? "" : name - 1);
    request.path = path;
    return http_exchange(store, call, &request, response_out);
}

/* Returns false unless the response is a ConfigMap or its metadata. */
static bool revision_of(const struct http_response *response,
                        char revision_out[HENGE_REVISION_BYTES]) {
    const json_t *metadata = json_object_get(response->body, "metadata");
    const char *version = json_string_value(json_object_get(metadata, "resourceVersion"));
    const char *nonce = json_string_value(
        json_object_get(json_object_get(metadata, "annotations"), NONCE_ANNOTATION));
    if (response->status / 100 != 2 || version == NULL) {
        return false;
    }
    (void)snprintf(revision_out, HENGE_REVISION_BYTES, "%.32s-%.30s", nonce != NULL ? nonce : "",
                   version);
    return true;
}

static bool is_missing(const struct http_response *response) {
    return response->status == 404 &&
           has_text(json_object_get(response->body, "details"), "kind", "configmaps");
}

/* Fails the call. Returns ATTEMPT_DONE only if the server has rejected the request. */
static enum attempt fail(const struct network_store *store, struct backend_call *call,
                         const struct http_response *response) {
    if (response->status == 401) {
        http_fail(store, call, HENGE_REFUSED, response, "check the token or client certificate");
    } else if (response->status == 403 && strstr(response->message, "exceeded quota") != NULL) {
        http_fail(store, call, HENGE_FULL, response, "raise the namespace's ResourceQuota");
    } else if (response->status == 403) {
        http_fail(store, call, HENGE_REFUSED, response,
                  "a Role must grant get and update on the ConfigMap");
    } else if (response->status / 100 == 5 && strstr(response->message, "space exceeded") != NULL) {
        http_fail(store, call, HENGE_FULL, response,
                  "the cluster's etcd is over its quota; compact and defragment it, then run "
                  "`etcdctl alarm disarm`");
    } else if (response->status == 413) {
        http_fail(store, call, HENGE_FULL, response, "");
    } else if (response->status / 100 == 4 && response->status != 429 &&
               has_text(response->body, "kind", "Status")) {
        http_fail(store, call, HENGE_SYSTEM, response, "");
    } else if (response->status == 404) {
        http_fail(store, call, HENGE_UNSUPPORTED, response,
                  "check that this is a Kubernetes API server");
        return ATTEMPT_AGAIN;
    } else {
        const bool is_foreign = response->body == NULL && response->status < 429;
        http_fail(store, call, HENGE_SYSTEM, response,
                  is_foreign ? "check that this is a Kubernetes API server" : "");
        return ATTEMPT_AGAIN;
    }
    return ATTEMPT_DONE;
}

/* Sets the result of a read. */
static enum attempt take_record(const struct network_store *store, struct backend_call *call,
                                const struct http_response *response) {
    char revision[HENGE_REVISION_BYTES] = "";
    if (!is_missing(response) && !revision_of(response, revision)) {
        return fail(store, call, response);
    }
    const json_t *binary = json_object_get(response->body, "binaryData");
    if (is_missing(response)) {
        backend_call_fail(call, HENGE_NOT_FOUND, "%s does not exist", store->place);
    } else if (json_object_size(binary) +
                   json_object_size(json_object_get(response->body, "data")) ==
               0) {
        backend_call_fail_not_found(call);
    } else if (base64_json_unwrap(call, store->place, json_object_get(binary, ENTRY))) {
        memcpy(call->result.revision, revision, sizeof(revision));
    }
    return ATTEMPT_DONE;
}

/* Takes ownership of `value`. */
static bool set_entry(json_t *object, const char *field, const char *key, json_t *value) {
    if (!json_is_object(json_object_get(object, field))) {
        (void)json_object_set_new(object, field, json_object());
    }
    return json_object_set_new(json_object_get(object, field), key, value) == 0;
}

/* Returns whether a creation failed because the Role does not allow it, or the namespace does not
 * exist. */
static bool cannot_create(const struct http_response *response) {
    return (response->status == 403 && strstr(response->message, "cannot create") != NULL) ||
           (response->status == 404 &&
            has_text(json_object_get(response->body, "details"), "kind", "namespaces"));
}

static void fail_missing(const struct network_store *store, struct backend_call *call,
                         const struct http_response *response) {
    const char *name = name_of(store);
    backend_call_fail(call, HENGE_NOT_FOUND,
                      "%s does not exist, and %s; check the store URL, or run `kubectl create "
                      "configmap %s --namespace %.*s`",
                      store->place,
                      response->status == 404 ? "neither does its namespace"
                                              : "the Role does not allow creating it",
                      name, (int)(name - 1 - store->url.path), store->url.path);
}

/* Updates the ConfigMap that was just read, keeping its labels and annotations, or creates it. */
static enum attempt write_record(struct network_store *store, struct backend_call *call,
                                 const struct http_response *current) {
    json_t *map = is_missing(current) ? json_pack("{sssss{ss}}", "apiVersion", "v1", "kind",
                                                  "ConfigMap", "metadata", "name", name_of(store))
                                      : json_incref(current->body);
    const bool is_built =
        set_entry(map, "binaryData", ENTRY, base64_json(call->envelope, call->envelope_bytes)) &&
        set_entry(json_object_get(map, "metadata"), "annotations", NONCE_ANNOTATION,
                  json_stringn(call->envelope + ENVELOPE_NONCE_OFFSET, ENVELOPE_NONCE_DIGITS));
    const struct http_request request = {.method = is_missing(current) ? "POST" : "PUT",
                                         .body = is_built ? map : NULL,
                                         .is_write = true};
    struct http_response response;
    const bool has_response = exchange(store, call, request, &response);
    json_decref(map);
    if (!has_response) {
        return ATTEMPT_AGAIN;
    }
    enum attempt outcome = ATTEMPT_DONE;
    call->result = (struct henge_store_result){.status = HENGE_OK};
    if (response.status == 409 || is_missing(&response)) {
        backend_call_fail_stale(call);
    } else if (cannot_create(&response)) {
        fail_missing(store, call, &response);
    } else if (!revision_of(&response, call->result.revision)) {
        outcome = fail(store, call, &response);
    }
    /* etcd applies the write that exceeds its quota, although it reports an error. */
    store->writes_in_doubt -= outcome == ATTEMPT_DONE && response.status < 500 ? 1 : 0;
    json_decref(response.body);
    return outcome;
}

/* A token contains no spaces, so any surrounding whitespace was copied by accident. */
static bool read_token(const char *path, bool must_be_private, char token_out[STORE_SECRET_BYTES],
                       char reason_out[HENGE_REASON_BYTES]) {
    if (!credential_read_line("password_file", path, must_be_private, token_out, reason_out)) {
        return false;
    }
    (void)credential_trim(token_out);
    if (strncasecmp(token_out, BEARER, strlen(BEARER)) == 0) {
        memset(token_out, ' ', strlen(BEARER));
        (void)credential_trim(token_out);
    }
    return true;
}

static enum attempt attempt(struct network_store *store, struct backend_call *call) {
    /* The kubelet replaces the token before it expires. */
    char reason[HENGE_REASON_BYTES];
    if (store->password_file[0] != '\0' &&
        !read_token(store->password_file, false, store->token, reason)) {
        backend_call_fail(call, HENGE_INVALID, "%s", reason);
        return ATTEMPT_DONE;
    }
    /* A GET without a resourceVersion is a linearizable read. */
    struct http_response response;
    if (!call->is_swap && call->revision[0] != '\0') {
        if (!exchange(store, call,
                      (struct http_request){.method = "GET", .header = ACCEPT_METADATA},
                      &response)) {
            return ATTEMPT_AGAIN;
        }
        call->result = (struct henge_store_result){.status = HENGE_OK};
        const bool is_unchanged = revision_of(&response, call->result.revision) &&
                                  strcmp(call->result.revision, call->revision) == 0;
        const bool has_failed = response.status == 429 || response.status / 100 == 5;
        const enum attempt outcome = has_failed ? fail(store, call, &response) : ATTEMPT_DONE;
        json_decref(response.body);
        if (is_unchanged || has_failed) {
            return outcome;
        }
    }
    if (!exchange(store, call, (struct http_request){.method = "GET"}, &response)) {
        return ATTEMPT_AGAIN;
    }
    enum attempt outcome = take_record(store, call, &response);
    if (call->is_swap &&
        (call->result.status == HENGE_OK || call->result.status == HENGE_NOT_FOUND)) {
        if (strcmp(call->result.revision, call->revision) == 0) {
            outcome = write_record(store, call, &response);
        } else {
            backend_call_fail_stale(call);
        }
    }
    json_decref(response.body);
    return outcome;
}

static const char *use_pod_endpoint(struct store_url *url) {
    const char *host = getenv("KUBERNETES_SERVICE_HOST");
    const char *port = getenv("KUBERNETES_SERVICE_PORT");
    if (host == NULL || port == NULL) {
        return "KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set; outside a pod, use "
               "kubernetes://HOST:PORT/NAMESPACE/NAME";
    }
    const bool is_ipv6 = strchr(host, ':') != NULL;
    char endpoint[STORE_ENDPOINT_BYTES];
    (void)snprintf(endpoint, sizeof(endpoint), "%s%s%s:%s", is_ipv6 ? "[" : "", host,
                   is_ipv6 ? "]" : "", port);
    return store_url_add_endpoint(url, endpoint, strlen(endpoint)) == NULL
               ? NULL
               : "KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is malformed";
}

static bool is_object_name(const char *text, size_t length) {
    return length > 0 && length <= 253 && text[0] != '.' &&
           strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789.-") == length;
}

/* Leaves NAMESPACE/NAME in the URL's path. */
static const char *qualify_name(struct store_url *url) {
    if (url->path[0] != '\0' && strchr(url->path, '/') == NULL) {
        char namespace[STORE_SECRET_BYTES];
        char path[STORE_PATH_BYTES];
        char unused[HENGE_REASON_BYTES];
        if (!credential_read_line("namespace", SERVICE_ACCOUNT "namespace", false, namespace,
                                  unused)) {
            return "the store URL has no namespace, and no service account is mounted; use "
                   "kubernetes://HOST:PORT/NAMESPACE/NAME";
        }
        (void)snprintf(path, sizeof(path), "%.254s/%.254s", namespace, url->path);
        memcpy(url->path, path, sizeof(path));
    }
    const char *slash = strchr(url->path, '/');
    return slash != NULL && is_object_name(url->path, (size_t)(slash - url->path)) &&
                   is_object_name(slash + 1, strlen(slash + 1))
               ? NULL
               : "the store URL must be kubernetes://[HOST:PORT]/[NAMESPACE/]NAME, with names of "
                 "lowercase letters, digits, . and -";
}

static const char *prepare(struct network_store *store) {
    const bool is_own_cluster = store->url.endpoints_count == 0;
    const char *problem = is_own_cluster ? use_pod_endpoint(&store->url) : NULL;
    if (problem == NULL) {
        problem = qualify_name(&store->url);
    }
    if (problem != NULL) {
        return problem;
    }
    const bool uses_pod_ca = store->tls.of[TLS_CA][0] == '\0' &&
                             (is_own_cluster || access(SERVICE_ACCOUNT "ca.crt", F_OK) == 0);
    if (uses_pod_ca) {
        (void)snprintf(store->tls.of[TLS_CA], sizeof(store->tls.of[TLS_CA]),
                       SERVICE_ACCOUNT "ca.crt");
    }
    /* The pod's token is sent only to the pod's own cluster. */
    if ((is_own_cluster || uses_pod_ca) && store->password_file[0] == '\0' &&
        store->tls.of[TLS_CERT][0] == '\0') {
        (void)snprintf(store->password_file, sizeof(store->password_file), SERVICE_ACCOUNT "token");
    }
    (void)snprintf(store->place, sizeof(store->place), "the ConfigMap %s", store->url.path);
    return NULL;
}

const struct store_protocol kubernetes_protocol = {
    .prepare = prepare, .read_secret = read_token, .token_prefix = BEARER, .attempt = attempt};
