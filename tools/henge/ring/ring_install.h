/* ring_install.h - the ring files of `henge ring install`. */
#ifndef TOOLS_HENGE_RING_RING_INSTALL_H
#define TOOLS_HENGE_RING_RING_INSTALL_H

#include <jansson.h>

/* Moves the "file" of a reply from command_ask_verbatim to this path. Returns an exit code. */
int ring_file_save(const char *path, json_t *reply);

#endif
