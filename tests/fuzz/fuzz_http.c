/* The input as what a browser sends to henge-http, whose questions a daemon answers. None of them
 * may change that daemon. */
#include "tests/fuzz/daemon.h"
#include "tests/fuzz/fuzz.h"
#include "admin/common/json_tools.h"
#include "admin/control/client.h"
#include "tools/http/history.h"
#include "tools/http/page_files.h"
#include "tools/http/routes.h"
#include <microhttpd.h>
#include <netinet/in.h>

int http_main(int argc, char **argv); /* the main of henge-http */

const struct page_file page_files[] = {
    {.path = "/", .type = "text/html", .bytes = "page", .count = 4}, {0}};

json_t *control_client_ask(const char *path, const json_t *request, unsigned timeout_ms,
                           struct reason *reason) {
    const char *verb = json_text(request, "verb", "");
    ASSERT(!json_flag(request, "with_keys"));
    ASSERT(
        strstr("info members ring events lookup metrics load topology history topology ok-to-stop",
               verb) != NULL);
    return daemon_ask(1, request);
}

static struct MHD_Daemon *http;

/* Starts a server with henge-http's handler and without its socket. henge-http itself gives up. */
struct MHD_Daemon *__wrap_MHD_start_daemon(unsigned flags, uint16_t port, void *policy,
                                           void *policy_context, MHD_AccessHandlerCallback handler,
                                           void *context, ...);
typeof(MHD_start_daemon) __real_MHD_start_daemon;
struct MHD_Daemon *__wrap_MHD_start_daemon(unsigned flags, uint16_t port, void *policy,
                                           void *policy_context, MHD_AccessHandlerCallback handler,
                                           void *context, ...) {
    static struct history history;
    static struct site site = {.control = "", .history = &history};
    history_add(&history, NULL, 1);
    http = __real_MHD_start_daemon(flags | MHD_USE_NO_LISTEN_SOCKET, 0, NULL, NULL, handler, &site,
                                   MHD_OPTION_END);
    return NULL;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static char answer[1 << 16], words[][16] = {"henge-http", "-s-", "127.0.0.1:0"};
    const struct sockaddr_in peer = {.sin_family = AF_INET};
    int ends[2];
    if (http == NULL) {
        (void)daemon_get();
        (void)http_main(3, (char *[]){words[0], words[1], words[2], NULL});
        ASSERT(http != NULL);
    }
    ASSERT(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends) == 0);
    ASSERT(write(ends[0], data, size) == (ssize_t)size);
    ASSERT(MHD_add_connection(http, ends[1], (const struct sockaddr *)&peer, sizeof(peer)) ==
           MHD_YES);
    for (int turn = 0; turn < 8; turn++) {
        ASSERT(MHD_run(http) == MHD_YES);
        (void)!read(ends[0], answer, sizeof(answer));
    }
    close(ends[0]);
    for (int turn = 0;
         MHD_get_daemon_info(http, MHD_DAEMON_INFO_CURRENT_CONNECTIONS)->num_connections > 0;
         turn++) {
        ASSERT(turn < 1000 && MHD_run(http) == MHD_YES);
    }
    return 0;
}
