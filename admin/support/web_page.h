/* web_page.h - runs henge-http, which serves the web page of the setting `http`.
 *
 * The parent opens the socket, so that a wrong address is reported when it starts. The process that
 * reads from the network gets the socket and no secret: its environment is empty but for PATH. */
#ifndef ADMIN_SUPPORT_WEB_PAGE_H
#define ADMIN_SUPPORT_WEB_PAGE_H

#include "admin/common/reason.h"
#include "admin/support/listen.h"

#include <stdint.h>
#include <sys/types.h>

/* All zero: no page. */
struct web_page {
    bool is_open;
    char url[HTTP_URL_BYTES];
    pid_t pid;        /* 0: it is not running; web_page_check starts it */
    int listen_fd;    /* kept, so that no other process can take the address */
    int keepalive_fd; /* the child ends when this one is closed, even if its parent crashes */
    uint64_t started_ms;
    unsigned pause_ms; /* between two starts, at least */
};

/* Checks the `http` setting and that henge-http is installed, without opening anything. */
bool web_page_validate(const char *address, struct reason *reason);
/* Opens the port, unless `address` is empty. Waits up to in_use_ms while it is in use. */
bool web_page_open(struct web_page *page, const char *address, unsigned in_use_ms,
                   struct reason *reason);
/* Starts the process, which the kernel kills when the calling thread exits. False after the reason
 * has been logged. */
bool web_page_start(struct web_page *page, const char *control);
/* Starts the process if it is not running. Call it every few seconds. */
void web_page_check(struct web_page *page, const char *control);
void web_page_close(struct web_page *page);

#endif
