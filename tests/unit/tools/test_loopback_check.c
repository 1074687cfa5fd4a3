/* The warning for a node on loopback with seeds on other hosts. */
#include "admin/support/background_join.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

static char text[1024];

static bool check(const char *bind, const char *seed) {
    struct henge_config config = {.seeds_count = 1};
    snprintf(config.bind, sizeof(config.bind), "%s", bind);
    snprintf(config.seeds[0], sizeof(config.seeds[0]), "%s", seed);
    return loopback_check(&config, text, sizeof(text));
}

Test(loopback_check, a_seed_on_another_host_is_reported_with_the_remedy) {
    cr_assert(check("127.0.0.1:7000", "192.0.2.1:7946"));
    cr_expect_not_null(strstr(text, "listens on 127.0.0.1:7000"), "%s", text);
    cr_expect_not_null(strstr(text, "seed 192.0.2.1:7946"), "%s", text);
    cr_expect_not_null(strstr(text, "--bind 0.0.0.0:7000 --advertise ADDRESS:7000"), "%s", text);
    cr_assert(check("127.0.0.1:0", "192.0.2.1:7946"));
    cr_expect_not_null(strstr(text, "--advertise ADDRESS:7946"), "%s", text);
}

Test(loopback_check, reachable_seeds_are_not_reported) {
    cr_expect_not(check("127.0.0.1:7946", "127.0.0.5:7946"));
    cr_expect_not(check("127.0.0.1:7946", "localhost:7946"));
    cr_expect_not(check("192.0.2.7:7946", "192.0.2.1:7946"));
    cr_expect_not(check("0.0.0.0:7946", "192.0.2.1:7946"));
}
