/* henge_config_set on one setting at a time: those that are strings, with good, bad and boundary
 * values. */
#include "tests/unit/runtime/config_fixture.h"
#include <criterion/criterion.h>
#include <ctype.h>
#include <stdio.h>
#include <string.h>

Test(config, a_name_has_up_to_63_letters_digits_dots_and_dashes) {
    char text[80];
    config_expect_good("name", "a", "a");
    config_expect_good("name", "Node-1.zone_B", "Node-1.zone_B");
    config_repeat(text, 'n', HENGE_NAME_BYTES - 1);
    config_expect_good("name", text, text);
    config_repeat(text, 'n', HENGE_NAME_BYTES);
    config_expect_bad("name", text);
    for (int byte = 1; byte < 256; byte++) {
        char name[] = {'a', (char)byte, 'b', '\0'};
        bool is_allowed =
            byte < 128 && (isalnum(byte) || byte == '.' || byte == '_' || byte == '-');
        if (is_allowed) {
            config_expect_good("name", name, name);
        } else {
            config_expect_bad("name", name);
        }
    }
    config_expect_bad("name", "");
}

Test(config, a_label_has_up_to_63_bytes_without_control_characters) {
    const char *keys[] = {"role", "region", "zone", "label"};
    char text[80];
    for (size_t i = 0; i < 4; i++) {
        config_expect_good(keys[i], "", "");
        config_expect_good(keys[i], "eu west / 1", "eu west / 1");
        config_repeat(text, 'l', HENGE_LABEL_BYTES - 1);
        config_expect_good(keys[i], text, text);
        config_repeat(text, 'l', HENGE_LABEL_BYTES);
        config_expect_bad(keys[i], text);
        config_expect_bad(keys[i], "two\nlines");
        config_expect_bad(keys[i], "\x1b[31m");
        config_expect_bad(keys[i], "\x7f");
    }
}

Test(config, a_path_has_up_to_255_bytes) {
    char text[HENGE_PATH_BYTES + 8];
    config_expect_good("data_dir", "", "");
    config_expect_good("data_dir", "/var/lib/henge", "/var/lib/henge");
    config_repeat(text, 'p', HENGE_PATH_BYTES - 1);
    config_expect_good("data_dir", text, text);
    config_repeat(text, 'p', HENGE_PATH_BYTES);
    config_expect_bad("data_dir", text);
    config_expect_bad("data_dir", "a\tb");
}

Test(config, bind_and_advertise_are_addresses) {
    config_expect_good("bind", "127.0.0.1:0", "127.0.0.1:0");
    config_expect_good("bind", "0.0.0.0:7946", "0.0.0.0:7946");
    config_expect_good("bind", "[::1]:65535", "[::1]:65535");
    config_expect_good("advertise", "", "");
    config_expect_good("advertise", "10.0.0.1:1", "10.0.0.1:1");
    const char *bad[] = {"1.2.3", "1.2.3.256", "7946",      "1.2.3.4:", "1.2.3.4:65536",
                         ":1",    "[::1",      "[1.2.3.4]", "a b"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        config_expect_bad("bind", bad[i]);
        config_expect_bad("advertise", bad[i]);
    }
    config_expect_bad("bind", "");
    config_expect_bad("advertise", "10.0.0.1:0");
    config_expect_bad("advertise", "0.0.0.0:7946");
    config_expect_bad("advertise", "[::]:7946");
}

Test(config, seeds_are_a_list_with_commas) {
    config_expect_good("join", "", "");
    config_expect_good("join", "a:1", "a:1");
    config_expect_good("join", "seed-1.example.com:7946, 10.0.0.1:7946 ,[::1]:7946",
                       "seed-1.example.com:7946,10.0.0.1:7946,[::1]:7946");
    config_expect_good("join", "a:1,a:1", "a:1"); /* the same seed once */
    const char *bad[] = {"-",         "a:",    "a:0",     "a:65536",       ":1",
                         "a:1,2",     "a:1/",  "a:1|b:2", "tcp://a:1",     "::1:7946",
                         "::1:17946", "[a]:1", "a:+1",    "10.0.0.1 7946", "a:000001"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        config_expect_bad("join", bad[i]);
    }
}

Test(config, the_port_is_optional) {
    const char *cases[][2] = {{"10.0.0.1", "10.0.0.1:7946"},
                              {"::1", "[::1]:7946"},
                              {"[::1]", "[::1]:7946"},
                              {"fd00::1:2", "[fd00::1:2]:7946"},
                              {"[fd00::1:7946]", "[fd00::1:7946]:7946"},
                              {"fd00::7946", "[fd00::7946]:7946"},
                              {"fe80::1%eth0", "[fe80::1%eth0]:7946"},
                              {"eth0", "eth0:7946"},
                              {"a.example.", "a.example.:7946"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        config_expect_good("bind", cases[i][0], cases[i][1]);
        config_expect_good("join", cases[i][0], cases[i][1]);
        config_expect_good("advertise", cases[i][0], cases[i][0]); /* takes the port of bind */
    }
    config_expect_good("join", "a, a:7946; b", "a:7946,b:7946");
    config_expect_good("join", "[::1], [::2]", "[::1]:7946,[::2]:7946");
    config_expect_good("join", "[[::1], a]", "[::1]:7946,a:7946");
}

Test(config, seeds_may_have_other_separators) {
    const char *lists[] = {"a:1 b:2",      "a:1; b:2",   "a:1, b:2,",
                           "a:1 , b:2 ;",  "[a:1, b:2]", "\"a:1\", \"b:2\"",
                           "\"a:1, b:2\"", "a:1\nb:2\n", "['a:1','b:2']"};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        config_expect_good("join", lists[i], "a:1,b:2");
    }
    config_expect_good("join", "[[::1]:1, [::2]:2]", "[::1]:1,[::2]:2");
}

/* Each names the part that is wrong and what to write. */
Test(config, a_bad_address_is_explained) {
    const char *cases[][3] = {
        {"bind", "127.0.0.1:70000", "the port must be a number from 1 to 65535"},
        {"join", "a:0", "the port must be a number from 1 to 65535"},
        {"join", "a:1 ; old seed", "\"old\": start a comment with '#'"},
        {"join", "file:/etc/seeds (copy)", "use a path without blanks"},
        {"join", "file:/etc/seeds, a:0", "the port must be a number"},
        {"join", "file:seeds", "the path must be absolute"},
        {"join", "udp://a:1", "not a URL"},
        {"bind", "::1:7946", "an IPv6 address with a port needs brackets"},
        {"bind", ":7946", "the host is missing"},
        {"bind", "127.0.0.1:http", "\"127.0.0.1:http\": the port must be a number"},
        {"advertise", "10.0.0.1:0", "cannot connect to a wildcard address or to port 0"},
        {"weight", "101", "weight: 101 is out of range; expected 0..100"},
        {"probe.period_ms", "2m", "120000 is out of range; expected 10..60000 ms"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct fixture fixture = config_fresh();
        cr_assert_eq(config_try(&fixture, cases[i][0], cases[i][1]), HENGE_INVALID);
        cr_expect_not_null(strstr(fixture.reason, cases[i][2]), "%s, not: %s", fixture.reason,
                           cases[i][2]);
    }
}

Test(config, a_reason_shows_no_control_characters_of_the_value) {
    config_expect_bad("join", "\x1b[31mhost:7946");
    config_expect_bad("bind", "\x1b[31mhost:7946");
    config_expect_bad("advertise", "\x1b[31mhost:7946");
}

Test(config, pasted_punctuation_never_silently_becomes_part_of_a_value) {
    config_expect_bad("zone", "\xe2\x80\x9cwest\xe2\x80\x9d");
    config_expect_bad("zone", "\xc2\xa0west");
    config_expect_bad("zone", "west\xc2\xa0");
    config_expect_bad("meta", "rack=r1, note=\xe2\x80\x98x\xe2\x80\x99");
    config_expect_good("zone", "'west\xc2\xa0'", "\"west\xc2\xa0\"");
    config_expect_good("zone", "it\xe2\x80\x99s", "it\xe2\x80\x99s");
}

Test(config, the_directory_of_a_seed_source_may_contain_blanks) {
    config_expect_good("join", "file:/srv/my own cluster/seeds h1 exec:/a b/c",
                       "file:/srv/my own cluster/seeds,h1:7946,exec:/a b/c");
    config_expect_good("join", "file:/seeds h1", "file:/seeds,h1:7946");
    config_expect_bad("join", "exec:/bin/cat /seeds");
}

Test(config, quotes_and_blanks_around_a_value_are_not_part_of_it) {
    const char *east[] = {"\"east\"", "'east'", " east ", "east\r\n"};
    for (size_t i = 0; i < sizeof(east) / sizeof(east[0]); i++) {
        config_expect_good("zone", east[i], "east");
    }
    config_expect_good("zone", "5\" disks", "5\" disks");
    config_expect_good("zone", "'\"east\"'", "\"\"east\"\""); /* as set takes it again */
    config_expect_good("zone", "\" east\"", "\" east\"");
    config_expect_good("zone", "\"\"", "");
    config_expect_bad("zone", "\"east");
    config_expect_bad("zone", "\"");
    config_expect_good("zone", "z\xfcrich", "z\xfcrich"); /* Latin-1; the log warns of it */
    config_expect_good("ring.roles", "store, cache", "store,cache");
    config_expect_good("affinity", "0, 1 ,2", "0,1,2");
}

Test(config, up_to_sixteen_seeds_add_up) {
    struct fixture fixture = config_fresh();
    char seed[32];
    for (int i = 0; i < HENGE_SEEDS_MAX; i++) {
        snprintf(seed, sizeof(seed), "host%d:1", i);
        cr_assert_eq(config_try(&fixture, "join", seed), HENGE_OK);
        cr_assert_eq(fixture.config.seeds_count, (size_t)i + 1);
    }
    cr_assert_eq(config_try(&fixture, "join", "host3:1"), HENGE_OK,
                 "one that is there needs no room");
    cr_assert_eq(config_try(&fixture, "join", "onemore:1"), HENGE_INVALID);
    cr_assert_eq(strncmp(fixture.reason, "join: ", 6), 0);
    cr_assert_eq(fixture.config.seeds_count, HENGE_SEEDS_MAX);
}

Test(config, a_list_with_a_bad_seed_adds_none) {
    struct fixture fixture = config_fresh();
    cr_assert_eq(config_try(&fixture, "join", "good:1,bad:"), HENGE_INVALID);
    cr_assert_eq(fixture.config.seeds_count, 0);
    char seed[HENGE_ENDPOINT_BYTES + 2];
    config_repeat(seed, 'h', HENGE_ENDPOINT_BYTES - 3);
    strncat(seed, ":1", 3);
    cr_assert_eq(strlen(seed), HENGE_ENDPOINT_BYTES - 1);
    config_expect_good("join", seed, seed);
    config_repeat(seed, 'h', HENGE_ENDPOINT_BYTES - 2);
    strncat(seed, ":1", 3);
    config_expect_bad("join", seed);
}

Test(config, affinity_is_a_word_or_a_list_of_cpus) {
    const char *good[] = {"auto", "none", "0", "0,1", "2,1,0", "7,7,7", "1023"};
    for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
        config_expect_good("affinity", good[i], good[i]);
    }
    const char *bad[] = {"",    "all", "0,",      ",0",   "0,,1",   "0 1",       "-1",
                         "0-2", "0x1", "0,1,2,3", "1024", "auto,0", "4294967296"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        config_expect_bad("affinity", bad[i]);
    }
}

Test(config, roles_of_rings_are_up_to_four_distinct_labels) {
    char full[64];
    config_repeat(full, 'r', 63);
    full[63] = '\0';
    const char *const good[] = {"", "store", "store,cache", "a,b,c,d", full};
    for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
        config_expect_good("ring.roles", good[i], good[i]);
    }
    char long_one[80];
    config_repeat(long_one, 'r', 64);
    long_one[64] = '\0';
    const char *const bad[] = {",",         "store,", ",store", "a,,b",
                               "a,b,c,d,e", "a,b,a",  "a,b\nc", long_one};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        config_expect_bad("ring.roles", bad[i]);
    }
}

Test(config, metadata_pairs_add_up_and_replace_those_with_the_same_key) {
    struct fixture fixture = config_fresh();
    cr_assert_eq(config_try(&fixture, "meta", "rack=7"), HENGE_OK);
    cr_assert_eq(config_try(&fixture, "meta", "ra=8"), HENGE_OK);
    cr_assert_eq(config_try(&fixture, "meta", "url=http://x/?a=b"), HENGE_OK);
    cr_assert_str_eq(fixture.config.metadata, "rack=7\nra=8\nurl=http://x/?a=b");
    cr_assert_eq(config_try(&fixture, "meta", "rack="), HENGE_OK);
    cr_assert_str_eq(fixture.config.metadata, "ra=8\nurl=http://x/?a=b\nrack=");
    cr_assert_eq(config_try(&fixture, "meta", "ra=1\nnew=2"), HENGE_OK);
    cr_assert_str_eq(fixture.config.metadata, "url=http://x/?a=b\nrack=\nra=1\nnew=2");
    cr_assert_eq(config_try(&fixture, "meta", ""), HENGE_OK);
    cr_assert_str_eq(fixture.config.metadata, "url=http://x/?a=b\nrack=\nra=1\nnew=2");
    config_expect_good("meta", "k=gr\xc3\xbc\xc3\x9f", "k=gr\xc3\xbc\xc3\x9f");
    const char *bad[] = {"rack", "=7", "a b=1", "\x01=1", "\xc3\xbc=1", "a=\x01", "a=1\n\nb=2"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        config_expect_bad("meta", bad[i]);
    }
}

/* Typed text and the lines it becomes. What can be read in two ways is one pair, as in 0.1.0. */
Test(config, a_comma_separates_pairs_only_where_that_is_unambiguous) {
    const char *cases[][2] = {
        {"rack=r1, disk=ssd", "rack=r1\ndisk=ssd"},
        {"rack=r1,disk=ssd,", "rack=r1\ndisk=ssd"},
        {"rack=r1; disk=ssd", "rack=r1\ndisk=ssd"},
        {"rack = r1", "rack=r1"},
        {"\"rack=r1\"", "rack=r1"},
        {"'rack=r1, disk=ssd'", "rack=r1\ndisk=ssd"},
        {"rack=\"r1\", disk='ssd'", "rack=r1\ndisk=ssd"},
        {"note=a, b", "note=a, b"},
        {"note=a, b,", "note=a, b,"},
        {"note=top floor, left", "note=top floor, left"},
        {"json={\"a\":1, \"b\":2}", "json={\"a\":1, \"b\":2}"},
        {"url=http://x/?a=1&b=2", "url=http://x/?a=1&b=2"},
        {"note=\"a, b=c\"", "note=a, b=c"},
        {"note=\"a, b=c\", disk=ssd", "note=a, b=c\ndisk=ssd"},
        {"note=' a '", "note= a "},
        {"note=a, b, disk=ssd", "note=a, b, disk=ssd"},
        {"url=http://x/?a=1,b=2", "url=http://x/?a=1,b=2"},
        {"rack=r1 disk=ssd", "rack=r1 disk=ssd"},
        {"note=\"a, b", "note=\"a, b"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct fixture fixture = config_fresh(), again = config_fresh();
        char text[256];
        cr_assert_eq(config_try(&fixture, "meta", cases[i][0]), HENGE_OK, "%s", fixture.reason);
        cr_expect_str_eq(fixture.config.metadata, cases[i][1], "%s", cases[i][0]);
        cr_assert_eq(henge_config_get(&fixture.config, "meta", text, sizeof(text)), HENGE_OK);
        cr_assert_eq(config_try(&again, "meta", text), HENGE_OK, "%s", again.reason);
        cr_expect_str_eq(again.config.metadata, fixture.config.metadata, "by way of %s", text);
    }
}

Test(config, metadata_holds_1024_bytes_counting_two_a_pair) {
    char pair[HENGE_METADATA_BYTES + 8] = "k=";
    config_repeat(pair + 2, 'v', HENGE_METADATA_BYTES - 3); /* 1 + 1021 + 2 = 1024 */
    config_expect_good("meta", pair, pair);
    config_repeat(pair + 2, 'v', HENGE_METADATA_BYTES - 2);
    config_expect_bad("meta", pair);
    struct fixture fixture = config_fresh();
    config_repeat(pair + 2, 'v', 1000);
    cr_assert_eq(config_try(&fixture, "meta", pair), HENGE_OK);                   /* 1003 */
    cr_assert_eq(config_try(&fixture, "meta", "key=0123456789abcdef"), HENGE_OK); /* + 21 = 1024 */
    cr_assert_eq(config_try(&fixture, "meta", "x="), HENGE_INVALID);
    cr_assert_eq(config_try(&fixture, "meta", "key=0123456789abcdefg"), HENGE_INVALID);
    cr_assert_eq(config_try(&fixture, "meta", "key=0123456789abcdeF"), HENGE_OK);
    char key[300];
    config_repeat(key, 'k', 255);
    key[255] = '=';
    key[256] = '\0';
    config_expect_good("meta", key, key);
    config_repeat(key, 'k', 256);
    key[256] = '=';
    key[257] = '\0';
    config_expect_bad("meta", key);
}

Test(config, metadata_holds_64_pairs) {
    struct fixture fixture = config_fresh();
    char pair[16];
    for (int i = 0; i < HENGE_METADATA_PAIRS_MAX; i++) {
        snprintf(pair, sizeof(pair), "k%d=v", i);
        cr_assert_eq(config_try(&fixture, "meta", pair), HENGE_OK, "%d", i);
    }
    cr_assert_eq(config_try(&fixture, "meta", "more=v"), HENGE_INVALID);
    cr_assert_eq(strncmp(fixture.reason, "meta: ", 6), 0, "%s", fixture.reason);
    cr_assert_eq(config_try(&fixture, "meta", "k63=other"), HENGE_OK);
}

Test(config, secrets_are_hexadecimal_and_never_shown) {
    char hex[80];
    config_repeat(hex, 'a', 64);
    config_expect_good("key", hex, "set");
    config_repeat(hex, 'B', 32);
    config_expect_good("ring_salt", hex, "set");
    const char *keys[] = {"key", "ring_salt"};
    for (size_t i = 0; i < 2; i++) {
        size_t digits = i == 0 ? 64 : 32;
        config_expect_bad(keys[i], "");
        config_repeat(hex, 'a', digits - 1);
        config_expect_bad(keys[i], hex);
        config_repeat(hex, 'a', digits + 1);
        config_expect_bad(keys[i], hex);
        config_repeat(hex, 'a', digits);
        hex[digits - 1] = 'g';
        config_expect_bad(keys[i], hex);
        struct fixture fixture = config_fresh();
        cr_assert_eq(config_try(&fixture, keys[i], hex), HENGE_INVALID);
        cr_assert_null(strstr(fixture.reason, "aaaa"), "a secret in a reason");
        char text[16];
        cr_assert_eq(henge_config_get(&fixture.config, keys[i], text, sizeof(text)), HENGE_OK);
        cr_assert_str_eq(text, "unset");
    }
    struct fixture fixture = config_fresh();
    config_repeat(hex, '0', 64);
    hex[1] = '1';
    hex[62] = 'f';
    cr_assert_eq(config_try(&fixture, "key", hex), HENGE_OK);
    cr_assert_eq(fixture.config.key[0], 0x01);
    cr_assert_eq(fixture.config.key[31], 0xf0);
    cr_assert_eq(fixture.config.has_key, 1);
}

Test(config, a_store_url_with_credentials_is_rejected_without_showing_them) {
    const char *good[] = {"", "none", "etcd://a:2379,b:2379/key", "file:///run/henge@1/topology"};
    for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
        config_expect_good("topology.store", good[i], good[i]);
    }
    char too_long[2 * HENGE_URL_BYTES] = "etcd://root:hunter2@";
    config_repeat(too_long + strlen(too_long), 'a', HENGE_URL_BYTES);
    const char *bad[] = {"etcd://root:hunter2@a:2379",
                         "etcd://root:hunter2/x@a:2379",
                         "etcd://a:2379?password=hunter2",
                         "file://root:hunter2@a/topology",
                         "root:hunter2",
                         "etcd://\thunter2",
                         too_long};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        struct fixture fixture = config_fresh();
        config_expect_bad("topology.store", bad[i]);
        cr_assert_eq(config_try(&fixture, "topology.store", bad[i]), HENGE_INVALID);
        cr_assert_null(strstr(fixture.reason, "hunter2"), "%s", fixture.reason);
    }
}
