/* topology_backup.c - `henge topology export` and `import`: see docs/replication/backup.md. */
#include "admin/common/atomic_file.h"
#include "admin/common/json_tools.h"
#include "replication/tools/henge/commands.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/keys/keygen.h"

#include <dirent.h>
#include <errno.h>
#include <henge/backup.h>
#include <henge/topology_store.h>
#include <stdlib.h>
#include <string.h>

#define SUFFIX ".topology"

static char record[HENGE_TOPOLOGY_RECORD_BYTES_MAX + 1];

/* ---- export ---- */

struct export_input {
    const char *path;
    bool is_forced;
};

/* argp's type. NOLINTNEXTLINE(readability-non-const-parameter) */
static error_t export_parse(int key, char *argument, struct argp_state *state) {
    struct export_input *input = state->input;
    if (key == 'f') {
        input->is_forced = true;
        return 0;
    }
    if (key == ARGP_KEY_NO_ARGS) {
        argp_error(state, "missing argument: henge topology export FILE");
        return EINVAL;
    }
    if (key != ARGP_KEY_ARG || state->arg_num > 0) {
        return ARGP_ERR_UNKNOWN;
    }
    input->path = argument;
    return 0;
}

/* Decodes hexadecimal text into `record`. Returns the size, or 0 if the text is malformed. */
static size_t record_decode(const char *text) {
    const size_t digits = strlen(text);
    if (digits % 2 != 0 || digits / 2 >= sizeof(record) ||
        strspn(text, "0123456789abcdef") != digits) {
        return 0;
    }
    for (size_t i = 0; i < digits / 2; i++) {
        const char pair[] = {text[2 * i], text[2 * i + 1], '\0'};
        record[i] = (char)strtoul(pair, NULL, 16);
    }
    return digits / 2;
}

static void export_show(const json_t *reply, FILE *out) {
    fprintf(out, "exported epoch %lld to %s\n", (long long)json_number(reply, "epoch", 0),
            json_text(reply, "file", "?"));
}

int verb_topology_export(int argc, char **argv) {
    static const struct argp_option list[] = {
        {"force", 'f', NULL, 0, "Export even if the topology has no hold", 0}, {0}};
    static const struct argp argp = {
        .options = list,
        .parser = export_parse,
        .args_doc = "FILE",
        .doc =
            "Saves the topology record, which a restore of the whole cluster needs. Run it "
            "while the topology is settled and has a hold, just before backing up the members' data "
            "directories, and keep FILE with those backups.",
        .children = common_options_child};
    struct export_input input = {0};
    command_parse(&argp, argc, argv, &input);
    const char *path = input.path;
    json_t *reply = command_ask(command_request("topology export"), COMMAND_ASK_MS);
    if (reply == NULL) {
        return COMMAND_FAILURE;
    }
    const size_t bytes = record_decode(json_text(reply, "record", ""));
    int code = COMMAND_OK;
    (void)json_object_del(reply, "record");
    json_put_text(reply, "file", path);
    if (bytes == 0) {
        code = command_fail("the reply has no valid record");
    } else if (json_is_false(json_object_get(reply, "is_held")) && !input.is_forced) {
        code = command_fail("nothing was exported, because the topology has no hold, so a restore "
                            "could refuse backups that are taken at different moments. Run 'henge "
                            "topology hold' first, or add --force if you cannot");
    } else if (!atomic_file_write(path, record, bytes)) {
        code = command_fail("cannot write %s: %s", path, strerror(errno));
    } else if (atomic_file_is_stdout(path)) {
        command_print_remarks(reply);
    } else {
        code = command_show(reply, export_show);
    }
    json_decref(reply);
    return code;
}

/* ---- import ---- */

struct import {
    const char *path, *key_file, *restore_id;
    char **directories;
    int directories_count;
    unsigned flags;
    size_t record_bytes;
    struct henge_config config;
};

/* argp's type. NOLINTNEXTLINE(readability-non-const-parameter) */
static error_t import_parse(int key, char *argument, struct argp_state *state) {
    struct import *import = state->input;
    switch (key) {
    case 'k':
        import->key_file = argument;
        return 0;
    case 'r':
        import->restore_id = argument;
        return 0;
    case 'n':
        import->flags |= HENGE_IMPORT_DRY_RUN;
        return 0;
    case 'f':
        import->flags |= HENGE_IMPORT_FORCE;
        return 0;
    case ARGP_KEY_ARG:
        import->path = argument;
        import->directories = state->argv + state->next;
        import->directories_count = state->argc - state->next;
        state->next = state->argc;
        return 0;
    case ARGP_KEY_END:
        if (import->directories_count == 0) {
            argp_error(state, "missing argument: henge topology import FILE DIR...");
        } else if (common_options.member != NULL) {
            argp_error(state, "an import works on local files, so it cannot be used with --on");
        } else if ((import->flags & HENGE_IMPORT_DRY_RUN) == 0 &&
                   (import->restore_id == NULL || import->restore_id[0] == '\0')) {
            argp_error(state,
                       "missing --restore-id: choose a new one for this restore, for example "
                       "with uuidgen, and use it for all members");
        }
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static bool record_read(struct import *import) {
    FILE *in = fopen(import->path, "re");
    import->record_bytes = in != NULL ? fread(record, 1, sizeof(record), in) : 0;
    const bool is_read = in != NULL && ferror(in) == 0;
    if (!is_read) {
        (void)command_fail("cannot read %s: %s", import->path, strerror(errno));
    }
    if (in != NULL) {
        (void)fclose(in);
    }
    return is_read;
}

static int is_member_file(const struct dirent *entry) {
    const size_t length = strlen(entry->d_name);
    return length > strlen(SUFFIX) && strcmp(entry->d_name + length - strlen(SUFFIX), SUFFIX) == 0;
}

static bool import_member(struct import *import, const char *directory, const char *name,
                          unsigned flags) {
    struct henge_config *config = &import->config;
    char reason[HENGE_REASON_BYTES] = "";
    enum henge_status status = henge_config_set(config, "name", name, reason, sizeof(reason));
    if (status == HENGE_OK) {
        status = henge_config_set(config, "data_dir", directory, reason, sizeof(reason));
    }
    if (status == HENGE_OK) {
        status = henge_topology_import(config, record, import->record_bytes, import->restore_id,
                                       flags, reason, sizeof(reason));
    }
    if (status != HENGE_OK) {
        (void)command_fail(
            "%s: %s%s", directory, reason,
            status == HENGE_STALE
                ? ". Use a fresh copy or another backup, accept that with --force, or start this member with an empty data_dir"
                : "");
    }
    return status == HENGE_OK;
}

/* Imports for each member that has its files in the directory, and appends it to `members`. */
static bool import_directory(struct import *import, const char *directory, unsigned flags,
                             json_t *members) {
    struct dirent **entries;
    const int count = scandir(directory, &entries, is_member_file, alphasort);
    if (count < 0) {
        (void)command_fail("cannot read %s: %s", directory, strerror(errno));
        return false;
    }
    bool is_ok = count > 0;
    if (count == 0) {
        (void)command_fail("%s has no NAME" SUFFIX ", so it is not a member's data_dir", directory);
    }
    for (int i = 0; i < count; i++) {
        char *name = entries[i]->d_name;
        name[strlen(name) - strlen(SUFFIX)] = '\0';
        is_ok &= import_member(import, directory, name, flags);
        json_t *member = json_object();
        json_put_text(member, "name", name);
        json_put_text(member, "data_dir", directory);
        (void)json_array_append_new(members, member);
        free(entries[i]);
    }
    free((void *)entries);
    return is_ok;
}

static bool import_all(struct import *import, unsigned flags, json_t *members) {
    bool is_ok = true;
    (void)json_array_clear(members);
    for (int i = 0; i < import->directories_count; i++) {
        is_ok &= import_directory(import, import->directories[i], flags, members);
    }
    return is_ok;
}

static void import_show(const json_t *document, FILE *out) {
    const bool is_dry_run = json_flag(document, "dry_run");
    size_t index;
    const json_t *member;
    json_array_foreach(json_object_get(document, "members"), index, member) {
        fprintf(out, "%s: %s %s\n", json_text(member, "name", "?"),
                is_dry_run ? "the export can be imported into" : "imported into",
                json_text(member, "data_dir", "?"));
    }
    if (is_dry_run) {
        fputs("Only these members' topology files were checked. Make sure that no member of 'henge "
              "topology show' is missing, and that each backup includes the application's data.\n",
              out);
    } else {
        fputs("Once all members are imported, start them with an empty topology store, and run "
              "'henge topology recover'.\n",
              out);
    }
}

int verb_topology_import(int argc, char **argv) {
    static const struct argp_option options[] = {
        {"key-file", 'k', "FILE", 0, "The cluster's key file (default: $HENGE_KEY_FILE)", 0},
        {"restore-id", 'r', "TEXT", 0,
         "Identifies this restore: the same for all members, and never reused. Required except in a dry run",
         0},
        {"dry-run", 'n', NULL, 0, "Only check that the backups fit the export", 0},
        {"force", 'f', NULL, 0, "Accept backups that may lack keys", 0},
        {0}};
    static const struct argp argp = {
        .options = options,
        .parser = import_parse,
        .args_doc = "FILE DIR...",
        .doc = "Prepares data directories that were restored from backups, after a whole cluster "
               "was lost. FILE is from 'henge topology export'. Import it for every member before "
               "starting any. They then form a new cluster, which cannot use another one's record "
               "in the topology store. This needs no daemon.",
        .children = common_options_child};
    static struct import import;
    import.key_file = getenv("HENGE_KEY_FILE");
    command_parse(&argp, argc, argv, &import);
    henge_config_init(&import.config, HENGE_PRESET_LAN);
    const bool has_key = import.key_file != NULL && import.key_file[0] != '\0';
    if (!record_read(&import) || (has_key && !keygen_read(import.key_file, &import.config))) {
        return COMMAND_FAILURE;
    }
    explicit_bzero(import.config.key, sizeof(import.config.key));
    const bool is_dry_run = (import.flags & HENGE_IMPORT_DRY_RUN) != 0;
    json_t *members = json_array();
    json_t *document = json_object();
    json_put(document, "members", members);
    json_put_bool(document, "dry_run", is_dry_run);
    /* Check all directories before changing any. */
    const bool is_ok = import_all(&import, import.flags | HENGE_IMPORT_DRY_RUN, members) &&
                       (is_dry_run || import_all(&import, import.flags, members));
    const int code = is_ok ? command_show(document, import_show) : COMMAND_FAILURE;
    json_decref(document);
    return code;
}
