/* bench/cluster/ranks/identity.c - which program a rank runs, and where. See protocol.h. */
#include "base/hash.h"
#include "bench/cluster/ranks/protocol.h"
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

static uint64_t hash_of_file(const char *path) {
    char block[16384];
    uint64_t hash = 0;
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return 0;
    }
    for (size_t bytes; (bytes = fread(block, 1, sizeof(block), file)) > 0;) {
        hash = hash64_seeded(block, bytes, hash);
    }
    fclose(file);
    return hash;
}

struct rank_identity rank_identify(void) {
    struct rank_identity identity = {.program = hash_of_file("/proc/self/exe"),
                                     .machine = hash_of_file("/proc/sys/kernel/random/boot_id"),
                                     .pid = getpid()};
    struct stat network;
    if (stat("/proc/self/ns/net", &network) == 0) {
        identity.network_namespace = network.st_ino;
    }
    (void)gethostname(identity.hostname, sizeof(identity.hostname) - 1);
    return identity;
}
