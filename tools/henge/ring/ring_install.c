/* ring_install.c - `henge ring install FILE`: shows what a ring would move, and installs it. The
 * daemon parses the text. */
#include "admin/common/json_tools.h"
#include "admin/common/ring_text.h"
#include "base/plain_text.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/show.h"
#include "tools/henge/cli/verbs.h"

#include <errno.h>
#include <inttypes.h>

enum { OPTION_DRY_RUN = 0x200, NAMES_SHOWN = 5 };

struct install_options {
    const char *path;
    bool is_confirmed, is_dry_run;
};

/* --- Reading the file --- */

/* Copies the decoded text without what an editor does not show at the ends of each line. */
static bool put_lines(const char *path, const char *text, size_t size, FILE *out) {
    size_t number = 1;
    for (const char *end = text + size; text < end; number++) {
        const char *feed = memchr(text, '\n', (size_t)(end - text));
        struct plain_span line = {text, (size_t)((feed != NULL ? feed : end) - text)};
        text = feed != NULL ? feed + 1 : end;
        const char *problem = plain_text_line(&line);
        line = plain_text_trim(line.bytes, line.size);
        if (line.size > 0 && line.bytes[0] == '#') {
            line.size = 0; /* a comment may be in any encoding */
        }
        if (problem != NULL || !plain_text_is_utf8(line.bytes, line.size)) {
            (void)command_fail("line %zu: %s %s", number, path,
                               problem != NULL ? problem : PLAIN_TEXT_NOT_UTF8);
            return false;
        }
        (void)fwrite(line.bytes, 1, line.size, out);
        fputc('\n', out);
    }
    return true;
}

/* Returns the bytes as a string, or NULL after an error message. */
static json_t *text_of(const char *path, char *bytes, size_t size, size_t capacity) {
    const char *problem = plain_text_decode(bytes, &size, capacity);
    if (problem != NULL) {
        (void)command_fail("%s %s", path, problem);
        return NULL;
    }
    char *lines = NULL;
    size_t lines_bytes = 0;
    FILE *out = open_memstream(&lines, &lines_bytes);
    const bool is_text = out == NULL || put_lines(path, bytes, size, out);
    json_t *text =
        out != NULL && fclose(out) == 0 && is_text ? json_stringn(lines, lines_bytes) : NULL;
    if (is_text && text == NULL) {
        (void)command_fail("out of memory");
    }
    free(lines);
    return text;
}

/* Returns the file as a string, or NULL after an error message. */
static json_t *file_read(const char *path) {
    const size_t capacity = PLAIN_TEXT_CAPACITY((size_t)RING_TEXT_BYTES_MAX);
    FILE *file = fopen(path, "rbe");
    char *bytes = file != NULL ? malloc(capacity) : NULL; /* unused pages are never touched */
    const size_t size = bytes != NULL ? fread(bytes, 1, RING_TEXT_BYTES_MAX + 1, file) : 0;
    json_t *text = NULL;
    if (bytes == NULL || ferror(file)) {
        (void)command_fail("cannot read %s: %s", path, strerror(errno));
    } else if (size > RING_TEXT_BYTES_MAX) {
        (void)command_fail("%s is larger than %d MiB, the limit for a ring file", path,
                           RING_TEXT_BYTES_MAX >> 20);
    } else if (size > 4 && memcmp(bytes, "HRNG", 4) == 0) {
        (void)command_fail("%s is a saved ring, which lacks the members' zones and weights; write "
                           "a ring file with 'henge ring --export'",
                           path);
    } else {
        text = text_of(path, bytes, size, capacity);
    }
    if (file != NULL) {
        (void)fclose(file);
    }
    free(bytes);
    return text;
}

/* --- The command --- */

static void names_print(const char *heading, const json_t *names, FILE *out) {
    const size_t count = json_array_size(names);
    for (size_t i = 0; i < count && i < NAMES_SHOWN; i++) {
        const char *name = json_string_value(json_array_get(names, i));
        fprintf(out, "%s%s", i == 0 ? heading : ", ", name != NULL ? name : "?");
    }
    if (count > NAMES_SHOWN) {
        fprintf(out, " and %zu more", count - NAMES_SHOWN);
    }
    fputs(count > 0 ? ".\n" : "", out);
}

static void stores_print(const json_t *document, FILE *out) {
    const int64_t replicas = json_number(document, "stores_replicas", 0);
    if (json_flag(document, "lacks_owners")) {
        fprintf(out,
                "Stores will refuse this ring and stop serving: they keep %" PRId64
                " replicas, and the table has fewer owners.\n",
                replicas);
    }
    if (replicas > 0 && json_flag(document, "changes_hash")) {
        fputs("Stores that use the current hash will refuse this ring and stop serving.\n", out);
    }
}

static void show_install(const json_t *document, FILE *out) {
    const json_t *now = json_object_get(document, "now"), *next = json_object_get(document, "next");
    if (json_flag(document, "returns_to_gossip")) {
        fputs("The cluster returns to gossip mode, in which the ring follows the member list.\n",
              out);
    }
    if (json_flag(document, "changes_hash")) {
        fputs("Keys are hashed differently from now on, so any key can get other owners.\n", out);
    } else if (json_flag(document, "completes_change")) {
        fputs("The next ring becomes the current one.\n", out);
    } else if (json_number(now, "moves", 0) == 0) {
        fputs(json_array_size(json_object_get(document, "changed_roles")) == 0
                  ? "The current owners stay the same.\n"
                  : "The ring of all members keeps its owners.\n",
              out);
    } else {
        fputs("Immediately: ", out);
        show_moved(now, out);
    }
    names_print("Keys immediately get other owners, or none, in the rings of these roles: ",
                json_object_get(document, "changed_roles"), out);
    stores_print(document, out);
    if (json_number(next, "moves", 0) > 0) {
        fputs("In the next ring: ", out);
        show_moved(next, out);
    }
    names_print("Still fetching their data, or down: ", json_object_get(document, "waiting_for"),
                out);
    names_print("Not in the cluster, and down until they join: ",
                json_object_get(document, "unknown_members"), out);
    if (json_flag(document, "is_installed")) {
        fprintf(out, "Installed version %" PRIu64 ".\n",
                (uint64_t)json_number(document, "version", 0));
    }
}

static json_t *ask(const char *verb, json_t *text) {
    json_t *request = command_request(verb);
    json_put(request, "file", json_incref(text));
    return command_ask(request, COMMAND_CHANGE_MS);
}

static const char *refusal_of(const json_t *preview) {
    if (json_flag(preview, "lacks_owners")) {
        return "the stores would refuse this ring; list more owners, or add --yes";
    }
    if (json_array_size(json_object_get(preview, "waiting_for")) > 0) {
        return "some of the next owners have not reported that they have their data; try again "
               "later, or add --yes if you know that they have it";
    }
    return "keys would get owners that have had no time to fetch them. Move them through a next "
           "ring first, or add --yes if the data is already there";
}

static int install(const struct install_options *options, json_t *text) {
    json_t *preview = ask("ring check", text);
    if (preview == NULL) {
        return COMMAND_FAILURE;
    }
    const bool is_refused =
        json_flag(preview, "needs_confirmation") && !options->is_confirmed && !options->is_dry_run;
    const bool is_wanted = !is_refused && !options->is_dry_run;
    json_t *reply = is_wanted ? ask("ring install", text) : NULL;
    json_put_bool(preview, "is_installed", reply != NULL);
    int code = is_wanted && reply == NULL ? COMMAND_FAILURE : command_show(preview, show_install);
    if (is_refused) {
        (void)fflush(stdout);
        code = command_fail("nothing was installed, because %s", refusal_of(preview));
    }
    json_decref(reply);
    json_decref(preview);
    return code;
}

/* argp's type. NOLINTNEXTLINE(readability-non-const-parameter) */
static error_t install_parse(int key, char *argument, struct argp_state *state) {
    struct install_options *options = state->input;
    switch (key) {
    case 'y':
        options->is_confirmed = true;
        return 0;
    case OPTION_DRY_RUN:
        options->is_dry_run = true;
        return 0;
    case ARGP_KEY_ARG:
        if (options->path != NULL) {
            return ARGP_ERR_UNKNOWN;
        }
        options->path = argument;
        return 0;
    case ARGP_KEY_NO_ARGS:
        argp_error(state, "missing file: henge ring install FILE");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

int verb_ring_install(int argc, char **argv) {
    static const struct argp_option list[] = {
        {"yes", 'y', NULL, 0, "Confirm that owners change without a next ring", 0},
        {"dry-run", OPTION_DRY_RUN, NULL, 0, "Only show what would move", 0},
        {0}};
    static const struct argp argp = {
        .options = list,
        .parser = install_parse,
        .args_doc = "FILE",
        .doc = "Installs the ring in FILE for the whole cluster, and shows how much data moves. "
               "The file lists members, and may have their tokens or a table of partitions. "
               "'henge ring --export' writes one.",
        .children = common_options_child};
    static char name[] = "ring install";
    struct install_options options = {0};
    argv[0] = name; /* for the usage lines */
    command_parse(&argp, argc, argv, &options);
    json_t *text = file_read(options.path);
    const int code = text != NULL ? install(&options, text) : COMMAND_FAILURE;
    json_decref(text);
    return code;
}
