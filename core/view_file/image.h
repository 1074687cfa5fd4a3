/* core/view_file/image.h - encodes a node's views as the contents of a view file.
 *
 * An image is a copy, so it can be written to a slow disk without retaining the view. It encodes a
 * ring again only if that ring has changed. No I/O. One thread at a time. */
#ifndef CORE_VIEW_FILE_IMAGE_H
#define CORE_VIEW_FILE_IMAGE_H

#include "base/memory.h"
#include "core/view_file/format.h"

struct image_part {
    uint8_t *bytes;
    size_t size;
};

/* Start with `memory` and header.publisher set, and the rest zero. */
struct view_image {
    struct memory *memory;
    const char *fault; /* an input of each update: see view_extension_encode */
    struct view_file_header header;
    uint8_t header_bytes[VIEW_FILE_HEADER_BYTES];
    struct image_part state;     /* to be completed by view_state_seal */
    struct image_part extension; /* a buffer, to be completed by view_extension_seal */
    size_t extension_size;       /* 0: there is none */
    struct image_part sections[VIEW_FILE_SECTIONS];
    uint64_t ring_ids[VIEW_FILE_RINGS]; /* of the encoded rings; 0: none */
    uint64_t view_number;               /* from which the sections are; 0: they are incomplete */
};

/* Encodes the view, which the caller holds, with its current liveness. After HENGE_NO_MEMORY, or
 * HENGE_FULL if the file would be too large, the image must not be written. */
enum henge_status view_image_update(struct view_image *image, const struct henge_view *view);
void view_image_deinit(struct view_image *image);

#endif
