/* replication/tests/integration/kv/kv_slow_disk.c - linked into replication/servers/kv, so that its
 * log is written late: a reply sent before the sync would precede the write. Checkpoints hang while
 * the file that KV_HOLD names exists. */
#include <lmdb.h>
#include <stdlib.h>
#include <unistd.h>

/* The linker defines these names. NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl*) */
typeof(mdb_txn_commit) __real_mdb_txn_commit, __wrap_mdb_txn_commit;
ssize_t __real_pwrite(int fd, const void *bytes, size_t size, off_t offset);
/* Visible, because the linker also finds calls of the sanitizers' shared library. */
__attribute__((visibility("default"))) ssize_t __wrap_pwrite(int fd, const void *bytes, size_t size,
                                                             off_t offset);

ssize_t __wrap_pwrite(int fd, const void *bytes, size_t size, off_t offset) {
    usleep(offset > 0 ? 50000 : 0); /* not for the header */
    return __real_pwrite(fd, bytes, size, offset);
}

int __wrap_mdb_txn_commit(MDB_txn *transaction) {
    const char *path = getenv("KV_HOLD");
    while (path != NULL && access(path, F_OK) == 0) {
        usleep(10000);
    }
    return __real_mdb_txn_commit(transaction);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl*) */
