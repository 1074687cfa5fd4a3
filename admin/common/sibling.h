/* sibling.h - programs that are installed together find each other. */
#ifndef ADMIN_COMMON_SIBLING_H
#define ADMIN_COMMON_SIBLING_H

#include <limits.h>

/* The path of a program in the directory of this one, whether it is there or not. False if that
 * directory is unknown. */
bool sibling_path(const char *name, char path_out[PATH_MAX]);

#endif
