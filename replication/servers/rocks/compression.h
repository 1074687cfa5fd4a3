/* compression.h - decodes blocks in RocksDB's default compressions, Snappy and LZ4. Unlike their
 * libraries, it finds the end of a block by itself, which tables.c depends on. No state. */
#ifndef REPLICATION_SERVERS_ROCKS_COMPRESSION_H
#define REPLICATION_SERVERS_ROCKS_COMPRESSION_H

#include "replication/servers/rocks/raw.h"

enum compression { UNCOMPRESSED = 0, SNAPPY = 1, LZ4 = 4 }; /* RocksDB's numbers */

/* Returns the size of the compressed block at the start of `input`, or 0 if there is none. Appends
 * its contents to `out`, unless that is NULL. */
size_t decompress(enum compression type, struct slice input, struct buffer *out);
#endif
