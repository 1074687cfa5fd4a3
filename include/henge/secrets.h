/* henge/secrets.h - files with keys, passwords or tokens, which other users must not reach.
 *
 * A file is exposed if every user of the host may read or write it, unless one of these holds:
 *
 * - One of the directories above it is closed to other users. Symbolic links are followed first,
 *   and the file must have no second hard link.
 * - It is on a read-only mount at or under /run/secrets or /var/run/secrets, where containers get
 *   their secrets.
 * - It is not a regular file, or has no name. Pipes and memfds are therefore never exposed.
 *
 * Access for a group is always accepted. henge applies this rule to key_file, to a config file that
 * sets key or ring_salt, and to the credentials of the topology store. These functions apply it to
 * an application's own secrets. Any thread may call them. */
#ifndef HENGE_SECRETS_H
#define HENGE_SECRETS_H

#include <henge/node.h>

#ifdef __cplusplus
extern "C" {
#endif

enum { HENGE_WATCHED_SECRETS_MAX = 8 };

/* Like open(path, O_RDONLY | O_CLOEXEC | flags): returns a descriptor, or -1 and sets errno.
 *
 * If the file that was opened is exposed, refusal_out gets an error message with the remedy, in
 * which `setting` names the file. Otherwise it is empty. HENGE_REASON_BYTES suffice. The descriptor
 * is valid in both cases: refuse such a file at startup, but apply it when you reload it, because
 * the change may revoke a password. [may block] */
HENGE_PUBLIC HENGE_MUST_CHECK int henge_secret_open(const char *setting, const char *path,
                                                    int flags, char *refusal_out,
                                                    size_t refusal_bytes);

/* Raises the condition secret_exposed while the file at `path` is exposed, so that an operator
 * learns of it before a restart fails. The check is part of henge_node_maintain, which runs every
 * few seconds. A node always watches its key_file and the topology store's files in its config.
 * If `setting` ends in cert_file or _ca_file, the file counts only while it has a private key.
 * The texts are copied.
 *
 *   HENGE_INVALID  A text is NULL or too long.
 *   HENGE_FULL     The node already watches HENGE_WATCHED_SECRETS_MAX files for the application.
 *
 * See henge/node.h for other status codes. [may block, briefly] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status
henge_secret_watch(struct henge_node *node, const char *setting, const char *path);

/* The same for a file of henge_config_load, which is a secret only while it sets key or
 * ring_salt. The files that it names at the time for any watched setting are checked too.
 * [may block, briefly] */
HENGE_PUBLIC HENGE_MUST_CHECK enum henge_status henge_secret_watch_config(struct henge_node *node,
                                                                          const char *path);

#ifdef __cplusplus
}
#endif

#endif
