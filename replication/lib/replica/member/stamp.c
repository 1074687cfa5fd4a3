/* stamp.c - decides whether the floors that the storages have saved are still valid (rule 9).
 *
 * An older release keeps the stored floors without obeying them, and may admit requests before it
 * saves anything. But every release with a managed topology first records a new run in data_dir.
 * So each floor is saved with a stamp, and NAME.stamp in data_dir names the last run that has
 * obeyed the floors with that stamp:
 *
 *     RUN STAMP       hexadecimal
 *
 * If that is not the previous run, or a storage has another stamp, the member takes a new stamp,
 * and all floors are zero. A missing or damaged file therefore costs only time. */
#include "core/storage/data_file.h"
#include "replication/lib/replica/background/background.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { TEXT_BYTES = 32 };

/* Returns 0 unless the file names this run. */
static uint32_t read_stamp(const struct data_file *file, uint64_t run) {
    char text[TEXT_BYTES];
    char *end;
    if (run == 0 || data_file_read(file, text, sizeof(text)) != HENGE_OK ||
        (strtoull(text, &end, 16) != run && !MUTANT(STAMP_CLEARED_LATE))) {
        return 0;
    }
    return (uint32_t)strtoull(end, NULL, 16);
}

void stamp_open(struct henge_replica *replica) {
    const struct henge_config *config = replica->env->config;
    const struct data_file file = {
        .directory = config->data_dir, .name = config->name, .suffix = "stamp"};
    struct topology_runs runs = topology_runs_of(replica->member.topology);
    uint32_t stamp = read_stamp(&file, runs.previous);
    bool is_inherited = stamp != 0;
    for (uint32_t i = 0; i < replica->options.shards; i++) {
        is_inherited &=
            serial_stamp(replica->shards[i]->storage.engine.state.unused[WORD_SERIAL]) == stamp;
    }
    stamp = is_inherited ? stamp : (uint32_t)runs.current | 1;
    runs.previous = is_inherited ? runs.previous : 0;
    for (uint32_t i = 0; i < replica->options.shards; i++) {
        checkpoint_init(replica->shards[i], stamp, runs);
    }
    if (config->data_dir[0] != '\0') {
        char text[TEXT_BYTES];
        (void)snprintf(text, sizeof(text), "%016" PRIx64 " %08" PRIx32 "\n", runs.current, stamp);
        (void)data_file_write(&file, text, strlen(text));
    }
}
