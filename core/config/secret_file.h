/* core/config/secret_file.h - opens a file that may hold a secret, and decides whether other users
 * can reach it. henge/secrets.h states the rule.
 *
 * The decision is about the file that was opened, whatever its path names afterwards. Any thread
 * that may block. */
#ifndef CORE_CONFIG_SECRET_FILE_H
#define CORE_CONFIG_SECRET_FILE_H

#include "henge/conditions.h"

struct exposure {
    const char *remedy; /* static; nullptr if the file is not exposed */
    unsigned mode;
};

/* Adds O_RDONLY and O_CLOEXEC to the flags. Returns a descriptor, or -1 and sets errno. */
int secret_file_open(const char *path, int flags, struct exposure *exposure_out);

/* An error message is this text, a semicolon and the remedy. */
struct exposure_cause {
    char text[HENGE_CONDITION_TEXT_BYTES];
};
struct exposure_cause exposure_cause(struct exposure exposure, const char *setting,
                                     const char *path);

#endif
