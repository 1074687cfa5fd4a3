/* The texts of the files in data_dir: what is written is read again, and damage is reported. */
#include "base/hash.h"
#include "core/storage/data_file.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void file_put(const char *path, const char *text, size_t bytes) {
    FILE *file = fopen(path, "w");
    cr_assert_not_null(file);
    cr_assert_eq(fwrite(text, 1, bytes, file), bytes);
    fclose(file);
}

Test(peers_file, is_read_as_written_and_damage_is_reported) {
    static const char *const damaged[] = {
        "",
        "nothing",
        "# henge peers",
        "# other peers\n127.0.0.1:1\n",
        "# henge peers\n127.0.0.1:1",
        "# henge peers\n127.0.0.1:0\n",
        "# henge peers\n127.0.0.1\n",
        "# henge peers\n\n",
        "# henge peers\n127.0.0.1:1 \n",
        "# henge peers\n127.0.0.1:1 0123456789abcde\n",
        "# henge peers\n127.0.0.1:1 0123456789abcdef0\n",
        "# henge peers\n127.0.0.1:1 -123456789abcdef\n",
        "# henge peers\n127.0.0.1:1\n127.0.0.1:2\n127.0.0.1:\n",
        "# henge peers\n127.0.0.1:1\nlocalhost:2\n",
    };
    char directory[] = "/tmp/henge-test-XXXXXX";
    char path[64];
    static char large[1 << 16];
    struct former_peer peers[PEERS_FILE_MAX], again[PEERS_FILE_MAX];
    uint32_t count = 9;
    cr_assert_not_null(mkdtemp(directory));
    snprintf(path, sizeof(path), "%s/n.peers", directory);
    cr_assert_eq(peers_file_read(directory, "n", again, &count), HENGE_OK);
    cr_assert_eq(count, 0, "no file is an empty list");
    for (uint32_t i = 0; i < PEERS_FILE_MAX; i++) {
        char text[HENGE_ADDRESS_TEXT_BYTES];
        snprintf(text, sizeof(text), i % 2 ? "[fe80::%x]:%u" : "127.0.0.%u:%u", i, 65000 + i);
        cr_assert_eq(henge_address_parse(text, &peers[i].address), HENGE_OK, "%s", text);
        peers[i].name_hash = UINT64_MAX - i;
    }
    cr_assert_eq(peers_file_write(directory, "n", peers, PEERS_FILE_MAX), HENGE_OK);
    cr_assert_eq(peers_file_read(directory, "n", again, &count), HENGE_OK);
    cr_assert_eq(count, PEERS_FILE_MAX);
    for (uint32_t i = 0; i < count; i++) {
        cr_assert_arr_eq(&peers[i].address, &again[i].address, sizeof(peers[i].address));
        cr_assert_eq(peers[i].name_hash, again[i].name_hash);
    }
    cr_assert_eq(peers_file_write(directory, "n", peers, 1), HENGE_OK);
    file_put(path, "# henge peers\n127.0.0.1:1\n", 26);
    cr_assert_eq(peers_file_read(directory, "n", again, &count), HENGE_OK);
    cr_assert(count == 1 && again[0].name_hash == 0, "a list without names");
    for (size_t i = 0; i < sizeof(damaged) / sizeof(damaged[0]); i++) {
        file_put(path, damaged[i], strlen(damaged[i]));
        cr_assert_eq(peers_file_read(directory, "n", again, &count), HENGE_CORRUPT, "%s",
                     damaged[i]);
        cr_assert_eq(count, 0);
    }
    file_put(path, "# henge peers\n127.0.0.1:1\n\0\n", 28);
    cr_assert_eq(peers_file_read(directory, "n", again, &count), HENGE_CORRUPT);
    size_t used = (size_t)snprintf(large, sizeof(large), "# henge peers\n");
    for (uint32_t i = 0; i <= PEERS_FILE_MAX; i++) {
        used += (size_t)snprintf(large + used, sizeof(large) - used, "127.0.0.1:%u\n", i + 1);
    }
    file_put(path, large, used);
    cr_assert_eq(peers_file_read(directory, "n", again, &count), HENGE_CORRUPT, "one too many");
    memset(large, '1', sizeof(large));
    file_put(path, large, sizeof(large));
    cr_assert_eq(peers_file_read(directory, "n", again, &count), HENGE_CORRUPT);
    unlink(path);
    rmdir(directory);
    cr_assert_eq(peers_file_write(directory, "n", peers, 1), HENGE_SYSTEM);
}

/* Release 0.7.0 has written both texts. */
Test(peers_file, takes_its_names_from_peer_ids_and_then_deletes_that) {
    static const char addresses[] = "# henge peers\n127.0.0.1:7002\n";
    static const char names[] = "824ebfccf64b4eafc5fb2797726d8877\n";
    char directory[] = "/tmp/henge-test-XXXXXX";
    char path[64], ids_path[64];
    struct former_peer peers[PEERS_FILE_MAX];
    uint32_t count;
    cr_assert_not_null(mkdtemp(directory));
    snprintf(path, sizeof(path), "%s/n.peers", directory);
    snprintf(ids_path, sizeof(ids_path), "%s/n.peer_ids", directory);
    file_put(path, addresses, strlen(addresses));
    file_put(ids_path, names, strlen(names));
    for (int round = 0; round < 2; round++) {
        cr_assert_eq(peers_file_read(directory, "n", peers, &count), HENGE_OK);
        cr_assert(count == 1 && peers[0].name_hash == hash64_text("n2"), "round %d", round);
        cr_assert_eq(peers_file_write(directory, "n", peers, count), HENGE_OK);
        cr_assert_neq(access(ids_path, F_OK), 0);
    }
    unlink(path);
    rmdir(directory);
}

Test(generation_file, is_read_as_written_and_damage_is_reported) {
    char directory[] = "/tmp/henge-test-XXXXXX";
    char path[64];
    const struct generations written = {.latest = 1234567890123, .accepted = 1234567880000};
    struct generations read = {1, 1, true};
    cr_assert_not_null(mkdtemp(directory));
    cr_assert_eq(generation_file_read(directory, "n", &read), HENGE_OK);
    cr_assert(read.latest == 0 && read.accepted == 0);
    cr_assert_eq(generation_file_write(directory, "n", &written), HENGE_OK);
    cr_assert_eq(generation_file_read(directory, "n", &read), HENGE_OK);
    cr_assert(read.latest == written.latest && read.accepted == written.accepted);
    snprintf(path, sizeof(path), "%s/n.generation", directory);
    static const char *const old[] = {"1234567890123\n", "1234567890123", "1234567890123\nx\n"};
    for (size_t i = 0; i < sizeof(old) / sizeof(old[0]); i++) {
        file_put(path, old[i], strlen(old[i]));
        cr_assert_eq(generation_file_read(directory, "n", &read), HENGE_OK);
        cr_assert(read.latest == written.latest && read.accepted == written.latest, "%s", old[i]);
    }
    static const char *const damaged[] = {"not a number", "", "-5\n", "18446744073709551615\n",
                                          "12 13\n"};
    for (size_t i = 0; i < sizeof(damaged) / sizeof(damaged[0]); i++) {
        file_put(path, damaged[i], strlen(damaged[i]));
        cr_assert_eq(generation_file_read(directory, "n", &read), HENGE_CORRUPT, "%s", damaged[i]);
        cr_assert_eq(read.latest, 0);
    }
    unlink(path);
    rmdir(directory);
    cr_assert_eq(generation_file_write(directory, "n", &written), HENGE_SYSTEM);
}

Test(generation_file, a_generation_is_above_accepted_ones_and_ignores_a_clock_that_was_ahead) {
    const uint64_t now = 1800000000000, day = UINT64_C(24) * 3600 * 1000, year = 365 * day;
    const struct {
        struct generations before;
        uint64_t clock, next;
    } cases[] = {
        {{0, 0, true}, now, now},
        {{now - day, now - day, true}, now, now},
        {{now, now, true}, now, now + 1},
        {{now + day, now - day, true}, now, now + day + 1},      /* the clock was set back a day, */
        {{now, now - day, true}, now - 40 * year, now + 1},      /* or to 1987 */
        {{now + 2 * year, now - day, true}, now, now},           /* it was two years ahead, */
        {{now + 2 * year, 0, true}, now, now},                   /* in the first life, too */
        {{now + 2 * year, now + day, true}, now, now + day + 1}, /* and is a little slow now */
        {{now + 2 * year, now + 2 * year, true}, now, now + 2 * year + 1}, /* for all members */
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        cr_expect_eq(generation_next(&cases[i].before, cases[i].clock), cases[i].next, "%zu", i);
    }
}

Test(token_file, is_read_as_written_and_damage_is_reported) {
    char directory[] = "/tmp/henge-test-XXXXXX";
    char path[64];
    struct tokens place;
    cr_assert_not_null(mkdtemp(directory));
    snprintf(path, sizeof(path), "%s/n.place", directory);
    cr_assert_eq(token_file_read(directory, "n", &place), HENGE_OK);
    cr_assert_not(place.are_chosen);
    cr_assert_eq(token_file_write(directory, "n", &place), HENGE_OK);
    cr_assert_eq(token_file_read(directory, "n", &place), HENGE_OK);
    cr_assert(place.are_chosen && place.choices_bytes == 0);
    struct tokens full = {.are_chosen = true, .choices_bytes = HENGE_RING_CHOICES_BYTES};
    for (size_t i = 0; i < sizeof(full.choices); i++) {
        full.choices[i] = (uint8_t)(255 - i);
    }
    cr_assert_eq(token_file_write(directory, "n", &full), HENGE_OK);
    cr_assert_eq(token_file_read(directory, "n", &place), HENGE_OK);
    cr_assert(place.are_chosen && place.choices_bytes == sizeof(full.choices));
    cr_assert(memcmp(place.choices, full.choices, sizeof(full.choices)) == 0);
    static const char *const damaged[] = {"", "0f", "0f1\n", "0x\n", "0f\n\n", "0g\n", "1000\n"};
    for (size_t i = 0; i < sizeof(damaged) / sizeof(damaged[0]); i++) {
        file_put(path, damaged[i], strlen(damaged[i]));
        cr_assert_eq(token_file_read(directory, "n", &place), HENGE_CORRUPT, "%s", damaged[i]);
        cr_assert_not(place.are_chosen);
    }
    char large[2 * HENGE_RING_CHOICES_BYTES + 3];
    memset(large, '1', sizeof(large));
    large[sizeof(large) - 1] = '\n';
    file_put(path, large, sizeof(large));
    cr_assert_eq(token_file_read(directory, "n", &place), HENGE_CORRUPT, "one too many");
    file_put(path, "0\0\n", 3);
    cr_assert_eq(token_file_read(directory, "n", &place), HENGE_CORRUPT);
    unlink(path);
    rmdir(directory);
    cr_assert_eq(token_file_write(directory, "n", &full), HENGE_SYSTEM);
}
