/* old_limits BUFFER-BYTES METADATA-BYTES - a program that uses a release's limits in full. It
 * creates a transfers object next to that much metadata, and prints the Prometheus series that fit
 * in the buffer, without their values. See programs.sh. */
#include <henge/henge.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* The transfers' metrics appear once the node has sampled its members' stores. */
static enum henge_status await_sample(struct henge_node *node) {
    for (int ms = 0; ms < 60000; ms++) {
        struct henge_stats stats = {.size_bytes = sizeof(stats)};
        const enum henge_status status = henge_stats_get(node, &stats);
        if (status != HENGE_OK || stats.transfers_members != 0) {
            return status;
        }
        (void)nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
    }
    return HENGE_TIMEOUT;
}

int main(int argc, char **argv) {
    static char text[64 * 1024];
    struct henge_config config;
    struct henge_node *node;
    const struct henge_transfers_options options = {.size_bytes = sizeof(options),
                                                    .is_empty = true};
    struct henge_transfers *transfers;
    size_t bytes;
    if (argc != 3) {
        return 2;
    }
    henge_config_init(&config, HENGE_PRESET_LAN);
    memset(config.name, 'n', HENGE_NAME_BYTES - 1); /* it is a label of every series */
    snprintf(config.bind, sizeof(config.bind), "127.0.0.1:0");
    config.insecure = true;
    memset(text, 'x', strtoul(argv[2], NULL, 10) - 3); /* a pair costs its key and two bytes */
    enum henge_status status = henge_open(&config, NULL, 1000, &node, NULL, 0);
    status = status == HENGE_OK ? henge_node_set_metadata(node, "a", text) : status;
    status = status == HENGE_OK ? henge_transfers_create(node, &options, &transfers) : status;
    status = status == HENGE_OK ? await_sample(node) : status;
    if (status == HENGE_OK) {
        status = henge_stats_prometheus(node, text, strtoul(argv[1], NULL, 10), &bytes);
    }
    if (status != HENGE_OK) {
        fprintf(stderr, "old_limits: %s\n", henge_status_text(status));
        return 1;
    }
    for (const char *line = text; *line != '\0'; line = strchr(line, '\n') + 1) {
        if (*line != '#') {
            printf("%.*s\n", (int)strcspn(line, " "), line);
        }
    }
    return 0;
}
