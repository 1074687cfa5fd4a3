/* completion.c - `henge completion`: scripts for shells, made of the tables of commands. Options
 * are asked from --help when they are completed. So nothing has to be kept up to date by hand. */
#include "tools/henge/cli/verbs.h"

#include <string.h>

/* In single quotes a shell takes every character as it is, except the quote itself. */
static void quoted_print(const char *text, FILE *out) {
    fputc('\'', out);
    for (; *text != '\0'; text++) {
        if (*text == '\'') {
            fputs("'\\''", out);
        } else {
            fputc(*text, out);
        }
    }
    fputc('\'', out);
}

/* Calls `print` for the table itself, and for each group in it. */
static void groups_print(const struct verb_table *table,
                         void (*print)(const struct verb_table *table, FILE *out), FILE *out) {
    print(table, out);
    for (size_t i = 0; i < VERB_GROUPS_MAX && table->groups[i] != NULL; i++) {
        print(table->groups[i], out);
    }
}

/* ---- bash ---- */

static void bash_case(const struct verb_table *table, FILE *out) {
    fprintf(out, "    '%s') words='", table->group);
    for (size_t i = 0; i < table->count; i++) {
        fprintf(out, "%s%s", i > 0 ? " " : "", table->verbs[i].name);
    }
    fputs("' ;;\n", out);
}

static void bash_print(const struct verb_table *table, FILE *out) {
    fputs("_henge() {\n"
          "    local word=${COMP_WORDS[COMP_CWORD]} words=\n"
          "    local before=(\"${COMP_WORDS[@]:1:COMP_CWORD-1}\")\n"
          "    case \"${before[*]}${before:+ }\" in\n",
          out);
    groups_print(table, bash_case, out);
    fputs("    esac\n"
          "    if [[ $word == -* ]]; then\n"
          "        words=$(henge help \"${before[@]}\" 2>/dev/null | grep -oE -- "
          "'--[a-z][a-z-]*')\n"
          "    fi\n"
          "    COMPREPLY=($(compgen -W \"$words\" -- \"$word\"))\n"
          "}\n"
          "complete -o default -F _henge henge\n",
          out);
}

/* ---- zsh ---- */

static void zsh_case(const struct verb_table *table, FILE *out) {
    fprintf(out, "    '%s') words_=(\n", table->group);
    for (size_t i = 0; i < table->count; i++) {
        fprintf(out, "        %s:", table->verbs[i].name);
        quoted_print(table->verbs[i].summary, out);
        fputc('\n', out);
    }
    fputs("    ) ;;\n", out);
}

static void zsh_print(const struct verb_table *table, FILE *out) {
    fputs("#compdef henge\n"
          "_henge() {\n"
          "    local -a before words_\n"
          "    before=(\"${(@)words[2,CURRENT-1]}\")\n"
          "    if [[ $PREFIX == -* ]]; then\n"
          "        compadd -- ${(f)\"$(henge help \"${before[@]}\" 2>/dev/null |\n"
          "            grep -oE -- '--[a-z][a-z-]*')\"}\n"
          "        return\n"
          "    fi\n"
          "    case \"${before[*]}${before:+ }\" in\n",
          out);
    groups_print(table, zsh_case, out);
    fputs("    *) _files; return ;;\n"
          "    esac\n"
          "    _describe command words_\n"
          "}\n"
          "compdef _henge henge\n",
          out);
}

/* ---- fish ---- */

static void fish_lines(const struct verb_table *table, FILE *out) {
    for (size_t i = 0; i < table->count; i++) {
        fprintf(out, "complete -c henge -f -n 'test \"$(commandline -opc)[2..] \" = \"%s\"' -a %s",
                table->group[0] != '\0' ? table->group : " ", table->verbs[i].name);
        fputs(" -d ", out);
        quoted_print(table->verbs[i].summary, out);
        fputc('\n', out);
    }
}

static void fish_print(const struct verb_table *table, FILE *out) {
    groups_print(table, fish_lines, out);
    fputs("complete -c henge -n 'string match -q -- \"-*\" (commandline -ct)' -a "
          "'(henge help (commandline -opc)[2..] 2>/dev/null | string match -ra -- "
          "\"--[a-z][a-z-]*\")'\n",
          out);
}

bool completion_print(const struct verb_table *table, const char *shell, FILE *out) {
    static const struct {
        const char *name;
        void (*print)(const struct verb_table *table, FILE *out);
    } shells[] = {{"bash", bash_print}, {"zsh", zsh_print}, {"fish", fish_print}};
    for (size_t i = 0; i < sizeof(shells) / sizeof(shells[0]); i++) {
        if (strcmp(shells[i].name, shell) == 0) {
            shells[i].print(table, out);
            return true;
        }
    }
    return false;
}
