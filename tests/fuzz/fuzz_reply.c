/* What `henge` makes of replies: with --on they come from another member. The first byte chooses
 * the command. The others change the real replies of a daemon: four bytes choose a value, and put
 * one of another kind or an extreme one in its place. */
#include "tests/fuzz/daemon.h"
#include "tests/fuzz/fuzz.h"
#include "admin/common/json_tools.h"
#include "admin/control/client.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/cli/verbs.h"

enum { VALUES_MAX = 2048 };

static struct bytes_reader script;
static struct place {
    json_t *parent;
    const char *key; /* NULL: the parent is an array */
    size_t index;
} places[VALUES_MAX];
static size_t places_count;

static void places_add(json_t *parent) {
    const char *key;
    size_t index;
    json_t *value;
    json_object_foreach(parent, key, value) {
        places[places_count++ % VALUES_MAX] = (struct place){.parent = parent, .key = key};
        places_add(value);
    }
    json_array_foreach(parent, index, value) {
        places[places_count++ % VALUES_MAX] = (struct place){.parent = parent, .index = index};
        places_add(value);
    }
}

static json_t *value_draw(void) {
    static const char *const values[] = {
        "null",
        "true",
        "false",
        "0",
        "1",
        "-1",
        "9223372036854775807",
        "-9223372036854775808",
        "1e308",
        "-1e308",
        "0.5",
        "\"\"",
        "\"%n%s\"",
        "\"\\u001b[2J\\n\"",
        "\"DEAD\"",
        "\"SUSPECT\"",
        "\"LEFT\"",
        "\"joining\"",
        "\"draining\"",
        "\"h1\"",
        "[]",
        "{}",
        "[1]",
        "[{}]",
        "[{\"name\":\"h1\",\"status\":\"DEAD\",\"event\":\"member-failed\"}]"};
    enum { VALUES = sizeof(values) / sizeof(values[0]) };
    static char wide[3 * 255];
    const uint8_t kind = bytes_get_u8(&script) % (VALUES + 2), amount = bytes_get_u8(&script);
    if (kind < VALUES) {
        return json_loads(values[kind], JSON_DECODE_ANY, NULL);
    }
    memset(wide, 'w', sizeof(wide));
    return kind == VALUES ? json_stringn(wide, 3u * amount)
                          : json_integer((json_int_t)1 << amount % 63);
}

json_t *__wrap_control_client_ask(const char *path, const json_t *request, unsigned timeout_ms,
                                  struct reason *reason);
json_t *__wrap_control_client_ask(const char *path, const json_t *request, unsigned timeout_ms,
                                  struct reason *reason) {
    json_t *reply = daemon_ask(1, request);
    for (int changes = bytes_get_u8(&script) % 8; changes > 0; changes--) {
        places_count = 0;
        places_add(reply);
        const struct place *place = &places[bytes_get_u16(&script) % places_count % VALUES_MAX];
        ASSERT((place->key != NULL
                    ? json_object_set_new(place->parent, place->key, value_draw())
                    : json_array_set_new(place->parent, place->index, value_draw())) == 0);
    }
    return reply;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const struct {
        verb_function *run;
        char words[32];
    } commands[] = {{verb_status, "status"},
                    {verb_members, "members"},
                    {verb_info, "info"},
                    {verb_lookup, "lookup k -n2 --explain"},
                    {verb_ring, "ring --ranges"},
                    {verb_ring, "ring plan --add n9"},
                    {verb_events, "events"},
                    {verb_explain, "explain h1"},
                    {verb_explain, "explain --key k"},
                    {verb_config, "config"},
                    {verb_keys, "keys list"},
                    {verb_members, "members --json"}};
    char line[sizeof(commands[0].words)], *words[8] = {NULL}, *rest = line;
    int count = 0;
    script = bytes_reader_of(data, size);
    const size_t chosen = bytes_get_u8(&script) % (sizeof(commands) / sizeof(commands[0]));
    memcpy(line, commands[chosen].words, sizeof(line));
    while (rest != NULL) {
        words[count++] = strsep(&rest, " ");
    }
    (void)daemon_get();
    common_options = (struct common_options){.control = "socket", .is_control_given = true};
    ASSERT(commands[chosen].run(count, words) != COMMAND_USAGE);
    return 0;
}
