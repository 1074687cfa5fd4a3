/* descriptors.c - see descriptors.h. */
#include "replication/servers/frontend/process/descriptors.h"

#include "replication/servers/frontend/support/log.h"

#include <sys/resource.h>
#include <unistd.h>

/* A member of a large cluster can exceed its reserve, so clients also leave the last 64th of the
 * descriptors unused. The kernel assigns the lowest free number, so a new connection's descriptor
 * shows whether that part has been reached. Released versions give clients any descriptor below
 * DESCRIPTORS_OFFERED, so those are never spare. */
enum { SPARE_DIVISOR = 64, DESCRIPTORS_OFFERED = 4224 };

long descriptors_raise_limit(void) {
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = files.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &files);
    }
    return sysconf(_SC_OPEN_MAX);
}

struct client_limits descriptors_divide(long limit, long reserved) {
    const long share = limit - reserved;
    const size_t clients_max = share < 1 ? 1 : share < CLIENTS_MAX ? (size_t)share : CLIENTS_MAX;
    if (clients_max < CLIENTS_MAX) {
        server_log(HENGE_LOG_WARN,
                   "the client limit is %zu, because only %ld files can be open; raise "
                   "`ulimit -n` for more",
                   clients_max, limit);
    }
    const long spare_from = limit - limit / SPARE_DIVISOR;
    return (struct client_limits){
        .clients_max = clients_max,
        .descriptor_end = spare_from > DESCRIPTORS_OFFERED ? spare_from : DESCRIPTORS_OFFERED};
}
