/* bench/cluster/command/node_settings.h - collects the settings that all nodes share, both in
 * options.config and as options.flags.
 *
 * For use before any thread starts. A function that fails prints the reason on stderr. */
#ifndef BENCH_CLUSTER_COMMAND_NODE_SETTINGS_H
#define BENCH_CLUSTER_COMMAND_NODE_SETTINGS_H

/* Starts from the LAN preset, with a new cluster key. */
bool node_settings_init(void);
bool node_settings_set(const char *name, const char *value);
/* The same for "NAME=VALUE". */
bool node_settings_set_pair(const char *pair);
/* Does nothing if the setting has been given already. */
bool node_settings_set_default(const char *name, const char *value);
bool node_settings_has(const char *name);
/* --set overrides a preset, so this lowers the preset's values that exceed what it has given. */
bool node_settings_fit_preset(void);

#endif
