/* core/view_file/writer.c - see writer.h.
 *
 * Two publishers are kept apart by the heartbeat. A lock would be inherited by forked workers, and
 * would not survive the deletion of the file. */
#include "core/view_file/writer.h"
#include "core/view_file/disk.h"
#include "core/view_file/extension.h"
#include <errno.h>

void view_writer_init(struct view_writer *writer, struct memory *memory, const char *path,
                      uint64_t publisher) {
    *writer = (struct view_writer){.path = path,
                                   .image = {.memory = memory, .header.publisher = publisher}};
}

static void forget_predecessor(struct view_writer *writer) {
    henge_follower_destroy(writer->predecessor);
    writer->predecessor = NULL;
}

/* It must precede the state with the same heartbeat. */
static int write_extension(struct view_writer *writer, struct view_heartbeat heartbeat) {
    const struct view_image *image = &writer->image;
    if (image->extension_size != 0) {
        view_extension_seal(image->header.publisher, heartbeat, image->extension.bytes,
                            image->extension_size);
    }
    return view_disk_replace_extension(writer->path, image) ? VIEW_WRITE_OK : errno;
}

void view_writer_deinit(struct view_writer *writer) {
    struct view_image *image = &writer->image;
    if (image->view_number != 0) {
        const struct view_heartbeat last = {.wall_ms = clock_wall_ms(), .is_stopped = true};
        if (view_disk_owner(writer->path, image->header.publisher) == VIEW_DISK_OWN) {
            (void)write_extension(writer, last);
        }
        view_state_seal(&image->header, last, image->state.bytes);
        (void)view_disk_update(writer->path, image, 0); /* otherwise the file becomes stale */
    }
    forget_predecessor(writer);
    view_image_deinit(image);
}

int view_writer_inspect(struct view_writer *writer) {
    const enum view_disk_owner owner =
        view_disk_owner(writer->path, writer->image.header.publisher);
    /* A mistyped path must not destroy a file. Once the path is this writer's, it is repaired. */
    if (owner == VIEW_DISK_UNRELATED && writer->writes == 0) {
        return VIEW_WRITE_UNRELATED;
    }
    if (owner == VIEW_DISK_VACANT || (owner != VIEW_DISK_OTHER && writer->writes > 0)) {
        forget_predecessor(writer);
        return VIEW_WRITE_OK;
    }
    if (writer->predecessor == NULL &&
        henge_follower_create(writer->path, NULL, &writer->predecessor) != HENGE_OK) {
        return ENOMEM;
    }
    switch (henge_follower_refresh(writer->predecessor, 0, NULL, 0)) {
    case HENGE_OK:
        return owner == VIEW_DISK_OTHER ? VIEW_WRITE_CONTESTED : VIEW_WRITE_OK;
    case HENGE_NO_MEMORY:
        return ENOMEM;
    case HENGE_SYSTEM:
        return EIO;
    default:
        return VIEW_WRITE_OK;
    }
}

int view_writer_encode(struct view_writer *writer, const struct henge_view *view, uint64_t now_ns) {
    if (writer->predecessor != NULL &&
        !takeover_is_due(&writer->takeover, henge_follower_view(writer->predecessor), view,
                         now_ns)) {
        return VIEW_WRITE_CATCHING_UP;
    }
    const enum henge_status status = view_image_update(&writer->image, view);
    if (status != HENGE_OK) {
        return status == HENGE_FULL ? VIEW_WRITE_TOO_LARGE : ENOMEM;
    }
    return VIEW_WRITE_OK;
}

int view_writer_write(struct view_writer *writer, struct view_heartbeat heartbeat) {
    struct view_image *image = &writer->image;
    const int result = write_extension(writer, heartbeat);
    /* A current view without its extension is better than a stale one, unless followers would then
     * consider an unhealthy publisher healthy. */
    if (result != VIEW_WRITE_OK && image->fault != NULL) {
        return result;
    }
    view_state_seal(&image->header, heartbeat, image->state.bytes);
    /* A predecessor may have left the second state torn, so its file is never updated in place. */
    const bool is_updated =
        writer->writes > 0 && view_disk_update(writer->path, image, writer->writes);
    if (!is_updated && !view_disk_replace(writer->path, image)) {
        return errno;
    }
    writer->writes++;
    return result;
}
