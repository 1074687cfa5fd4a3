/* replication/lib/replica/member/epoch_file.c - see epoch_file.h. */
#include "replication/lib/replica/member/epoch_file.h"
#include "base/file_replace.h"
#include "core/storage/data_file.h"
#include "replication/lib/replica/tasks/offloading.h"
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { FILE_BYTES = 2 * 17 };
#define RETRY_NS NS_PER_S

static struct data_file file_of(const struct henge_config *config) {
    return (struct data_file){
        .directory = config->data_dir, .name = config->name, .suffix = "storage"};
}

uint64_t epoch_file_read(const struct henge_config *config, uint64_t disk_id) {
    const struct data_file file = file_of(config);
    char text[FILE_BYTES + 1];
    char *end;
    if (config->data_dir[0] == '\0' || data_file_read(&file, text, sizeof(text)) != HENGE_OK ||
        strtoull(text, &end, 16) != disk_id) {
        return 0;
    }
    const uint64_t epoch = strtoull(end, &end, 16);
    return end == text + FILE_BYTES - 1 ? epoch : 0;
}

/* Overwriting in place needs no free space, and a single sector is not torn. After a failure, an
 * older epoch stays in the file, which is safe. */
static void write_run(struct offload *offload) {
    struct file_job *job = (struct file_job *)offload;
    const struct data_file file = file_of(job->config);
    char path[DATA_PATH_BYTES], text[FILE_BYTES + 1];
    const int fd = open(data_file_path(&file, path), O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    job->error = fd >= 0 ? 0 : errno;
    if (fd >= 0) {
        (void)snprintf(text, sizeof(text), "%016" PRIx64 " %016" PRIx64 "\n", job->disk_id,
                       job->epoch);
        job->error = file_write_all(fd, text, FILE_BYTES) ? 0 : errno;
        (void)close(fd);
    }
}

void epoch_file_step(struct henge_replica *replica) {
    struct local_member *member = &replica->member;
    struct file_job *job = &member->epoch_job;
    const uint64_t now_ns = replica->shards[0]->now_ns;
    if (offload_take(&job->offload)) {
        unsaved_files_note(&replica->env->counters->unsaved, &member->is_epoch_failing, job->error);
        member->epoch_retry_ns = now_ns + RETRY_NS;
    }
    if (job->offload.is_pending) {
        return;
    }
    if (member->unwritten_epoch != 0) {
        job->config = replica->env->config;
        job->disk_id = member->saved.disk_id;
        job->epoch = member->unwritten_epoch;
        member->unwritten_epoch = 0;
    } else if (!member->is_epoch_failing || now_ns < member->epoch_retry_ns) {
        return;
    }
    offload_begin(&job->offload, shard_offloading(replica->shards[0]), write_run);
}
