/* ring_export.h - writes the ring file of an --export option. */
#ifndef TOOLS_HENGE_RING_RING_EXPORT_H
#define TOOLS_HENGE_RING_RING_EXPORT_H

#include <jansson.h>

/* Moves the "file" of a reply from command_ask_verbatim to this path. Returns an exit code. */
int ring_file_save(const char *path, json_t *reply);

#endif
