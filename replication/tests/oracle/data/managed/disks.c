/* replication/tests/oracle/data/managed/disks.c - see disks.h. */
#include "replication/tests/oracle/data/managed/disks.h"
#include "replication/tests/oracle/data/managed/epochs.h"
#include "replication/tests/oracle/data/managed/history.h"
#include "tools/sim/fleet/directories.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/tally.h"
#include <stdlib.h>
#include <string.h>

static struct member *foreign_member;
static struct saved_file *unmounted; /* the foreign data_dir, or the own one while that is in use */
static bool should_mount;

static void swap_data_dir(const struct member *member) {
    const struct text path = member_data_dir(world.directory, member->index);
    struct saved_file *mounted = directory_save(path.chars);
    directory_restore(path.chars, unmounted);
    unmounted = mounted;
}

void disks_prepare(struct member *member) {
    struct host *host = host_of(member);
    if (member->starts == 0) {
        disks_wipe(member, false);
    }
    if (host->is_foreign || (should_mount && member == foreign_member)) {
        swap_data_dir(member);
        host->is_foreign = should_mount;
        should_mount = false;
        foreign_member = NULL;
    }
    if (host->is_foreign) {
        tally("faults", "foreign data_dir");
    }
    trace(member, "starts%s", host->is_foreign ? " with another cluster's data_dir" : "");
}

void disks_wipe(const struct member *member, bool keeps_data_dir) {
    struct host *host = host_of(member);
    memset(host->disk, 0, model.keys * sizeof(host->disk[0]));
    memset(host->states, 0, sizeof(host->states));
    host->disk_changes++;
    host->has_lost_data = keeps_data_dir;
    host->disk_epoch = host->stale_epoch = NEVER;
    history_forget_promises(member);
    if (!keeps_data_dir) {
        directory_clear(member_data_dir(world.directory, member->index).chars);
    }
}

void disks_keep_as_foreign(const struct member *member) {
    foreign_member = &world.members[member->index];
    swap_data_dir(member);
}

struct member *disks_foreign_member(void) {
    return should_mount ? NULL : foreign_member;
}

void disks_mount_foreign(void) {
    should_mount = true;
}

/* --- The spare disk --- */

struct volume {
    struct saved_file *files;
    struct copy keys[KEYS_MAX];
    struct henge_storage_state states[SHARDS_MAX];
    uint64_t refill_epoch;
    struct key_set hurt_keys;
};

static struct volume spare;

static struct volume volume_save(const struct member *member) {
    struct volume volume = {
        .files = directory_save(member_data_dir(world.directory, member->index).chars),
        .refill_epoch = host_of(member)->refill_epoch,
        .hurt_keys = host_of(member)->hurt_keys};
    memcpy(volume.keys, host_of(member)->disk, sizeof(volume.keys));
    memcpy(volume.states, host_of(member)->states, sizeof(volume.states));
    return volume;
}

static void mount_spare(const struct member *member, uint64_t stale_epoch) {
    struct host *host = host_of(member);
    disks_wipe(member, false);
    directory_restore(member_data_dir(world.directory, member->index).chars, spare.files);
    memcpy(host->disk, spare.keys, sizeof(host->disk));
    memcpy(host->states, spare.states, sizeof(host->states));
    host->refill_epoch = spare.refill_epoch;
    KEY_SET_FOR_EACH(key, &spare.hurt_keys) { /* the damage returns with its volume */
        key_set_add(&host->hurt_keys, key);
    }
    host->stale_epoch = stale_epoch;
    spare = (struct volume){0};
}

void disks_swap(const struct member *member) {
    const struct volume mounted = volume_save(member);
    mount_spare(member, host_of(member)->disk_epoch);
    spare = mounted;
}

void disks_snapshot(const struct member *member) {
    spare = volume_save(member);
}

void disks_roll_back(const struct member *member) {
    mount_spare(member, epochs_latest());
}

void disks_discard_spare(void) {
    directory_discard(spare.files);
    spare = (struct volume){0};
}

struct volume *disks_copy(const struct member *member) {
    struct volume *copy = malloc(sizeof(*copy));
    if (copy == NULL) {
        abort();
    }
    *copy = volume_save(member);
    return copy;
}

void disks_restore(const struct member *member, struct volume *copy) {
    spare = *copy;
    free(copy);
    disks_roll_back(member);
}
