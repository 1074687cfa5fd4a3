/* tests/unit/io/transport_world.c - see transport_world.h. */
#include "tests/unit/io/transport_world.h"
#include "io/uring/kernel_probe.h"
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static void fail(void *context, const char *problem) {
    (void)context;
    cr_assert_fail("%s", problem);
}

struct world *world_create(const struct transport_settings *settings) {
    return world_open(settings, fail, NULL);
}

const char *world_loopback(void) {
    static char text[HENGE_ADDRESS_TEXT_BYTES];
    const unsigned process = (unsigned)getpid();
    /* From 127.64 on: others use the lower ones. A process id has at most 22 bits. */
    (void)snprintf(text, sizeof(text), "127.%u.%u.%u:0", 64 + (process >> 16 & 63),
                   process >> 8 & 255, process & 255);
    return text;
}

int foreign_socket(const struct henge_address *to) {
    struct sockaddr_in name = {.sin_family = AF_INET, .sin_port = htons(to->port)};
    memcpy(&name.sin_addr, to->bytes, 4);
    const int descriptor = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    cr_assert(descriptor >= 0);
    cr_assert(connect(descriptor, (struct sockaddr *)&name, sizeof(name)) == 0);
    return descriptor;
}

void needs_io_uring(void) {
    char reason[256];
    struct kernel_features features;
    if (!kernel_probe_io_uring(&features, reason, sizeof(reason))) {
        cr_skip_test("needs io_uring");
    }
}
