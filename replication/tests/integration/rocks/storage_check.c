/* Runs the conformance suite on the storage of replication/servers/rocks. */
#include "replication/servers/rocks/storage.h"

#include <henge/storage_check.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

static char path[PATH_MAX];

static void shell(const char *command) {
    /* The commands are constants. NOLINTNEXTLINE(cert-env33-c) */
    if (setenv("SHARD", path, 1) != 0 || system(command) != 0) {
        abort();
    }
}

/* A sync covers only the new WAL, so the earlier ones may still be in the page cache. Recovery
 * must not need them again. RocksDB deletes them too, in the background. */
static enum henge_status open_storage(void *context, const char *directory,
                                      struct henge_storage *storage_out) {
    (void)context;
    snprintf(path, sizeof(path), "%s/shard", directory);
    if (!storage_open(path, DEFAULT_SIZING, storage_out)) {
        return HENGE_SYSTEM;
    }
    shell("find \"$SHARD\" -ignore_readdir_race -name '*.log' -size +0 -delete");
    return HENGE_OK;
}

/* Keeps only what has reached the files, which loses RocksDB's WAL buffer. A background compaction
 * may delete a file during the copy, so it is repeated until it matches. */
static void crash(void *engine) {
    shell("for try in $(seq 100); do rm -rf \"$SHARD.crash\"; cp -r \"$SHARD\" \"$SHARD.crash\" && "
          "diff -qr \"$SHARD\" \"$SHARD.crash\" && exit; sleep 0.1; done; exit 1");
    storage_close(engine);
    shell("rm -r \"$SHARD\" && mv \"$SHARD.crash\" \"$SHARD\"");
}

static void report(void *context, const char *rule, const char *problem) {
    (void)context;
    printf("%s: %s\n", rule, problem != NULL ? problem : "ok");
}

int main(void) {
    const struct henge_storage_check check = {.size_bytes = sizeof(check),
                                              .open = open_storage,
                                              .close = storage_close,
                                              .crash = crash,
                                              .report = report};
    return henge_storage_check(&check) == 0 ? 0 : 1;
}
