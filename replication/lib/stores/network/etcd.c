/* The topology store in one key of etcd v3, through its JSON gateway.
 *
 * Every operation is one linearizable transaction that tests the caller's revision: a swap writes
 * if it matches, and a read fetches the value if it does not. A revision is NONCE-MOD_REVISION. The
 * nonce is tested as well because an etcd that is restored from a snapshot reuses its revisions. */
#include "replication/lib/stores/envelope.h"
#include "replication/lib/stores/network/base64_json.h"
#include "replication/lib/stores/network/http.h"

#include <stdio.h>
#include <string.h>

/* Makes a member that has lost its leader fail immediately instead of waiting for one. */
#define REQUIRE_LEADER "Grpc-Metadata-Hasleader: true"

#define QUOTA_ERROR "database space exceeded"
#define QUOTA_REMEDY "compact and defragment etcd, then run `etcdctl alarm disarm`"

enum { GRPC_PERMISSION_DENIED = 7, GRPC_UNAVAILABLE = 14, GRPC_UNAUTHENTICATED = 16 };
enum { ALARM_CHECK_MS = 5000 };

static bool mentions(const struct http_response *response, const char *words) {
    return strstr(response->message, words) != NULL;
}

static bool contains(const json_t *text, const char *words) {
    return json_is_string(text) && strstr(json_string_value(text), words) != NULL;
}

static json_int_t code_of(const struct http_response *response) {
    return json_integer_value(json_object_get(response->body, "code"));
}

static bool needs_new_token(const struct http_response *response) {
    return code_of(response) == GRPC_UNAUTHENTICATED || mentions(response, "invalid auth token") ||
           mentions(response, "user name is empty") ||
           mentions(response, "revision of auth store is old");
}

static bool is_from_etcd(const struct http_response *response) {
    return strncmp(response->message, "etcdserver: ", strlen("etcdserver: ")) == 0;
}

/* The gateway is a gRPC client inside etcd, which presents the server's own certificate. If that
 * connection fails, the error comes from gRPC instead of etcd. */
static bool is_gateway_disconnected(const struct http_response *response) {
    return code_of(response) == GRPC_UNAVAILABLE && !is_from_etcd(response);
}

/* Fails the call. Returns ATTEMPT_DONE only if etcd is certain to have finished processing the
 * request. */
static enum attempt fail(const struct network_store *store, struct backend_call *call,
                         const struct http_response *response) {
    if (needs_new_token(response) || mentions(response, "authentication failed")) {
        http_fail(store, call, HENGE_REFUSED, response, "check USER:PASSWORD in password_file");
    } else if (code_of(response) == GRPC_PERMISSION_DENIED) {
        http_fail(store, call, HENGE_REFUSED, response, "grant the user readwrite on the key");
    } else if (mentions(response, "CommonName of client")) {
        http_fail(store, call, HENGE_REFUSED, response,
                  "use password_file and a client certificate without a common name");
    } else if (mentions(response, "request is too large") ||
               mentions(response, "larger than max")) {
        http_fail(store, call, HENGE_FULL, response, "raise etcd's --max-request-bytes");
    } else if (mentions(response, QUOTA_ERROR)) {
        http_fail(store, call, HENGE_FULL, response, QUOTA_REMEDY);
    } else if (response->status == 404 && code_of(response) == 0) {
        http_fail(store, call, HENGE_UNSUPPORTED, response,
                  "etcd's JSON gateway is disabled, or this is not a client URL of etcd 3.4 or "
                  "later; set enable-grpc-gateway: true in etcd's configuration file");
        return ATTEMPT_AGAIN;
    } else if (is_gateway_disconnected(response) && store->tls.of[TLS_CERT][0] != '\0') {
        http_fail(store, call, HENGE_UNSUPPORTED, response,
                  "etcd's JSON gateway cannot connect to etcd; unless etcd is shutting down, give "
                  "its server certificate the clientAuth usage, which --client-cert-auth requires");
        return ATTEMPT_AGAIN;
    } else {
        const bool is_foreign = code_of(response) == 0 && response->status < 429;
        http_fail(store, call, HENGE_SYSTEM, response,
                  is_foreign ? "check that this is the client URL of etcd 3.4 or later" : "");
        return ATTEMPT_AGAIN;
    }
    return ATTEMPT_DONE;
}

static bool is_valid_token(const char *token) {
    return token != NULL && strlen(token) < STORE_SECRET_BYTES && strpbrk(token, "\r\n") == NULL;
}

static bool read_password(const char *path, bool must_be_private, char line_out[STORE_SECRET_BYTES],
                          char reason_out[HENGE_REASON_BYTES]) {
    if (!credential_read_line("password_file", path, must_be_private, line_out, reason_out)) {
        return false;
    }
    (void)snprintf(reason_out, HENGE_REASON_BYTES,
                   "the store's password_file must contain USER:PASSWORD in UTF-8");
    return strchr(line_out, ':') != NULL;
}

/* Sets is_authenticated on success. */
static enum attempt log_in(struct network_store *store, struct backend_call *call,
                           const char *line) {
    const char *colon = strchr(line, ':');
    json_t *body =
        json_pack("{ss%ss}", "name", line, (size_t)(colon - line), "password", colon + 1);
    const struct http_request request = {
        .method = "POST", .path = "/v3/auth/authenticate", .header = REQUIRE_LEADER, .body = body};
    struct http_response response = {0};
    enum attempt outcome = ATTEMPT_AGAIN;
    store->token[0] = '\0';
    if (body == NULL) {
        backend_call_fail(call, HENGE_INVALID,
                          "the store's password_file is not UTF-8; convert it");
    } else if (http_exchange(store, call, &request, &response)) {
        const char *token = json_string_value(json_object_get(response.body, "token"));
        if (is_valid_token(token) || mentions(&response, "authentication is not enabled")) {
            (void)snprintf(store->token, sizeof(store->token), "%s", token != NULL ? token : "");
            store->is_authenticated = true;
        } else {
            /* etcd's own errors are fixed strings, but another server may echo the request. */
            if (!is_from_etcd(&response) &&
                strncmp(response.message, "CommonName ", strlen("CommonName ")) != 0) {
                response.message[0] = '\0';
            }
            outcome = fail(store, call, &response);
        }
    }
    json_decref(response.body);
    json_decref(body);
    return outcome;
}

/* The file is read each time, so the password can be rotated. Spaces and quotes around the line are
 * usually an accident, but may be part of the password, so they are removed only if it is
 * rejected. */
static enum attempt authenticate(struct network_store *store, struct backend_call *call) {
    char line[STORE_SECRET_BYTES];
    char reason[HENGE_REASON_BYTES];
    enum attempt outcome = ATTEMPT_DONE;
    if (!read_password(store->password_file, false, line, reason)) {
        backend_call_fail(call, HENGE_INVALID, "%s", reason);
    } else {
        outcome = log_in(store, call, line);
        if (!store->is_authenticated && outcome == ATTEMPT_DONE && credential_trim(line)) {
            outcome = log_in(store, call, line);
        }
    }
    explicit_bzero(line, sizeof(line));
    return outcome;
}

static json_t *compare_value(json_t *key, const char *result, const char *nonce, char last) {
    char bound[ENVELOPE_HEADER_BYTES];
    const int length = snprintf(bound, sizeof(bound), ENVELOPE_MAGIC "%.32s%c", nonce, last);
    return json_pack("{sOssssso}", "key", key, "target", "VALUE", "result", result, "value",
                     base64_json(bound, (size_t)length));
}

static json_t *compare_mod_revision(json_t *key, const char *number) {
    return json_pack("{sOssssss}", "key", key, "target", "MOD", "result", "EQUAL", "mod_revision",
                     number);
}

static json_t *comparisons(json_t *key, const char *revision) {
    char nonce[ENVELOPE_NONCE_DIGITS + 1];
    char number[20];
    char excess = 0;
    if (sscanf(revision, "%32[0-9a-f]-%18[0-9]%c", nonce, number, &excess) != 2) {
        /* A missing key has revision 0. A revision that this store did not issue never matches. */
        return json_pack("[o]", compare_mod_revision(key, revision[0] == '\0' ? "0" : "-1"));
    }
    /* Values compare bytewise, so two bounds test the nonce without sending the old record. */
    return json_pack("[ooo]", compare_mod_revision(key, number),
                     compare_value(key, "GREATER", nonce, '-'),
                     compare_value(key, "LESS", nonce, '-' + 1));
}

static json_t *transaction(const struct network_store *store, const struct backend_call *call) {
    json_t *key = base64_json(store->url.path, strlen(store->url.path));
    json_t *body = call->is_swap
                       ? json_pack("{sos[{s{sOso}}]}", "compare", comparisons(key, call->revision),
                                   "success", "request_put", "key", key, "value",
                                   base64_json(call->envelope, call->envelope_bytes))
                       : json_pack("{sos[{s{sO}}]}", "compare", comparisons(key, call->revision),
                                   "failure", "request_range", "key", key);
    json_decref(key);
    return body;
}

static void set_revision(struct backend_call *call, const char *envelope, const char *number) {
    (void)snprintf(call->result.revision, sizeof(call->result.revision), "%.32s-%.20s",
                   envelope + ENVELOPE_NONCE_OFFSET, number);
}

static void finish_read(const struct network_store *store, struct backend_call *call,
                        json_t *body) {
    const bool is_unchanged = json_is_true(json_object_get(body, "succeeded"));
    json_t *range =
        json_object_get(json_array_get(json_object_get(body, "responses"), 0), "response_range");
    json_t *pair = json_array_get(json_object_get(range, "kvs"), 0);
    const char *number = json_string_value(json_object_get(pair, "mod_revision"));
    if (is_unchanged && call->revision[0] != '\0') {
        call->result = (struct henge_store_result){.status = HENGE_OK};
        memcpy(call->result.revision, call->revision, HENGE_REVISION_BYTES);
    } else if (is_unchanged || (range != NULL && pair == NULL)) {
        backend_call_fail_not_found(call);
    } else if (number == NULL) {
        backend_call_fail(call, HENGE_SYSTEM, "%s sent a malformed response",
                          store->url.endpoints[store->endpoint]);
    } else if (base64_json_unwrap(call, store->place, json_object_get(pair, "value"))) {
        set_revision(call, call->buffer, number);
    }
}

/* Takes ownership of the body. Returns the response's body, or NULL, and leaves the call's result
 * unchanged. */
static json_t *query(struct network_store *store, struct backend_call *call, const char *path,
                     json_t *body) {
    const struct henge_store_result result = call->result;
    const struct http_request request = {.method = "POST", .path = path, .body = body};
    struct http_response response;
    (void)http_exchange(store, call, &request, &response);
    json_decref(body);
    call->result = result;
    return response.body;
}

/* etcd applies the write that exceeds its quota, although it reports an error. Returns whether the
 * key shows what became of the call's write, and corrects the result if it was applied. */
static bool settle_over_quota(struct network_store *store, struct backend_call *call) {
    json_t *range =
        query(store, call, "/v3/kv/range",
              json_pack("{so}", "key", base64_json(store->url.path, strlen(store->url.path))));
    json_t *pair = json_array_get(json_object_get(range, "kvs"), 0);
    json_t *written = base64_json(call->envelope, call->envelope_bytes);
    const char *number = json_string_value(json_object_get(pair, "mod_revision"));
    const char *expected = strchr(call->revision, '-');
    bool is_settled =
        json_object_get(range, "header") != NULL &&
        strcmp(number != NULL ? number : "", expected != NULL ? expected + 1 : "") == 0;
    if (number != NULL && json_equal(json_object_get(pair, "value"), written)) {
        call->result = (struct henge_store_result){.status = HENGE_OK};
        set_revision(call, call->envelope, number);
        is_settled = true;
    }
    json_decref(written);
    json_decref(range);
    return is_settled;
}

/* While the alarm is raised, etcd rejects any transaction that contains a write, even if its
 * comparison fails, as this one always does. */
static bool rejects_writes(struct network_store *store, struct backend_call *call) {
    json_t *key = base64_json(store->url.path, strlen(store->url.path));
    json_t *response =
        query(store, call, "/v3/kv/txn",
              json_pack("{s[o]s[{s{sO}}]}", "compare", compare_mod_revision(key, "-1"), "success",
                        "request_put", "key", key));
    const bool is_rejected = contains(json_object_get(response, "message"), QUOTA_ERROR);
    json_decref(response);
    json_decref(key);
    return is_rejected;
}

/* Some releases show the status only to root. The trial write needs no more than access to the key,
 * but it goes through etcd's log, so it is only the fallback. */
static bool has_space_alarm(struct network_store *store, struct backend_call *call) {
    json_t *status = query(store, call, "/v3/maintenance/status", json_object());
    const json_t *errors = json_object_get(status, "errors");
    bool has_alarm =
        status != NULL && json_object_get(status, "header") == NULL && rejects_writes(store, call);
    for (size_t i = 0; i < json_array_size(errors); i++) {
        has_alarm |= contains(json_array_get(errors, i), "NOSPACE");
    }
    json_decref(status);
    return has_alarm;
}

/* Reads succeed while etcd rejects all writes, which would go unnoticed until a failover is due. */
static void check_alarms(struct network_store *store, struct backend_call *call) {
    if (has_space_alarm(store, call)) {
        backend_call_fail(call, HENGE_FULL,
                          "etcd has raised its NOSPACE alarm (" QUOTA_ERROR ") and "
                          "rejects all writes; " QUOTA_REMEDY);
    } else {
        store->alarm_check_ms = store_now_ms() + ALARM_CHECK_MS;
    }
}

/* Clears is_authenticated if the token was rejected. */
static enum attempt transact(struct network_store *store, struct backend_call *call) {
    json_t *body = transaction(store, call);
    const struct http_request request = {.method = "POST",
                                         .path = "/v3/kv/txn",
                                         .header = REQUIRE_LEADER,
                                         .body = body,
                                         .is_write = call->is_swap};
    struct http_response response;
    const bool has_response = http_exchange(store, call, &request, &response);
    json_decref(body);
    if (!has_response) {
        return ATTEMPT_AGAIN;
    }
    const char *number =
        json_string_value(json_object_get(json_object_get(response.body, "header"), "revision"));
    enum attempt outcome = ATTEMPT_DONE;
    if (response.status != 200 || number == NULL) {
        store->is_authenticated = store->is_authenticated && !needs_new_token(&response);
        outcome = fail(store, call, &response);
    } else if (!call->is_swap) {
        finish_read(store, call, response.body);
    } else if (json_is_true(json_object_get(response.body, "succeeded"))) {
        call->result = (struct henge_store_result){.status = HENGE_OK};
        set_revision(call, call->envelope, number);
    } else {
        backend_call_fail_stale(call);
    }
    bool is_settled = call->is_swap && outcome == ATTEMPT_DONE;
    if (mentions(&response, QUOTA_ERROR)) {
        store->alarm_check_ms = 0;
        is_settled = is_settled && settle_over_quota(store, call);
    }
    store->writes_in_doubt -= is_settled ? 1 : 0;
    json_decref(response.body);
    return outcome;
}

static enum attempt transact_as_user(struct network_store *store, struct backend_call *call) {
    if (store->password_file[0] == '\0') {
        return transact(store, call);
    }
    if (store->is_authenticated) {
        const enum attempt outcome = transact(store, call);
        /* A simple token names a Raft index, and etcd holds a request until it has reached that
         * index. A restore resets it, so a token that gets no answer is not used again. */
        if (store->is_authenticated) {
            store->is_authenticated = outcome == ATTEMPT_DONE;
            return outcome;
        }
    }
    const enum attempt outcome = authenticate(store, call);
    return store->is_authenticated ? transact(store, call) : outcome;
}

static enum attempt attempt(struct network_store *store, struct backend_call *call) {
    const enum attempt outcome = transact_as_user(store, call);
    const enum henge_status status = call->result.status;
    if (!call->is_swap && (status == HENGE_OK || status == HENGE_NOT_FOUND) &&
        store_now_ms() >= store->alarm_check_ms) {
        check_alarms(store, call);
    }
    return outcome;
}

static const char *prepare(struct network_store *store) {
    if (store->url.endpoints_count == 0) {
        return "the store URL has no endpoint; use etcd://HOST:PORT[,HOST:PORT...][/KEY]";
    }
    if (store->url.path[0] == '\0') {
        (void)snprintf(store->url.path, sizeof(store->url.path), "henge/topology");
    }
    (void)snprintf(store->place, sizeof(store->place), "the etcd key %s", store->url.path);
    return NULL;
}

const struct store_protocol etcd_protocol = {
    .prepare = prepare, .read_secret = read_password, .token_prefix = "", .attempt = attempt};
