/* bench/ring/states.c - how much slower is each lookup in the states that a cluster stays in?
 *
 * Each round times a lookup in one state, and then the same lookup of three replicas in a quiet
 * cluster. The times are those of the thread's CPU, and every key is new.
 *
 * Exit codes: 0 printed, 1 the setup or a lookup failed, 2 usage. */
#include "base/clock.h"
#include "bench/common/report.h"
#include "bench/ring/route_library.h"
#include "bench/ring/route_node.h"
#include <stdio.h>

enum { BATCH = 32, WARM_KEYS = 1 << 15, TIMED_KEYS = 1 << 14, ROUNDS_MAX = 1000 };

static const char help[] =
    "usage: bench_states [--json] [--members N] [--rounds N]\n\n"
    "Measures nanoseconds per 16-byte key for each lookup, during joins and drains, with members\n"
    "down, and with 1 to 5 replicas. The reference is the same lookup of three replicas in a\n"
    "quiet cluster.\n\n"
    "  --json       print one JSON object instead of the table\n"
    "  --members N  members, with 100 virtual nodes each, 1..10000 (1000)\n"
    "  --rounds N   number of alternating rounds, 1..1000 (9)\n"
    "  --help       show this help\n";

/* What a lookup runs on. */
struct subject {
    const struct henge_view *view;
    size_t replicas;
    const char *role; /* for routes; may be NULL */
};

/* Looks up one batch of keys. Returns false on an error. */
typedef bool method(const struct subject *subject, const struct henge_key *keys);

static struct henge_endpoint endpoints[BATCH];
static struct henge_owners owners[BATCH];
static struct henge_route routes[BATCH];

static uint64_t hash_of(const struct henge_key *key) {
    return henge_ring_hash(key->bytes, key->size);
}

static bool locate(const struct subject *subject, const struct henge_key *keys) {
    bool is_good = true;
    for (size_t i = 0; i < BATCH; i++) {
        is_good &= henge_view_locate(subject->view, hash_of(&keys[i]), subject->replicas,
                                     &endpoints[i]) != HENGE_INVALID;
    }
    return is_good;
}

static bool nearby(const struct subject *subject, const struct henge_key *keys) {
    return locate(&(struct subject){subject->view, subject->replicas | HENGE_LOCATE_NEARBY, NULL},
                  keys);
}

static bool locate_keys(const struct subject *subject, const struct henge_key *keys) {
    return henge_view_locate_keys(subject->view, keys, BATCH, subject->replicas, endpoints, NULL) ==
           HENGE_OK;
}

static bool locate_all(const struct subject *subject, const struct henge_key *keys) {
    bool is_good = true;
    for (size_t i = 0; i < BATCH; i++) {
        is_good &= henge_view_locate_all(subject->view, hash_of(&keys[i]), subject->replicas,
                                         &owners[i]) == HENGE_OK;
    }
    return is_good;
}

static bool locate_all_keys(const struct subject *subject, const struct henge_key *keys) {
    return henge_view_locate_all_keys(subject->view, keys, BATCH, subject->replicas, owners,
                                      NULL) == HENGE_OK;
}

static bool route(const struct subject *subject, const struct henge_key *keys) {
    const struct henge_view *view = subject->view;
    bool is_good = true;
    for (size_t i = 0; i < BATCH; i++) {
        const uint64_t hash = hash_of(&keys[i]);
        is_good &= (subject->role != NULL
                        ? henge_view_route_of_role(view, subject->role, hash, subject->replicas,
                                                   &routes[i])
                        : henge_view_route(view, hash, subject->replicas, &routes[i])) == HENGE_OK;
    }
    return is_good;
}

static const struct {
    const char *name;
    method *run;
} methods[] = {{"locate", locate},         {"locate_keys", locate_keys},         {"nearby", nearby},
               {"locate_all", locate_all}, {"locate_all_keys", locate_all_keys}, {"route", route}};

/* Returns nanoseconds per key, or a negative number on an error. */
static double time_keys(method *run, const struct subject *subject, size_t count) {
    static uint64_t words[BATCH][2], next;
    struct henge_key keys[BATCH];
    bool is_good = true;
    const uint64_t start_ns = clock_thread_cpu_ns();
    for (size_t done = 0; done < count; done += BATCH) {
        for (size_t i = 0; i < BATCH; i++) {
            words[i][0] = next++;
            keys[i] = (struct henge_key){words[i], sizeof(words[i])};
        }
        is_good &= run(subject, keys);
    }
    return is_good ? (double)(clock_thread_cpu_ns() - start_ns) / (double)count : -1;
}

/* Returns false on an error. */
static bool compare(method *run, const struct subject subjects[2], size_t rounds,
                    struct report_row *row) {
    static double ns[2][ROUNDS_MAX];
    bool is_good = true;
    for (size_t round = 0; round < rounds; round++) {
        for (size_t i = 0; i < 2; i++) {
            is_good &= time_keys(run, &subjects[i], WARM_KEYS) >= 0;
            ns[i][round] = time_keys(run, &subjects[i], TIMED_KEYS);
        }
    }
    report_set_samples(row, ns[1], rounds);
    row->reference_value = row->value;
    report_set_samples(row, ns[0], rounds);
    return is_good;
}

/* --- The states --- */

enum { TENTH = -10, THIRD = -3 }; /* in place of a number of members */

static const struct state {
    const char *name;
    size_t replicas;
    int joining, draining, down, not_serving;
    enum route_ring ring;
    bool has_role, is_follower;
} states[] = {
    {"1 replica", .replicas = 1},
    {"2 replicas", .replicas = 2},
    {"4 replicas", .replicas = 4},
    {"5 replicas", .replicas = 5},
    {"one joins", 3, .joining = 1},
    {"one drains", 3, .draining = 1},
    {"one joins, 2 replicas", 2, .joining = 1},
    {"one joins, 5 replicas", 5, .joining = 1},
    {"a tenth join", 3, .joining = TENTH},
    {"one is down", 3, .down = 1},
    {"a third are down", 3, .down = THIRD},
    {"a third are not serving", 3, .not_serving = THIRD},
    {"role, one joins", 3, .joining = 1, .has_role = true},
    {"follower, one joins", 3, .joining = 1, .is_follower = true},
    {"installed, one joins", 3, .joining = 1, .ring = ROUTE_INSTALLED},
    {"table", 3, .ring = ROUTE_TABLE},
    {"table, one joins", 3, .joining = 1, .ring = ROUTE_TABLE},
};

enum {
    METHODS = sizeof(methods) / sizeof(*methods),
    STATES = sizeof(states) / sizeof(*states),
};

static size_t count_of(int count, size_t members) {
    return count < 0 ? members / (size_t)-count : (size_t)count;
}

static bool state_open(struct route_node *router, const struct state *state, size_t members) {
    const struct route_cluster cluster = {.members = members,
                                          .joining = count_of(state->joining, members),
                                          .draining = count_of(state->draining, members),
                                          .down = count_of(state->down, members),
                                          .not_serving = count_of(state->not_serving, members),
                                          .ring = state->ring,
                                          .has_role = state->has_role};
    return route_node_open_as(router, &cluster) && route_node_use_nearby(router);
}

static bool measure(const struct state *state, const struct henge_view *quiet, size_t members,
                    size_t rounds, struct report_row rows[METHODS]) {
    static char names[STATES][METHODS][64];
    struct route_node router;
    struct route_library library = {0};
    bool is_good = state_open(&router, state, members) &&
                   (!state->is_follower || route_library_open(&library, NULL, router.reader));
    if (is_good) {
        struct subject subjects[2] = {{NULL, state->replicas, state->has_role ? ROUTE_ROLE : NULL},
                                      {quiet, 3, NULL}};
        henge_reader_begin(router.reader, &subjects[0].view);
        if (state->is_follower) {
            subjects[0].view = henge_follower_view(library.follower);
        }
        for (size_t i = 0; i < METHODS; i++) {
            char *name = names[state - states][i];
            snprintf(name, sizeof(names[0][0]), "%s: %s", state->name, methods[i].name);
            rows[i] = (struct report_row){.name = name,
                                          .n = members,
                                          .unit = "ns",
                                          .reference = "quiet, 3 replicas",
                                          .ratio = REPORT_TIMES_AS_LONG};
            is_good &= compare(methods[i].run, subjects, rounds, &rows[i]);
        }
        henge_reader_end(router.reader);
    }
    route_library_close(&library);
    route_node_close(&router);
    return is_good;
}

int main(int argc, char **argv) {
    static struct report_row rows[STATES * METHODS];
    size_t members = 1000, rounds = 9;
    bool json = false;
    const struct report_number numbers[] = {
        {"members", &members, ROUTE_MEMBERS_MAX}, {"rounds", &rounds, ROUNDS_MAX}, {0}};
    const int code = report_options(argc, argv, "states", help, numbers, &json);
    if (code >= 0) {
        return code;
    }
    struct route_node quiet;
    bool is_good = state_open(&quiet, &(struct state){0}, members);
    if (is_good) {
        const struct henge_view *view;
        henge_reader_begin(quiet.reader, &view);
        for (size_t i = 0; is_good && i < STATES; i++) {
            is_good = measure(&states[i], view, members, rounds, &rows[i * METHODS]);
        }
        henge_reader_end(quiet.reader);
    }
    route_node_close(&quiet);
    if (is_good) {
        report_print("states", "members", rows, sizeof(rows) / sizeof(*rows), json);
    } else {
        fprintf(stderr, "bench_states: cannot prepare or look up %zu members\n", members);
    }
    return is_good ? 0 : 1;
}
