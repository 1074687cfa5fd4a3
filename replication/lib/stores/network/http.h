/* replication/lib/stores/network/http.h - JSON requests to a store's current endpoint, over
 * connections that are kept open. Proxies and redirects are never used. Worker thread only. */
#ifndef REPLICATION_LIB_STORES_NETWORK_HTTP_H
#define REPLICATION_LIB_STORES_NETWORK_HTTP_H

#include "replication/lib/stores/network/network_store.h"

#include <jansson.h>

struct http_request {
    const char *method, *path;
    const char *header; /* an additional one, or NULL */
    const json_t *body; /* NULL for GET */
    bool is_write;      /* counts towards writes_in_doubt */
};

struct http_response {
    long status;
    json_t *body;      /* NULL unless it is JSON; the caller releases it */
    char message[400]; /* the server's explanation, made safe for a log */
};

/* Sets store->client. */
enum henge_status http_client_create(struct network_store *store, char *reason_out,
                                     size_t reason_bytes);
void http_client_destroy(struct http_client *client);

/* Reads the TLS files, and closes all connections if they have changed, because a server
 * authenticates a connection by the certificate of its handshake. Unusable files, as found in the
 * middle of a rotation, do not replace those in use. Returns false after failing the call. */
bool http_client_refresh(struct network_store *store, struct backend_call *call);
/* Makes the next refresh adopt whatever the files contain. */
void http_client_forget_tls_files(struct http_client *client);

/* Sets the endpoint's retry_ms if it asks its clients to back off.
 * Returns false, after setting the call's result, if there is no response. */
bool http_exchange(struct network_store *store, struct backend_call *call,
                   const struct http_request *request, struct http_response *response_out);

/* Fails the call with the endpoint, the server's explanation and, unless it is empty, advice. */
void http_fail(const struct network_store *store, struct backend_call *call,
               enum henge_status status, const struct http_response *response, const char *advice);

#endif
