/* core/view_file/writer.h - keeps a view file up to date. Each update has three steps, so that no
 * view is held while waiting for the disk:
 *
 *     view_writer_inspect    I/O: may this node write the file?
 *     view_writer_encode     no I/O: copies the view
 *     view_writer_write      I/O
 *
 * Each returns VIEW_WRITE_OK if the next may follow. One thread at a time. */
#ifndef CORE_VIEW_FILE_WRITER_H
#define CORE_VIEW_FILE_WRITER_H

#include "core/view_file/image.h"
#include "core/view_file/takeover.h"

/* A positive result is an errno value. */
enum {
    VIEW_WRITE_OK = 0,
    VIEW_WRITE_CATCHING_UP = -1, /* see takeover.h */
    VIEW_WRITE_CONTESTED = -2,   /* another node is publishing to the file */
    VIEW_WRITE_UNRELATED = -3,   /* some other kind of file is in the way */
    VIEW_WRITE_TOO_LARGE = -4
};

struct view_writer {
    const char *path;
    struct view_image image;
    struct henge_follower *predecessor; /* NULL while the file is this writer's */
    struct takeover takeover;
    uint64_t writes; /* that have succeeded */
};

/* The path is borrowed. */
void view_writer_init(struct view_writer *writer, struct memory *memory, const char *path,
                      uint64_t publisher);
/* Marks the file as stopped, if it is up to date. */
void view_writer_deinit(struct view_writer *writer);

int view_writer_inspect(struct view_writer *writer);
int view_writer_encode(struct view_writer *writer, const struct henge_view *view, uint64_t now_ns);
int view_writer_write(struct view_writer *writer, struct view_heartbeat heartbeat);

#endif
