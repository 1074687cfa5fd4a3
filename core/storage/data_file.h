/* core/storage/data_file.h - the small text files that a node keeps in data_dir for its next start.
 * Each is named NAME.SUFFIX, so that several nodes can share the directory:
 *
 *     NAME.generation   its past generations
 *     NAME.place        the tokens that it has chosen on the ring
 *     NAME.peers        the addresses and names of members
 *     NAME.ring         the weight and drain state set at run time
 *     NAME.placement    its zone and tokens, with the storage policy: placement_file.h
 *     NAME.installed    the last installed ring: installed_file.h
 *     NAME.owners       the list of owners: owners_file.h
 *     NAME.stores       the stores that its cluster runs: stores_file.h
 *     NAME.keys         the cluster keys, once they have been rotated: keys_file.h
 *
 * A file is replaced atomically: a temporary file is written, synced and renamed, and then the
 * directory is synced. A crash or power failure leaves either the old or the new file. These
 * functions block, and run on application threads. node_files.h decides when they are called. */
#ifndef CORE_STORAGE_DATA_FILE_H
#define CORE_STORAGE_DATA_FILE_H

#include "henge/address.h"
#include "henge/config.h"
#include "henge/ring.h"
#include "henge/status.h"
#include "membership/state/former_peer.h"
#include <stddef.h>
#include <stdint.h>

struct data_file {
    const char *directory, *name, *suffix;
    bool is_secret; /* only its owner may read it */
};

enum { DATA_PATH_BYTES = HENGE_PATH_BYTES + HENGE_NAME_BYTES + 32 };

/* Writes the file's path to path_out, and returns path_out. */
const char *data_file_path(const struct data_file *file, char path_out[DATA_PATH_BYTES]);
/* Reads the whole file, and appends a NUL. Returns HENGE_NOT_FOUND if it does not exist, and
 * HENGE_CORRUPT if it has `capacity` bytes or more, contains a NUL, or is not a regular file. After
 * HENGE_SYSTEM, errno has the cause. */
enum henge_status data_file_read(const struct data_file *file, char *text_out, size_t capacity);
/* After HENGE_SYSTEM, errno has the cause and the old file is unchanged. */
enum henge_status data_file_write(const struct data_file *file, const char *text, size_t bytes);
/* The same, and then deletes the file of an earlier format whose contents this one includes. A
 * crash can leave both. */
enum henge_status data_file_supersede(const struct data_file *file, const char *text, size_t bytes,
                                      const char *other_suffix);
/* Returns 0 if the file does not exist. */
size_t data_file_size(const struct data_file *file);
/* Writes two digits for each byte, and a NUL. Returns the address of that NUL. */
char *data_hex_write(const uint8_t *bytes, size_t count, char *text_out);
/* Decodes `count` bytes. Returns false if the text has a character that is not a hex digit. */
bool data_hex_read(const char *text, size_t count, uint8_t *bytes_out);
/* Renames an unusable file to PATH.unused, so that its replacement does not destroy it. */
bool data_file_set_aside(const struct data_file *file);

/* The functions below read and write the first four files. A missing file reads as an empty struct.
 * So does a malformed one, for which they return HENGE_CORRUPT. */

/* NAME.generation:
 *
 *     1797617040123
 *     accepted 1797617040123
 *     release 0.9
 *
 * A generation is the time at which a node started, in milliseconds since 1970. Members ignore a
 * process whose generation is not higher than its predecessor's, so this file protects a node that
 * restarts after its clock was set back.
 *
 * The first line is written before any member hears of the generation, and the second once a member
 * has accepted it. No member accepts a generation that is years ahead, and such a generation must
 * not constrain the processes that start after the clock is corrected. An older file may lack the
 * second line.
 *
 * The third line is written once the node has been a member with that release. Every release
 * drops the lines that it does not know. */
struct generations {
    uint64_t latest;   /* 0: the node has never started before */
    uint64_t accepted; /* the latest that a member has accepted; 0: none */
    bool has_release;  /* the third line names this release */
};
enum henge_status generation_file_read(const char *directory, const char *name,
                                       struct generations *generations_out);
enum henge_status generation_file_write(const char *directory, const char *name,
                                        const struct generations *generations);
/* Returns the generation for a process that starts at this wall-clock time. */
uint64_t generation_next(const struct generations *before, uint64_t clock_ms);

/* NAME.place: one line with the token choices (ring/ring.h) in hexadecimal. An empty line means
 * that each virtual node keeps its first token. With the same tokens, the node owns the same
 * keys. */
struct tokens {
    bool are_chosen;
    uint8_t choices_bytes;
    uint8_t choices[HENGE_RING_CHOICES_BYTES];
};
enum henge_status token_file_read(const char *directory, const char *name,
                                  struct tokens *tokens_out);
enum henge_status token_file_write(const char *directory, const char *name,
                                   const struct tokens *tokens);

/* NAME.peers: the line "# henge peers", then a line for each peer, with ADDR:PORT and its name hash
 * in hexadecimal. A restarted node contacts them if none of its seeds answers, so a whole cluster
 * can re-form without seeds.
 *
 * In a file of 0.7.0 or earlier, the lines have no hashes. Those may be in NAME.peer_ids, which has
 * one line of hexadecimal, little-endian u64 values: each peer's name hash, and a checksum that
 * also covers the addresses. If it is missing or does not match, the peers have no names. */
enum { PEERS_FILE_MAX = 64 };
enum henge_status peers_file_read(const char *directory, const char *name,
                                  struct former_peer peers_out[PEERS_FILE_MAX],
                                  uint32_t *count_out);
enum henge_status peers_file_write(const char *directory, const char *name,
                                   const struct former_peer *peers, uint32_t count);

/* NAME.ring:
 *
 *     # henge ring settings
 *     draining = yes
 *     weight = 3
 *     weight_configured = 1
 *
 * The last line is the configured weight at the time of writing. If the configuration differs
 * later, it has been edited since, and takes precedence. An absent setting has not been changed. */
struct ring_settings {
    bool is_draining;
    bool has_weight; /* otherwise the configured weight applies */
    uint32_t weight, weight_configured;
};
enum henge_status ring_settings_file_read(const char *directory, const char *name,
                                          struct ring_settings *settings_out);
enum henge_status ring_settings_file_write(const char *directory, const char *name,
                                           const struct ring_settings *settings);
bool ring_settings_are_equal(const struct ring_settings *one, const struct ring_settings *other);

#endif
