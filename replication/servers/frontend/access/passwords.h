/* passwords.h - the contents of a password file.
 *
 * Each line is PASSWORD, for the user "default", or USER:PASSWORD. Blank lines and those that start
 * with # are ignored, even after an invisible character such as a byte-order mark. A password may
 * contain any character, so there are no quotes and no other comments. A user may have several
 * passwords, which is how one is rotated. Only digests are kept, so that a comparison takes the
 * same time whatever the length. Any thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_ACCESS_PASSWORDS_H
#define REPLICATION_SERVERS_FRONTEND_ACCESS_PASSWORDS_H

#include "replication/servers/frontend/access/secret_file.h"
#include "replication/servers/frontend/frontend.h"

#define DEFAULT_USER ((struct slice){"default", 7})

enum { PASSWORDS_MAX = 256, PASSWORD_DIGEST_BYTES = 32 };

struct passwords {
    size_t count, digests_count, doubts_count;
    bool ends_with_newline;
    /* A line has two if it has invisible characters at its ends: with them, and without. */
    unsigned char digests[2 * PASSWORDS_MAX][PASSWORD_DIGEST_BYTES];
    /* The lines that are accepted, but were probably not meant as they are read. */
    struct password_doubt {
        size_t line;
        const char *text;
    } doubts[PASSWORDS_MAX];
};

/* Fails if the file has no password. `reason` has HENGE_REASON_BYTES, and never quotes the file. */
bool passwords_load(const char *path, enum if_exposed if_exposed, struct passwords *out,
                    char *reason);
void passwords_warn(const char *path, const struct passwords *passwords); /* logs the doubts */
bool passwords_digest(struct slice user, struct slice password,
                      unsigned char digest_out[PASSWORD_DIGEST_BYTES]);
/* Takes the same time whichever entry matches, if any. */
bool passwords_contain(const struct passwords *passwords,
                       const unsigned char digest[PASSWORD_DIGEST_BYTES]);
#endif
