/* bench/store/main.c - chooses the protocol of the load generator. See load.h. */
#include "bench/store/load.h"

#include <string.h>

int main(int argc, char **argv) {
    const struct protocol *const protocols[] = {&protocol_resp, &protocol_waitaof, &protocol_grpc};
    const struct protocol *chosen = NULL;
    for (size_t i = 0; argc > 1 && i < sizeof(protocols) / sizeof(protocols[0]); i++) {
        chosen = strcmp(argv[1], protocols[i]->name) == 0 ? protocols[i] : chosen;
    }
    return load_run(chosen, argc, argv);
}
