/* Opening and closing a node interrupts none of the caller's system calls. */
#include "tests/support/nodes.h"
#include <criterion/criterion.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

enum { ROUNDS = 3, TEARDOWN_MS = 150 }; /* the kernel tears a ring down some time after its close */

Test(interruptions, a_wait_of_the_caller_runs_to_its_timeout, .timeout = 120) {
    struct henge_config config = nodes_config("a", 1);
    struct epoll_event event;
    const int set = epoll_create1(EPOLL_CLOEXEC);
    config.transport = HENGE_TRANSPORT_AUTO;
    cr_assert_eq(henge_config_set(&config, "bind", "127.0.0.1:0", NULL, 0), HENGE_OK);
    for (int round = 0; round < ROUNDS; round++) {
        struct henge_node *node = NULL;
        cr_assert_eq(henge_open(&config, NULL, 0, &node, NULL, 0), HENGE_OK);
        if (strcmp(henge_runtime_transport(henge_node_runtime(node)), "io_uring") != 0) {
            henge_close(node, 0);
            cr_skip_test("needs io_uring");
        }
        cr_expect_eq(epoll_wait(set, &event, 1, TEARDOWN_MS), 0, "after henge_open");
        henge_close(node, 0);
        cr_expect_eq(epoll_wait(set, &event, 1, TEARDOWN_MS), 0, "after henge_close");
    }
    close(set);
}
