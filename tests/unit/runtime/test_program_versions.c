/* The library as programs call it that were built with an earlier or a later version of the
 * headers.
 *
 * The rule is in henge/henge.h. Each struct that a program allocates ends where a page ends that
 * nobody may touch, so that one byte read or written too far ends the test. */
#include "henge/henge.h"
#include "tests/support/nodes.h"
#include <criterion/criterion.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

/* As the first release had them, on machines of 64 bits. Never to be changed: programs that were
 * built with it allocate so much. */
enum first_release {
    CONFIG_BYTES = 7424,
    ALLOCATOR_BYTES = 40,
    LOG_BYTES = 32,
    HOOKS_BYTES = 32,
    OPTIONS_BYTES = 32,
    STATS_BYTES = 576,
    RING_MEMBER_BYTES = 64,
    RING_PARAMETERS_BYTES = 48
};

/* What these fields are in a later header. */
enum { LATER_BYTES = 64 };

/* Room for a struct of so many bytes, filled with 0xa5, with the forbidden page behind it. */
static void *struct_room(size_t bytes) {
    const size_t page = (size_t)sysconf(_SC_PAGESIZE);
    const size_t pages = (bytes + page - 1) / page;
    char *start =
        mmap(NULL, (pages + 1) * page, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    cr_assert_neq(start, MAP_FAILED);
    cr_assert_eq(mprotect(start + pages * page, page, PROT_NONE), 0);
    char *room = start + pages * page - bytes;
    memset(room, 0xa5, bytes);
    return room;
}

/* Every function that takes a config, on one of this size; its fields are known to be there. */
static void use_config(struct henge_config *config) {
    char reason[HENGE_REASON_BYTES] = "";
    char value[64];
    struct henge_node *node = NULL;
    const size_t size_bytes = config->size_bytes;
    cr_assert_eq(henge_config_set(config, "name", "old", reason, sizeof(reason)), HENGE_OK, "%s",
                 reason);
    cr_assert_eq(henge_config_set(config, "transport", "memory", NULL, 0), HENGE_OK);
    cr_assert_eq(henge_config_load(config, "/dev/null", reason, sizeof(reason)), HENGE_OK, "%s",
                 reason);
    cr_assert_eq(henge_config_load_environment(config, reason, sizeof(reason)), HENGE_OK);
    cr_assert_eq(henge_config_get(config, "publish.window_max_ms", value, sizeof(value)), HENGE_OK);
    cr_assert_str_eq(value, "2000");
    cr_assert_eq(henge_config_validate(config, reason, sizeof(reason)), HENGE_OK, "%s", reason);
    cr_assert_eq(henge_open(config, NULL, NODES_WAIT_MS, &node, reason, sizeof(reason)), HENGE_OK,
                 "%s", reason);
    cr_expect_str_eq(henge_node_name(node), "old");
    henge_close(node, 0);
    cr_expect_eq(config->size_bytes, size_bytes);
}

Test(program_versions, a_config_from_the_function_without_a_size) {
    struct henge_config *config = struct_room(CONFIG_BYTES);
    (henge_config_init)(config, HENGE_PRESET_LAN); /* not the macro */
    cr_assert_eq(config->size_bytes, CONFIG_BYTES);
    use_config(config);
}

Test(program_versions, a_config_without_steps_is_rejected) {
    const size_t bytes = offsetof(struct henge_config, topology_steps);
    struct henge_config *config = struct_room(bytes);
    char reason[HENGE_REASON_BYTES];
    henge_config_init_sized(config, bytes, HENGE_PRESET_LAN);
    cr_assert_eq(henge_config_validate(config, reason, sizeof(reason)), HENGE_INVALID);
    cr_expect_not_null(strstr(reason, "rebuild it"), "%s", reason);
}

Test(program_versions, a_config_of_a_later_release) {
    const size_t bytes = sizeof(struct henge_config) + LATER_BYTES;
    struct henge_config *config = struct_room(bytes);
    char reason[HENGE_REASON_BYTES];
    henge_config_init_sized(config, bytes, HENGE_PRESET_LAN);
    cr_assert_eq(config->size_bytes, bytes);
    use_config(config);
    ((char *)config)[bytes - 1] = 1;
    cr_assert_eq(henge_config_validate(config, reason, sizeof(reason)), HENGE_INVALID);
    cr_expect_not_null(strstr(reason, "does not support"), "%s", reason);
    cr_assert_eq(henge_config_set(config, "zone", "z", reason, sizeof(reason)), HENGE_INVALID);
}

Test(program_versions, a_config_that_was_never_filled) {
    struct henge_config *config = struct_room(CONFIG_BYTES);
    cr_assert_eq(henge_config_validate(config, NULL, 0), HENGE_INVALID);
    memset(config, 0, CONFIG_BYTES);
    cr_assert_eq(henge_config_set(config, "zone", "z", NULL, 0), HENGE_INVALID);
}

static void *block_take(void *context, size_t bytes, size_t alignment, enum henge_memory_tag tag) {
    void *block = NULL;
    (void)context;
    (void)tag;
    return posix_memalign(&block, alignment < sizeof(void *) ? sizeof(void *) : alignment, bytes) ==
                   0
               ? block
               : NULL;
}

static void block_release(void *context, void *block, size_t bytes, enum henge_memory_tag tag) {
    (void)context;
    (void)bytes;
    (void)tag;
    free(block);
}

static void *block_resize(void *context, void *block, size_t old_bytes, size_t new_bytes,
                          size_t alignment, enum henge_memory_tag tag) {
    void *moved = block_take(context, new_bytes, alignment, tag);
    if (moved != NULL) {
        memcpy(moved, block, old_bytes < new_bytes ? old_bytes : new_bytes);
        block_release(context, block, old_bytes, tag);
    }
    return moved;
}

static void write_nothing(void *context, enum henge_log_level level, const char *line) {
    (void)level;
    (void)line;
    (*(unsigned *)context)++;
}

static void count_thread(void *context, const char *name) {
    (void)name;
    (void)context;
}

/* With `more` bytes behind each struct. Programs that never set size_bytes have always worked. A
 * later program sets the fields that it does not use to zero, also those that came after the first
 * release. */
static void use_options(size_t more, bool is_size_said) {
    unsigned lines = 0;
    struct henge_log *log = struct_room(LOG_BYTES + more);
    struct henge_thread_hooks *hooks = struct_room(HOOKS_BYTES + more);
    struct henge_runtime_options *options = struct_room(OPTIONS_BYTES + more);
    memset(options, 0, OPTIONS_BYTES + more);
    memset((char *)log + LOG_BYTES, 0, more);
    memset((char *)hooks + HOOKS_BYTES, 0, more);
    log->size_bytes = is_size_said ? LOG_BYTES + more : 0;
    log->context = &lines;
    log->level = HENGE_LOG_DEBUG;
    log->write = write_nothing;
    hooks->size_bytes = is_size_said ? HOOKS_BYTES + more : 0;
    hooks->start = count_thread;
    hooks->stop = count_thread;
    options->size_bytes = is_size_said ? OPTIONS_BYTES + more : 0;
    struct henge_allocator *allocator = struct_room(ALLOCATOR_BYTES + more);
    memset(allocator, 0, ALLOCATOR_BYTES + more);
    allocator->size_bytes = is_size_said ? ALLOCATOR_BYTES + more : 0;
    allocator->alloc = block_take;
    allocator->resize = block_resize;
    allocator->release = block_release;
    options->allocator = allocator;
    options->log = log;
    options->thread_hooks = hooks;

    struct henge_config config = nodes_config("a", 1);
    char reason[HENGE_REASON_BYTES] = "";
    struct henge_node *node = NULL;
    cr_assert_eq(henge_open(&config, options, NODES_WAIT_MS, &node, reason, sizeof(reason)),
                 HENGE_OK, "%s", reason);
    struct henge_stats *stats = struct_room(STATS_BYTES + more);
    stats->size_bytes = STATS_BYTES + more;
    cr_assert_eq(henge_stats_get(node, stats), HENGE_OK);
    cr_expect_eq(stats->size_bytes, STATS_BYTES + more);
    cr_expect_eq(stats->members_alive, 1);
    for (size_t i = sizeof(*stats); i < STATS_BYTES + more; i++) {
        cr_assert_eq(((const char *)stats)[i], 0, "a counter that is not known here");
    }
    henge_close(node, 0);
}

Test(program_versions, options_and_stats_of_the_first_release) {
    use_options(0, true);
    use_options(0, false);
}

Test(program_versions, options_and_stats_of_a_later_release) {
    use_options(sizeof(struct henge_stats) - STATS_BYTES + LATER_BYTES, true);
}

static thread_local bool is_hooked;
static _Atomic unsigned hooks_run, stray_calls, write_warnings;

static void hook(void *context, const char *name) {
    (void)context, (void)name;
    is_hooked = true;
    hooks_run++;
}

static void *hooked_take(void *context, size_t bytes, size_t alignment, enum henge_memory_tag tag) {
    stray_calls += !is_hooked;
    return block_take(context, bytes, alignment, tag);
}

static void hooked_release(void *context, void *block, size_t bytes, enum henge_memory_tag tag) {
    stray_calls += !is_hooked;
    block_release(context, block, bytes, tag);
}

static void hooked_write(void *context, enum henge_log_level level, const char *line) {
    (void)context, (void)level;
    stray_calls += !is_hooked;
    write_warnings += strstr(line, "cannot write") != NULL;
}

static int remove_path(const char *path, const struct stat *info, int type, struct FTW *walk) {
    (void)info, (void)type, (void)walk;
    return remove(path);
}

/* The thread completes a join whose seed appears late, and then fails to save the peers. */
Test(program_versions, the_maintenance_thread_runs_neither_hooks_nor_callbacks) {
    const struct henge_allocator allocator = {.size_bytes = sizeof(allocator),
                                              .alloc = hooked_take,
                                              .resize = block_resize,
                                              .release = hooked_release};
    const struct henge_log log = {sizeof(log), NULL, HENGE_LOG_INFO, hooked_write};
    const struct henge_thread_hooks hooks = {sizeof(hooks), NULL, hook, NULL};
    const struct henge_runtime_options options = {.size_bytes = sizeof(options),
                                                  .allocator = &allocator,
                                                  .log = &log,
                                                  .thread_hooks = &hooks};
    struct henge_config config = nodes_config("seed", 1);
    struct henge_node *seed = NULL, *node = NULL;
    char directory[] = "/tmp/henge-hooks-XXXXXX", source[64], path[64];
    char text[HENGE_ADDRESS_TEXT_BYTES];
    is_hooked = true;
    config.transport = HENGE_TRANSPORT_EPOLL;
    cr_assert_eq(henge_open(&config, NULL, NODES_WAIT_MS, &seed, NULL, 0), HENGE_OK);
    cr_assert_not_null(mkdtemp(directory));
    snprintf(config.name, sizeof(config.name), "late");
    snprintf(config.data_dir, sizeof(config.data_dir), "%s", directory);
    cr_assert_eq(henge_open(&config, &options, NODES_WAIT_MS, &node, NULL, 0), HENGE_OK);
    snprintf(path, sizeof(path), "%s/late.peers", directory);
    cr_assert_eq(mkdir(path, 0700), 0);
    snprintf(source, sizeof(source), "file:%s/seeds", directory);
    cr_assert_eq(henge_node_join(node, (const char *[]){source}, 1, 0), HENGE_TIMEOUT);
    const struct henge_address address = henge_node_address(seed);
    FILE *file = fopen(source + strlen("file:"), "w");
    cr_assert(file != NULL && fputs(henge_address_format(&address, text), file) >= 0);
    cr_assert_eq(fclose(file), 0);
    for (unsigned waited = 0; write_warnings == 0 && waited < 6000; waited++) {
        usleep(10000);
    }
    cr_expect_gt(write_warnings, 0);
    henge_close(node, 0);
    henge_close(seed, 0);
    cr_expect_eq(hooks_run, 1);
    cr_expect_eq(stray_calls, 0);
    cr_expect_eq(nftw(directory, remove_path, 4, FTW_DEPTH | FTW_PHYS), 0);
}

/* HENGE_EVENTS_ALL of the first release. */
enum { FIRST_EVENTS = (1 << 11) - 1 };

/* A program has tables by type, and a default for nothing. */
Test(program_versions, a_program_gets_only_the_events_that_it_knows, .timeout = 60) {
    struct henge_config config = nodes_config("a", 1);
    struct henge_runtime *runtime = nodes_runtime(&config);
    struct henge_node *node = nodes_start(runtime, &config, "a", NULL);
    struct henge_events *first;
    struct henge_events *later;
    struct henge_event event;
    enum henge_event_type last = HENGE_RESYNC;
    cr_assert_eq(henge_events_subscribe(node, 1u << 31, 16, &later), HENGE_INVALID);
    cr_assert_eq(henge_events_subscribe(node, FIRST_EVENTS, 16, &first), HENGE_OK);
    cr_assert_eq(henge_events_subscribe(node, HENGE_EVENTS_ALL | 1u << 31, 16, &later), HENGE_OK);
    cr_assert_eq(henge_node_leave(node, NODES_WAIT_MS), HENGE_OK);
    henge_runtime_destroy(runtime);
    while (henge_events_next(later, &event) == HENGE_OK) {
        /* The condition `left` may or may not be raised before the runtime stops. */
        last = event.type != HENGE_CONDITIONS_CHANGED ? event.type : last;
    }
    cr_expect_eq(last, HENGE_LEAVE_ENDED);
    size_t count = 0;
    for (; henge_events_next(first, &event) == HENGE_OK; count++) {
        cr_expect_leq(event.type, HENGE_RESYNC);
    }
    cr_expect_gt(count, 0);
    henge_events_unsubscribe(first);
    henge_events_unsubscribe(later);
}

static void use_ring(size_t more) {
    struct henge_ring_parameters *parameters = struct_room(RING_PARAMETERS_BYTES + more);
    const size_t stride = RING_MEMBER_BYTES + more;
    char *members = struct_room(2 * stride);
    const struct henge_member seen[] = {
        {.name = "a", .zone = "z", .ring_state = HENGE_RING_ACTIVE, .weight = 1, .vnodes = 10},
        {.name = "b", .zone = "y", .ring_state = HENGE_RING_ACTIVE, .weight = 1, .vnodes = 10}};
    for (size_t i = 0; i < 2; i++) {
        struct henge_ring_member *member = (void *)(members + i * stride);
        henge_ring_member_of_sized(&seen[i], stride, member);
        cr_assert_eq(member->size_bytes, stride);
    }
    memset(parameters, 0, RING_PARAMETERS_BYTES + more);
    parameters->size_bytes = RING_PARAMETERS_BYTES + more;
    struct henge_ring *ring = NULL;
    cr_assert_eq(henge_ring_build(parameters, (void *)members, 2, &ring), HENGE_OK);
    cr_expect_eq(henge_ring_members_count(ring), 2);
    henge_ring_destroy(ring);
}

Test(program_versions, rings_of_the_first_and_of_a_later_release) {
    use_ring(0);
    use_ring(LATER_BYTES);
}

/* The structs without size_bytes. A program has them as its header had them: one that changes
 * breaks every program that was built before. What is new comes as a function. */
static_assert(sizeof(void *) != 8 ||
                  (sizeof(struct henge_address) == 20 && sizeof(struct henge_member) == 136 &&
                   sizeof(struct henge_event) == 168),
              "a struct of fixed layout has changed: add a function instead");
static_assert(sizeof(void *) != 8 ||
                  (sizeof(struct henge_route) == 120 && sizeof(struct henge_ring_range) == 24 &&
                   sizeof(struct henge_ring_move) == 88 &&
                   sizeof(struct henge_ring_diff_sum) == 24 &&
                   sizeof(struct henge_ring_diff_cursor) == 168),
              "a struct of fixed layout has changed: add a function instead");
static_assert(HENGE_RESYNC == 10, "a number of an event type has changed: add new ones at the end");
static_assert(offsetof(struct henge_member, record) == sizeof(struct henge_member) - sizeof(void *),
              "fields of a struct of fixed layout have moved");
static_assert(offsetof(struct henge_event, lost) == sizeof(struct henge_event) - sizeof(uint64_t),
              "fields of a struct of fixed layout have moved");
