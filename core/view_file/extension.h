/* core/view_file/extension.h - a second file, for what format 1 of a view file cannot express.
 *
 * Released followers reject any addition to the view file itself. The extension is a list of typed
 * records, of which a follower skips those that it does not know; docs/internals/file-formats.md
 * has the layout. It exists only while it has a record.
 *
 * The publisher replaces it before each state that it writes, and a follower reads it after each
 * new state. A current extension is therefore never older than the state, whereas a leftover is.
 * It may be slightly newer, so it identifies members by slot and generation instead of by position.
 *
 * No I/O. Any thread. */
#ifndef CORE_VIEW_FILE_EXTENSION_H
#define CORE_VIEW_FILE_EXTENSION_H

#include "core/view_file/format.h"
#include "henge/conditions.h"

struct live_status;

enum { VIEW_EXTENSION_HEADER_BYTES = 4 + 8 + 8 + 8, VIEW_EXTENSION_BYTES_MAX = 4 << 20 };

/* Returns the most that view_extension_encode can write for this view. */
size_t view_extension_capacity(const struct henge_view *view);
/* Writes all but the header. Returns the size with the header, or 0 if there is no record.
 * `fault` names a condition of the publisher that affects routes, or is NULL. */
size_t view_extension_encode(const struct henge_view *view, const char *fault, uint8_t *bytes_out);
/* Writes the header. */
void view_extension_seal(uint64_t publisher, struct view_heartbeat heartbeat, uint8_t *bytes,
                         size_t size);

/* Returns the records, or none if the file does not belong to this state. If it is damaged, the
 * reader is empty and has failed. */
struct bytes_reader view_extension_open(uint64_t publisher, struct view_heartbeat heartbeat,
                                        const uint8_t *bytes, size_t size);
/* Amends the live status of a follower's new view. It never changes which members are up. */
void view_extension_apply(struct bytes_reader records, const struct henge_view *view,
                          struct live_status *live_status);
/* Copies the name of the publisher's condition, or "" if it is healthy. */
void view_extension_fault(struct bytes_reader records, char name_out[HENGE_CONDITION_NAME_BYTES]);

#endif
