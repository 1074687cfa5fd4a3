/* Version, features and health in the boot id and the payload version of a record. */
#include "base/random.h"
#include "membership/state/record_marks.h"
#include <criterion/criterion.h>

Test(record_marks, random_boot_ids_have_no_version_and_are_not_supported) {
    struct random random = random_of_seed(1);
    uint32_t marked = 0;
    for (int i = 0; i < 100000; i++) {
        const uint64_t words[] = {random_u64(&random), random_u64(&random)};
        struct record record = {.encoded = (const uint8_t *)words};
        struct henge_version version;
        marked +=
            boot_id_version(record_boot_id(&record), &version) || record_is_supported(&record);
    }
    cr_assert_eq(marked, 0);
}

Test(record_marks, a_version_is_read_back_and_every_bit_is_checked) {
    const struct henge_version written = {1, 2, 3, 0x8001};
    struct henge_version read;
    uint8_t boot_id[RECORD_BOOT_BYTES] = "random!";
    boot_id_mark(boot_id, &written);
    cr_assert_arr_eq(boot_id, "random!\x01\x02\x03\x01\x80", 12);
    cr_assert(boot_id_version(boot_id, &read));
    cr_assert(read.major == 1 && read.minor == 2 && read.patch == 3 && read.features == 0x8001);
    for (unsigned bit = 0; bit < 8 * RECORD_BOOT_BYTES; bit++) {
        boot_id[bit / 8] ^= (uint8_t)(1U << bit % 8);
        cr_assert_not(boot_id_version(boot_id, &read));
        boot_id[bit / 8] ^= (uint8_t)(1U << bit % 8);
    }
}

Test(record_marks, a_payload_version_rises_to_the_next_one_with_the_marks) {
    for (uint32_t least = 0; least < 64; least++) {
        for (uint32_t marks = 0; marks <= MARKS_ALL; marks++) {
            const uint32_t version = payload_version_marked(least, marks);
            cr_assert(version >= least && version <= least + MARKS_ALL);
            cr_assert_eq(version & MARKS_ALL, marks);
        }
    }
}
