#include "replication/lib/stores/network/http.h"

#include "base/parent_only.h"
#include "replication/lib/stores/network/libcurl.h"
#include "replication/lib/stores/network/resolver.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    RESPONSE_BYTES_MAX = 4 << 20, /* the largest record in base64, with ample metadata */
    ATTEMPT_MS_MIN = 400,
    ATTEMPT_MS_MAX = 60000,
    WRITE_EXTRA_MS = 600,
    BACK_OFF_S_MAX = 30, /* honoring a longer Retry-After would delay failover */
    POLL_MS = 50         /* how soon an abandoned call is noticed */
};

struct exchange {
    const char *method;
    unsigned sends;
    char *body;
    size_t body_bytes;
    bool is_oversized;
    const char *resolver_error;
    char error[CURL_ERROR_SIZE];
};

struct http_client {
    const struct libcurl *curl;
    CURLM *multi; /* owns the connections */
    CURL *easy;
    struct tls_files tls; /* as given to libcurl */
    bool keeps_tls;       /* they have not been rejected */
    struct resolver resolvers[STORE_ENDPOINTS_MAX];
    struct exchange exchange;
};

static size_t on_body(char *bytes, size_t size, size_t count, void *context) {
    struct exchange *exchange = context;
    const size_t added = size * count;
    exchange->is_oversized = exchange->body_bytes + added > RESPONSE_BYTES_MAX;
    char *body =
        exchange->is_oversized ? NULL : realloc(exchange->body, exchange->body_bytes + added + 1);
    if (body == NULL) {
        return 0;
    }
    memcpy(body + exchange->body_bytes, bytes, added);
    exchange->body = body;
    exchange->body_bytes += added;
    body[exchange->body_bytes] = '\0';
    return added;
}

/* Counts request lines, because libcurl silently sends a request again if a connection that it has
 * reused is closed without a response. */
static int on_trace(CURL *easy, curl_infotype type, char *bytes, size_t size, void *context) {
    (void)easy;
    struct exchange *exchange = context;
    if (type == CURLINFO_HEADER_OUT && size >= strlen(exchange->method) &&
        memcmp(bytes, exchange->method, strlen(exchange->method)) == 0) {
        exchange->sends++;
    }
    return 0;
}

static curl_socket_t on_open_socket(void *context, curlsocktype purpose,
                                    struct curl_sockaddr *address) {
    (void)context;
    (void)purpose;
    return parent_only_socket(address->family, address->socktype, address->protocol);
}

static int on_close_socket(void *context, curl_socket_t fd) {
    (void)context;
    parent_only_close(fd);
    return 0;
}

static bool configure(struct http_client *client, const struct network_store *store) {
#define SET(option, value) (client->curl->easy_setopt(client->easy, option, value) == CURLE_OK)
    /* An empty proxy overrides http_proxy and the like, which are rarely meant for the store. */
    bool is_set =
        SET(CURLOPT_PROXY, "") && SET(CURLOPT_NOSIGNAL, 1L) &&
        SET(CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) && SET(CURLOPT_TCP_KEEPALIVE, 1L) &&
        SET(CURLOPT_USERAGENT, "henge") && SET(CURLOPT_ERRORBUFFER, client->exchange.error) &&
        SET(CURLOPT_WRITEFUNCTION, on_body) && SET(CURLOPT_WRITEDATA, &client->exchange) &&
        SET(CURLOPT_DEBUGFUNCTION, on_trace) && SET(CURLOPT_DEBUGDATA, &client->exchange) &&
        SET(CURLOPT_OPENSOCKETFUNCTION, on_open_socket) &&
        SET(CURLOPT_CLOSESOCKETFUNCTION, on_close_socket) && SET(CURLOPT_VERBOSE, 1L);
    if (store->url.scheme->uses_tls) {
        /* A resumed session would keep the certificates of the original one. */
        is_set = is_set && SET(CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2) &&
                 SET(CURLOPT_SSL_SESSIONID_CACHE, 0L);
    }
    if (store->tls.of[TLS_CA][0] != '\0') {
        is_set = is_set && SET(CURLOPT_CAINFO, store->tls.of[TLS_CA]);
        (void)SET(CURLOPT_CAPATH, NULL); /* do not trust the system's CAs as well */
#if LIBCURL_VERSION_NUM >= 0x075700
        (void)SET(CURLOPT_CA_CACHE_TIMEOUT, 0L); /* pick up a rotated CA */
#endif
    }
    if (store->tls.of[TLS_CERT][0] != '\0') {
        /* The empty passphrase keeps OpenSSL from prompting on the terminal. */
        is_set =
            is_set && SET(CURLOPT_SSLCERT, store->tls.of[TLS_CERT]) && SET(CURLOPT_KEYPASSWD, "") &&
            SET(CURLOPT_SSLKEY, store->tls.of[TLS_KEY][0] != '\0' ? store->tls.of[TLS_KEY] : NULL);
    }
    return is_set;
}

enum henge_status http_client_create(struct network_store *store, char *reason_out,
                                     size_t reason_bytes) {
    const char *problem = NULL;
    const struct libcurl *curl = libcurl_load(&problem);
    if (curl == NULL) {
        return store_explain(HENGE_UNSUPPORTED, reason_out, reason_bytes,
                             "cannot load libcurl (%s); %s stores need version 7.66 or later",
                             problem, store->url.scheme->prefix);
    }
    struct http_client *client = calloc(1, sizeof(*client));
    if (client == NULL) {
        return store_explain(HENGE_NO_MEMORY, reason_out, reason_bytes, "out of memory");
    }
    *client =
        (struct http_client){.curl = curl, .easy = curl->easy_init(), .exchange.method = "GET"};
    store->client = client;
    store->attempt_timeout_ms = ATTEMPT_MS_MIN;
    if (client->easy == NULL || !configure(client, store)) {
        return store_explain(HENGE_SYSTEM, reason_out, reason_bytes,
                             "cannot set up libcurl; check that it was built with HTTP and TLS");
    }
    return HENGE_OK;
}

void http_client_destroy(struct http_client *client) {
    if (client != NULL) {
        client->curl->easy_cleanup(client->easy);
        client->curl->multi_cleanup(client->multi);
        tls_files_release(&client->tls);
        for (size_t i = 0; i < STORE_ENDPOINTS_MAX; i++) {
            resolver_close(&client->resolvers[i]);
        }
        free(client);
    }
}

/* A libcurl that does not accept the contents, being older or built without OpenSSL, reads the
 * files itself. */
static void pass_tls_files(const struct http_client *client) {
#if LIBCURL_VERSION_NUM >= 0x074d00
    static const CURLoption options[TLS_FILES] = {CURLOPT_CAINFO_BLOB, CURLOPT_SSLCERT_BLOB,
                                                  CURLOPT_SSLKEY_BLOB};
    for (size_t i = 0; i < TLS_FILES; i++) {
        char *pem = client->tls.pem[i];
        struct curl_blob blob = {pem, pem != NULL ? strlen(pem) : 0, CURL_BLOB_COPY};
        (void)SET(options[i], blob.len > 0 ? &blob : NULL);
    }
#else
    (void)client;
#endif
}

bool http_client_refresh(struct network_store *store, struct backend_call *call) {
    struct http_client *client = store->client;
    struct tls_files files;
    char reason[HENGE_REASON_BYTES];
    const bool is_read = tls_files_read(&store->tls, &files, reason);
    if (client->keeps_tls && (!is_read || tls_files_are_equal(&files, &client->tls) ||
                              !tls_files_check(&files, reason))) {
        tls_files_release(&files);
        return true;
    }
    if (!is_read) { /* libcurl would read the files itself, and might skip a certificate */
        tls_files_release(&files);
        backend_call_fail(call, HENGE_INVALID, "%s", reason);
        return false;
    }
    tls_files_release(&client->tls);
    client->tls = files;
    pass_tls_files(client);
    client->curl->multi_cleanup(client->multi);
    client->multi = client->curl->multi_init();
    client->keeps_tls = client->multi != NULL;
    if (client->multi == NULL) {
        backend_call_fail(call, HENGE_NO_MEMORY, "out of memory");
    }
    return client->multi != NULL;
}

void http_client_forget_tls_files(struct http_client *client) {
    client->keeps_tls = false;
}

/* Returns NULL if memory runs out. */
static struct curl_slist *make_headers(const struct network_store *store, const char *additional) {
    char authorization[STORE_SECRET_BYTES + 32];
    (void)snprintf(authorization, sizeof(authorization), "Authorization: %s%s",
                   store->url.scheme->protocol->token_prefix, store->token);
    const char *const lines[] = {"Content-Type: application/json", "Expect:", additional,
                                 store->token[0] != '\0' ? authorization : NULL};
    const struct libcurl *curl = store->client->curl;
    struct curl_slist *headers = NULL;
    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
        struct curl_slist *longer =
            lines[i] != NULL ? curl->slist_append(headers, lines[i]) : headers;
        if (longer == NULL) {
            curl->slist_free_all(headers);
            return NULL;
        }
        headers = longer;
    }
    return headers;
}

static CURLcode transfer(struct http_client *client, const struct backend_call *call) {
    const struct libcurl *curl = client->curl;
    if (curl->multi_add_handle(client->multi, client->easy) != CURLM_OK) {
        return CURLE_OUT_OF_MEMORY;
    }
    int count = 0;
    while (curl->multi_perform(client->multi, &count) == CURLM_OK && count > 0 &&
           backend_call_remaining_ms(call) > 0) {
        (void)curl->multi_poll(client->multi, NULL, 0, POLL_MS, NULL);
    }
    const CURLMsg *done = curl->multi_info_read(client->multi, &count);
    const CURLcode code = done != NULL ? done->data.result : CURLE_OPERATION_TIMEDOUT;
    (void)curl->multi_remove_handle(client->multi, client->easy);
    return code;
}

/* Returns how long to wait for the current endpoint. */
static uint64_t timeout_of(const struct network_store *store, const struct backend_call *call,
                           bool is_write) {
    const uint64_t remaining_ms = backend_call_remaining_ms(call);
    /* A write also waits for the servers' disks, and giving up on it leaves it in doubt. */
    const uint64_t attempt_timeout_ms = store->attempt_timeout_ms + (is_write ? WRITE_EXTRA_MS : 0);
    const bool has_others = store->url.endpoints_count > 1;
    return has_others && attempt_timeout_ms < remaining_ms ? attempt_timeout_ms : remaining_ms;
}

/* Sets *entry_out to what CURLOPT_RESOLVE needs, which is nothing for a numeric address. */
static CURLcode resolve(const struct network_store *store, const struct backend_call *call,
                        struct curl_slist **entry_out) {
    struct http_client *client = store->client;
    struct resolver *resolver = &client->resolvers[store->endpoint];
    const char *endpoint = store->url.endpoints[store->endpoint];
    client->exchange.resolver_error =
        resolver_run(resolver, endpoint, call, store_now_ms() + timeout_of(store, call, false));
    if (resolver->addresses[0] == '\0') {
        return client->exchange.resolver_error != NULL ? CURLE_COULDNT_RESOLVE_HOST : CURLE_OK;
    }
    char entry[STORE_ENDPOINT_BYTES + RESOLVER_ADDRESSES_BYTES];
    (void)snprintf(entry, sizeof(entry), "%s:%s", endpoint, resolver->addresses);
    *entry_out = client->curl->slist_append(NULL, entry);
    return *entry_out != NULL ? CURLE_OK : CURLE_OUT_OF_MEMORY;
}

static CURLcode send_request(const struct network_store *store, const struct backend_call *call,
                             const struct http_request *request) {
    struct http_client *client = store->client;
    char url[STORE_ENDPOINT_BYTES + STORE_PATH_BYTES + 64];
    (void)snprintf(url, sizeof(url), "%s://%s%s", store->url.scheme->uses_tls ? "https" : "http",
                   store->url.endpoints[store->endpoint], request->path);
    struct curl_slist *addresses = NULL;
    const CURLcode resolved = resolve(store, call, &addresses);
    if (resolved != CURLE_OK) {
        return resolved;
    }
    const uint64_t timeout_ms = timeout_of(store, call, request->is_write) + 1; /* 0 is no limit */
    struct curl_slist *headers = make_headers(store, request->header);
    bool is_set = headers != NULL && SET(CURLOPT_HTTPHEADER, headers) && SET(CURLOPT_URL, url) &&
                  SET(CURLOPT_RESOLVE, addresses) && SET(CURLOPT_CUSTOMREQUEST, request->method) &&
                  SET(CURLOPT_TIMEOUT_MS, (long)timeout_ms);
    char *text = NULL;
    if (strcmp(request->method, "GET") == 0) {
        is_set = is_set && SET(CURLOPT_HTTPGET, 1L);
    } else {
        const size_t bytes = json_dumpb(request->body, NULL, 0, JSON_COMPACT);
        text = bytes > 0 ? malloc(bytes) : NULL;
        is_set = is_set && text != NULL &&
                 json_dumpb(request->body, text, bytes, JSON_COMPACT) == bytes &&
                 SET(CURLOPT_POSTFIELDSIZE, (long)bytes) && SET(CURLOPT_POSTFIELDS, text);
    }
    const CURLcode code = is_set ? transfer(client, call) : CURLE_OUT_OF_MEMORY;
    (void)SET(CURLOPT_HTTPHEADER, NULL);
    (void)SET(CURLOPT_RESOLVE, NULL);
    client->curl->slist_free_all(headers);
    client->curl->slist_free_all(addresses);
    free(text);
    return code;
}

static void fail_transfer(struct network_store *store, struct backend_call *call, CURLcode code,
                          bool is_write) {
    const struct exchange *exchange = &store->client->exchange;
    const char *endpoint = store->url.endpoints[store->endpoint];
    const char *error =
        exchange->error[0] != '\0' ? exchange->error : store->client->curl->easy_strerror(code);
    /* With TLS 1.3, the server's rejection of a client certificate arrives after the request has
     * been sent, and libcurl has no code for it. */
    const char *alert = strstr(error, " alert ");
    const bool is_rejected = alert != NULL && (strstr(alert, "certificate") != NULL ||
                                               strstr(alert, "unknown ca") != NULL);
    if (is_rejected || code == CURLE_SSL_CERTPROBLEM) {
        store->writes_in_doubt -= is_rejected && is_write && exchange->sends > 0 ? 1 : 0;
        backend_call_fail(call, HENGE_REFUSED,
                          "cannot authenticate to %s: %s; check cert_file and key_file", endpoint,
                          error);
    } else if (code == CURLE_SEND_ERROR && exchange->sends == 0 && store->url.scheme->uses_tls) {
        /* If that rejection and the reset that follows it arrive first, the request cannot be sent,
         * and libcurl never reads the alert. A reused connection is replaced without an error. */
        backend_call_fail(call, HENGE_REFUSED,
                          "%s closed the connection right after the TLS handshake: %s; check "
                          "cert_file and key_file",
                          endpoint, error);
    } else if (code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE) {
        backend_call_fail(
            call, HENGE_REFUSED,
            "cannot verify the certificate of %s: %s; check ca_file and the host name", endpoint,
            error);
    } else if (exchange->resolver_error != NULL) {
        backend_call_fail(call, HENGE_TIMEOUT, "cannot resolve %s: %s; check the name and DNS",
                          endpoint, exchange->resolver_error);
    } else if (exchange->is_oversized) {
        backend_call_fail_corrupt(call, store->place, "is too large to be a topology record");
    } else {
        backend_call_fail(call, code == CURLE_OUT_OF_MEMORY ? HENGE_NO_MEMORY : HENGE_TIMEOUT,
                          "no response from %s: %s", endpoint, error);
    }
}

/* Both servers explain errors in a JSON field, or in one line of text. */
static void take_message(const struct network_store *store, struct http_response *response) {
    const char *text = json_string_value(json_object_get(response->body, "message"));
    const char *body = store->client->exchange.body;
    if (response->body == NULL && body != NULL && body[0] != '<') {
        text = body;
    }
    if (text == NULL || (store->token[0] != '\0' && strstr(text, store->token) != NULL)) {
        return;
    }
    for (size_t i = 0; i + 1 < sizeof(response->message) && text[i] >= ' ' && text[i] <= '~'; i++) {
        response->message[i] = text[i];
    }
}

/* Status 429 without Retry-After, which is how etcd sheds load, counts as one second. */
static void take_back_off(struct network_store *store, long status) {
    curl_off_t seconds = 0;
    if (status == 429 || status / 100 == 5) {
        (void)store->client->curl->easy_getinfo(store->client->easy, CURLINFO_RETRY_AFTER,
                                                &seconds);
        seconds = seconds > BACK_OFF_S_MAX ? BACK_OFF_S_MAX : seconds > 0 ? seconds : status == 429;
        store->retry_ms[store->endpoint] = store_now_ms() + 1000 * (uint64_t)seconds;
    }
}

bool http_exchange(struct network_store *store, struct backend_call *call,
                   const struct http_request *request, struct http_response *response_out) {
    struct http_client *client = store->client;
    struct exchange *exchange = &client->exchange;
    *exchange = (struct exchange){.method = request->method};
    *response_out = (struct http_response){0};
    const uint64_t start_ms = store_now_ms();
    const CURLcode code = send_request(store, call, request);
    store->writes_in_doubt += request->is_write ? exchange->sends : 0;

    /* The timeout tracks the latency, so a slow store is not mistaken for a stalled one. */
    if (code == CURLE_OK) {
        store->attempt_timeout_ms = ATTEMPT_MS_MIN + 4 * (store_now_ms() - start_ms);
        (void)client->curl->easy_getinfo(client->easy, CURLINFO_RESPONSE_CODE,
                                         &response_out->status);
        response_out->body = json_loadb(exchange->body, exchange->body_bytes, 0, NULL);
        take_message(store, response_out);
        take_back_off(store, response_out->status);
    } else {
        client->resolvers[store->endpoint].refresh_ms = 0; /* the server may have moved */
        if (code == CURLE_OPERATION_TIMEDOUT && store->attempt_timeout_ms < ATTEMPT_MS_MAX) {
            store->attempt_timeout_ms *= 2;
        }
        fail_transfer(store, call, code, request->is_write);
    }
    free(exchange->body);
    exchange->body = NULL;
    return code == CURLE_OK;
}

void http_fail(const struct network_store *store, struct backend_call *call,
               enum henge_status status, const struct http_response *response, const char *advice) {
    backend_call_fail(call, status, "%s responded with HTTP %ld%s%s%s%s",
                      store->url.endpoints[store->endpoint], response->status,
                      response->message[0] != '\0' ? ": " : "", response->message,
                      advice[0] != '\0' ? "; " : "", advice);
}
