/* options.c - the --dir option, which all `henge cluster` commands accept; see cluster.h. */
#include "tools/henge/cluster/cluster.h"
#include "tools/henge/cli/command.h"

void cluster_dir_parse(char dir_out[CONTROL_PATH_BYTES], const char *argument,
                       struct argp_state *state) {
    if (snprintf(dir_out, CONTROL_PATH_BYTES, "%s", argument) >= CONTROL_PATH_BYTES) {
        argp_error(state, "--dir is longer than %d bytes", CONTROL_PATH_BYTES - 1);
    }
}

struct cluster *cluster_at(const char *dir) {
    char default_path[CONTROL_PATH_BYTES];
    if (dir[0] == '\0' && !control_path_find(NULL, default_path)) {
        (void)command_fail("the default directory's path is too long; specify another with --dir");
        return NULL;
    }
    struct cluster *cluster = cluster_create(dir[0] != '\0' ? dir : default_path);
    if (cluster == NULL) {
        (void)command_fail("out of memory");
    }
    return cluster;
}
