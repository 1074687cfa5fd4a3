/* replication/lib/replica/member/lease_file.c - keeps promises across a restart. See leases.h.
 *
 * A new process does not know what its predecessor has promised, so it does not answer for one
 * lease duration. The setting may have changed, so NAME.lease in data_dir has the longest lease
 * that may be outstanding, in milliseconds, as a line of text. Without leases, there is no such
 * file.
 *
 * A new member need not wait, nor one that has lost its data_dir. That one has no vote until it has
 * refilled, and its sources include another member of the holder's quorum, which keeps its own
 * promise. */
#include "base/min_max.h"
#include "core/storage/data_file.h"
#include "replication/lib/replica/tasks/offloading.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { TEXT_BYTES = 16 };

static struct data_file file_of(const struct henge_config *config) {
    return (struct data_file){
        .directory = config->data_dir, .name = config->name, .suffix = "lease"};
}

/* A file that cannot be read counts as the longest possible lease. */
static uint32_t read_ms(const struct henge_config *config) {
    const struct data_file file = file_of(config);
    char text[TEXT_BYTES];
    char *end;
    const enum henge_status status =
        config->data_dir[0] != '\0' ? data_file_read(&file, text, sizeof(text)) : HENGE_NOT_FOUND;
    if (status != HENGE_OK) {
        return status == HENGE_NOT_FOUND ? 0 : LEASE_MS_MAX;
    }
    const unsigned long ms = strtoul(text, &end, 10);
    return ms > 0 && ms < LEASE_MS_MAX && strcmp(end, "\n") == 0 ? (uint32_t)ms : LEASE_MS_MAX;
}

static bool write_setting(const struct henge_config *config) {
    const struct data_file file = file_of(config);
    char path[DATA_PATH_BYTES], text[TEXT_BYTES];
    if (config->data_dir[0] == '\0') {
        return true;
    }
    if (config->topology_lease_ms == 0) {
        return unlink(data_file_path(&file, path)) == 0;
    }
    (void)snprintf(text, sizeof(text), "%u\n", config->topology_lease_ms);
    return data_file_write(&file, text, strlen(text)) == HENGE_OK;
}

enum henge_status lease_file_open(struct henge_replica *replica, char reason[HENGE_REASON_BYTES]) {
    const struct henge_config *config = replica->env->config;
    struct local_member *member = &replica->member;
    member->saved_lease_ms = MUTANT(LEASE_RESTART_USES_SETTING) ? 0 : read_ms(config);
    const bool is_new = replica->shards[0]->storage.engine.state.disk_id == 0;
    const uint64_t wait_ms = max_of(member->saved_lease_ms, is_new ? 0 : config->topology_lease_ms);
    if (wait_ms != 0 && !MUTANT(LEASE_RESTART_NOT_AWAITED)) {
        member->lease_wait_ns = lease_clock_ns(replica) + wait_ms * NS_PER_MS;
    }
    if (config->topology_lease_ms > member->saved_lease_ms && !write_setting(config)) {
        const struct data_file file = file_of(config);
        char path[DATA_PATH_BYTES], cause[128];
        const char *error = strerror_r(errno, cause, sizeof(cause));
        (void)snprintf(reason, HENGE_REASON_BYTES,
                       "cannot write %.200s: %s. Read leases need a writable data_dir",
                       data_file_path(&file, path), error);
        return HENGE_SYSTEM;
    }
    return HENGE_OK;
}

/* After a failure, the longer lease stays in the file, which is safe. */
static void shorten_run(struct offload *offload) {
    (void)write_setting(((struct file_job *)offload)->config);
}

uint64_t lease_file_step(struct henge_replica *replica) {
    const struct henge_config *config = replica->env->config;
    struct local_member *member = &replica->member;
    if (member->lease_wait_ns == 0) {
        return 0;
    }
    const uint64_t now_ns = lease_clock_ns(replica);
    if (now_ns < member->lease_wait_ns) {
        return member->lease_wait_ns - now_ns;
    }
    member->lease_wait_ns = 0;
    if (config->topology_lease_ms < member->saved_lease_ms) {
        member->lease_job.config = config;
        offload_begin(&member->lease_job.offload, shard_offloading(replica->shards[0]),
                      shorten_run);
    }
    return 0;
}
