/* passwords.h - the contents of a password file.
 *
 * Each line is PASSWORD, for the user "default", or USER:PASSWORD. Blank lines and those that start
 * with # are ignored. A user may have several passwords, which is how one is rotated. Only digests
 * are kept, so that a comparison takes the same time whatever the length. Any thread. */
#ifndef SERVERS_FRONTEND_ACCESS_PASSWORDS_H
#define SERVERS_FRONTEND_ACCESS_PASSWORDS_H

#include "servers/frontend/frontend.h"

#define DEFAULT_USER ((struct slice){"default", 7})

enum { PASSWORDS_MAX = 256, PASSWORD_DIGEST_BYTES = 32 };

struct passwords {
    size_t count;
    bool ends_with_newline;
    unsigned char digests[PASSWORDS_MAX][PASSWORD_DIGEST_BYTES];
};

/* Fails if the file has no password. `reason` has HENGE_REASON_BYTES, and never quotes the file. */
bool passwords_load(const char *path, struct passwords *out, char *reason);
bool passwords_digest(struct slice user, struct slice password,
                      unsigned char digest_out[PASSWORD_DIGEST_BYTES]);
/* Takes the same time whichever entry matches, if any. */
bool passwords_contain(const struct passwords *passwords,
                       const unsigned char digest[PASSWORD_DIGEST_BYTES]);
#endif
