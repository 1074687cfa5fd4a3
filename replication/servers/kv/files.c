/* files.c - explains why the data directory cannot be used or written. Any thread.
 *
 * A damaged page of LMDB's tree makes kv copy the intact records to a new file, during which it
 * does not answer. It exits if that copy does not fit, and in these cases:
 *
 * - LMDB's header, free list or first page is damaged, or a page that a checkpoint is the first to
 *   read.
 * - kv.log is damaged, either file is truncated or missing, or the two do not belong together.
 * - Under a managed topology, henge's NAME.topology is missing or does not belong with them.
 * - The topology considers the disk empty, but it has old records: it is a backup or a snapshot, or
 *   the member has run on another disk since. kv exits once it sees a live member that has data.
 *   Until then it serves nothing from them. It uses them only if every other member with data is
 *   declared lost. It must be running by then, so that they refill from it.
 *
 * These cases cannot be detected, and can lose acknowledged writes:
 *
 * - Damage to a record of an earlier version of kv, even if it has been overwritten since, before
 *   the upgrade has added its checksums.
 * - A write to kv.lmdb that the disk acknowledged but lost, because the page's previous contents
 *   have valid checksums, so kv can serve old values.
 * - Damage to the part of kv.log written just before a power failure or kernel crash (the kernel's
 *   writeback delay, typically 30 s), if it occurs before the next start. It looks like a torn
 *   write.
 * - An older copy of both files, or of kv.log alone if no checkpoint has finished since it was
 *   made, unless henge detects it (docs/replication/guarantees.md, and data_version.c).
 * - A matching pair of files from another process or cluster that has never had a managed topology.
 *   `henge topology init` accepts its records, and a member that joins later discards them.
 *   Gossip mode accepts them only in a data_dir that has no other files of henge's. */
#include "replication/servers/kv/tree.h"

#include "replication/servers/frontend/support/log.h"
#include "replication/servers/frontend/support/remedy.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#define REJECTION "cannot use the data in %s: %s. %s\n"
#define DAMAGED "kv.lmdb is damaged or in another format"

thread_local volatile sig_atomic_t files_are_in_use;
thread_local sigjmp_buf *volatile files_escape;

static char data_directory[HENGE_PATH_BYTES];

/* LMDB maps its file and trusts its contents, so a missing or unreadable page raises SIGBUS, and a
 * damaged one can raise anything. */
static struct fault {
    int signal_number;
    const char *problem;
    char text[sizeof(REJECTION DAMAGED) + HENGE_PATH_BYTES + REMEDY_BYTES];
    struct sigaction previous;
} faults[] = {{.signal_number = SIGBUS, .problem = TRUNCATED},
              {.signal_number = SIGSEGV, .problem = DAMAGED},
              {.signal_number = SIGFPE, .problem = DAMAGED}};

static void escape(void) {
    if (files_escape != NULL) {
        siglongjmp(*files_escape, 1);
    }
}

static void on_fault(int signal_number) {
    const struct fault *fault = faults;
    escape();
    while (fault->signal_number != signal_number) {
        fault++;
    }
    if (signal_number == SIGBUS || files_are_in_use) {
        const ssize_t written = write(STDERR_FILENO, fault->text, strlen(fault->text));
        (void)written;
        _exit(1);
    }
    sigaction(signal_number, &fault->previous, NULL);
    raise(signal_number);
}

int files_open(const char *directory) {
    const struct sigaction action = {.sa_handler = on_fault, .sa_flags = SA_NODEFER};
    /* The lock on the directory lasts until the process exits, and replaces LMDB's lock file. */
    const int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || flock(fd, LOCK_EX | LOCK_NB) != 0) {
        server_log(HENGE_LOG_ERROR, "cannot use the data directory %s: %s", directory,
                   errno == EWOULDBLOCK ? "another process is using it" : strerror(errno));
        _exit(1);
    }
    snprintf(data_directory, sizeof(data_directory), "%s", directory);
    for (struct fault *fault = faults; fault < faults + sizeof(faults) / sizeof(*faults); fault++) {
        snprintf(fault->text, sizeof(fault->text), REJECTION, directory, fault->problem,
                 remedy_for_damage());
        files_check(sigaction(fault->signal_number, &action, &fault->previous) == 0 ? 0 : errno);
    }
    return fd;
}

void files_reject(const char *problem) {
    server_log(HENGE_LOG_ERROR, REJECTION, data_directory, problem, remedy_for_damage());
    _exit(1);
}

bool files_are_damaged(int error) {
    return error < 0 && error != MDB_MAP_FULL && error != MDB_TXN_FULL && error != MDB_PANIC;
}

void files_check(int error) {
    if (files_are_damaged(error)) {
        escape();
        files_reject(DAMAGED);
    } else if (error != 0) {
        server_log(HENGE_LOG_ERROR, "cannot use the data in %s: %s", data_directory,
                   mdb_strerror(error));
        _exit(1);
    }
}

void files_check_log(int error) {
    if (error == EBADMSG) {
        files_reject("kv.log is damaged, truncated or missing");
    } else if (error == ESTALE) {
        files_reject("kv.log and kv.lmdb do not belong together");
    }
    files_check(error);
}

/* Under the other hash, no stored key would be found. */
void files_check_hash(const struct store *store) {
    const bool uses_slots = store->state.identity.uses_slots;
    if (uses_slots != (store->slot_hash != NULL)) {
        server_log(HENGE_LOG_ERROR,
                   "cannot start: the data in %s was stored %s KV_CLUSTER_PORT, which decides "
                   "where keys are placed. %s it again. If this member has never served because "
                   "the others differ, move its data aside instead",
                   data_directory, uses_slots ? "with" : "without", uses_slots ? "Set" : "Unset");
        _exit(1);
    }
}

bool files_are_full(int error) {
    return error == ENOSPC || error == EDQUOT || error == EFBIG || error == MDB_MAP_FULL;
}

void files_report(int error) {
    server_log(HENGE_LOG_ERROR, "cannot write to %s: %s; %s", data_directory, mdb_strerror(error),
               error == MDB_MAP_FULL   ? "restart with a higher KV_MAP_MB"
               : files_are_full(error) ? "check the disk space"
                                       : "check the disk");
}
