/* bench/cluster/single_node.c - an application that embeds one node and one reader, and does
 * nothing else. The phase `single` of bench_cluster measures its memory. It runs until SIGTERM.
 *
 * Like most applications it uses the C library's malloc, which it configures to map each large
 * block separately. Otherwise malloc reuses the memory of the first ring that is freed, which is
 * faster, but retains about 9 MB more after a few changes.
 *
 * usage: bench_single --KEY=VALUE... */
#include "henge/henge.h"
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

enum { JOIN_TIMEOUT_MS = 60000, LEAVE_TIMEOUT_MS = 5000, LARGE_BYTES = 256 * 1024 };

static int failed(const char *reason) {
    fprintf(stderr, "bench_single: %s\n", reason);
    return 1;
}

int main(int count, char **arguments) {
    char reason[HENGE_REASON_BYTES] = "";
    struct henge_config config;
    struct henge_node *node;
    struct henge_reader *reader;
    sigset_t end;
    int signal;
    (void)mallopt(M_MMAP_THRESHOLD, LARGE_BYTES);
    sigemptyset(&end);
    sigaddset(&end, SIGTERM);
    sigprocmask(SIG_BLOCK, &end, NULL);
    henge_config_init(&config, HENGE_PRESET_LAN);
    for (int i = 1; i < count; i++) {
        char *value = strchr(arguments[i], '=');
        if (strncmp(arguments[i], "--", 2) != 0 || value == NULL) {
            return failed("this program is run by the `single` phase of bench_cluster");
        }
        *value++ = '\0';
        if (henge_config_set(&config, arguments[i] + 2, value, reason, sizeof(reason)) !=
            HENGE_OK) {
            return failed(reason);
        }
    }
    if (henge_open(&config, NULL, JOIN_TIMEOUT_MS, &node, reason, sizeof(reason)) != HENGE_OK) {
        return failed(reason);
    }
    if (henge_reader_create(node, "single", &reader) != HENGE_OK) {
        return failed("cannot create a reader");
    }
    sigwait(&end, &signal);
    henge_reader_destroy(reader);
    henge_close(node, LEAVE_TIMEOUT_MS);
    return 0;
}
