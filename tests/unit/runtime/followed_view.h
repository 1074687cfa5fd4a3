/* A view file in a temporary directory, with a writer that needs no runtime, and a follower. */
#ifndef TESTS_UNIT_RUNTIME_FOLLOWED_VIEW_H
#define TESTS_UNIT_RUNTIME_FOLLOWED_VIEW_H

#include "core/view_file/writer.h"

struct followed {
    char directory[128], path[160];
    struct memory memory;
    struct view_writer writer;
    struct henge_follower *follower;
};
extern struct followed followed;

void followed_begin(void);
/* Also checks that the writer has left no memory and no other file. */
void followed_end(void);
void followed_write(const struct henge_view *view);
enum henge_status followed_refresh(void);
const struct henge_view *followed_view(void);
/* Asserts that all lookups give the same results in the follower's view as in this one. */
void followed_assert_equals(const struct henge_view *view);
/* Writes, refreshes and compares. */
void followed_check(const struct henge_view *view);
/* Inverts one byte of the file. */
void followed_flip(uint64_t offset);

#endif
