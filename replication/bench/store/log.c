/* replication/bench/store/log.c - prints the events of a verbose run. */
#include "replication/bench/store/cluster.h"
#include <stdarg.h>
#include <stdio.h>

void cluster_log(const struct cluster *cluster, const char *format, ...) {
    if (cluster->options->is_verbose) {
        va_list arguments;
        va_start(arguments, format);
        fprintf(stderr, "%10.3f s  ", (double)cluster->now_ns / NS_PER_S);
        vfprintf(stderr, format, arguments);
        fputc('\n', stderr);
        va_end(arguments);
    }
}
