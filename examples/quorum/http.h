/* http.h - the interface for clients: GET, PUT and DELETE of /KEY.
 *
 * Each event loop runs its own instance of libmicrohttpd, which starts no thread. They all accept
 * connections from one socket, and a connection stays with the loop that has accepted it. */
#ifndef EXAMPLES_QUORUM_HTTP_H
#define EXAMPLES_QUORUM_HTTP_H

#include "quorum.h"

struct http;

/* Returns the socket for store->listener. */
int http_listen(const struct henge_address *address);

struct http *http_start(struct coordinator *coordinator);

/* Closes the connections. Their operations must have finished. */
void http_stop(struct http *http);

/* Returns a descriptor that is readable when http_run has work. */
int http_fd(struct http *http);

/* Starts the operations of new requests, and responds to those that have finished. Returns the time
 * at which it must be called again. */
uint64_t http_run(struct http *http);

#endif
