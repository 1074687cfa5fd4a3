/* ring_text.h - what the daemon and the command agree on about hashes and ring files. */
#ifndef ADMIN_COMMON_RING_TEXT_H
#define ADMIN_COMMON_RING_TEXT_H

#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* A request or a reply has room for this much, even if JSON doubles half of its bytes. */
enum { RING_TEXT_BYTES_MAX = 32 * 1024 * 1024 };

#define HASH_FORM "16 hexadecimal digits, such as 2a6f000000000000"

/* Accepts HASH_FORM, with or without 0x. Fewer digits would leave it unclear whether they are
 * decimal, or belong at the top. */
static inline bool hash_parse(const char *text, uint64_t *hash_out) {
    const char *digits = text + (strncasecmp(text, "0x", 2) == 0 ? 2 : 0);
    *hash_out = strtoull(digits, NULL, 16);
    return strspn(digits, "0123456789abcdefABCDEF") == 16 && digits[16] == '\0';
}

#endif
