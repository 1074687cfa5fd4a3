/* The input as what a client writes to henged's control socket; and as a request of another member
 * (`henge --on`). The reply is one line of JSON that says "ok" or has an "error". */
#include "tests/fuzz/daemon.h"
#include "tests/fuzz/fuzz.h"
#include "admin/common/json_tools.h"
#include <sys/socket.h>
#include <sys/un.h>

static void reply_check(json_t *reply) {
    ASSERT(json_flag(reply, "ok") != (json_text(reply, "error", NULL) != NULL));
    json_decref(reply);
}

static void over_the_socket(const uint8_t *data, size_t size) {
    static char line[1 << 20];
    const struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = "socket"};
    const struct henge_admin *daemon = daemon_get();
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
    size_t bytes = 0;
    ASSERT(connect(fd, (const struct sockaddr *)&address, sizeof(address)) == 0);
    ASSERT(write(fd, data, size) == (ssize_t)size && shutdown(fd, SHUT_WR) == 0);
    /* A request for another member has no reply yet. */
    for (int turn = 0; (bytes == 0 || line[bytes - 1] != '\n') && daemon->remote.caller == NULL;
         turn++) {
        ASSERT(turn < 100);
        daemon_turn();
        const ssize_t got = read(fd, line + bytes, sizeof(line) - bytes);
        bytes += got > 0 ? (size_t)got : 0;
    }
    if (bytes > 0) {
        reply_check(json_loadb(line, bytes, 0, NULL));
    }
    close(fd);
    daemon_turn();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size > 0) {
        over_the_socket(data, size);
    }
    json_t *request = json_loadb((const char *)data, size, JSON_REJECT_DUPLICATES, NULL);
    if (json_is_object(request)) {
        daemon_get()->options->remote = size % REMOTE_ACCESS_COUNT;
        reply_check(daemon_ask(REMOTE_CLIENT, request));
    }
    json_decref(request);
    return 0;
}
