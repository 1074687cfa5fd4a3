/* keygen.h - creates key files: what `henge keygen` prints and `henged --key-file` reads.
 *
 * The key (32 bytes) encrypts all traffic of a cluster. The ring salt (16 bytes) makes the tokens
 * on the ring unpredictable to outsiders. Both come from getrandom(2). */
#ifndef TOOLS_HENGE_KEYS_KEYGEN_H
#define TOOLS_HENGE_KEYS_KEYGEN_H

#include <henge/config.h>
#include <stdint.h>
#include <stdio.h>

enum { KEYGEN_KEY_BYTES = 32, KEYGEN_SALT_BYTES = 16 };

/* Writes a new key. If `old` is not NULL, the new key keeps its ring salt and can be installed next
 * to it. False with errno. */
bool keygen_write(FILE *out, const struct henge_config *old);

/* Writes the given bytes in the form of a key file. False with errno. */
bool keygen_write_bytes(FILE *out, const uint8_t key[KEYGEN_KEY_BYTES],
                        const uint8_t salt[KEYGEN_SALT_BYTES]);

/* Creates the file with mode 0600 and a new key in it. Never replaces a file, since every node of
 * a cluster needs its key. False with errno; no file is left then. */
bool keygen_write_file(const char *path, const struct henge_config *old);

/* Reads key and ring_salt, and refuses the file if a node would. False after an error message. */
bool keygen_read(const char *path, struct henge_config *config_out);
/* The same for a key that is being replaced. It accepts a file that other users can read, which is
 * a reason to replace it. */
bool keygen_read_old(const char *path, struct henge_config *config_out);

#endif
