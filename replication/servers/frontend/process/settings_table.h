/* settings_table.h - the settings that kv and rocks add to henged's. Only settings_load.c uses
 * it. */
#ifndef REPLICATION_SERVERS_FRONTEND_PROCESS_SETTINGS_TABLE_H
#define REPLICATION_SERVERS_FRONTEND_PROCESS_SETTINGS_TABLE_H

#include "replication/servers/frontend/process/settings.h"

struct setting_row {
    const char *key; /* its variable is KV_KEY, and its flag --key */
    enum { SETTING_NUMBER, SETTING_CHOICE, SETTING_TEXT, SETTING_PATH } type;
    size_t offset;    /* in struct server_settings */
    const char *form; /* the words of a choice, as "a | b", or a description of a text */
    uint64_t min, max;
    const char *fallback;  /* the default; NULL: none, or the first word of a choice */
    enum server_kind only; /* 0: both servers have it */
    const char *description;
};

/* The last row has no key. */
extern const struct setting_row setting_rows[];

#endif
