/* listen.h - the address of the web page. */
#ifndef ADMIN_SUPPORT_LISTEN_H
#define ADMIN_SUPPORT_LISTEN_H

#include "admin/common/reason.h"

#include <henge/address.h>

/* Opens a listening socket at "PORT" (on 127.0.0.1), "ADDRESS:PORT" or "[IPV6]:PORT". Port 0 lets
 * the kernel choose. Returns the descriptor, which exec closes, or -1 with the reason and errno. */
int http_listen(const char *address, struct reason *reason);

/* Checks the syntax of such an address without opening a socket. */
bool http_address_check(const char *address, struct reason *reason);
bool http_address_parse(const char *text, struct henge_address *address_out);

/* "http://127.0.0.1:7980/" of a listening socket. False if it is none. */
enum { HTTP_URL_BYTES = 80 };
bool http_url(int fd, char url_out[HTTP_URL_BYTES]);

/* True if only this host can reach the socket. */
bool http_is_local(int fd);

#endif
