/* Replacing a file in one step, and writing to links, FIFOs and descriptors. */
#include "admin/common/atomic_file.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static char dir[64];

static void setup(void) {
    snprintf(dir, sizeof(dir), "%s", "/tmp/henge-test-XXXXXX");
    cr_assert_not_null(mkdtemp(dir));
    cr_assert_eq(chdir(dir), 0);
}

static void teardown(void) {
    char command[128];
    snprintf(command, sizeof(command), "rm -rf %s", dir);
    cr_assert_eq(system(command), 0);
}

TestSuite(atomic_file, .init = setup, .fini = teardown, .timeout = 60);

static bool put(const char *path, const char *text) {
    return atomic_file_write(path, text, strlen(text));
}

static const char *content(const char *path) {
    static char text[64];
    const int fd = open(path, O_RDONLY | O_NONBLOCK);
    const ssize_t bytes = fd < 0 ? 0 : read(fd, text, sizeof(text) - 1);
    text[bytes > 0 ? bytes : 0] = '\0';
    close(fd);
    return text;
}

static mode_t type_of(const char *path) {
    struct stat info;
    return lstat(path, &info) == 0 ? info.st_mode & S_IFMT : 0;
}

Test(atomic_file, a_replaced_file_keeps_its_mode) {
    struct stat info;
    cr_assert(put("ring", "old"));
    cr_assert_eq(chmod("ring", 0640), 0);
    cr_assert(put("ring", "new"));
    cr_expect_str_eq(content("ring"), "new");
    cr_assert_eq(stat("ring", &info), 0);
    cr_expect_eq(info.st_mode & 07777, 0640);
    cr_expect_neq(access("ring.part", F_OK), 0);
}

Test(atomic_file, a_symbolic_link_stays_and_its_target_is_replaced) {
    cr_assert_eq(mkdir("other", 0700), 0);
    cr_assert(put("other/ring", "old"));
    cr_assert_eq(symlink("other/ring", "link"), 0);
    cr_assert(put("link", "new"));
    cr_expect_eq(type_of("link"), S_IFLNK);
    cr_expect_str_eq(content("other/ring"), "new");
    cr_assert_eq(symlink("other/none", "empty"), 0);
    cr_assert(put("empty", "first"));
    cr_expect_eq(type_of("empty"), S_IFLNK);
    cr_expect_str_eq(content("other/none"), "first");
}

Test(atomic_file, a_fifo_is_written_to) {
    cr_assert_eq(mkfifo("fifo", 0600), 0);
    const int reader = open("fifo", O_RDONLY | O_NONBLOCK);
    char text[8] = "";
    cr_assert(put("fifo", "ring"));
    cr_expect_eq(type_of("fifo"), S_IFIFO);
    cr_expect_eq(read(reader, text, sizeof(text) - 1), 4);
    cr_expect_str_eq(text, "ring");
    close(reader);
}

Test(atomic_file, a_descriptor_is_written_at_its_offset) {
    char path[32];
    const int fd = open("out", O_RDWR | O_CREAT, 0600);
    cr_assert_eq(write(fd, "before ", 7), 7);
    snprintf(path, sizeof(path), "/dev/fd/%d", fd);
    cr_assert(put(path, "ring "));
    cr_assert_eq(write(fd, "after", 5), 5);
    cr_expect_str_eq(content("out"), "before ring after");
    close(fd);
    cr_expect_not(put(path, "ring"));
    cr_expect_eq(errno, EBADF);
    cr_expect(atomic_file_is_stdout("/dev/stdout") && atomic_file_is_stdout("/dev/fd/1"));
    cr_expect_not(atomic_file_is_stdout("/dev/stderr") || atomic_file_is_stdout("out"));
}

Test(atomic_file, a_failure_sets_errno_and_keeps_the_old_content) {
    cr_assert_not(put("none/ring", "x"));
    cr_expect_eq(errno, ENOENT);
    cr_assert_not(put(".", "x"));
    cr_expect_eq(errno, EISDIR);
    cr_assert(put("ring", "old"));
    cr_assert_eq(mkdir("ring.part", 0700), 0);
    cr_assert_not(put("ring", "new"));
    cr_expect_str_eq(content("ring"), "old");
}
