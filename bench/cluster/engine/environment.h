/* bench/cluster/engine/environment.h - the variables with which a user's command is started.
 * Main thread only. */
#ifndef BENCH_CLUSTER_ENGINE_ENVIRONMENT_H
#define BENCH_CLUSTER_ENGINE_ENVIRONMENT_H

#include <stddef.h>

struct environment {
    char **entries; /* "NAME=VALUE", followed by NULL */
    size_t count;
};

/* This process's variables without HENGE_*, which may describe a real cluster or its data. */
struct environment environment_inherit(void);
void environment_free(struct environment *environment);

/* These replace an earlier value. */
void environment_set(struct environment *environment, const char *name, const char *value);
/* Sets the variable from which henge_config_load_environment reads a setting. */
void environment_set_setting(struct environment *environment, const char *key, const char *value);
/* Sets the cluster key, and the settings that the scenario or the command line gives all nodes. */
void environment_set_shared_settings(struct environment *environment);

#endif
