/* tests/integration/kv/kv_late_log.c - linked into examples/kv, so that its log is written late: a
 * reply sent before the sync would precede the write. */
#include <unistd.h>

/* The linker defines these names. NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl*) */
ssize_t __real_pwrite(int fd, const void *bytes, size_t size, off_t offset);
/* Visible, because the linker also finds calls of the sanitizers' shared library. */
__attribute__((visibility("default"))) ssize_t __wrap_pwrite(int fd, const void *bytes, size_t size,
                                                             off_t offset);

ssize_t __wrap_pwrite(int fd, const void *bytes, size_t size, off_t offset) {
    usleep(offset > 0 ? 50000 : 0); /* not for the header */
    return __real_pwrite(fd, bytes, size, offset);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl*) */
