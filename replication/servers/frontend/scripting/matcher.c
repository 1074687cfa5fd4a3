/* matcher.c - see matcher.h. A pattern has no alternatives, so a match passes through each of its
 * items in order. Backtracking therefore need not undo the captures: they are set again. */
#include "replication/servers/frontend/scripting/matcher.h"

#include "replication/servers/frontend/scripting/sandbox.h"

#include <stddef.h>
#include <ctype.h>
#include <lauxlib.h>
#include <string.h>

enum { REPETITIONS_MAX = 200 /* each is a level of recursion */, STEPS_PER_CHECK = 2048 };

struct item {
    enum { BYTE_OF_SET, FRONTIER, BALANCED, OPEN, CLOSE, POSITION, REFERENCE, END } kind;
    char repetition; /* BYTE_OF_SET: '*', '+', '-', '?' or 0 */
    uint8_t capture;
    char brackets[2];
    uint8_t set[32];
};

struct pattern {
    size_t count, captures;
    struct item items[];
};

/* --- Sets of bytes --- */
static bool set_has(const struct item *item, char byte) {
    return (item->set[(uint8_t)byte / 8] >> (uint8_t)byte % 8 & 1) != 0;
}

static void set_add(struct item *item, unsigned first, unsigned last) {
    for (unsigned byte = first; byte <= last; byte++) {
        item->set[byte / 8] |= (uint8_t)(1u << byte % 8);
    }
}

static int is_zero(int byte) {
    return byte == 0;
}

/* Adds what follows a '%': a class, its complement in upper case, or the byte itself. */
static void set_add_escaped(struct item *item, uint8_t letter) {
    static const char letters[] = "acdlpsuwxz";
    static int (*const tests[])(int) = {isalpha, iscntrl, isdigit, islower,  ispunct,
                                        isspace, isupper, isalnum, isxdigit, is_zero};
    const char *found = memchr(letters, tolower(letter), sizeof(letters) - 1);
    if (found == NULL) {
        set_add(item, letter, letter);
        return;
    }
    const bool is_complement = isupper(letter) != 0;
    for (unsigned byte = 0; byte <= UINT8_MAX; byte++) {
        if ((tests[found - letters]((int)byte) != 0) != is_complement) {
            set_add(item, byte, byte);
        }
    }
}

/* --- Compiling --- */
struct compiler {
    lua_State *lua;
    const uint8_t *at;
    struct pattern *pattern;
    uint32_t open; /* a bit for each capture that has not been closed */
    size_t repetitions;
};

[[noreturn]] static void reject(const struct compiler *compiler, const char *problem) {
    luaL_error(compiler->lua, "%s", problem);
    unreachable();
}

static void require(const struct compiler *compiler, bool condition, const char *problem) {
    if (!condition) {
        reject(compiler, problem);
    }
}

/* Parses what follows a '['. A ']' in the first position is an ordinary member. */
static void parse_brackets(struct compiler *compiler, struct item *item) {
    const bool is_complement = *compiler->at == '^';
    const uint8_t *at = compiler->at + is_complement;
    do {
        require(compiler, at[0] != '\0' && at[1] != '\0', "malformed pattern (missing ']')");
        if (at[0] == '%') {
            sandbox_check(compiler->lua);
            set_add_escaped(item, at[1]);
            at += 2;
        } else if (at[1] == '-' && at[2] != ']' && at[2] != '\0') {
            sandbox_check(compiler->lua);
            set_add(item, at[0], at[2]);
            at += 3;
        } else {
            set_add(item, at[0], at[0]);
            at++;
        }
    } while (*at != ']');
    compiler->at = at + 1;
    for (size_t i = 0; is_complement && i < sizeof(item->set); i++) {
        item->set[i] = (uint8_t)~item->set[i];
    }
}

static void parse_byte_of_set(struct compiler *compiler, struct item *item) {
    const uint8_t first = *compiler->at++;
    if (first == '.') {
        memset(item->set, UINT8_MAX, sizeof(item->set));
    } else if (first == '[') {
        parse_brackets(compiler, item);
    } else if (first == '%') {
        require(compiler, *compiler->at != '\0', "malformed pattern (ends with '%')");
        sandbox_check(compiler->lua);
        set_add_escaped(item, *compiler->at++);
    } else {
        set_add(item, first, first);
    }
    if (*compiler->at != '\0' && strchr("*+-?", *compiler->at) != NULL) {
        item->repetition = (char)*compiler->at++;
        if (++compiler->repetitions > REPETITIONS_MAX) {
            sandbox_fail(
                compiler->lua,
                "-ERR a pattern exceeds the limit of 200 repetitions; nothing was changed");
        }
    }
}

static void parse_parenthesis(struct compiler *compiler, struct item *item) {
    if (*compiler->at++ == ')') {
        require(compiler, compiler->open != 0, "invalid pattern capture");
        item->kind = CLOSE;
        item->capture = (uint8_t)(31 - __builtin_clz(compiler->open)); /* the innermost */
        compiler->open ^= UINT32_C(1) << item->capture;
        return;
    }
    if (compiler->pattern->captures >= LUA_MAXCAPTURES) {
        reject(compiler, "too many captures");
    }
    item->capture = (uint8_t)compiler->pattern->captures++;
    if (*compiler->at == ')') {
        item->kind = POSITION;
        compiler->at++;
    } else {
        item->kind = OPEN;
        compiler->open |= UINT32_C(1) << item->capture;
    }
}

static void parse_item(struct compiler *compiler, struct item *item) {
    const uint8_t *at = compiler->at;
    const int escaped = at[0] == '%' ? at[1] : 0;
    if (at[0] == '(' || at[0] == ')') {
        parse_parenthesis(compiler, item);
    } else if (at[0] == '$' && at[1] == '\0') {
        item->kind = END;
        compiler->at++;
    } else if (escaped == 'b') {
        require(compiler, at[2] != '\0' && at[3] != '\0', "unbalanced pattern");
        *item = (struct item){.kind = BALANCED, .brackets = {(char)at[2], (char)at[3]}};
        compiler->at += 4;
    } else if (escaped == 'f') {
        require(compiler, at[2] == '[', "missing '[' after '%f' in pattern");
        item->kind = FRONTIER;
        compiler->at += 3;
        parse_brackets(compiler, item);
    } else if (escaped >= '0' && escaped <= '9') {
        *item = (struct item){.kind = REFERENCE, .capture = (uint8_t)(escaped - '1')};
        require(compiler,
                escaped != '0' && item->capture < compiler->pattern->captures &&
                    (compiler->open >> item->capture & 1) == 0,
                "invalid capture index");
        compiler->at += 2;
    } else {
        parse_byte_of_set(compiler, item);
    }
}

const struct pattern *matcher_compile(lua_State *lua, const char *source) {
    const size_t size = sizeof(struct pattern) + strlen(source) * sizeof(struct item);
    struct pattern *pattern = memset(lua_newuserdata(lua, size), 0, size);
    struct compiler compiler = {.lua = lua, .at = (const uint8_t *)source, .pattern = pattern};
    while (*compiler.at != '\0') {
        parse_item(&compiler, &pattern->items[pattern->count++]);
    }
    require(&compiler, compiler.open == 0, "unfinished capture");
    return pattern;
}

size_t matcher_captures(const struct pattern *pattern) {
    return pattern->captures;
}

/* --- Matching: each function returns the position after what it has matched, or NO_MATCH --- */
void matcher_spend(struct matcher *matcher, size_t steps) {
    matcher->steps += steps;
    if (matcher->steps >= STEPS_PER_CHECK) {
        matcher->steps = 0;
        sandbox_check(matcher->lua);
    }
}

static bool accepts(const struct matcher *matcher, const struct item *item, size_t at) {
    return at < matcher->text.size && set_has(item, matcher->text.bytes[at]);
}

static size_t match_balanced(struct matcher *matcher, const struct item *item, size_t at) {
    const struct slice text = matcher->text;
    if (at == text.size || text.bytes[at] != item->brackets[0]) {
        return NO_MATCH;
    }
    size_t depth = 1, end = at + 1;
    for (; depth > 0 && end < text.size; end++) {
        if (text.bytes[end] == item->brackets[1]) {
            depth--;
        } else if (text.bytes[end] == item->brackets[0]) {
            depth++;
        }
    }
    matcher_spend(matcher, end - at);
    return depth == 0 ? end : NO_MATCH;
}

static size_t match_reference(struct matcher *matcher, struct capture capture, size_t at) {
    const struct slice text = matcher->text;
    const size_t size = capture.end - capture.begin;
    if (capture.end == NO_MATCH || size > text.size - at) {
        return NO_MATCH;
    }
    matcher_spend(matcher, size);
    return memcmp(text.bytes + capture.begin, text.bytes + at, size) == 0 ? at + size : NO_MATCH;
}

/* A zero byte stands in for what precedes and what follows the text. */
static bool is_frontier(struct slice text, const struct item *item, size_t at) {
    return !set_has(item, (char)(at > 0 ? text.bytes[at - 1] : 0)) &&
           set_has(item, (char)(at < text.size ? text.bytes[at] : 0));
}

static size_t match_once(struct matcher *matcher, const struct item *item, size_t at) {
    struct capture *capture = &matcher->captures[item->capture];
    switch (item->kind) {
    case BYTE_OF_SET:
        return accepts(matcher, item, at) ? at + 1 : NO_MATCH;
    case FRONTIER:
        return is_frontier(matcher->text, item, at) ? at : NO_MATCH;
    case BALANCED:
        return match_balanced(matcher, item, at);
    case OPEN:
    case POSITION:
        *capture = (struct capture){at, NO_MATCH};
        return at;
    case CLOSE:
        capture->end = at;
        return at;
    case REFERENCE:
        return match_reference(matcher, *capture, at);
    case END:
        return at == matcher->text.size ? at : NO_MATCH;
    }
    return NO_MATCH;
}

static size_t match_from(struct matcher *matcher, size_t index, size_t at);

/* Matches an item that has a repetition, and all that follow it. */
static size_t match_repeated(struct matcher *matcher, size_t index, size_t at) {
    const struct item *item = &matcher->pattern->items[index];
    size_t end = NO_MATCH;
    if (item->repetition == '-') {
        do {
            end = match_from(matcher, index + 1, at);
        } while (end == NO_MATCH && accepts(matcher, item, at++));
        return end;
    }
    const size_t least = item->repetition == '+', most = item->repetition == '?' ? 1 : SIZE_MAX;
    size_t count = 0;
    while (count < most && accepts(matcher, item, at + count)) {
        count++;
    }
    matcher_spend(matcher, count);
    for (size_t tries = count + 1 - least; end == NO_MATCH && tries > 0; tries--) {
        end = match_from(matcher, index + 1, at + least + tries - 1);
    }
    return end;
}

static size_t match_from(struct matcher *matcher, size_t index, size_t at) {
    const struct pattern *pattern = matcher->pattern;
    for (; index < pattern->count && at != NO_MATCH; index++) {
        matcher_spend(matcher, 1);
        if (pattern->items[index].repetition != 0) {
            return match_repeated(matcher, index, at);
        }
        at = match_once(matcher, &pattern->items[index], at);
    }
    return at;
}

size_t matcher_run(struct matcher *matcher, size_t at) {
    return match_from(matcher, 0, at);
}
