/* What the log says about senders whose packets are refused. */
#include "base/clock.h"
#include "core/diagnostics/node_log.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

enum { FLOOD_PACKETS = 1000000, FLOOD_MINUTES = 10, LINE_BYTES = 512 };

struct lines {
    uint32_t count;
    char last[LINE_BYTES];
};

static void take_line(void *context, enum henge_log_level level, const char *line) {
    struct lines *lines = context;
    cr_assert_eq(level, HENGE_LOG_WARN);
    lines->count++;
    snprintf(lines->last, sizeof(lines->last), "%s", line);
}

static struct henge_log log_to(struct lines *lines) {
    return (struct henge_log){.size_bytes = sizeof(struct henge_log),
                              .context = lines,
                              .level = HENGE_LOG_WARN,
                              .write = take_line};
}

static struct henge_address address_of(const char *text) {
    struct henge_address address;
    cr_assert_eq(henge_address_parse(text, &address), HENGE_OK);
    return address;
}

Test(refusal_log, names_the_sender_and_the_reason_once) {
    struct lines lines = {0};
    struct henge_log log = log_to(&lines);
    struct refusal_log refusals = {.log = &log};
    struct henge_address one = address_of("10.0.0.1:7946"), other = address_of("[fd00::2]:0");
    uint64_t now_ns = NS_PER_S;
    for (int i = 0; i < 5; i++) {
        refusal_log_write(&refusals, "a", &one, "wrong key", now_ns);
    }
    cr_assert_eq(lines.count, 1);
    cr_assert_str_eq(lines.last, "a: dropping packets from 10.0.0.1:7946: wrong key");
    refusal_log_write(&refusals, "a", &other, "wrong key", now_ns);
    cr_assert_str_eq(lines.last, "a: dropping packets from [fd00::2]: wrong key");
    refusal_log_write(&refusals, "a", &one, "wrong label", now_ns);
    cr_assert_str_eq(lines.last, "a: dropping packets from 10.0.0.1:7946: wrong label (4 similar "
                                 "messages suppressed)");
    cr_assert_eq(lines.count, 3);
}

/* From as many addresses as an attacker can write into a packet. */
Test(refusal_log, a_flood_makes_few_lines) {
    struct lines lines = {0};
    struct henge_log log = log_to(&lines);
    struct refusal_log refusals = {.log = &log};
    struct henge_address sender = address_of("10.0.0.1:7946");
    for (uint32_t i = 0; i < FLOOD_PACKETS; i++) {
        const uint64_t now_ns = FLOOD_MINUTES * 60 * NS_PER_S / FLOOD_PACKETS * i;
        memcpy(sender.bytes, &i, sizeof(i));
        refusal_log_write(&refusals, "a", &sender, i % 2 == 0 ? "one" : "other", now_ns);
    }
    cr_assert_geq(lines.count, REFUSAL_LINES);
    cr_assert_leq(lines.count, REFUSAL_LINES + FLOOD_MINUTES);
}
