/* tests/unit/transfers/test_state_log.c - the state file's log: crashes, damage and rings. */
#include "services/transfers/state_file.h"
#include "services/transfers/state_rows.h"
#include "services/transfers/store_files.h"
#include <criterion/criterion.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

enum { HEADER_BYTES = STATE_LOG_HEADER_BYTES, ROWS = 20, MEMBERS_MAX = 301, VNODES = 100 };

static char directory[] = "/tmp/henge-state-log-XXXXXX";
static char path[DATA_PATH_BYTES];
static const struct data_file file = {.directory = directory, .name = "n1", .suffix = "state"};
static struct memory memory;
static struct state_log written;

static void begin(void) {
    cr_assert_not_null(mkdtemp(directory));
    (void)data_file_path(&file, path);
    memory_init(&memory, NULL);
}

static void end(void) {
    state_log_reset(&written, &memory);
    (void)unlink(path);
    (void)rmdir(directory);
}

TestSuite(state_log, .init = begin, .fini = end);

/* Saves the value in the first and the last row. The others never change. */
static int save(uint64_t value) {
    struct state_batch batch = state_batch_of(&written, &memory);
    for (uint32_t i = 0; i < ROWS; i++) {
        bytes_put_u64(state_batch_begin_row(&batch, 8), i == 0 || i == ROWS - 1 ? value : i);
        state_batch_end_row(&batch, 0, i);
    }
    return state_batch_commit(&batch, &file);
}

/* Returns 0 if the bytes are rejected. */
static uint64_t value_in(const uint8_t *bytes, size_t size) {
    struct state_tables tables;
    uint64_t value = 0;
    if (state_log_replay(&memory, bytes, size, &tables) == HENGE_OK) {
        struct bytes_reader first = state_tables_row(&tables, 0, 0);
        struct bytes_reader last = state_tables_row(&tables, 0, ROWS - 1);
        value = bytes_get_u64(&first);
        cr_assert_eq(bytes_get_u64(&last), value, "a save is atomic");
    }
    state_tables_release(&memory, &tables);
    return value;
}

static struct file_content read_file(void) {
    struct file_content content;
    cr_assert_eq(store_file_read(&memory, &file, &content), HENGE_OK);
    return content;
}

static uint64_t saved_value(void) {
    const struct file_content content = read_file();
    const uint64_t value = value_in(content.bytes, content.size);
    store_file_release(&memory, &content);
    return value;
}

Test(state_log, a_torn_save_leaves_the_previous_state) {
    cr_assert(save(1) == 0 && save(2) == 0);
    const struct file_content before = read_file();
    cr_assert_eq(save(3), 0);
    const struct file_content after = read_file();
    cr_assert_gt(after.size, before.size);
    cr_expect_eq(value_in(after.bytes, after.size), 3);
    memcpy(after.bytes, before.bytes, HEADER_BYTES);
    for (size_t size = after.size; size > before.size; size--) {
        cr_expect_eq(value_in(after.bytes, size), 2);
        after.bytes[size - 1] = 0; /* the size has reached the disk, but not the data */
        cr_expect_eq(value_in(after.bytes, after.size), 2);
    }
    store_file_release(&memory, &before);
    store_file_release(&memory, &after);
}

Test(state_log, damage_never_yields_an_earlier_state) {
    cr_assert(save(1) == 0 && save(2) == 0 && save(3) == 0);
    const struct file_content content = read_file();
    for (size_t i = 0; i < content.size; i++) {
        cr_expect_eq(value_in(content.bytes, i), 0, "truncated to %zu bytes", i);
        for (unsigned bit = 1; bit <= UINT8_MAX; bit <<= 1) {
            content.bytes[i] ^= (uint8_t)bit;
            cr_expect_eq(value_in(content.bytes, content.size), 0, "byte %zu", i);
            content.bytes[i] ^= (uint8_t)bit;
        }
    }
    store_file_release(&memory, &content);
}

Test(state_log, a_full_disk_leaves_the_previous_state) {
    struct rlimit limit;
    cr_assert(save(1) == 0 && save(2) == 0);
    cr_assert(signal(SIGXFSZ, SIG_IGN) != SIG_ERR && getrlimit(RLIMIT_FSIZE, &limit) == 0);
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &(struct rlimit){written.size + 20, limit.rlim_max}), 0);
    const int reason = save(3);
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &limit), 0);
    cr_expect_neq(reason, 0);
    cr_expect_eq(saved_value(), 2);
    cr_assert_eq(save(3), 0);
    cr_expect_eq(saved_value(), 3);
}

Test(state_log, the_file_stays_below_twice_its_content) {
    cr_assert_eq(save(1), 0);
    const size_t first_size = data_file_size(&file);
    cr_assert_eq(save(1), 0);
    cr_expect_eq(data_file_size(&file), first_size, "nothing has changed");
    for (uint64_t value = 2; value < 30; value++) {
        if (save(value) != 0) {
            cr_assert_eq(save(value), 0);
        }
        cr_expect_eq(saved_value(), value);
        cr_expect_lt(data_file_size(&file), 2 * first_size);
    }
}

static void expect_replacement(uint64_t value) {
    cr_expect_eq(save(value), EAGAIN);
    cr_expect_eq(save(value), 0);
    cr_expect_eq(saved_value(), value);
}

Test(state_log, a_file_that_was_truncated_deleted_or_linked_is_replaced) {
    char backup[DATA_PATH_BYTES + 8];
    cr_assert(save(1) == 0 && truncate(path, 100) == 0);
    expect_replacement(2);
    cr_assert_eq(unlink(path), 0);
    expect_replacement(2);
    (void)snprintf(backup, sizeof(backup), "%s.backup", path);
    cr_assert_eq(link(path, backup), 0);
    expect_replacement(3);
    cr_assert_eq(rename(backup, path), 0);
    cr_expect_eq(saved_value(), 2);
}

/* --- Rings --- */

static struct henge_ring *ring_of_members(uint32_t first, uint32_t end, uint16_t last_weight) {
    static char names[MEMBERS_MAX][8];
    static struct henge_ring_member members[MEMBERS_MAX];
    static const char *const zones[] = {"a", "b", "c"};
    const struct henge_ring_parameters parameters = {.size_bytes = sizeof(parameters),
                                                     .even_zones = end % 2};
    for (uint32_t i = 0; i < end; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "n%03u", (MEMBERS_MAX - i) % 1000);
        members[i] = (struct henge_ring_member){.size_bytes = sizeof(members[i]),
                                                .name = names[i],
                                                .zone = zones[i % 3],
                                                .vnodes = VNODES,
                                                .weight = i + 1 == end ? last_weight : i >= first,
                                                .ring_state = HENGE_RING_ACTIVE};
    }
    struct henge_ring *ring;
    cr_assert_eq(henge_ring_build(&parameters, members, end, &ring), HENGE_OK);
    return ring;
}

static void expect_ring(struct bytes_reader *image, const struct henge_ring *ring) {
    const size_t size = henge_ring_saved_bytes(ring);
    uint8_t *expected = malloc(size);
    cr_assert_eq(henge_ring_save(ring, NULL, expected, size), HENGE_OK);
    cr_assert_eq(bytes_get_u32(image), size);
    cr_expect_eq(memcmp(bytes_get(image, size), expected, size), 0);
    free(expected);
}

/* Saves and frees the rings, checks what the file then has, and returns by how much it has grown.
 * `next` is NULL if there is only one. */
static size_t save_rings(struct henge_ring *current, struct henge_ring *next) {
    const size_t size_before = written.size;
    struct state_batch batch = state_batch_of(&written, &memory);
    state_rows_put_rings(&(struct rings){.of = {current, next != NULL ? next : current}}, &batch);
    cr_assert_eq(state_batch_commit(&batch, &file), 0);
    struct file_content content = read_file();
    cr_assert_eq(state_file_image(&memory, &content), HENGE_OK);
    struct bytes_reader image = bytes_reader_of(content.bytes, content.size);
    expect_ring(&image, current);
    if (next != NULL) {
        expect_ring(&image, next);
    }
    cr_expect_eq(bytes_get_u32(&image), 0);
    store_file_release(&memory, &content);
    henge_ring_destroy(current);
    henge_ring_destroy(next);
    return written.size - size_before;
}

static size_t bytes_of_a_join(uint32_t count) {
    state_log_reset(&written, &memory);
    (void)save_rings(ring_of_members(0, count, 1), NULL);
    const size_t bytes = save_rings(ring_of_members(0, count, 1), ring_of_members(0, count + 1, 1));
    return bytes + save_rings(ring_of_members(0, count + 1, 1), NULL);
}

Test(state_log, a_join_writes_as_much_in_a_large_ring_as_in_a_small_one) {
    const size_t bytes = bytes_of_a_join(30);
    cr_expect_lt(bytes, 2 * sizeof(uint64_t) * VNODES);
    cr_expect_eq(bytes_of_a_join(300), bytes);
}

Test(state_log, rings_survive_drains_new_weights_and_renumbered_zones) {
    (void)save_rings(ring_of_members(0, 30, 1), ring_of_members(1, 30, 1));
    (void)save_rings(ring_of_members(1, 30, 1), ring_of_members(1, 30, 2));
    (void)save_rings(ring_of_members(1, 30, 2), ring_of_members(0, 0, 0));
    (void)save_rings(ring_of_members(2, 28, 1), NULL);
    (void)save_rings(ring_of_members(0, 0, 0), NULL);
}
