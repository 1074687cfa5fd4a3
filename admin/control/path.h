/* path.h - where a daemon's control socket and the files of a local cluster are.
 *
 *                     with $XDG_RUNTIME_DIR   without
 *     control socket  henge-NAME.sock in it   /tmp/henge-UID/NAME.sock
 *     local cluster   henge/ in it            /tmp/henge-UID-cluster/
 *
 * The directories in /tmp are private to the user. henged and henge both use these functions, so
 * that they get the same path from the same name. */
#ifndef ADMIN_CONTROL_PATH_H
#define ADMIN_CONTROL_PATH_H

#include "admin/common/reason.h"

#include <stddef.h>

enum { CONTROL_PATH_BYTES = 108 }; /* sun_path of a Unix socket, with its NUL */

/* The default path of the daemon `name`. False if the path is too long. */
bool control_path_default(const char *name, char path_out[CONTROL_PATH_BYTES]);

/* Where the socket of that daemon is. A login has $XDG_RUNTIME_DIR = /run/user/UID, a service or a
 * cron job has none; this finds the daemon's socket although one of the two was started by a login
 * and the other was not. The default path if there is no socket. `name` NULL: the directory of
 * `henge cluster`, in the same way. */
bool control_path_find(const char *name, char path_out[CONTROL_PATH_BYTES]);

/* 0 if a process listens on the socket, else the errno of connecting to it. */
int control_path_try(const char *path);

/* Creates the directory (mode 0700) if it does not exist. Then checks it with private_dir_check. */
bool private_dir_ensure(const char *path, struct reason *reason);

/* False with the reason if the directory is a symbolic link, belongs to another user, or others may
 * enter it. */
bool private_dir_check(const char *path, struct reason *reason);

/* This host's name: the default name of a node. */
void host_name_get(char *name_out, size_t name_bytes);

#endif
