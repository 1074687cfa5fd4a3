/* tests/unit/transfers/test_state_file.c - what running stores write to their state files, and
 * which formats they open. */
#include "services/transfers/state_file.h"
#include "services/transfers/store_files.h"
#include "tests/unit/transfers/quorum_stores.h"
#include <stdio.h>
#include <sys/stat.h>

enum { FILE_BYTES_MAX = 1 << 16 };

static void init_state_file(void) {
    init();
    set_removal_delay(LONG_DELAY);
}

TestSuite(state_file, .init = init_state_file, .fini = stores_end);

static size_t read_bytes(const char *path, uint8_t bytes_out[FILE_BYTES_MAX]) {
    FILE *in = fopen(path, "re");
    cr_assert_not_null(in, "%s", path);
    const size_t size = fread(bytes_out, 1, FILE_BYTES_MAX, in);
    cr_assert(size < FILE_BYTES_MAX && fclose(in) == 0);
    return size;
}

static void write_bytes(const char *path, const uint8_t *bytes, size_t size) {
    FILE *out = fopen(path, "we");
    cr_assert(out != NULL && fwrite(bytes, 1, size, out) == size && fclose(out) == 0);
}

static void expect_content(const char *path, const uint8_t *expected, size_t size) {
    static uint8_t bytes[FILE_BYTES_MAX];
    cr_expect(read_bytes(path, bytes) == size && memcmp(bytes, expected, size) == 0, "%s", path);
}

/* Returns what h0 writes for a restart of h1. */
static off_t bytes_of_a_restart(void) {
    struct stat before, after;
    restart(0, 1); /* so that its log begins afresh */
    run(30 * SECOND);
    cr_assert_eq(stat(stores_state_file(0), &before), 0);
    restart(1, 0);
    run(30 * SECOND);
    cr_assert_eq(stat(stores_state_file(0), &after), 0);
    cr_assert_eq(after.st_ino, before.st_ino, "the file has been replaced");
    return after.st_size - before.st_size;
}

Test(state_file, a_restart_costs_each_member_no_more_in_a_larger_store) {
    form(8);
    const off_t small = bytes_of_a_restart();
    for (int i = 8; i < HOSTS_MAX; i++) {
        start_empty(i, 0);
        stores_settle();
    }
    const off_t large = bytes_of_a_restart();
    cr_expect(large > 0 && large <= small, "%jd and %jd bytes", (intmax_t)small, (intmax_t)large);
}

Test(state_file, a_later_format_is_refused_and_left_alone) {
    static uint8_t bytes[FILE_BYTES_MAX];
    struct henge_transfers *transfers;
    form(MEMBERS);
    const size_t size = read_bytes(stores_state_file(LAST), bytes);
    stores_stop(LAST);
    bytes[4] = STATE_FORMAT_LOG + 1;
    struct bytes_writer checksum = bytes_writer_of(bytes + 24, 8);
    bytes_put_u64(&checksum, hash64(bytes, 24));
    write_bytes(stores_state_file(LAST), bytes, size);
    cr_assert_eq(host_start(LAST), HENGE_OK);
    cr_expect_eq(henge_transfers_create(hosts[LAST].node, &stores_options, &transfers),
                 HENGE_UNSUPPORTED);
    run(2 * SECOND);
    cr_expect(has_cause(LAST, "transfers_refused", "written by a later release"));
    expect_content(stores_state_file(LAST), bytes, size);
}

static uint8_t format_of(int host) {
    static uint8_t bytes[FILE_BYTES_MAX];
    cr_assert_gt(read_bytes(stores_state_file(host), bytes), 4);
    return bytes[4];
}

Test(state_file, no_log_is_written_while_an_upgrade_can_still_be_refused) {
    const struct henge_config *config = &hosts[LAST].config;
    struct generations generations;
    form(MEMBERS);
    stores_stop(LAST);
    const uint8_t image_format = format_of(LAST);
    cr_assert_lt(image_format, STATE_FORMAT_LOG);
    cr_assert_eq(generation_file_read(config->data_dir, config->name, &generations), HENGE_OK);
    generations.has_release = false;
    cr_assert_eq(generation_file_write(config->data_dir, config->name, &generations), HENGE_OK);
    start_with_disk(LAST, -1);
    stores_run(20);
    cr_assert_eq(stores[LAST][0].transfers->schedule.save_ns, TIME_NEVER, "it has saved");
    cr_expect_eq(format_of(LAST), image_format);
    run(30 * SECOND);
    restart(1, 0);
    run(10 * SECOND);
    cr_expect_eq(state_of(LAST), HENGE_TRANSFERS_COMPLETE);
    cr_expect_eq(format_of(LAST), STATE_FORMAT_LOG);
}

/* 0.7.0 has to read it after a refused upgrade. */
Test(state_file, a_store_without_an_identity_keeps_the_first_format) {
    form(1);
    stores[0][0].transfers->creation.origin = ORIGIN_UNNAMED;
    schedule_save(&stores[0][0].transfers->schedule);
    run(SECOND);
    stores_stop(0);
    cr_expect_eq(format_of(0), 1);
}

/* The vectors are h0's log in a store of five, and the image that it left when it stopped. */
Test(state_file, the_stored_log_has_the_stored_image) {
    struct memory memory;
    struct file_content content;
    memory_init(&memory, NULL);
    const struct data_file file = {.directory = STATE_VECTORS, .name = "format", .suffix = "3"};
    cr_assert_eq(store_file_read(&memory, &file, &content), HENGE_OK);
    cr_assert_eq(state_file_image(&memory, &content), HENGE_OK);
    expect_content(STATE_VECTORS "/format.2", content.bytes, content.size);
    store_file_release(&memory, &content);
}

Test(state_file, the_stored_formats_open) {
    static const char *const vectors[] = {STATE_VECTORS "/format.2", STATE_VECTORS "/format.3"};
    static uint8_t bytes[FILE_BYTES_MAX];
    form(1);
    for (size_t i = 0; i < sizeof(vectors) / sizeof(vectors[0]); i++) {
        stores_stop(0);
        write_bytes(stores_state_file(0), bytes, read_bytes(vectors[i], bytes));
        start_with_disk(0, -1);
        const struct henge_transfers *transfers = stores[0][0].transfers;
        cr_expect_eq(henge_ring_members_count(transfers->rings.of[HENGE_RING_CURRENT]), MEMBERS);
        cr_expect_eq(transfers->peers.count, MEMBERS);
        cr_expect(transfers->disk.is_covered && transfers->disk.standing == STANDING_CHECKING);
        cr_expect_neq(peer_table_find(&transfers->peers, hash64_text("h4"))->disk.id, 0);
    }
}
