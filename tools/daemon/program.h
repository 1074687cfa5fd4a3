/* program.h - describes a daemon to the code in this folder, which henged, henge-kv and henge-rocks
 * share: the settings loader, its warnings, --validate, and the notifications for systemd. */
#ifndef TOOLS_DAEMON_PROGRAM_H
#define TOOLS_DAEMON_PROGRAM_H

#include "admin/settings/option.h"

enum { PROGRAM_SETTINGS_MAX = 48, PROGRAM_ARGUMENTS_MAX = 2 };

enum {
    DAEMON_GO_ON = -1, /* not an exit code */
    DAEMON_EXIT_OK = 0,
    DAEMON_EXIT_FAILURE = 1,
    DAEMON_EXIT_USAGE = 2
};

struct program {
    const char *name;
    const char *short_help, *full_help; /* for argp: a summary, '\v', and the closing text */
    const char *arguments_help;         /* of its numeric arguments; NULL: it has none */
    const char *config_variable;        /* names the config file */
    void (*defaults)(struct admin_options *options);
    /* It calls henge_admin_open, as any application does. So it has no reload, an empty variable of
     * the operator interface counts as unset, and an invalid one does not prevent a start. */
    bool embeds_admin;
    /* Its settings in addition to those of option.h, and the prefix of their variables. */
    const struct henge_config_key *settings;
    size_t settings_count;
    const char *prefix;
};

#endif
