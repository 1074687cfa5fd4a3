/* replication/tests/integration/remove_tree.h - deletes a test's directory with its contents. */
#ifndef REPLICATION_TESTS_INTEGRATION_REMOVE_TREE_H
#define REPLICATION_TESTS_INTEGRATION_REMOVE_TREE_H

#include <criterion/criterion.h>
#include <ftw.h>
#include <stdio.h>

static inline int remove_entry(const char *path, const struct stat *status, int type,
                               struct FTW *position) {
    (void)status;
    (void)type;
    (void)position;
    return remove(path);
}

static inline void remove_tree(const char *path) {
    cr_expect_eq(nftw(path, remove_entry, 8, FTW_DEPTH | FTW_PHYS), 0, "cannot remove %s", path);
}

#endif
