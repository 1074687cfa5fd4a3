/* crowd N: a cluster of N members for tests of henged. Prints the flags with which a daemon joins
 * it, and runs until its input ends.
 *
 * Tier: long. */
#include "bench/common/crowd.h"
#include <stdio.h>
#include <stdlib.h>

int main(int argc, char **argv) {
    struct crowd crowd = {.zones = 3};
    if (argc != 2 || !crowd_open(&crowd, strtoul(argv[1], NULL, 10))) {
        return 1;
    }
    printf("--join %s --key %s\n", crowd.seed, crowd_key);
    fflush(stdout);
    while (getchar() != EOF) {
    }
    crowd_close(&crowd);
    return 0;
}
