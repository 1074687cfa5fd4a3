/* bench/common/daemons_ask.c - what daemons say, and waiting until they do; see daemons.h. */
#include "bench/common/daemons.h"
#include "admin/control/client.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

json_t *daemon_ask(const struct daemon *daemon, const char *words) {
    size_t room = 1 << 20;
    char command[2048];
    json_t *answer = NULL;
    char *text = malloc(room);
    snprintf(command, sizeof(command), "%s/henge -s %s/%s.sock %s --json 2>/dev/null", daemon_bin(),
             daemon->directory, daemon->name, words);
    if (text && daemon_run(command, text, room) == 0) {
        answer = json_loads(text, 0, NULL);
    }
    free(text);
    return answer;
}

/* The daemon's reply over its control socket, or NULL. A `henge` for each question would take a
 * tenth of a second of CPU time under a sanitizer, and tests ask hundreds of times. */
static json_t *ask_socket(const struct daemon *daemon, json_t *request) {
    char path[256];
    struct reason reason;
    snprintf(path, sizeof(path), "%s/%s.sock", daemon->directory, daemon->name);
    json_t *reply = control_client_ask(path, request, DAEMON_WAIT_MS, &reason);
    json_decref(request);
    return reply;
}

static json_t *ask_verb(const struct daemon *daemon, const char *verb) {
    return ask_socket(daemon, json_pack("{s:s}", "verb", verb));
}

json_t *daemon_lookup(const struct daemon *daemon, const char *key, int count) {
    return ask_socket(daemon,
                      json_pack("{s:s, s:s, s:i}", "verb", "lookup", "key", key, "count", count));
}

static bool is_text(const json_t *object, const char *key, const char *wanted) {
    const char *text = json_string_value(json_object_get(object, key));
    return text && strcmp(text, wanted) == 0;
}

size_t daemon_events_count(const struct daemon *daemon, const char *kind, const char *who) {
    size_t count = 0;
    size_t index;
    json_t *event;
    json_t *reply = ask_verb(daemon, "events");
    json_array_foreach(json_object_get(reply, "events"), index, event) {
        count += is_text(event, "event", kind) && is_text(event, "name", who);
    }
    json_decref(reply);
    return count;
}

bool daemon_suspected_since(const struct daemon *daemon, const char *kind, const char *who) {
    bool is_suspected = true; /* until that event is found */
    size_t index;
    json_t *event;
    json_t *reply = ask_verb(daemon, "events");
    json_array_foreach(json_object_get(reply, "events"), index, event) {
        if (!is_text(event, "name", who)) {
            continue;
        }
        if (is_text(event, "event", kind)) {
            is_suspected = false;
        } else if (is_text(event, "event", "member-suspected")) {
            is_suspected = true;
        }
    }
    json_decref(reply);
    return is_suspected;
}

static json_t *member_of(json_t *members, const char *who) {
    size_t index;
    json_t *member;
    json_array_foreach(json_object_get(members, "members"), index, member) {
        if (is_text(member, "name", who)) {
            return member;
        }
    }
    return NULL;
}

static const char *text_of(json_t *object, const char *key, char *buffer, size_t room) {
    const char *text = json_string_value(json_object_get(object, key));
    snprintf(buffer, room, "%s", text ? text : "");
    return buffer;
}

const char *daemon_text_of(const struct daemon *daemon, const char *who, const char *key) {
    static char text[64];
    json_t *members = ask_verb(daemon, "members");
    text_of(member_of(members, who), key, text, sizeof(text));
    json_decref(members);
    return text;
}

const char *daemon_status_of(const struct daemon *daemon, const char *who) {
    return daemon_text_of(daemon, who, "status");
}

uint64_t daemon_number_of(const struct daemon *daemon, const char *who, const char *key) {
    json_t *members = ask_verb(daemon, "members");
    json_int_t value = json_integer_value(json_object_get(member_of(members, who), key));
    json_decref(members);
    return (uint64_t)value;
}

uint64_t daemon_info(const struct daemon *daemon, const char *key) {
    json_t *info = ask_verb(daemon, "info");
    const json_t *field = json_object_get(info, key);
    json_int_t value = json_is_true(field) ? 1 : json_integer_value(field);
    json_decref(info);
    return (uint64_t)value;
}

const char *daemon_info_text(const struct daemon *daemon, const char *key) {
    static char text[512];
    json_t *info = ask_verb(daemon, "info");
    text_of(info, key, text, sizeof(text));
    json_decref(info);
    return text;
}

bool daemon_wait_text(const struct daemon *daemon, const char *who, const char *key,
                      const char *value) {
    for (uint64_t until_ms = daemon_now_ms() + DAEMON_WAIT_MS; daemon_now_ms() < until_ms;) {
        if (strcmp(daemon_text_of(daemon, who, key), value) == 0) {
            return true;
        }
        daemon_sleep_ms(20);
    }
    fprintf(stderr, "%s holds %s %s, not %s\n", daemon->name, who, daemon_text_of(daemon, who, key),
            value);
    return false;
}

bool daemon_wait_status(const struct daemon *daemon, const char *who, const char *status) {
    return daemon_wait_text(daemon, who, "status", status);
}

bool daemon_wait_info(const struct daemon *daemon, const char *key, uint64_t value) {
    for (uint64_t until_ms = daemon_now_ms() + DAEMON_WAIT_MS; daemon_now_ms() < until_ms;) {
        if (daemon_info(daemon, key) == value) {
            return true;
        }
        daemon_sleep_ms(20);
    }
    fprintf(stderr, "%s has %s %llu, not %llu\n", daemon->name, key,
            (unsigned long long)daemon_info(daemon, key), (unsigned long long)value);
    return false;
}

bool daemon_wait_info_text(const struct daemon *daemon, const char *key, const char *value) {
    for (uint64_t until_ms = daemon_now_ms() + DAEMON_WAIT_MS; daemon_now_ms() < until_ms;) {
        if (strcmp(daemon_info_text(daemon, key), value) == 0) {
            return true;
        }
        daemon_sleep_ms(20);
    }
    fprintf(stderr, "%s has %s %s, not %s\n", daemon->name, key, daemon_info_text(daemon, key),
            value);
    return false;
}

bool daemon_wait_least(const struct daemon *daemon, const char *key, uint64_t value) {
    for (uint64_t until_ms = daemon_now_ms() + DAEMON_WAIT_MS; daemon_now_ms() < until_ms;) {
        if (daemon_info(daemon, key) >= value) {
            return true;
        }
        daemon_sleep_ms(20);
    }
    fprintf(stderr, "%s has %s %llu, less than %llu\n", daemon->name, key,
            (unsigned long long)daemon_info(daemon, key), (unsigned long long)value);
    return false;
}

static bool are_equal(const struct daemon *daemons, size_t count, const char *key) {
    char first[512] = "";
    for (size_t index = 0; index < count; index++) {
        if (daemons[index].pid == 0) {
            continue;
        }
        const char *text = daemon_info_text(&daemons[index], key);
        if (first[0] == '\0') {
            snprintf(first, sizeof(first), "%s", text);
        } else if (strcmp(first, text) != 0) {
            return false;
        }
    }
    return first[0] != '\0';
}

bool daemons_wait_equal(const struct daemon *daemons, size_t count, const char *key) {
    for (uint64_t until_ms = daemon_now_ms() + DAEMON_WAIT_MS; daemon_now_ms() < until_ms;) {
        if (are_equal(daemons, count, key)) {
            return true;
        }
        daemon_sleep_ms(20);
    }
    fprintf(stderr, "%s differs\n", key);
    return false;
}

bool daemons_wait_agreement(const struct daemon *daemons, size_t count) {
    return daemons_wait_equal(daemons, count, "ring_fingerprint");
}
