/* tests/unit/hosts/operator.c - see operator.h. */
#include "tests/unit/hosts/operator.h"
#include "core/runtime/runtime_internal.h"
#include <criterion/criterion.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FOR_EACH(host, set)                                                                        \
    for (int host = 0; host < HOSTS_MAX; host++)                                                   \
        if (((set)&HOST(host)) != 0)

enum { UNREACHABLE = HOSTS_MAX - 1, LOG_BYTES = 1 << 16, POLL_MS = 50 };

static struct machine {
    struct henge_log log;
    char logged[LOG_BYTES];
    struct henge_down_member saved[2 * HOSTS_MAX];
    size_t saved_count;
} machines[HOSTS_MAX];

static unsigned cut_left, cut_right, suspended;
static char directory[32];

static bool is_linked(int from, int to) {
    const unsigned ends = HOST(from) | HOST(to);
    return (ends & cut_left) == 0 || (ends & cut_right) == 0;
}

static bool passes(struct host_datagram *datagram) {
    return is_linked(datagram->from, datagram->to);
}

static int route(int from, int to) {
    return is_linked(from, to) ? to : UNREACHABLE;
}

static void keep_line(void *context, enum henge_log_level level, const char *line) {
    struct machine *machine = context;
    const size_t used = strlen(machine->logged);
    (void)level;
    snprintf(machine->logged + used, LOG_BYTES - used, "%s\n", line);
}

static void begin_with(uint64_t seed) {
    hosts_begin(seed);
    hosts_tap = passes;
    hosts_stream_route = route;
    cut_left = cut_right = suspended = 0;
    snprintf(directory, sizeof(directory), "/tmp/henge-owners-XXXXXX");
    cr_assert_not_null(mkdtemp(directory));
    for (int i = 0; i < HOSTS_MAX; i++) {
        machines[i].log = (struct henge_log){.size_bytes = sizeof(struct henge_log),
                                             .context = &machines[i],
                                             .level = HENGE_LOG_INFO,
                                             .write = keep_line};
        machines[i].logged[0] = '\0';
        hosts[i].log = &machines[i].log;
    }
}

void operator_begin(void) {
    begin_with(1);
}

static int remove_file(const char *path, const struct stat *status, int type, struct FTW *walk) {
    (void)status, (void)type, (void)walk;
    return remove(path);
}

void operator_end(void) {
    FOR_EACH(host, suspended) {
        resume(host);
    }
    hosts_end();
    (void)nftw(directory, remove_file, 4, FTW_DEPTH | FTW_PHYS);
}

void repeat(void (*scenario)(void), unsigned seeds) {
    for (unsigned seed = 1; seed <= seeds; seed++) {
        operator_end();
        begin_with(seed);
        scenario();
    }
}

void configure(unsigned set, const char *key, const char *value) {
    char error[256] = "";
    FOR_EACH(host, set) {
        cr_assert_eq(henge_config_set(&hosts[host].config, key, value, error, sizeof(error)),
                     HENGE_OK, "%s", error);
    }
}

void use_data_dirs(void) {
    configure(~0U, "data_dir", directory);
}

const char *path_of(int host, const char *suffix) {
    static char path[128];
    snprintf(path, sizeof(path), "%s/h%d.%s", directory, host, suffix);
    return path;
}

/* Time. */

/* Unlike hosts_run, this skips to the next deadline, which makes long histories cheap. */
void run(uint64_t ms) {
    const uint64_t until_ms = hosts_now_ms() + ms;
    for (uint64_t now_ms; (now_ms = hosts_now_ms()) < until_ms;) {
        app_loop_pause((until_ms - now_ms) * NS_PER_MS);
    }
}

void settle(void) {
    run(60 * (uint64_t)hosts[0].config.probe_period_ms);
}

/* Starting and stopping. */

void join(int host, int seed) {
    cr_assert(host == seed || host_join(host, seed, HOSTS_WAIT_MS) == HENGE_OK, "h%d", host);
}

void start(unsigned set, int seed) {
    FOR_EACH(host, set) {
        cr_assert_eq(host_start(host), HENGE_OK);
        join(host, seed);
    }
}

void restart(unsigned set, int seed) {
    FOR_EACH(host, set) {
        const struct machine *machine = &machines[host];
        cr_assert_eq(host_start(host), HENGE_OK);
        cr_assert_eq(
            henge_down_members_restore(hosts[host].node, machine->saved, machine->saved_count),
            HENGE_OK);
        join(host, seed);
    }
}

void form(unsigned set) {
    start(set, __builtin_ctz(set));
    settle();
}

static size_t get_down(int host, struct henge_down_member *members_out) {
    size_t count;
    members_out->size_bytes = sizeof(*members_out);
    cr_assert_eq(henge_down_members_get(hosts[host].node, members_out, HOSTS_MAX, &count),
                 HENGE_OK);
    return count;
}

void remember_members(int host) {
    struct machine *machine = &machines[host];
    struct henge_reader *reader;
    const struct henge_view *view;
    machine->saved_count = get_down(host, machine->saved);
    cr_assert_eq(henge_reader_create(hosts[host].node, "test", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    FOR_EACH(peer, ~HOST(host)) {
        struct henge_member member;
        if (henge_members_find(view, hosts[peer].config.name, &member) == HENGE_OK &&
            member.status < HENGE_DEAD) {
            struct henge_down_member *saved = &machine->saved[machine->saved_count++];
            *saved = (struct henge_down_member){.size_bytes = sizeof(*saved),
                                                .address = member.address,
                                                .generation = member.generation,
                                                .cause = HENGE_CAUSE_MISSING,
                                                .owns_nothing = member.weight == 0};
            snprintf(saved->name, sizeof(saved->name), "%s", hosts[peer].config.name);
        }
    }
    henge_reader_end(reader);
    henge_reader_destroy(reader);
}

void crash(unsigned set) {
    FOR_EACH(host, set) {
        remember_members(host);
    }
    FOR_EACH(host, set) {
        host_stop(host);
    }
}

void leave(unsigned set) {
    FOR_EACH(host, set) {
        remember_members(host);
        cr_assert_eq(henge_node_leave(hosts[host].node, HOSTS_WAIT_MS), HENGE_OK);
        host_stop(host);
    }
}

void deploy_twice(void) {
    for (int old = 1; old <= 6; old++) {
        start(HOST(old + 3), old + 2);
        run(15 * SECOND);
        leave(HOST(old));
        run(15 * SECOND);
    }
    settle();
}

/* Faults. */

void partition(unsigned far_side) {
    cut(far_side, ~far_side);
}

void cut(unsigned left, unsigned right) {
    cut_left = left;
    cut_right = right;
}

void suspend(int host) {
    suspended |= HOST(host);
    host_suspend(host);
}

void resume(int host) {
    suspended &= ~HOST(host);
    host_resume(host);
}

/* Observations. */

unsigned running(void) {
    unsigned set = 0;
    FOR_EACH(host, ~suspended) {
        set |= hosts[host].node != NULL ? HOST(host) : 0;
    }
    return set;
}

unsigned with_majority(void) {
    unsigned set = 0;
    FOR_EACH(host, running()) {
        set |= henge_node_has_majority(hosts[host].node) ? HOST(host) : 0;
    }
    return set;
}

unsigned ring_on(int host) {
    struct henge_reader *reader;
    const struct henge_view *view;
    unsigned set = 0;
    cr_assert_eq(henge_reader_create(hosts[host].node, "test", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    FOR_EACH(peer, ~0U) {
        set |= henge_ring_slot_of(ring, hosts[peer].config.name) != HENGE_NO_SLOT ? HOST(peer) : 0;
    }
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return set;
}

static unsigned listed_on(int host, bool only_owners) {
    struct henge_down_member down[HOSTS_MAX];
    unsigned set = 0;
    for (size_t i = get_down(host, down); i-- > 0;) {
        if (!only_owners || down[i].owns_nothing == 0) {
            set |= HOST(strtoul(down[i].name + 1, NULL, 10));
        }
    }
    return set;
}

unsigned down_on(int host) {
    return listed_on(host, false);
}

unsigned missing_on(int host) {
    return listed_on(host, true);
}

void expect_missing(unsigned set, unsigned missing) {
    FOR_EACH(host, set) {
        cr_assert_eq(missing_on(host), missing, "at %u s, h%d misses %#x instead of %#x",
                     (unsigned)(hosts_now_ms() / SECOND), host, missing_on(host), missing);
    }
}

void expect_majority_for(uint64_t ms, unsigned set) {
    for (uint64_t passed_ms = 0; passed_ms < ms; passed_ms += POLL_MS) {
        cr_assert_eq(with_majority(), set, "after %u ms, %#x have a majority instead of %#x",
                     (unsigned)passed_ms, with_majority(), set);
        run(POLL_MS);
    }
}

bool has_logged(int host, const char *text) {
    return strstr(machines[host].logged, text) != NULL;
}
