/* base/pem.h - makes sure that a TLS library sees every block of a PEM file.
 *
 * OpenSSL silently skips a block unless its BEGIN line is exactly as in RFC 7468. Any thread. */
#ifndef BASE_PEM_H
#define BASE_PEM_H

#include <stddef.h>

/* Reduces a file to the trimmed lines of its blocks, in place, and erases the rest of the buffer.
 * Lines that start with '#' are comments. `capacity` is at least PLAIN_TEXT_CAPACITY(*size).
 *
 * Returns NULL, or an error that completes a sentence. */
const char *pem_extract(char *bytes, size_t *size, size_t capacity);

/* Returns whether the path names a regular file with a private key, even in a comment. Such a file
 * is a secret, whichever setting names it. It may block, but leaves a pipe intact. */
bool pem_file_has_private_key(const char *path);

#endif
