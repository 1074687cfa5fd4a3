/* sha.c - see sha.h. */
#include "replication/servers/frontend/scripting/sha.h"

#include <openssl/sha.h>

bool script_sha(struct slice text, char sha_out[SCRIPT_SHA_BYTES]) {
    static const char digits[] = "0123456789abcdef";
    unsigned char digest[SHA_DIGEST_LENGTH];
    if (SHA1((const unsigned char *)text.bytes, text.size, digest) == NULL) {
        return false;
    }
    for (size_t i = 0; i < sizeof(digest); i++) {
        sha_out[2 * i] = digits[digest[i] / 16];
        sha_out[2 * i + 1] = digits[digest[i] % 16];
    }
    return true;
}
