/* clients.h - keeps idle, slow and vanished HTTP clients from using up the server's connections.
 *
 * libmicrohttpd stops accepting at its connection limit, which would make a health probe wait for
 * another client's timeout. This module keeps the server below that limit by disconnecting the
 * client that has gone longest without connecting or completing a request.
 *
 * Only the thread that runs libmicrohttpd may call these functions. */
#ifndef TOOLS_HTTP_CLIENTS_H
#define TOOLS_HTTP_CLIENTS_H

#include <microhttpd.h>
#include <stddef.h>

enum {
    HTTP_CLIENTS_MAX = 256,
    HTTP_UNSENT_BYTES_MAX = 64 * 1024 * 1024 /* responses that all clients together may hold */
};

/* Sizes the table for the descriptors available. Returns the connection limit for libmicrohttpd. */
unsigned http_clients_init(void);

/* For MHD_OPTION_NOTIFY_CONNECTION. */
void http_clients_on_connection(void *unused, struct MHD_Connection *connection, void **context,
                                enum MHD_ConnectionNotificationCode code);

/* For MHD_OPTION_NOTIFY_COMPLETED. */
void http_clients_on_completed(void *unused, struct MHD_Connection *connection, void **request,
                               enum MHD_RequestTerminationCode code);

/* Records that a response of this size was queued. */
void http_clients_on_response(struct MHD_Connection *connection, size_t bytes);

/* Suspends the connection until http_clients_resume_next selects it. Its request handler is then
 * called again. Returns false if it cannot be suspended. */
bool http_clients_suspend(struct MHD_Connection *connection);
bool http_clients_has_suspended(void);
/* Resumes the connection that has been suspended longest, if there is one. */
void http_clients_resume_next(void);
/* Resumes those that were disconnected meanwhile, so that libmicrohttpd can release them. */
void http_clients_resume_closing(void);
bool http_clients_is_closing(struct MHD_Connection *connection);

/* Counts the connections closed so far. */
unsigned long http_clients_closed(void);

#endif
