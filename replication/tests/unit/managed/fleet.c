/* replication/tests/unit/managed/fleet.c - see fleet.h. */
#include "replication/tests/unit/managed/fleet.h"
#include "base/clock.h"
#include "base/random.h"
#include "tests/support/nodes.h"
#include <criterion/criterion.h>
#include <ftw.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

enum { TICK_MS = 10, REPLICAS = 3 };

static uint64_t wall_ms(void *context) {
    const struct fleet *fleet = context;
    return UINT64_C(1000000000000) + fleet->now_ns / NS_PER_MS;
}

static void log_append(void *context, enum henge_log_level level, const char *line) {
    struct fleet *fleet = context;
    (void)level;
    if (fleet->log_bytes + 1024 < FLEET_LOG_BYTES) {
        fleet->log_bytes += (size_t)snprintf(fleet->log + fleet->log_bytes, 1024, "%.2f %s\n",
                                             (double)fleet->now_ns / 1e9, line);
    }
}

const char *fleet_log_tail(const struct fleet *fleet) {
    return fleet->log + (fleet->log_bytes > 3000 ? fleet->log_bytes - 3000 : 0);
}

/* --- The topology store --- */

static struct simstore_fate store_fate(void *context, uint32_t member,
                                       const struct henge_store_request *request) {
    const struct fleet *fleet = context;
    (void)request;
    if (fleet->is_store_down || fleet->members[member].has_other_store) {
        return simstore_rejection(fleet->is_store_down ? HENGE_TIMEOUT : HENGE_NOT_FOUND);
    }
    return (struct simstore_fate){.repeats_record = true};
}

struct simstore_swap fleet_stored(const struct fleet *fleet) {
    return simstore_swap_at(&fleet->store, fleet->store.revision);
}

/* --- Members --- */

struct fleet *fleet_create(uint64_t seed, const struct henge_allocator *allocator) {
    struct fleet *fleet = calloc(1, sizeof(*fleet));
    cr_assert(fleet != NULL);
    const struct henge_clock clock = {
        .size_bytes = sizeof(clock), .context = fleet, .wall_ms = wall_ms, .is_simulated = true};
    const struct henge_log log = {
        .size_bytes = sizeof(log), .context = fleet, .level = HENGE_LOG_INFO, .write = log_append};
    const struct henge_runtime_options options = {
        .size_bytes = sizeof(options), .allocator = allocator, .log = &log, .clock = &clock};
    struct random random = random_of_seed(seed);
    uint64_t next_ns;
    snprintf(fleet->directory, sizeof(fleet->directory), "/tmp/henge-managed-XXXXXX");
    cr_assert_not_null(mkdtemp(fleet->directory));
    fleet->now_ns = NS_PER_S;
    fleet->store = (struct simstore){.context = fleet, .fate = store_fate};
    fleet->config = nodes_config("fleet", 0);
    fleet->config.random_seed = seed;
    fleet->config.vnodes = 8;
    fleet->config.nodes_max = 80; /* a test may add nodes of other clusters */
    fleet->options = (struct henge_topology_options){.size_bytes = sizeof(fleet->options),
                                                     .fetches_max = FLEET_FETCHES,
                                                     .keep_ms = FLEET_KEEP_MS,
                                                     .wants_primaries = true};
    for (uint32_t key = 0; key < FLEET_KEYS; key++) {
        fleet->hashes[key] = random_u64(&random);
    }
    for (uint32_t i = 0; i < FLEET_MEMBERS; i++) {
        struct fleet_member *member = &fleet->members[i];
        char path[FLEET_PATH_BYTES];
        member->fleet = fleet;
        member->fetches_left = UINT32_MAX;
        snprintf(member->name, sizeof(member->name), "m%u", i);
        snprintf(path, sizeof(path), "%s/%u", fleet->directory, i);
        memcpy(member->data_dir, path, sizeof(path));
        cr_assert_eq(mkdir(path, 0700), 0);
    }
    cr_assert_eq(henge_runtime_create(&fleet->config, &options, &fleet->runtime, NULL, 0),
                 HENGE_OK);
    cr_assert_eq(henge_runtime_start(fleet->runtime), HENGE_OK);
    cr_assert_eq(henge_runtime_poll(fleet->runtime, fleet->now_ns, &next_ns), HENGE_OK);
    return fleet;
}

struct fleet *fleet_settled(uint32_t count) {
    return fleet_form(fleet_create(1, NULL), count);
}

struct fleet *fleet_form(struct fleet *fleet, uint32_t count) {
    fleet->options.init_members = count;
    for (uint32_t i = 0; i < count; i++) {
        fleet_start(fleet, i);
    }
    fleet_settle(fleet, count);
    cr_assert(fleet_write(fleet, 1) == FLEET_KEYS);
    return fleet;
}

static int remove_entry(const char *path, const struct stat *info, int type, struct FTW *walk) {
    (void)info, (void)type, (void)walk;
    return remove(path);
}

void fleet_destroy(struct fleet *fleet) {
    for (uint32_t i = 0; i < FLEET_MEMBERS; i++) {
        if (fleet->members[i].node != NULL) {
            fleet_kill(fleet, i);
        }
    }
    henge_runtime_destroy(fleet->runtime);
    simstore_clear(&fleet->store);
    cr_expect_eq(nftw(fleet->directory, remove_entry, 4, FTW_DEPTH | FTW_PHYS), 0);
    free(fleet);
}

void fleet_join(struct fleet *fleet, uint32_t index) {
    for (uint32_t i = 0; i < FLEET_MEMBERS; i++) {
        if (i != index && fleet->members[i].node != NULL) {
            char text[HENGE_ADDRESS_TEXT_BYTES];
            const struct henge_address address = henge_node_address(fleet->members[i].node);
            const char *seed = henge_address_format(&address, text);
            cr_assert_eq(henge_node_join(fleet->members[index].node, &seed, 1, NODES_WAIT_MS),
                         HENGE_OK);
            return;
        }
    }
}

void fleet_start_node(struct fleet *fleet, uint32_t index, bool joins) {
    struct fleet_member *member = &fleet->members[index];
    struct henge_config config = fleet->config;
    snprintf(config.data_dir, sizeof(config.data_dir), "%s", member->data_dir);
    snprintf(config.bind, sizeof(config.bind), "127.0.0.1:%u", 7000 + index);
    member->node = nodes_start(fleet->runtime, &config, member->name, NULL);
    cr_assert_eq(henge_reader_create(member->node, "test", &member->reader), HENGE_OK);
    if (joins) {
        fleet_join(fleet, index);
    }
}

enum henge_status fleet_start_topology(struct fleet *fleet, uint32_t index,
                                       char reason[HENGE_REASON_BYTES]) {
    struct fleet_member *member = &fleet->members[index];
    const struct henge_topology_store store = simstore_connect(&fleet->store, index);
    struct henge_topology_options options = fleet->options;
    options.store = options.is_observer || member->has_no_store ? NULL : &store;
    member->next_ns = 0;
    memset(member->fetches, 0, sizeof(member->fetches));
    memset(member->tokens, 0, sizeof(member->tokens));
    return henge_topology_create(member->node, &options, &member->topology, reason,
                                 HENGE_REASON_BYTES);
}

void fleet_start(struct fleet *fleet, uint32_t index) {
    char reason[HENGE_REASON_BYTES];
    fleet_start_node(fleet, index, false);
    cr_assert_eq(fleet_start_topology(fleet, index, reason), HENGE_OK, "%s", reason);
    fleet_join(fleet, index);
}

void fleet_kill(struct fleet *fleet, uint32_t index) {
    struct fleet_member *member = &fleet->members[index];
    henge_reader_destroy(member->reader);
    henge_node_destroy(member->node); /* first, so that the topology cannot withdraw its report */
    if (member->topology != NULL) {
        henge_topology_destroy(member->topology);
    }
    member->node = NULL;
    member->topology = NULL;
    fleet_run(fleet, TICK_MS);
}

void fleet_wipe(struct fleet *fleet, uint32_t index) {
    struct fleet_member *member = &fleet->members[index];
    memset(member->versions, 0, sizeof(member->versions));
    cr_assert_eq(nftw(member->data_dir, remove_entry, 4, FTW_DEPTH | FTW_PHYS), 0);
    cr_assert_eq(mkdir(member->data_dir, 0700), 0);
}

const char *fleet_file(const struct fleet *fleet, uint32_t index) {
    static char path[2 * FLEET_PATH_BYTES];
    const struct fleet_member *member = &fleet->members[index];
    snprintf(path, sizeof(path), "%s/%s.topology", member->data_dir, member->name);
    return path;
}

/* --- Keys --- */

/* The nodes of one runtime use the same slots. NULL: that member is not running. */
static struct fleet_member *member_in(struct fleet *fleet, uint32_t slot) {
    for (uint32_t i = 0; i < FLEET_MEMBERS; i++) {
        const struct henge_view *view;
        if (fleet->members[i].node != NULL) {
            henge_reader_begin(fleet->members[i].reader, &view);
            const uint32_t own_slot = henge_view_self(view);
            henge_reader_end(fleet->members[i].reader);
            if (own_slot == slot) {
                return &fleet->members[i];
            }
        }
    }
    return NULL;
}

static bool is_within(uint64_t hash, const struct henge_topology_event *event) {
    return event->after == event->until || hash - event->after - 1 < event->until - event->after;
}

static bool write_through(struct fleet_member *primary, uint32_t key) {
    struct fleet *fleet = primary->fleet;
    const struct henge_view *view;
    struct henge_quorum quorum;
    bool is_acknowledged = false;
    henge_reader_begin(primary->reader, &view);
    const uint32_t sender = henge_view_self(view);
    const bool has_begun = henge_quorum_begin(view, fleet->hashes[key], &quorum) == HENGE_OK;
    henge_reader_end(primary->reader);
    const uint64_t version = has_begun ? quorum.epoch << 32 | ++fleet->counter : 0;
    for (uint32_t i = 0; has_begun && i < quorum.count; i++) {
        struct fleet_member *replica = member_in(fleet, quorum.slots[i]);
        if (replica == NULL) {
            continue;
        }
        henge_reader_begin(replica->reader, &view);
        if (henge_view_admit(view, fleet->hashes[key], sender, quorum.since_epoch) == HENGE_OK) {
            replica->versions[key] = version;
            is_acknowledged |= henge_quorum_add(&quorum, quorum.slots[i]);
        }
        henge_reader_end(replica->reader);
    }
    fleet->acknowledged[key] = is_acknowledged ? version : fleet->acknowledged[key];
    return is_acknowledged;
}

uint32_t fleet_write(struct fleet *fleet, uint32_t step) {
    uint32_t count = 0;
    for (uint32_t key = 0; key < FLEET_KEYS; key += step) {
        for (uint32_t i = 0; i < FLEET_MEMBERS; i++) {
            count += fleet->members[i].node != NULL && write_through(&fleet->members[i], key);
        }
    }
    return count;
}

uint32_t fleet_admitted(struct fleet *fleet, uint32_t index) {
    const struct henge_view *view;
    uint32_t count = 0;
    henge_reader_begin(fleet->members[index].reader, &view);
    for (uint32_t key = 0; key < FLEET_KEYS; key++) {
        uint64_t token;
        const uint32_t primary = henge_view_primary(view, fleet->hashes[key], &token);
        count += henge_view_admit(view, fleet->hashes[key], primary, token) == HENGE_OK;
    }
    henge_reader_end(fleet->members[index].reader);
    return count;
}

static bool copy_from(struct fleet_member *member, struct fleet_member *source,
                      const struct henge_topology_event *fetch) {
    const struct henge_view *view;
    henge_reader_begin(source->reader, &view);
    const bool is_admitted =
        henge_view_admit_fetch(view, fetch->after, fetch->until, fetch->epoch) == HENGE_OK;
    henge_reader_end(source->reader);
    for (uint32_t key = 0; is_admitted && key < FLEET_KEYS; key++) {
        if (is_within(member->fleet->hashes[key], fetch) &&
            source->versions[key] >> 32 >= fetch->missed_since &&
            source->versions[key] > member->versions[key]) {
            member->versions[key] = source->versions[key];
            member->counts.keys_copied++;
        }
    }
    return is_admitted;
}

static void run_fetches(struct fleet_member *member) {
    for (uint32_t i = 0; i < FLEET_FETCHES && member->fetches_left > 0; i++) {
        struct henge_topology_event *fetch = &member->fetches[i];
        uint32_t read = 0;
        for (uint32_t j = 0; fetch->id != 0 && j < fetch->sources_count; j++) {
            struct fleet_member *source = member_in(member->fleet, fetch->sources[j]);
            read +=
                read < fetch->sources_needed && source != NULL && copy_from(member, source, fetch);
        }
        if (fetch->id != 0 && read == fetch->sources_needed &&
            henge_topology_arrived(member->topology, fetch->id) == HENGE_OK) {
            fetch->id = 0;
            member->fetches_left--;
        }
    }
}

/* --- Events --- */

static struct henge_topology_event *fetch_with(struct fleet_member *member, uint64_t id) {
    uint32_t i = 0;
    while (i < FLEET_FETCHES && member->fetches[i].id != id) {
        i++;
    }
    cr_assert(i < FLEET_FETCHES, "%s has no fetch %lu", member->name, (unsigned long)id);
    return &member->fetches[i];
}

static void apply_to_key(struct fleet_member *member, const struct henge_topology_event *event,
                         uint32_t key) {
    if (event->type == HENGE_TOPOLOGY_DELETE) {
        member->counts.keys_deleted += member->versions[key] != 0;
        member->versions[key] = 0;
    } else if (event->type == HENGE_TOPOLOGY_PRIMARY_GAINED) {
        cr_assert(member->tokens[key] == 0);
        member->tokens[key] = event->epoch;
    } else {
        cr_assert(member->tokens[key] == event->epoch);
        member->tokens[key] = 0;
    }
}

static void apply(struct fleet_member *member, const struct henge_topology_event *event) {
    switch (event->type) {
    case HENGE_TOPOLOGY_FETCH:
        cr_assert(event->sources_needed > 0 && event->sources_needed <= event->sources_count);
        *fetch_with(member, 0) = *event;
        member->counts.full_fetches += event->missed_since == 0;
        member->counts.missed_fetches += event->missed_since != 0;
        break;
    case HENGE_TOPOLOGY_CANCELLED:
        cr_assert_eq(henge_topology_arrived(member->topology, event->id), HENGE_NOT_FOUND);
        fetch_with(member, event->id)->id = 0;
        member->counts.cancelled++;
        break;
    case HENGE_TOPOLOGY_DRAINED:
        member->counts.drained++;
        break;
    case HENGE_TOPOLOGY_CHANGE_ENDED:
        member->change_ended = *event;
        log_append(member->fleet, HENGE_LOG_INFO, event->reason);
        break;
    default:
        for (uint32_t key = 0; key < FLEET_KEYS; key++) {
            if (is_within(member->fleet->hashes[key], event)) {
                apply_to_key(member, event, key);
            }
        }
    }
}

static void member_run(struct fleet_member *member) {
    struct pollfd wait = {.fd = henge_topology_fd(member->topology), .events = POLLIN};
    struct henge_topology_event event;
    if (member->fleet->now_ns >= member->next_ns || poll(&wait, 1, 0) > 0) {
        const enum henge_status status =
            henge_topology_poll(member->topology, member->fleet->now_ns, &member->next_ns);
        cr_assert(status == HENGE_OK || status == HENGE_NO_MEMORY);
        member->fleet->no_memory_results += status == HENGE_NO_MEMORY;
        while (henge_topology_next(member->topology, &event) == HENGE_OK) {
            apply(member, &event);
        }
    }
    run_fetches(member);
}

void fleet_run(struct fleet *fleet, uint32_t ms) {
    for (uint32_t passed = 0; passed < ms; passed += TICK_MS) {
        uint64_t next_ns;
        fleet->now_ns += TICK_MS * NS_PER_MS;
        cr_assert_eq(henge_runtime_poll(fleet->runtime, fleet->now_ns, &next_ns), HENGE_OK);
        for (uint32_t i = 0; i < FLEET_MEMBERS; i++) {
            if (fleet->members[i].topology != NULL) {
                member_run(&fleet->members[i]);
            }
        }
    }
}

/* --- Questions --- */

struct henge_topology_status fleet_status(struct fleet *fleet, uint32_t index) {
    struct henge_topology_status status = {.size_bytes = sizeof(status)};
    henge_topology_status(fleet->members[index].topology, &status);
    return status;
}

struct henge_roster_member fleet_roster(struct fleet *fleet, uint32_t index, uint32_t other) {
    struct henge_roster_member member = {.size_bytes = sizeof(member)};
    for (size_t i = 0;
         henge_topology_member_at(fleet->members[index].topology, i, &member) == HENGE_OK; i++) {
        if (strcmp(member.name, fleet->members[other].name) == 0) {
            return member;
        }
    }
    return (struct henge_roster_member){.name = NULL};
}

static bool is_settled(struct fleet *fleet, uint32_t members) {
    uint64_t epoch = 0;
    for (uint32_t i = 0; i < FLEET_MEMBERS; i++) {
        if (fleet->members[i].topology == NULL) {
            continue;
        }
        const struct henge_topology_status status = fleet_status(fleet, i);
        if (!status.is_settled || status.members != members ||
            (!status.is_ready && fleet_roster(fleet, i, i).weight > 0) ||
            (epoch != 0 && status.epoch != epoch)) {
            return false;
        }
        epoch = status.epoch;
    }
    return true;
}

void fleet_settle(struct fleet *fleet, uint32_t members) {
    FLEET_AWAIT(fleet, is_settled(fleet, members));
}

enum henge_status fleet_change(struct fleet *fleet, uint32_t index, enum henge_change_kind kind,
                               const char *name, const char *new_name) {
    struct fleet_member *member = &fleet->members[index];
    const struct henge_change change = {
        .size_bytes = sizeof(change), .kind = kind, .name = name, .new_name = new_name};
    uint64_t id = 0;
    member->change_ended.id = 0;
    const enum henge_status status =
        henge_topology_change(member->topology, 0, &change, 1, 0, &id, NULL, 0);
    FLEET_AWAIT(fleet, member->change_ended.id == id);
    return status == HENGE_OK ? member->change_ended.status : status;
}

struct fleet_counts fleet_take_counts(struct fleet *fleet) {
    struct fleet_counts sum = {.drained = 0};
    for (uint32_t i = 0; i < FLEET_MEMBERS; i++) {
        struct fleet_counts *counts = &fleet->members[i].counts;
        sum.full_fetches += counts->full_fetches;
        sum.missed_fetches += counts->missed_fetches;
        sum.cancelled += counts->cancelled;
        sum.drained += counts->drained;
        sum.keys_copied += counts->keys_copied;
        sum.keys_deleted += counts->keys_deleted;
        *counts = (struct fleet_counts){.drained = 0};
    }
    return sum;
}

static void expect_keys(const struct fleet_member *member) {
    const struct fleet *fleet = member->fleet;
    const uint32_t replicas = fleet->options.replicas != 0 ? fleet->options.replicas : REPLICAS;
    const struct henge_view *view;
    henge_reader_begin(member->reader, &view);
    for (uint32_t key = 0; key < FLEET_KEYS; key++) {
        struct henge_route route;
        uint64_t token;
        cr_assert_eq(henge_view_route(view, fleet->hashes[key], replicas, &route), HENGE_OK);
        const bool is_owner = henge_route_has(&route, henge_view_self(view));
        const bool is_primary =
            henge_view_primary(view, fleet->hashes[key], &token) == henge_view_self(view);
        cr_assert(member->versions[key] == (is_owner ? fleet->acknowledged[key] : 0),
                  "%s has the wrong version of key %u\n%s", member->name, key,
                  fleet_log_tail(fleet));
        cr_assert(member->tokens[key] == (is_primary ? token : 0));
    }
    henge_reader_end(member->reader);
}

void fleet_expect_in_place(struct fleet *fleet) {
    fleet_run(fleet, FLEET_KEEP_MS + 500);
    for (uint32_t i = 0; i < FLEET_MEMBERS; i++) {
        if (fleet->members[i].topology != NULL) {
            expect_keys(&fleet->members[i]);
        }
    }
}
