/* tests/unit/transfers/stores.c - see stores.h. */
#include "tests/unit/transfers/stores.h"
#include "base/clock.h"
#include "services/transfers/verify.h"
#include <criterion/criterion.h>
#include <glob.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { TICK_MS = 20, SAMPLES = 1000 };

struct model_store stores[HOSTS_MAX][STORES_PER_HOST];
struct henge_transfers_options stores_options;
bool stores_initializes[STORES_PER_HOST] = {true, true};
static char directory[] = "/tmp/henge-stores-XXXXXX";

void stores_begin(uint32_t replicas) {
    cr_assert(mkdtemp(directory) != NULL);
    hosts_begin(1);
    stores_options = (struct henge_transfers_options){
        .size_bytes = sizeof(stores_options), .replicas = replicas, .keep_ms = STORES_KEEP_MS};
    for (int i = 0; i < HOSTS_MAX; i++) {
        struct henge_config *config = &hosts[i].config;
        (void)snprintf(config->data_dir, sizeof(config->data_dir), "%s/%d", directory, i);
        cr_assert_eq(mkdir(config->data_dir, 0700), 0);
        config->vnodes = 16;
        config->ring_token_choices = 1;
        config->ring_await_data = 1;
        config->dead_shown_s = 5;
    }
}

static glob_t find_files(const char *pattern) {
    char path[128];
    glob_t found = {0};
    (void)snprintf(path, sizeof(path), "%s/%s", directory, pattern);
    (void)glob(path, 0, NULL, &found); /* NOLINT(concurrency-mt-unsafe): there is one thread */
    return found;
}

static void remove_all(const char *pattern) {
    glob_t found = find_files(pattern);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        cr_assert_eq(remove(found.gl_pathv[i]), 0);
    }
    globfree(&found);
}

const char *stores_state_file(int host) {
    static char path[128];
    (void)snprintf(path, sizeof(path), "%d/*.store-????????", host);
    glob_t found = find_files(path);
    cr_assert_eq(found.gl_pathc, 1);
    (void)snprintf(path, sizeof(path), "%s", found.gl_pathv[0]);
    globfree(&found);
    return path;
}

void stores_wipe(int host) {
    char pattern[16];
    (void)snprintf(pattern, sizeof(pattern), "%d/h*", host);
    remove_all(pattern);
}

void stores_copy_files(int host, const char *from, const char *to) {
    static char bytes[1 << 16];
    char name[128];
    char own[16];
    (void)snprintf(own, sizeof(own), "%d/", host); /* the other sets are outside its data_dir */
    from = from[0] == '\0' ? own : from;
    to = to[0] == '\0' ? own : to;
    (void)snprintf(name, sizeof(name), "%sh%d.*", from, host);
    glob_t found = find_files(name);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        (void)snprintf(name, sizeof(name), "%s/%s%s", directory, to,
                       found.gl_pathv[i] + sizeof(directory) + strlen(from));
        FILE *in = fopen(found.gl_pathv[i], "re");
        FILE *out = fopen(name, "we");
        cr_assert(in != NULL && out != NULL);
        const size_t size = fread(bytes, 1, sizeof(bytes), in);
        cr_assert(size < sizeof(bytes) && fwrite(bytes, 1, size, out) == size);
        cr_assert(fclose(in) == 0 && fclose(out) == 0);
    }
    globfree(&found);
}

void stores_end(void) {
    for (int i = 0; i < HOSTS_MAX; i++) {
        if (hosts[i].runtime != NULL) {
            stores_stop(i);
        }
    }
    hosts_end();
    remove_all("*/*");
    remove_all("*");
    (void)rmdir(directory);
}

void stores_open(int host, int index, const char *name) {
    struct henge_transfers_options options = stores_options;
    options.name = name;
    stores[host][index] = (struct model_store){0};
    cr_assert_eq(henge_transfers_create(hosts[host].node, &options, &stores[host][index].transfers),
                 HENGE_OK);
    if (stores_initializes[index] && hosts[host].config.data_dir[0] != '\0') {
        cr_assert_eq(henge_transfers_initialize(stores[host][index].transfers), HENGE_OK);
    }
    stores_initializes[index] = false;
}

void stores_start(int host, int seed) {
    cr_assert_eq(host_start(host), HENGE_OK);
    cr_assert(seed < 0 || host_join(host, seed, HOSTS_WAIT_MS) == HENGE_OK);
    stores_open(host, 0, NULL);
}

void stores_start_all(int count) {
    for (int i = 0; i < count; i++) {
        stores_start(i, i == 0 ? -1 : 0);
    }
    stores_settle();
    stores_reset_counts();
}

void stores_stop(int host) {
    for (int i = 0; i < STORES_PER_HOST; i++) {
        if (stores[host][i].transfers != NULL) {
            henge_transfers_destroy(stores[host][i].transfers);
            stores[host][i].transfers = NULL;
        }
    }
    host_stop(host);
}

static long host_in_slot(const struct model_store *store, uint32_t slot) {
    struct henge_reader *reader;
    const struct henge_view *view;
    struct henge_member member;
    const long host = (store - stores[0]) / STORES_PER_HOST;
    cr_assert_eq(henge_reader_create(hosts[host].node, "sources", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    cr_assert_eq(henge_members_by_slot(view, slot, &member), HENGE_OK);
    const long number = strtol(member.name + 1, NULL, 10);
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return number;
}

static void count_event(struct model_store *store, const struct henge_transfer_event *event) {
    store->fetches += event->type == HENGE_TRANSFER_FETCH;
    store->deletes += event->type == HENGE_TRANSFER_DELETE;
    store->is_drained |= event->type == HENGE_TRANSFER_DRAINED;
    if (event->type == HENGE_TRANSFER_DELETE && event->after == event->until) {
        store->discards++;
        store->fetches_before_discard = store->fetches;
    }
    if (event->sources_down > store->sources_down_max) {
        store->sources_down_max = event->sources_down;
    }
    for (uint32_t i = 0; stores_options.has_quorum_writes && i < event->sources_count; i++) {
        store->sources_seen |= UINT64_C(1) << host_in_slot(store, event->sources[i]);
    }
}

/* Returns whether the fetch has a single source, and that source does not serve it. */
static bool is_rejected(const struct model_store *store, const struct henge_transfer_event *event) {
    if (event->type != HENGE_TRANSFER_FETCH || event->sources_count != 1) {
        return false;
    }
    const long number = host_in_slot(store, event->sources[0]);
    const struct model_store *source = &stores[number][0];
    return (store->avoids_host_0 && number == 0) ||
           (source->serves_only_complete && source->transfers != NULL &&
            !henge_transfers_has(source->transfers, event->after, event->until));
}

/* Polls only when the header says so, and tolerates a lack of memory. */
static void run_store(struct model_store *store) {
    struct pollfd wait = {.fd = henge_transfers_fd(store->transfers), .events = POLLIN};
    struct henge_transfer_event event;
    const uint64_t now_ns = hosts_now_ms() * NS_PER_MS;
    if (store->is_hung || (store->due_ns > now_ns && poll(&wait, 1, 0) == 0)) {
        return;
    }
    const enum henge_status status = henge_transfers_poll(store->transfers, now_ns, &store->due_ns);
    cr_assert(status == HENGE_OK || status == HENGE_NO_MEMORY);
    transfers_verify(store->transfers);
    while (henge_transfers_next(store->transfers, &event) == HENGE_OK) {
        count_event(store, &event);
        const bool is_stuck = store->is_stuck || is_rejected(store, &event) ||
                              (store->awaits_dead_sources && event.sources_down > 0) ||
                              (store->follows_contract && event.sources_down > 0 &&
                               event.sources_complete < event.sources_needed);
        for (int tries = 0; event.type == HENGE_TRANSFER_FETCH && !is_stuck &&
                            henge_transfers_arrived(store->transfers, event.id) != HENGE_OK;
             tries++) {
            cr_assert_lt(tries, 1000);
        }
        store->due_ns = 0;
    }
}

void stores_run(uint64_t ms) {
    for (const uint64_t end_ms = hosts_now_ms() + ms; hosts_now_ms() < end_ms;) {
        hosts_run(TICK_MS);
        for (int i = 0; i < HOSTS_MAX * STORES_PER_HOST; i++) {
            if (stores[i / STORES_PER_HOST][i % STORES_PER_HOST].transfers != NULL) {
                run_store(&stores[i / STORES_PER_HOST][i % STORES_PER_HOST]);
            }
        }
    }
}

void stores_settle(void) {
    for (int seconds = 0, quiet = 0; quiet < 3 + STORES_KEEP_MS / 1000; seconds++) {
        size_t waiting = 0;
        cr_assert_lt(seconds, STORES_LIMIT_S, "the stores do not settle");
        stores_run(1000);
        for (int i = 0; i < HOSTS_MAX * STORES_PER_HOST; i++) {
            struct henge_transfers *transfers =
                stores[i / STORES_PER_HOST][i % STORES_PER_HOST].transfers;
            waiting += transfers == NULL ? 0 : henge_transfers_waits_for(transfers, NULL, 0);
        }
        quiet = waiting == 0 ? quiet + 1 : 0;
    }
}

void stores_reset_counts(void) {
    for (int i = 0; i < HOSTS_MAX * STORES_PER_HOST; i++) {
        struct model_store *store = &stores[i / STORES_PER_HOST][i % STORES_PER_HOST];
        store->fetches = store->deletes = store->sources_down_max = 0;
        store->discards = store->fetches_before_discard = 0;
        store->sources_seen = 0;
    }
}

double stores_complete_share(int host) {
    const struct henge_transfers *transfers = stores[host][0].transfers;
    struct henge_reader *reader;
    const struct henge_view *view;
    struct henge_route route;
    uint32_t owned = 0, complete = 0;
    cr_assert_eq(henge_reader_create(hosts[host].node, "share", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    for (uint64_t hash = 1, i = 0; i < SAMPLES; i++, hash += UINT64_MAX / SAMPLES) {
        const bool has = henge_transfers_has(transfers, hash - 1, hash);
        cr_assert_eq(henge_transfers_view_has(transfers, view, hash - 1, hash), has);
        owned += henge_view_route(view, hash, stores_options.replicas, &route) == HENGE_OK &&
                 henge_route_has(&route, henge_view_self(view));
        complete += has;
    }
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    cr_assert_gt(owned, 0);
    return (double)complete / owned;
}
