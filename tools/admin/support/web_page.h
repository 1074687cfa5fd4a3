/* web_page.h - runs henge-http, which serves the web page of the setting `http`.
 *
 * henged opens the socket, so that a wrong address is reported when it starts. The process that
 * reads from the network gets the socket and no secret: its environment is empty but for PATH. */
#ifndef TOOLS_ADMIN_SUPPORT_WEB_PAGE_H
#define TOOLS_ADMIN_SUPPORT_WEB_PAGE_H

#include "tools/common/reason.h"
#include "tools/henged/options.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* All zero: no page. */
struct web_page {
    bool is_open;
    pid_t pid;     /* 0: it has ended; web_page_check starts it again */
    int listen_fd; /* kept, so that no other process can take the address */
    int life_fd;   /* the child ends when this one is closed, even if henged crashes */
    uint64_t started_ms;
    unsigned pause_ms; /* between two starts, at least */
};

/* Checks the `http` setting and that henge-http is installed, without opening anything. */
bool web_page_validate(const struct henged_options *options, struct reason *reason);
/* Opens the page if the setting is there. False after the reason has been logged. */
bool web_page_open(struct web_page *page, const struct henged_options *options);
/* Starts the process again if it has ended. Called every few seconds. */
void web_page_check(struct web_page *page, const char *control);
void web_page_close(struct web_page *page);

#endif
