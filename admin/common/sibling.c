/* sibling.c - see sibling.h. */
#include "admin/common/sibling.h"

#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>

/* The path of this program. Without /proc: the path by which it was started. */
static bool own_path(char path_out[PATH_MAX]) {
    const ssize_t bytes = readlink("/proc/self/exe", path_out, PATH_MAX - 1);
    const char *started_as = (const char *)getauxval(AT_EXECFN);
    if (bytes <= 0) {
        return started_as != NULL && realpath(started_as, path_out) != NULL;
    }
    path_out[bytes] = '\0';
    return true;
}

bool sibling_path(const char *name, char path_out[PATH_MAX]) {
    if (!own_path(path_out)) {
        return false;
    }
    char *slash = strrchr(path_out, '/');
    if (slash == NULL || (size_t)(slash + 1 - path_out) + strlen(name) >= PATH_MAX) {
        return false;
    }
    memcpy(slash + 1, name, strlen(name) + 1);
    return true;
}
