#include "core/managed/record/copy_report.h"
#include <criterion/criterion.h>

static void expect_normalized(const char *text, const char *expected) {
    const struct copy_report report = copy_report_read(text);
    char written[COPY_REPORT_BYTES];
    copy_report_write(&report, written);
    cr_expect_str_eq(written, expected);
}

Test(copy_report, merges_the_lags_of_an_owner_and_sorts_by_age) {
    expect_normalized("a 10 1 b 20 2 a 30 4", "a 30 5 b 20 2");
    expect_normalized("a 10 ffffffff a 1 1", "a 10 ffffffff");
}

Test(copy_report, stops_at_a_malformed_owner) {
    expect_normalized(NULL, "");
    expect_normalized("a 10 1 b 20", "a 10 1");
    expect_normalized("a 10 1 x b 20 2", "a 10 1");
    expect_normalized("a 100000000 1", "");
}

Test(copy_report, a_full_one_keeps_the_oldest_and_fits_its_text) {
    struct copy_report report = {0};
    char text[COPY_REPORT_BYTES];
    for (uint32_t i = 0; i < 20; i++) {
        const uint32_t large = UINT32_MAX - i * 7 % 20;
        copy_report_add(&report, (struct copy_lag){large, large, large});
    }
    copy_report_write(&report, text);
    report = copy_report_read(text);
    cr_assert_eq(report.count, COPY_REPORT_PEERS_MAX);
    for (uint32_t i = 0; i < report.count; i++) {
        cr_expect_eq(report.lags[i].keys, UINT32_MAX - i);
    }
}
