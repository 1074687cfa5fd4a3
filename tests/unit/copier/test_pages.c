/* tests/unit/copier/test_pages.c - sets of ranges, the messages, and the setting. */
#include "base/random.h"
#include "henge/config.h"
#include "services/copier/range_set.h"
#include <criterion/criterion.h>

Test(copier_pages, a_task_covers_exactly_the_union_of_its_ranges) {
    static struct range_set set;
    struct random random = random_of_seed(1);
    for (int round = 0; round < 2000; round++) {
        const uint64_t base = round % 2 == 0 ? 0 : UINT64_MAX - 63; /* both ends of the ring */
        uint64_t covered = 0;
        struct henge_task task;
        set.count = (uint32_t)random_below(&random, 12);
        for (uint32_t i = 0; i < set.count; i++) {
            const uint64_t first = random_below(&random, 60),
                           last = first + random_below(&random, 5);
            set.all[i] = (struct henge_hash_range){base + first, base + last};
            covered |= ((UINT64_C(2) << (last - first)) - 1) << first;
        }
        range_set_begin_task(&set, HENGE_TASK_SCAN, (uint64_t[HENGE_CURSOR_WORDS]){}, &task);
        uint64_t found = 0;
        for (uint64_t i = 0; i < 64; i++) {
            found |= (uint64_t)henge_task_covers(&task, base + i) << i;
        }
        cr_assert(found == covered && !henge_task_covers(&task, UINT64_MAX / 2));
        for (size_t i = 1; i < task.ranges_count; i++) {
            cr_assert_gt(task.ranges[i].first, task.ranges[i - 1].last);
        }
    }
}

Test(copier_pages, a_message_of_any_other_length_is_rejected) {
    static struct page_request request = {.ranges_count = 2, .ranges = {{1, 2}, {7, UINT64_MAX}}};
    static struct page_request decoded;
    static uint8_t bytes[PAGE_REQUEST_BYTES_MAX];
    const size_t size = page_request_encode(&request, bytes);
    for (size_t i = 0; i < size + 40; i++) {
        cr_expect_eq(page_request_decode(bytes, i, &decoded), i == size, "%zu bytes", i);
    }
    request.ranges[0].first = 3;
    cr_expect_not(page_request_decode(bytes, page_request_encode(&request, bytes), &decoded));

    struct page_reply reply = {.page_bytes = 16};
    page_reply_encode(&reply, bytes);
    for (size_t i = 0; i < PAGE_REPLY_HEADER_BYTES + 40; i++) {
        cr_expect_eq(page_reply_decode(bytes, i, &reply), i == PAGE_REPLY_HEADER_BYTES + 16);
    }
}

Test(copier_pages, the_rate_is_a_number_or_a_word_but_never_0) {
    static const char *const valid[] = {"unlimited", "paused", "1", "1000000"};
    static const char *const invalid[] = {"0", "", "-1", "1000001", "4294967295", "10MB", "1.5"};
    struct henge_config config;
    char text[32];
    henge_config_init(&config, HENGE_PRESET_LAN);
    for (size_t i = 0; i < sizeof(valid) / sizeof(*valid); i++) {
        cr_expect_eq(henge_config_set(&config, "transfers.mb_per_s", valid[i], nullptr, 0),
                     HENGE_OK);
        cr_expect_eq(henge_config_get(&config, "transfers.mb_per_s", text, sizeof(text)), HENGE_OK);
        cr_expect_str_eq(text, valid[i]);
    }
    for (size_t i = 0; i < sizeof(invalid) / sizeof(*invalid); i++) {
        cr_expect_eq(henge_config_set(&config, "transfers.mb_per_s", invalid[i], nullptr, 0),
                     HENGE_INVALID, "%s", invalid[i]);
    }
}
