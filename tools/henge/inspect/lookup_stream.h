/* lookup_stream.h - `henge lookup --stdin`: the owners of many keys, in one copy of the ring. */
#ifndef TOOLS_HENGE_INSPECT_LOOKUP_STREAM_H
#define TOOLS_HENGE_INSPECT_LOOKUP_STREAM_H

#include <stddef.h>

/* Prints a line with `count` owners for each key on standard input. Returns an exit code. */
int lookup_stream(size_t count, bool has_hashes);

#endif
