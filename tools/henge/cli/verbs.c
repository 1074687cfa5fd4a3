/* verbs.c - see verbs.h. */
#include "tools/henge/cli/verbs.h"
#include "base/edit_distance.h"
#include "tools/henge/cli/command.h"

#include <string.h>

/* The command that was probably meant; NULL if none is similar. */
static const char *nearest(const struct verb_table *table, const char *name) {
    const char *found = NULL;
    size_t least = strlen(name) / 3 + 1; /* with more errors it is another word */
    for (size_t i = 0; i < table->count; i++) {
        const char *candidate = table->verbs[i].name;
        const bool is_beginning = strncmp(candidate, name, strlen(name)) == 0;
        const size_t edits = is_beginning ? 0 : edit_distance(candidate, name);
        if (edits <= least && (found == NULL || edits < least)) {
            found = candidate;
            least = edits;
        }
    }
    return found;
}

/* What other systems call it; NULL if it is not one of their words. */
static const char *synonym(const char *name) {
    static const struct {
        const char *theirs, *ours;
    } words[] = {{"nodes", "members"}, {"peers", "members"},      {"list", "members"},
                 {"ls", "members"},    {"monitor", "events"},     {"watch", "events"},
                 {"locate", "lookup"}, {"owner", "lookup"},       {"get", "lookup"},
                 {"remove", "evict"},  {"forget", "evict"},       {"kick", "evict"},
                 {"meet", "join"},     {"decommission", "leave"}, {"tag", "set-meta"},
                 {"simulate", "sim"}};
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        if (strcmp(words[i].theirs, name) == 0) {
            return words[i].ours;
        }
    }
    return NULL;
}

static int verb_run(verb_function *run, const char *group, int argc, char **argv) {
    static char full_name[64];
    snprintf(full_name, sizeof(full_name), "%s%s", group, argv[0]);
    argv[0] = full_name;
    return run(argc, argv);
}

int verb_table_run(const struct verb_table *table, int argc, char **argv) {
    const char *group = table->group;
    const char *name = argc > 0 ? argv[0] : "";
    for (size_t i = 0; i < table->count; i++) {
        if (strcmp(table->verbs[i].name, name) == 0) {
            return verb_run(table->verbs[i].run, group, argc, argv);
        }
    }
    const char *meant = group[0] == '\0' ? synonym(name) : NULL;
    meant = meant != NULL ? meant : nearest(table, name);
    if (name[0] == '\0') {
        (void)command_fail("missing command; see 'henge %s--help'", group);
    } else if (meant != NULL) {
        (void)command_fail("unknown command '%s%s'; did you mean '%s'?", group, name, meant);
    } else if (table->fallback != NULL) {
        return verb_run(table->fallback, group, argc, argv);
    } else {
        (void)command_fail("unknown command '%s%s'; see 'henge %s--help'", group, name, group);
    }
    return COMMAND_USAGE;
}

int verb_table_run_group(const struct verb_table *table, int argc, char **argv) {
    const char *name = argc > 1 ? argv[1] : "";
    if (strcmp(name, "--help") != 0 && strcmp(name, "-?") != 0 && strcmp(name, "-h") != 0) {
        return verb_table_run(table, argc - 1, argv + 1);
    }
    fputs(table->introduction, stdout);
    verb_table_print(table, stdout);
    fputs(table->notes, stdout);
    return COMMAND_OK;
}

void verb_table_print(const struct verb_table *table, FILE *out) {
    size_t name_width = 0;
    size_t arguments_width = 0;
    for (size_t i = 0; i < table->count; i++) {
        const size_t name = strlen(table->verbs[i].name);
        const size_t arguments = strlen(table->verbs[i].arguments);
        name_width = name > name_width ? name : name_width;
        arguments_width = arguments > arguments_width ? arguments : arguments_width;
    }
    const struct verb_section *section = table->sections;
    for (size_t i = 0; i < table->count; i++) {
        const struct verb *verb = &table->verbs[i];
        if (section != NULL && section->first != NULL && strcmp(section->first, verb->name) == 0) {
            fprintf(out, "%s%s:\n", i > 0 ? "\n" : "", section->heading);
            section++;
        }
        fprintf(out, "  %-*s %-*s  %s\n", (int)name_width, verb->name, (int)arguments_width,
                verb->arguments, verb->summary);
    }
}
