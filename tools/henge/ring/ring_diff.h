/* ring_diff.h - what moves from one ring to another, both saved in files by `henge ring --save`. */
#ifndef TOOLS_HENGE_RING_RING_DIFF_H
#define TOOLS_HENGE_RING_RING_DIFF_H

#include "admin/common/reason.h"

#include <jansson.h>
#include <stddef.h>

/* No saved ring is larger: 65534 names of 63 bytes, 2^24 points of 8. */
enum { RING_FILE_BYTES_MAX = 160 * 1024 * 1024 };

/* All ranges whose first `count` owners differ between the two rings, clockwise:
 *
 *     {"count","moved","lists_moved","copies","moves","from":{...},"to":{...},"ranges":[{
 *      "after","until","old":[name],"new":[name],"lost":[name],"gained":[name]}]}
 *
 *     moved        part of the hash space that gets another first owner
 *     lists_moved  part of the hash space whose list of owners changes
 *     copies       data to copy, in units of one copy of all data
 *     moves        number of ranges
 *     from, to     {"file","ring_fingerprint","members_count","points"}
 *     old, new     owners in order of preference
 *     lost, gained owners that are only in the old list, only in the new list
 *
 * NULL with the reason. */
json_t *ring_diff_json(const char *from, const char *to, size_t count, struct reason *reason_out);

/* `henge ring --diff`. Returns an exit code. */
int verb_ring_diff(const char *from, const char *to, size_t count);

#endif
