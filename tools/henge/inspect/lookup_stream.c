/* lookup_stream.c - see lookup_stream.h. */
#include "tools/henge/inspect/lookup_stream.h"
#include "admin/common/json_tools.h"
#include "admin/common/ring_text.h"
#include "admin/common/utf8.h"
#include "base/plain_text.h"
#include "tools/henge/cli/command.h"

#include <henge/ring.h>

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { LINE_BYTES_MAX = 1 << 20, INPUT_BYTES = 1 << 16, OUTPUT_BYTES = 1 << 16 };

struct stream {
    struct henge_ring *ring;
    char **owners; /* by slot: how each member is printed */
    size_t owners_count;
    size_t count;  /* owners per key */
    uint64_t line; /* the number of the current one */
    struct plain_decoder decoder;
    bool has_hashes; /* instead of keys */
    bool has_warned_of_blanks, has_warned_of_mark;
};

/* --- The ring --- */

static const json_t *member_named(const json_t *members, const char *name) {
    size_t index;
    json_t *member;
    json_array_foreach(json_object_get(members, "members"), index, member) {
        if (strcmp(json_text(member, "name", ""), name) == 0) {
            return member;
        }
    }
    return NULL; /* an installed ring may name a member that the daemon has never seen */
}

/* Returns NULL if out of memory. */
static char *owner_text(const char *name, const json_t *member) {
    if (!common_options.as_json) {
        return utf8_printable(name);
    }
    json_t *owner = json_object();
    json_put_text(owner, "name", name);
    json_put_text(owner, "address", json_text(member, "address", ""));
    json_put_text(owner, "zone", json_text(member, "zone", ""));
    char *text = json_dumps(owner, JSON_COMPACT);
    json_decref(owner);
    return text;
}

/* The slots of a loaded ring have no gaps. */
static int owners_describe(struct stream *stream, const json_t *members) {
    const size_t count = henge_ring_members_count(stream->ring);
    if (count == 0) {
        return command_fail("no key has an owner, because the ring is empty; see 'henge members'");
    }
    stream->owners = calloc(count, sizeof(*stream->owners));
    for (uint32_t slot = 0; stream->owners != NULL && slot < count; slot++) {
        const char *name = henge_ring_name(stream->ring, slot);
        const json_t *member = member_named(members, name);
        if (!stream->has_hashes &&
            (henge_ring_has_own_hash(stream->ring) ||
             json_object_get(json_object_get(member, "metadata"), "henge.hash") != NULL)) {
            return command_fail(
                "the application hashes keys with its own function, so henge "
                "cannot find their owners; ask the application, or pass their hashes with --hash");
        }
        stream->owners[slot] = owner_text(name, member);
        if (stream->owners[slot] == NULL) {
            break;
        }
        stream->owners_count++;
    }
    return stream->owners_count == count ? COMMAND_OK : command_fail("out of memory");
}

static int ring_take(struct stream *stream, const json_t *reply) {
    size_t size = 0;
    uint8_t *bytes = json_bytes(reply, "saved", &size);
    if (bytes == NULL) {
        return command_fail("cannot fetch the ring: it exceeds the daemon's reply size limit");
    }
    const enum henge_status status = henge_ring_load(NULL, bytes, size, &stream->ring);
    free(bytes);
    if (status != HENGE_OK) {
        return command_fail("cannot load the daemon's ring: %s", henge_status_text(status));
    }
    command_print_remarks(reply);
    const char *current = json_text(reply, "ring_fingerprint", "");
    if (json_flag(reply, "ring_pending") ||
        strcmp(current, json_text(reply, "next_fingerprint", current)) != 0) {
        (void)command_fail("the ring is changing, so some keys will get other owners than these; "
                           "'henge lookup KEY' shows a key's pending owners");
    }
    return COMMAND_OK;
}

static int stream_open(struct stream *stream) {
    json_t *request = command_request("ring");
    json_put_bool(request, "saved", true);
    json_t *reply = command_ask(request, COMMAND_ASK_MS);
    int code = reply != NULL ? ring_take(stream, reply) : COMMAND_FAILURE;
    json_decref(reply);
    if (code == COMMAND_OK) {
        reply = command_ask(command_request("members"), COMMAND_ASK_MS);
        code = reply != NULL ? owners_describe(stream, reply) : COMMAND_FAILURE;
        json_decref(reply);
    }
    return code;
}

static void stream_close(struct stream *stream) {
    for (size_t slot = 0; slot < stream->owners_count; slot++) {
        free(stream->owners[slot]);
    }
    free((void *)stream->owners);
    henge_ring_destroy(stream->ring);
    plain_decoder_close(&stream->decoder);
}

/* --- One key --- */

/* Most keys are printed as they are, in both formats. */
static bool is_plain(const char *key, size_t size) {
    bool is_special = false;
    for (size_t i = 0; i < size; i++) {
        const unsigned char byte = (unsigned char)key[i];
        is_special |= byte < ' ' || byte > '~' || byte == '"' || byte == '\\';
    }
    return !is_special;
}

/* `problem` completes a sentence about a file. */
static int input_fail(const struct stream *stream, const char *problem) {
    return command_fail("line %" PRIu64 ": the input %s", stream->line, problem);
}

/* Returns the key as it is printed, which in JSON includes the quotes, or NULL if out of memory. */
static char *key_escape(const char *key) {
    if (!common_options.as_json) {
        return utf8_printable(key);
    }
    json_t *string = json_string(key);
    char *text = json_dumps(string, JSON_ENCODE_ANY);
    json_decref(string);
    return text;
}

/* Any text is a valid key, so characters that an editor does not show only earn a warning. */
static void warn_of_invisible(struct stream *stream, const char *key, size_t size) {
    if (!stream->has_warned_of_blanks && plain_text_trim(key, size).size < size) {
        stream->has_warned_of_blanks = true;
        (void)command_fail("line %" PRIu64 " starts or ends with a blank or an invisible "
                           "character, which counts as part of the key; trim the input if that is "
                           "not intended",
                           stream->line);
    }
    if (!stream->has_warned_of_mark && strstr(key, PLAIN_TEXT_MARK) != nullptr) {
        stream->has_warned_of_mark = true;
        (void)command_fail("line %" PRIu64 " contains a byte-order mark, which counts as part of "
                           "the key; if you joined files, end each with a line feed",
                           stream->line);
    }
}

/* printf would take most of the command's time. */
static void json_key_print(const char *key, const char *quote, uint64_t hash) {
    const char *const parts[] = {"{\"key\":", quote, key, quote, ",\"hash\":\""};
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        fputs_unlocked(parts[i], stdout);
    }
    for (int shift = 60; shift >= 0; shift -= 4) {
        putc_unlocked("0123456789abcdef"[hash >> shift & 0xf], stdout);
    }
    fputs_unlocked("\",\"owners\":", stdout);
}

static void route_print(const struct stream *stream, const char *key, const char *quote,
                        const struct henge_route *route) {
    const bool as_json = common_options.as_json;
    if (as_json) {
        json_key_print(key, quote, route->hash);
    } else {
        fputs_unlocked(key, stdout);
    }
    for (uint32_t i = 0; i < route->owners_count; i++) {
        const char json_separator = i == 0 ? '[' : ',';
        putc_unlocked(as_json ? json_separator : '\t', stdout);
        fputs_unlocked(stream->owners[route->owners[i].slot], stdout);
    }
    if (as_json) {
        fputs_unlocked("]}", stdout);
    }
    putc_unlocked('\n', stdout);
}

static int key_answer(struct stream *stream, const char *key, size_t size) {
    const bool is_plain_key = is_plain(key, size);
    if (!is_plain_key && !plain_text_is_utf8(key, size)) {
        return input_fail(stream, PLAIN_TEXT_NOT_UTF8);
    }
    uint64_t hash = stream->has_hashes ? 0 : henge_ring_hash(key, size);
    if (stream->has_hashes && !hash_parse(key, &hash)) {
        return command_fail("line %" PRIu64 ": a hash has " HASH_FORM, stream->line);
    }
    if (!is_plain_key || key[0] == ' ' || key[size - 1] == ' ') {
        warn_of_invisible(stream, key, size);
    }
    struct henge_route route;
    const enum henge_status status = henge_ring_owners(stream->ring, hash, stream->count, &route);
    if (status != HENGE_OK) {
        return command_fail("line %" PRIu64 ": %s", stream->line, henge_status_text(status));
    }
    if (is_plain_key) {
        route_print(stream, key, "\"", &route);
        return COMMAND_OK;
    }
    char *escaped = key_escape(key);
    if (escaped == NULL) {
        return command_fail("out of memory");
    }
    route_print(stream, escaped, "", &route);
    free(escaped);
    return COMMAND_OK;
}

/* --- The input --- */

static int fail_long_line(const struct stream *stream) {
    return command_fail("line %" PRIu64 " is 1 MiB or longer; give one key per line", stream->line);
}

/* `bytes` excludes the line feed, and has a spare byte after it. */
static int line_answer(struct stream *stream, char *bytes, size_t size) {
    if (size >= LINE_BYTES_MAX) {
        return fail_long_line(stream);
    }
    struct plain_span key = {bytes, size};
    const char *problem = plain_text_line(&key);
    if (problem != nullptr) {
        return input_fail(stream, problem);
    }
    key = stream->has_hashes ? plain_text_trim(key.bytes, key.size) : key;
    bytes[key.bytes + key.size - bytes] = '\0';
    return key.size > 0 ? key_answer(stream, key.bytes, key.size) : COMMAND_OK;
}

/* Answers the complete lines, and leaves only the incomplete one in `text`. */
static int lines_answer(struct stream *stream, char *text, size_t *size) {
    char *line = text;
    char *const end = text + *size;
    for (char *feed; (feed = memchr(line, '\n', (size_t)(end - line))) != NULL; line = feed + 1) {
        if (line_answer(stream, line, (size_t)(feed - line)) != COMMAND_OK) {
            return COMMAND_FAILURE;
        }
        stream->line++;
    }
    *size = (size_t)(end - line);
    memmove(text, line, *size);
    return COMMAND_OK;
}

/* Flushes before each read, so that a caller can await an answer before sending the next key. */
static int input_answer(struct stream *stream) {
    static char bytes[INPUT_BYTES], text[LINE_BYTES_MAX + PLAIN_TEXT_CAPACITY(INPUT_BYTES)];
    struct plain_span input = {bytes, 0};
    size_t held = 0; /* of an incomplete line */
    while (held < LINE_BYTES_MAX) {
        if (fflush(stdout) != 0 || ferror(stdout)) {
            return command_fail_output();
        }
        memmove(bytes, input.bytes, input.size);
        const ssize_t got = read(STDIN_FILENO, bytes + input.size, sizeof(bytes) - input.size);
        if (got < 0) {
            return command_fail("cannot read the keys: %s", strerror(errno));
        }
        input = (struct plain_span){bytes, input.size + (size_t)got};
        const char *problem =
            plain_decoder_append(&stream->decoder, &input, got == 0, text, &held, sizeof(text));
        if (lines_answer(stream, text, &held) != COMMAND_OK) {
            return COMMAND_FAILURE;
        }
        if (problem != nullptr) {
            return input_fail(stream, problem);
        }
        if (got == 0) {
            return line_answer(stream, text, held);
        }
    }
    return fail_long_line(stream);
}

int lookup_stream(size_t count, bool has_hashes) {
    static char output[OUTPUT_BYTES];
    struct stream stream = {.count = count, .line = 1, .has_hashes = has_hashes};
    (void)setvbuf(stdout, output, _IOFBF, sizeof(output));
    int code = stream_open(&stream);
    if (code == COMMAND_OK) {
        code = input_answer(&stream);
    }
    stream_close(&stream);
    return code;
}
