/* read.c - parses a ring file in one pass. See ring_file.h.
 *
 * The library validates the result again. The checks here exist to name the line. */
#include "admin/common/json_tools.h"
#include "admin/common/ring_text.h"
#include "admin/ring_file/ring_file.h"

#include <henge/config.h>

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum { WORDS_MAX = 16, MEMBERS_MAX = HENGE_NO_SLOT - 1, NO_OWNER = 0xffff };

enum field { ZONE, REGION, ROLE, WEIGHT, VNODES, STATE, CHOICES, FIELDS };
static const char *const field_names[FIELDS] = {"zone",   "region", "role",   "weight",
                                                "vnodes", "state",  "choices"};

struct parser {
    struct ring_file *file;
    struct reason *reason;
    struct henge_config *config; /* only to validate names */
    size_t line;
    char *words[WORDS_MAX]; /* after the keyword */
    size_t count;
    json_t *indexes; /* of the members, by name */
    size_t members_capacity;
    struct placed_token {
        uint64_t token;
        size_t line;
    } * placed;
    /* The first line that has each of these, or 0. */
    size_t hash_line, partitions_line, field_lines[FIELDS];
};

[[gnu::format(printf, 2, 3)]] static bool fail(const struct parser *parser, const char *format,
                                               ...) {
    char text[sizeof(parser->reason->text)];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    return reason_set(parser->reason, "line %zu: %.450s", parser->line, text);
}

static bool parse_number(const struct parser *parser, const char *what, const char *text,
                         uint64_t least, uint64_t most, uint64_t *number_out) {
    errno = 0;
    *number_out = strtoull(text, NULL, 10);
    return (text[0] != '\0' && text[strspn(text, "0123456789")] == '\0' && errno == 0 &&
            *number_out >= least && *number_out <= most) ||
           fail(parser, "%s must be a whole number from %" PRIu64 " to %" PRIu64 ", not \"%.64s\"",
                what, least, most, text);
}

static bool find_member(const struct parser *parser, const char *name, uint16_t *index_out) {
    const int64_t index = json_number(parser->indexes, name, -1);
    *index_out = (uint16_t)index;
    return index >= 0 || fail(parser, "no earlier line declares the member \"%.64s\"", name);
}

/* --- The header --- */

static bool parse_version(struct parser *parser) {
    return (parser->file->version == 0 || fail(parser, "the version is given twice")) &&
           parse_number(parser, "the version", parser->words[0], 1, UINT64_MAX,
                        &parser->file->version);
}

static bool parse_hash(struct parser *parser) {
    if (parser->hash_line != 0) {
        return fail(parser, "the hash is given twice");
    }
    parser->hash_line = parser->line;
    parser->file->spec.has_own_hash = strcasecmp(parser->words[0], "own") == 0;
    return parser->file->spec.has_own_hash || strcasecmp(parser->words[0], "henge") == 0 ||
           fail(parser, "the hash must be \"henge\" or \"own\", not \"%.64s\"", parser->words[0]);
}

static bool parse_mode(struct parser *parser) {
    parser->file->is_gossip = strcasecmp(parser->words[0], "gossip") == 0;
    return parser->file->is_gossip ||
           fail(parser, "the only mode is \"gossip\", not \"%.64s\"", parser->words[0]);
}

/* --- Members --- */

/* The setting would strip blanks and quotes, so the result must be unchanged. */
static bool is_node_name(const struct parser *parser, const char *name) {
    return henge_config_set(parser->config, "name", name, NULL, 0) == HENGE_OK &&
           strcmp(parser->config->name, name) == 0;
}

static bool parse_state(const struct parser *parser, const char *text,
                        struct henge_ring_member *member) {
    for (enum henge_ring_state state = 0; state <= HENGE_RING_DRAINING; state++) {
        if (strcasecmp(text, ring_file_states[state]) == 0) {
            member->ring_state = state;
            return true;
        }
    }
    return fail(parser, "the state must be active, joining or draining, not \"%.64s\"", text);
}

/* Decodes them in place. */
static bool parse_choices(const struct parser *parser, char *text,
                          struct henge_ring_member *member) {
    uint8_t *choices = (uint8_t *)text;
    size_t count = 0;
    while (count < HENGE_RING_CHOICES_BYTES &&
           ring_file_hex_byte(&text[2 * count], &choices[count])) {
        count++;
    }
    member->choices = choices;
    member->choices_bytes = count;
    return text[2 * count] == '\0' ||
           fail(parser, "the choices must be at most %d pairs of hexadecimal digits",
                HENGE_RING_CHOICES_BYTES);
}

static bool parse_value(const struct parser *parser, enum field field, char *text,
                        struct henge_ring_member *member) {
    const char **labels[] = {
        [ZONE] = &member->zone, [REGION] = &member->region, [ROLE] = &member->role};
    uint64_t number = 0;
    if (field <= ROLE) {
        *labels[field] = text;
        return strlen(text) < HENGE_LABEL_BYTES || fail(parser, "the %s is longer than %d bytes",
                                                        field_names[field], HENGE_LABEL_BYTES - 1);
    }
    if (field == STATE || field == CHOICES) {
        return field == STATE ? parse_state(parser, text, member)
                              : parse_choices(parser, text, member);
    }
    /* cppcheck-suppress arrayIndexOutOfBoundsCond ; FIELDS is a count, and never passed */
    const bool is_valid = parse_number(parser, field_names[field], text, 0, UINT16_MAX, &number);
    *(field == WEIGHT ? &member->weight : &member->vnodes) = (uint16_t)number;
    return is_valid;
}

static bool parse_fields(struct parser *parser, struct henge_ring_member *member) {
    bool is_given[FIELDS] = {};
    for (size_t i = 1; i < parser->count; i++) {
        char *value = parser->words[i];
        const char *key = strsep(&value, "=");
        enum field field = 0;
        while (field < FIELDS && strcasecmp(key, field_names[field]) != 0) {
            field++;
        }
        if (field == FIELDS || value == NULL) {
            return fail(parser,
                        "expected zone=, region=, role=, weight=, vnodes=, state= or choices=, "
                        "without spaces around the sign, not \"%.64s\"",
                        key);
        }
        if (is_given[field]) {
            return fail(parser, "%s= is given twice", field_names[field]);
        }
        is_given[field] = true;
        if (parser->field_lines[field] == 0) {
            parser->field_lines[field] = parser->line;
        }
        if (!parse_value(parser, field, value, member)) {
            return false;
        }
    }
    return true;
}

static bool parse_member(struct parser *parser) {
    struct ring_file *file = parser->file;
    const size_t index = file->spec.members_count;
    const char *name = parser->words[0];
    if (!is_node_name(parser, name)) {
        return fail(parser,
                    "no node can have this name; use its 'name' setting, which has 1 to %d "
                    "of the characters A-Z a-z 0-9 . _ -",
                    HENGE_NAME_BYTES - 1);
    }
    if (json_object_get(parser->indexes, name) != NULL) {
        return fail(parser, "the member \"%s\" is declared twice", name);
    }
    if (index == parser->members_capacity) {
        return fail(parser, "a ring has at most %d members", MEMBERS_MAX);
    }
    file->members[file->spec.members_count++] =
        (struct henge_ring_member){.size_bytes = sizeof(*file->members),
                                   .name = name,
                                   .vnodes = RING_FILE_VNODES,
                                   .weight = 1,
                                   .ring_state = HENGE_RING_ACTIVE};
    return (json_object_set_new_nocheck(parser->indexes, name, json_integer((json_int_t)index)) ==
                0 ||
            fail(parser, "out of memory")) &&
           parse_fields(parser, &file->members[index]);
}

/* --- Tokens --- */

static bool parse_token(struct parser *parser) {
    struct ring_file *file = parser->file;
    uint64_t hash;
    uint16_t member;
    if (parser->partitions_line != 0) {
        return fail(parser, "a ring has either tokens or partitions, but not both");
    }
    if (!hash_parse(parser->words[0], &hash)) {
        return fail(parser, "a token has " HASH_FORM ", unlike \"%.64s\"", parser->words[0]);
    }
    if (!find_member(parser, parser->words[1], &member)) {
        return false;
    }
    parser->placed[file->spec.tokens_count] = (struct placed_token){hash >> 16, parser->line};
    file->tokens[file->spec.tokens_count++] = (struct henge_ring_token){hash, member};
    return true;
}

static int compare_placed(const void *left, const void *right) {
    const struct placed_token *one = left, *other = right;
    return one->token != other->token ? (one->token > other->token) - (one->token < other->token)
                                      : (one->line > other->line) - (one->line < other->line);
}

static bool check_tokens(struct parser *parser) {
    const size_t count = parser->file->spec.tokens_count;
    qsort(parser->placed, count, sizeof(*parser->placed), compare_placed);
    for (size_t i = 1; i < count; i++) {
        if (parser->placed[i].token == parser->placed[i - 1].token) {
            parser->line = parser->placed[i].line;
            return fail(parser,
                        "the token has the same first 12 digits as that of line %zu, and only "
                        "those count; drop the one that owns no keys",
                        parser->placed[i - 1].line);
        }
    }
    return true;
}

/* --- Tables --- */

static bool parse_partitions(struct parser *parser) {
    struct henge_ring_spec *spec = &parser->file->spec;
    uint64_t count;
    if (parser->partitions_line != 0 || spec->tokens_count > 0) {
        return fail(parser, spec->tokens_count > 0
                                ? "a ring has either tokens or partitions, but not both"
                                : "the number of partitions is given twice");
    }
    parser->partitions_line = parser->line;
    if (!parse_number(parser, "the number of partitions", parser->words[0], 1,
                      HENGE_RING_PARTITIONS_MAX, &count)) {
        return false;
    }
    spec->partitions = (uint32_t)count;
    const size_t bytes = count * HENGE_ROUTE_OWNERS_MAX * sizeof(uint16_t);
    for (size_t which = 0; which < 2; which++) {
        parser->file->tables[which] = malloc(bytes);
        if (parser->file->tables[which] == NULL) {
            return fail(parser, "out of memory");
        }
        memset(parser->file->tables[which], 0xff, bytes); /* NO_OWNER */
    }
    return true;
}

static bool parse_owners(const struct parser *parser, uint16_t *row_out) {
    struct henge_ring_spec *spec = &parser->file->spec;
    const uint32_t count = (uint32_t)parser->count - 1;
    if (spec->replicas != 0 && count != spec->replicas) {
        return fail(parser,
                    "every partition needs the same number of owners, but this line has "
                    "%u and the first has %u",
                    count, spec->replicas);
    }
    spec->replicas = count;
    for (size_t rank = 0; rank < count; rank++) {
        if (!find_member(parser, parser->words[1 + rank], &row_out[rank])) {
            return false;
        }
        for (size_t earlier = 0; earlier < rank; earlier++) {
            if (row_out[earlier] == row_out[rank]) {
                return fail(parser, "\"%s\" is listed twice", parser->words[1 + rank]);
            }
        }
    }
    return true;
}

static bool parse_rows(const struct parser *parser, enum henge_ring_which which) {
    const struct henge_ring_spec *spec = &parser->file->spec;
    uint16_t row[HENGE_ROUTE_OWNERS_MAX];
    uint64_t first, last;
    char *end = parser->words[0];
    const char *start = strsep(&end, "-");
    if (parser->partitions_line == 0) {
        return fail(parser, "an earlier line must give their number, as in \"partitions 16384\"");
    }
    if (!parse_number(parser, "a partition", start, 0, spec->partitions - 1, &first) ||
        !parse_number(parser, "the last partition", end != NULL ? end : start, first,
                      spec->partitions - 1, &last) ||
        !parse_owners(parser, row)) {
        return false;
    }
    for (uint64_t partition = first; partition <= last; partition++) {
        uint16_t *cells = &parser->file->tables[which][partition * spec->replicas];
        if (cells[0] != NO_OWNER) {
            return fail(parser, "partition %" PRIu64 " is listed twice", partition);
        }
        memcpy(cells, row, spec->replicas * sizeof(*row));
    }
    return true;
}

static bool parse_partition(struct parser *parser) {
    return parse_rows(parser, HENGE_RING_CURRENT);
}

static bool parse_next(struct parser *parser) {
    return parse_rows(parser, HENGE_RING_NEXT);
}

/* A partition without a `next` line keeps its owners. */
static bool complete_tables(struct parser *parser) {
    struct ring_file *file = parser->file;
    const size_t width = file->spec.replicas;
    uint16_t *current = file->tables[HENGE_RING_CURRENT], *next = file->tables[HENGE_RING_NEXT];
    for (size_t partition = 0; partition < file->spec.partitions; partition++) {
        if (current[partition * width] == NO_OWNER) {
            parser->line = parser->partitions_line;
            return fail(parser, "there are %u partitions, but no line has the owners of number %zu",
                        file->spec.partitions, partition);
        }
        if (next[partition * width] == NO_OWNER) {
            memcpy(&next[partition * width], &current[partition * width], width * sizeof(*next));
        }
    }
    file->spec.table = current;
    file->spec.next_table = next;
    return true;
}

/* --- The whole file --- */

static const struct keyword {
    const char *name;
    bool (*parse)(struct parser *parser);
    size_t least, most; /* words after the name */
    const char *form;
} keywords[] = {
    {"token", parse_token, 2, 2, "token HASH MEMBER"},
    {"partition", parse_partition, 2, 1 + HENGE_ROUTE_OWNERS_MAX,
     "partition FIRST[-LAST] OWNER..., with 1 to 8 owners"},
    {"next", parse_next, 2, 1 + HENGE_ROUTE_OWNERS_MAX,
     "next FIRST[-LAST] OWNER..., with 1 to 8 owners"},
    {"member", parse_member, 1, WORDS_MAX - 1, "member NAME [KEY=VALUE]..."},
    {"partitions", parse_partitions, 1, 1, "partitions NUMBER"},
    {"version", parse_version, 1, 1, "version NUMBER"},
    {"hash", parse_hash, 1, 1, "hash henge|own"},
    {"mode", parse_mode, 1, 1, "mode gossip"},
};

static bool parse_line(struct parser *parser, char *line) {
    const char *problem = NULL;
    const char *name = ring_file_take_word(&line, &problem);
    parser->count = 0;
    while (name != NULL && parser->count < WORDS_MAX &&
           (parser->words[parser->count] = ring_file_take_word(&line, &problem)) != NULL) {
        parser->count++;
    }
    if (name == NULL || problem != NULL) {
        return problem == NULL || fail(parser, "%s", problem);
    }
    for (size_t i = 0; i < sizeof(keywords) / sizeof(*keywords); i++) {
        const struct keyword *keyword = &keywords[i];
        if (strcasecmp(name, keyword->name) == 0) {
            return parser->count >= keyword->least && parser->count <= keyword->most
                       ? keyword->parse(parser)
                       : fail(parser, "expected %s", keyword->form);
        }
    }
    return fail(parser,
                "expected version, hash, mode, member, token, partitions, partition or next, not "
                "\"%.64s\"; a comment starts with #",
                name);
}

/* Ignoring such a field would install another ring than the one that was meant. */
static bool check_fields(struct parser *parser) {
    const bool has_tokens = parser->file->spec.tokens_count > 0;
    const bool has_table = parser->partitions_line != 0;
    const bool is_ignored[FIELDS] = {[WEIGHT] = has_tokens,
                                     [VNODES] = has_tokens || has_table,
                                     [STATE] = has_table,
                                     [CHOICES] = has_tokens || has_table};
    for (enum field field = 0; field < FIELDS; field++) {
        if (is_ignored[field] && parser->field_lines[field] != 0) {
            parser->line = parser->field_lines[field];
            return fail(parser, "%s= has no effect, because the %s lines say what a member owns",
                        field_names[field], has_tokens ? "token" : "partition and next");
        }
    }
    if (parser->file->version == 0) {
        return reason_set(parser->reason, "there is no line with the version, as in \"version 1\"");
    }
    return !(has_tokens || has_table) || parser->hash_line != 0 ||
           reason_set(parser->reason, "no line says what hashes the keys; add \"hash own\" if the "
                                      "application does, or else \"hash henge\"");
}

/* A truncated file must not pass for a return to gossip mode. */
static bool check_mode(const struct parser *parser) {
    const struct ring_file *file = parser->file;
    if (file->is_gossip) {
        return (file->spec.members_count == 0 && !file->spec.has_own_hash) ||
               reason_set(parser->reason,
                          "a file with \"mode gossip\" can have neither members nor \"hash own\"");
    }
    return file->spec.members_count > 0 ||
           reason_set(parser->reason,
                      "the file lists no members, so it may be incomplete; to return "
                      "the cluster to gossip mode, add the line \"mode gossip\"");
}

/* Sizes the arrays for the most that the text can hold. Unused pages are never touched. */
static bool allocate(struct parser *parser, const char *text) {
    struct ring_file *file = parser->file;
    const size_t bytes = strlen(text), tokens = 1 + bytes / strlen("token 0123456789abcdef a");
    const size_t members = 1 + bytes / strlen("member a");
    parser->members_capacity = members < MEMBERS_MAX ? members : MEMBERS_MAX;
    parser->indexes = json_object();
    parser->placed = calloc(tokens, sizeof(*parser->placed));
    file->text = strdup(text);
    file->spec.members = file->members = calloc(parser->members_capacity, sizeof(*file->members));
    file->spec.tokens = file->tokens = calloc(tokens, sizeof(*file->tokens));
    return (parser->indexes != NULL && parser->placed != NULL && file->text != NULL &&
            file->members != NULL && file->tokens != NULL) ||
           reason_set(parser->reason, "out of memory");
}

bool ring_file_read(const char *text, struct ring_file *file_out, struct reason *reason_out) {
    struct henge_config config;
    henge_config_init(&config, HENGE_PRESET_LAN);
    struct parser parser = {.file = file_out, .reason = reason_out, .config = &config};
    *file_out = (struct ring_file){.spec.size_bytes = sizeof(file_out->spec)};
    bool is_valid = allocate(&parser, text);
    for (char *rest = file_out->text; is_valid && rest != NULL;) {
        parser.line++;
        is_valid = parse_line(&parser, strsep(&rest, "\n"));
    }
    is_valid = is_valid && check_fields(&parser) && check_mode(&parser) && check_tokens(&parser) &&
               complete_tables(&parser);
    json_decref(parser.indexes);
    free(parser.placed);
    return is_valid;
}

void ring_file_release(struct ring_file *file) {
    free(file->text);
    free(file->members);
    free(file->tokens);
    free(file->tables[HENGE_RING_CURRENT]);
    free(file->tables[HENGE_RING_NEXT]);
}
