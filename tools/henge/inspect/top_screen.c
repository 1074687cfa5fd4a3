/* top_screen.c - see top.h. */
#include "admin/common/json_tools.h"
#include "tools/henge/cli/show.h"
#include "tools/henge/cli/table.h"
#include "tools/henge/inspect/top.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    HEAD_LINES = 8, /* four of the summary, a finding, a blank line, headings, and the keys */
    ADDRESS_COLUMNS = 110, /* narrower terminals omit the addresses */
    OTHER_COLUMNS = 59,    /* of a narrow one, without the name */
    LABEL_COLUMNS = 8,     /* there, for a zone or a role */
    NAME_LEAST = 12,
    PAGE = 10
};

static const char keys_help[] = "n name  z zone  s state  h share  r round trip  l last seen  "
                                "/ filter  q quit";

/* ---- keys ---- */

static void order_set(struct top *top, char order) {
    top->is_reversed = order == top->order && !top->is_reversed;
    top->order = order;
    top->first = 0;
}

static void scroll(struct top *top, const char *sequence) {
    static const struct {
        const char *sequence;
        int rows;
    } moves[] = {{"\033[A", -1}, {"\033[B", 1}, {"\033[5~", -PAGE}, {"\033[6~", PAGE}};
    for (size_t i = 0; i < sizeof(moves) / sizeof(moves[0]); i++) {
        if (strcmp(sequence, moves[i].sequence) == 0) {
            const bool is_above = moves[i].rows < 0 && top->first < (size_t)-moves[i].rows;
            top->first = is_above ? 0 : top->first + (size_t)moves[i].rows;
        }
    }
}

/* Text is added, a backspace removes the last character; Enter ends it, Escape drops it. */
static void filter_key(struct top *top, const char *key) {
    size_t used = strlen(top->filter);
    top->first = 0;
    if (key[0] == '\n' || key[0] == '\r') {
        top->is_typing = false;
    } else if (strcmp(key, "\033") == 0) {
        top->is_typing = false;
        top->filter[0] = '\0';
    } else if (key[0] == '\b' || key[0] == 0x7f) {
        while (used > 0 && ((unsigned char)top->filter[--used] & 0xc0) == 0x80) {
        }
        top->filter[used] = '\0';
    } else if ((unsigned char)key[0] >= ' ' && used + 1 < sizeof(top->filter)) {
        top->filter[used] = key[0];
        top->filter[used + 1] = '\0';
    }
}

bool top_key(struct top *top, const char *key, size_t bytes) {
    char text[16] = "";
    memcpy(text, key, bytes < sizeof(text) ? bytes : sizeof(text) - 1);
    if (text[0] == '\033' && text[1] != '\0') {
        scroll(top, text);
    } else if (top->is_typing) {
        filter_key(top, text);
    } else if (text[0] == '/') {
        top->is_typing = true;
    } else if (text[0] != '\0' && strchr("nzshrl", text[0]) != NULL) {
        order_set(top, text[0]);
    }
    return top->is_typing || text[0] != 'q';
}

/* ---- rows ---- */

struct row {
    const json_t *member;
    double share;
    double number;    /* the rows are sorted by this, */
    const char *text; /* then by this, then by name */
};

static int by_order(const void *a, const void *b) {
    const struct row *first = a;
    const struct row *second = b;
    if (first->number != second->number) {
        return first->number < second->number ? -1 : 1;
    }
    const int order = strverscmp(first->text, second->text);
    return order != 0 ? order
                      : strverscmp(json_text(first->member, "name", ""),
                                   json_text(second->member, "name", ""));
}

/* Members in trouble first. */
static int state_rank(const json_t *member) {
    static const char *const states[] = {"DEAD", "SUSPECT"};
    const char *status = json_text(member, "status", "");
    for (int i = 0; i < 2; i++) {
        if (strcmp(status, states[i]) == 0) {
            return i;
        }
    }
    return strcmp(json_text(member, "ring_state", "active"), "active") != 0 ? 2 : 3;
}

/* The largest numbers first: what is far, silent or full is looked for. */
static struct row row_of(const struct top *top, const json_t *member, double share) {
    struct row row = {.member = member, .share = share, .text = ""};
    switch (top->order) {
    case 'z':
        row.text = json_text(member, "zone", "");
        break;
    case 's':
        row.number = state_rank(member);
        break;
    case 'h':
        row.number = -share;
        break;
    case 'r':
        row.number = -(double)json_number(member, "rtt_us", 0);
        break;
    case 'l':
        row.number = -(double)json_number(member, "last_seen_ms", 0);
        break;
    default:
        break;
    }
    return row;
}

bool top_is_where(const struct top *top) {
    return strchr(top->filter, '=') != NULL;
}

static bool is_wanted(const struct top *top, const json_t *member) {
    static const char *const keys[] = {"name", "zone", "role", "address", "status", "ring_state"};
    bool is_found = top->filter[0] == '\0' || top_is_where(top);
    for (size_t i = 0; !is_found && i < sizeof(keys) / sizeof(keys[0]); i++) {
        is_found = strcasestr(json_text(member, keys[i], ""), top->filter) != NULL;
    }
    return is_found;
}

/* The share of each member by its name. */
static json_t *shares_of(const json_t *ring) {
    json_t *shares = json_object();
    size_t index;
    const json_t *owner;
    json_array_foreach(json_object_get(ring, "members"), index, owner) {
        json_put(shares, json_text(owner, "name", ""), json_real(json_fraction(owner, "share", 0)));
    }
    return shares;
}

/* Adds the members of a list that are alive or suspected, or those that are dead. */
static size_t rows_add(const struct top *top, const json_t *list, bool is_dead,
                       const json_t *shares, struct row *rows) {
    size_t count = 0;
    size_t index;
    const json_t *member;
    json_array_foreach(list, index, member) {
        const char *status = json_text(member, "status", "");
        const bool is_present = strcmp(status, "ALIVE") == 0 || strcmp(status, "SUSPECT") == 0;
        if ((is_dead ? strcmp(status, "DEAD") == 0 : is_present) && is_wanted(top, member)) {
            rows[count++] =
                row_of(top, member, json_fraction(shares, json_text(member, "name", ""), 0));
        }
    }
    return count;
}

/* The dead are in the list of former members, which a daemon leaves out if it filters. */
static size_t rows_gather(const struct top *top, const json_t *shares, struct row *rows) {
    const json_t *members = json_object_get(top->members, "members");
    const json_t *former = json_object_get(top->members, "former");
    size_t count = rows_add(top, members, false, shares, rows);
    count += rows_add(top, former != NULL ? former : members, true, shares, rows + count);
    qsort(rows, count, sizeof(*rows), by_order);
    return count;
}

/* ---- the screen ---- */

/* Cuts a text to so many columns, without cutting a character of several bytes. */
static int cut(const char *text, size_t columns) {
    size_t bytes = 0;
    for (; text[bytes] != '\0'; bytes++) {
        const bool is_start = ((unsigned char)text[bytes] & 0xc0) != 0x80;
        if (is_start && columns-- == 0) {
            break;
        }
    }
    return (int)bytes;
}

static void label_cell(struct table *table, const char *text, size_t columns) {
    table_cell(table, "%.*s", cut(text, columns < ADDRESS_COLUMNS ? LABEL_COLUMNS : columns), text);
}

static void row_print(struct table *table, const struct row *row, const char *self,
                      size_t columns) {
    char cell[CELL_BYTES];
    const json_t *member = row->member;
    const char *name = json_text(member, "name", "?");
    const size_t space =
        columns > OTHER_COLUMNS + NAME_LEAST ? columns - OTHER_COLUMNS : NAME_LEAST;
    table_cell(table, "%.*s", cut(name, space), name);
    table_cell(table, "%s", json_text(member, "status", "?"));
    table_cell(table, "%s", json_text(member, "ring_state", ""));
    label_cell(table, json_text(member, "zone", ""), columns);
    label_cell(table, json_text(member, "role", ""), columns);
    table_cell(table, "%.2f", row->share * 100);
    table_cell(table, "%s", rtt_text(json_number(member, "rtt_us", 0), cell));
    table_cell(table, "%s", seen_text(member, strcmp(name, self) == 0, cell));
    if (columns >= ADDRESS_COLUMNS) {
        table_cell(table, "%s", json_text(member, "address", "?"));
    }
}

static void rows_print(struct top *top, size_t space, size_t columns, FILE *out) {
    static const char *const headings[] = {"NAME",     "STATUS", "RING",  "ZONE",    "ROLE",
                                           ">SHARE %", ">RTT",   ">SEEN", "ADDRESS", NULL};
    static const char *const narrow[] = {"NAME",     "STATUS", "RING",  "ZONE", "ROLE",
                                         ">SHARE %", ">RTT",   ">SEEN", NULL};
    const char *self = json_text(top->members, "self", "");
    const size_t most = json_array_size(json_object_get(top->members, "members")) +
                        json_array_size(json_object_get(top->members, "former"));
    struct row *rows = calloc(most + 1, sizeof(*rows));
    json_t *shares = shares_of(top->ring);
    const size_t count = rows != NULL ? rows_gather(top, shares, rows) : 0;
    const size_t last = count > space ? count - space : 0;
    top->first = top->first < last ? top->first : last;
    struct table *table = table_create(columns >= ADDRESS_COLUMNS ? headings : narrow);
    for (size_t i = top->first; i < count && i < top->first + space; i++) {
        row_print(table, &rows[top->is_reversed ? count - 1 - i : i], self, columns);
    }
    for (size_t used = table_finish(table, out); used < space + 1; used++) {
        fputc('\n', out);
    }
    free(rows);
    json_decref(shares);
}

/* One line: the worst condition or, if there is none, the replica load. */
static void finding_print(const struct top *top, size_t columns, FILE *out) {
    enum { LABEL_WIDTH = 11 };
    const json_t *finding = json_array_get(json_object_get(top->health, "findings"), 0);
    const json_t *ring = json_object_get(top->health, "ring");
    const bool is_old = top->problem[0] != '\0';
    const char *text = is_old ? top->problem : json_text(finding, "text", "");
    if (text[0] != '\0') {
        word_print(is_old ? "WARNING" : json_text(finding, "level", "?"), LABEL_WIDTH, out);
        fprintf(out, "%.*s", cut(text, columns > LABEL_WIDTH ? columns - LABEL_WIDTH : 0), text);
    } else if (json_number(ring, "replicas", 0) > 1) {
        const char *cause = json_text(ring, "replica_cause", "");
        char line[256];
        snprintf(line, sizeof(line), "%-*smax load %.2fx (%s)%s%s", LABEL_WIDTH, "replicas",
                 json_fraction(ring, "replica_balance", 0), json_text(ring, "replica_fullest", "?"),
                 cause[0] != '\0' ? ", due to " : "", cause);
        fprintf(out, "%.*s", cut(line, columns), line);
    }
    fputs("\n\n", out);
}

void top_print(struct top *top, size_t lines, size_t columns, FILE *out) {
    show_summary(top->health, out);
    finding_print(top, columns, out);
    rows_print(top, lines > HEAD_LINES ? lines - HEAD_LINES : 1, columns, out);
    if (top->is_typing || top->filter[0] != '\0') {
        const char *help = top->is_typing ? "_   Enter: apply   Esc: clear" : "   / to edit";
        const size_t space = columns > strlen(help) ? columns - strlen(help) - 1 : 0;
        fprintf(out, "/%.*s%s", cut(top->filter, space), top->filter, help);
    } else {
        fprintf(out, "%.*s", cut(keys_help, columns), keys_help);
    }
}
