/* replication/lib/stores/network/credential_file.h - reads passwords, tokens and PEM files as
 * editors and shells save them.
 *
 * A function that fails explains why in reason_out. A reason never quotes a file's content, nor the
 * path of a secret that it cannot open, which may be the secret itself, pasted by mistake.
 * Any thread. */
#ifndef REPLICATION_LIB_STORES_NETWORK_CREDENTIAL_FILE_H
#define REPLICATION_LIB_STORES_NETWORK_CREDENTIAL_FILE_H

#include <henge/config.h>
#include <stddef.h>

enum { STORE_SECRET_BYTES = 8192 };

/* Reads a file that has one line which is not blank. Spaces in that line are kept. `setting` names
 * the file in the reason. With must_be_private, it refuses a file that other users can reach
 * (henge/secrets.h). That is for opening a store: later, a changed file has to take effect. */
bool credential_read_line(const char *setting, const char *path, bool must_be_private,
                          char line_out[STORE_SECRET_BYTES], char reason_out[HENGE_REASON_BYTES]);

/* Refuses a file that other users can reach. It reads nothing, so it leaves a pipe intact. */
bool credential_is_private(const char *setting, const char *path,
                           char reason_out[HENGE_REASON_BYTES]);

/* Removes the spaces and quotes around a line. Returns whether there were any. */
bool credential_trim(char *line);

/* Returns the PEM blocks of a file (base/pem.h), or NULL. */
char *credential_read_pem(const char *setting, const char *path,
                          char reason_out[HENGE_REASON_BYTES]);

/* Erases and frees a result of credential_read_pem, which may be NULL. */
void credential_free(char *text);

#endif
