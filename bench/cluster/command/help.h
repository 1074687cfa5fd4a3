/* bench/cluster/command/help.h - the text of --help. */
#ifndef BENCH_CLUSTER_COMMAND_HELP_H
#define BENCH_CLUSTER_COMMAND_HELP_H

void help_print(void);

#endif
