/* tests/compat/test_compat.c - daemons, commands and files of the released version work together
 * with those of this version. daemons.sh sets HENGE_RELEASED_BIN to the directory of the released
 * programs. */
#include "bench/common/daemons.h"
#include <criterion/criterion.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PATHS_MAX = 1024, PATH_BYTES = 96 };

enum version { RELEASED, PRESENT, VERSIONS };
static const char *const version_names[VERSIONS] = {"the released version", "this version"};

/* Makes the functions of daemons.h run the programs of `version`. */
static void use(enum version version) {
    static char present[512];
    if (present[0] == '\0') {
        snprintf(present, sizeof(present), "%s", daemon_bin());
    }
    const char *released = getenv("HENGE_RELEASED_BIN");
    cr_assert_not_null(released, "run this by tests/compat/daemons.sh");
    setenv("HENGE_BIN", version == RELEASED ? released : present, 1);
}

/* The fields and types of a JSON document, as a set: "members[].name string" and so on. */
struct paths {
    char all[PATHS_MAX][PATH_BYTES];
    size_t count;
};

static bool paths_have(const struct paths *paths, const char *path) {
    for (size_t i = 0; i < paths->count; i++) {
        if (strcmp(paths->all[i], path) == 0) {
            return true;
        }
    }
    return false;
}

static const char *kind_of(const json_t *value) {
    return json_is_string(value)    ? "string"
           : json_is_number(value)  ? "number"
           : json_is_boolean(value) ? "boolean"
           : json_is_object(value)  ? "object"
           : json_is_array(value)   ? "array"
                                    : "null";
}

static void paths_add(struct paths *paths, const char *path, const json_t *value) {
    char text[PATH_BYTES], below[PATH_BYTES];
    cr_assert_lt(snprintf(text, sizeof(text), "%s %s", path, kind_of(value)), PATH_BYTES);
    if (!paths_have(paths, text)) {
        cr_assert_lt(paths->count, PATHS_MAX);
        memcpy(paths->all[paths->count++], text, sizeof(text));
    }
    const char *key;
    json_t *child;
    size_t index;
    json_object_foreach((json_t *)(uintptr_t)value, key, child) {
        if (strstr(key, "supports_") == key) {
            continue; /* undocumented, and addressed to the command of an unsupported release */
        }
        cr_assert_lt(snprintf(below, sizeof(below), "%s.%s", path, key), PATH_BYTES);
        paths_add(paths, below, child);
    }
    json_array_foreach(value, index, child) {
        cr_assert_lt(snprintf(below, sizeof(below), "%s[]", path), PATH_BYTES);
        paths_add(paths, below, child);
    }
}

/* Runs `henge WORDS --json` of a version for a daemon. The output has one or several documents. */
static struct paths *ask(enum version version, const struct daemon *daemon, const char *words) {
    enum { OUTPUT_BYTES = 1 << 20 };
    char command[1024];
    char *output = malloc(OUTPUT_BYTES);
    struct paths *paths = calloc(1, sizeof(*paths));
    use(version);
    snprintf(command, sizeof(command), "%s/henge -s %s/%s.sock %s --json", daemon_bin(),
             daemon->directory, daemon->name, words);
    cr_assert_eq(daemon_run(command, output, OUTPUT_BYTES), 0, "%s", command);
    for (const char *rest = output; *rest != '\0'; rest += strspn(rest, "\n")) {
        json_error_t end;
        json_t *document = json_loads(rest, JSON_DISABLE_EOF_CHECK, &end);
        cr_assert_not_null(document, "%s: %s", command, rest);
        paths_add(paths, "", document);
        json_decref(document);
        rest += end.position;
    }
    free(output);
    cr_assert_gt(paths->count, 1, "%s", command);
    return paths;
}

static void check_fields(const struct daemon daemons[VERSIONS], const char *words) {
    struct paths *before = ask(RELEASED, &daemons[RELEASED], words);
    for (int pair = 1; pair < VERSIONS * VERSIONS; pair++) {
        const enum version asker = (enum version)(pair % VERSIONS);
        const enum version asked = (enum version)(pair / VERSIONS);
        struct paths *now = ask(asker, &daemons[asked], words);
        for (size_t i = 0; i < before->count; i++) {
            cr_assert(paths_have(now, before->all[i]), "%s, henge of %s, henged of %s: no %s",
                      words, version_names[asker], version_names[asked], before->all[i]);
        }
        free(now);
    }
    free(before);
}

/* One daemon of each version, in one cluster. */
static void pair_start(struct daemon daemons[VERSIONS], char directory[128]) {
    use(RELEASED);
    daemons_begin(directory);
    setenv("D", directory, 1); /* used by the commands of the tests */
    const char *first[] = {"--zone", "a", "--meta", "shard=1", NULL};
    cr_assert(daemon_start(&daemons[RELEASED], directory, "released", first));
    const char *second[] = {"--zone", "b", "--meta", "shard=2", "--join", daemons[RELEASED].address,
                            NULL};
    use(PRESENT);
    cr_assert(daemon_start(&daemons[PRESENT], directory, "present", second));
    for (int version = 0; version < VERSIONS; version++) {
        cr_assert(daemon_wait_info(&daemons[version], "members_alive", VERSIONS));
    }
    cr_assert(daemons_wait_agreement(daemons, VERSIONS));
}

static void pair_end(struct daemon daemons[VERSIONS], const char *directory) {
    for (int version = 0; version < VERSIONS; version++) {
        cr_assert_eq(daemon_stop(&daemons[version], SIGTERM), 0);
    }
    daemons_end(directory);
}

Test(compat, commands_and_daemons_of_both_versions_understand_each_other, .timeout = 300) {
    static const char *const words[] = {
        "members", "info",          "lookup user:17 -n 2 --explain",
        "ring",    "ring --ranges", "ring plan --add c:z3 --remove present",
        "events"};
    char directory[128];
    struct daemon daemons[VERSIONS];
    pair_start(daemons, directory);
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        check_fields(daemons, words[i]);
    }
    pair_end(daemons, directory);
}

static void wait_number(const struct daemon *observer, const char *who, const char *key,
                        uint64_t value) {
    for (uint64_t until_ms = daemon_now_ms() + DAEMON_WAIT_MS;
         daemon_number_of(observer, who, key) != value; daemon_sleep_ms(20)) {
        cr_assert_lt(daemon_now_ms(), until_ms, "%s of %s is not told", key, who);
    }
}

/* Each command acts on the daemon of the other version. */
Test(compat, commands_act_on_daemons_of_the_other_version, .timeout = 300) {
    char directory[128];
    struct daemon daemons[VERSIONS];
    pair_start(daemons, directory);
    for (int version = 0; version < VERSIONS; version++) {
        const struct daemon *other = &daemons[VERSIONS - 1 - version];
        const struct daemon *observer = &daemons[version];
        free(ask((enum version)version, other, "set-meta shard=9"));
        free(ask((enum version)version, other, "set-weight 3"));
        wait_number(observer, other->name, "weight", 3);
        free(ask((enum version)version, other, "drain"));
        cr_assert(daemon_wait_text(observer, other->name, "ring_state", "draining"));
        free(ask((enum version)version, other, "activate"));
        cr_assert(daemon_wait_text(observer, other->name, "ring_state", "active"));
    }
    pair_end(daemons, directory);
}

static void run_ok(enum version version, const char *words) {
    char command[2048], output[4096];
    use(version);
    snprintf(command, sizeof(command), "%s/henge %s 2>&1", daemon_bin(), words);
    cr_assert_eq(daemon_run(command, output, sizeof(output)), 0, "%s: %s", command, output);
}

/* Returns the share of all keys that moves between the rings that the two versions have saved. */
static double moved(enum version version) {
    char command[1024], output[1 << 16];
    use(version);
    snprintf(command, sizeof(command),
             "%s/henge ring --json --diff $D/released.ring $D/present.ring", daemon_bin());
    cr_assert_eq(daemon_run(command, output, sizeof(output)), 0, "%s", command);
    json_t *sum = json_loads(output, JSON_DISABLE_EOF_CHECK, NULL);
    const json_t *value = json_object_get(sum, "moved");
    cr_assert(json_is_number(value), "%s", output);
    const double share = json_number_value(value);
    json_decref(sum);
    return share;
}

Test(compat, saved_rings_are_equal_and_open_in_both_versions, .timeout = 300) {
    char directory[128];
    struct daemon daemons[VERSIONS];
    pair_start(daemons, directory);
    run_ok(RELEASED, "-s $D/released.sock ring --save $D/released.ring");
    run_ok(PRESENT, "-s $D/present.sock ring --save $D/present.ring");
    cr_assert_eq(moved(RELEASED), 0);
    cr_assert_eq(moved(PRESENT), 0);
    pair_end(daemons, directory);
}

/* A member that is upgraded. It has the same name, address and data_dir in both versions. */
struct site {
    char name[16];
    char address[64];
    char data[192];
    const char *preset;
    enum version version;
};

static struct site site_make(const char *directory, int number, enum version version) {
    char command[512];
    struct site site = {.address = "127.0.0.1:0", .preset = "local", .version = version};
    snprintf(site.name, sizeof(site.name), "n%d", number);
    snprintf(site.data, sizeof(site.data), "%.127s/%.15s.data", directory, site.name);
    snprintf(command, sizeof(command), "mkdir %s", site.data);
    cr_assert_eq(daemon_run(command, NULL, 0), 0);
    return site;
}

static void site_start(struct daemon *daemon, const char *directory, const struct site *site,
                       const char *seed) {
    char zone[] = {(char)('a' + site->name[1] % 3), '\0'};
    const char *flags[] = {
        "--preset", site->preset, "--bind",   site->address, "--zone", zone, "--ring-token-choices",
        "4",        "--data-dir", site->data, "--join",      seed,     NULL};
    use(site->version);
    cr_assert(daemon_start(daemon, directory, site->name, flags), "%s of %s", site->name,
              version_names[site->version]);
}

enum { MEMBERS_FEWEST = 4, MEMBERS_MOST = 100, OWNERS = 3 };

/* A cluster that is upgraded, and a client that asks its members for owners all the time. */
static struct {
    char directory[128];
    int count;
    struct daemon daemons[MEMBERS_MOST];
    struct site sites[MEMBERS_MOST];
    uint64_t verdicts; /* of the daemons that have been stopped */

    pthread_mutex_t lock; /* for the fields below; the client holds it during a lookup */
    int away;             /* the member that is being replaced, and is not asked */
    bool is_over;
    uint64_t lookups, failures;
} upgrade = {.lock = PTHREAD_MUTEX_INITIALIZER, .away = -1};

/* A lookup has failed unless it names three owners, of which one at least is up. */
static bool lookup_works(const struct daemon *daemon, uint64_t number) {
    char key[32];
    snprintf(key, sizeof(key), "key%llu", (unsigned long long)number);
    json_t *reply = daemon_lookup(daemon, key, OWNERS);
    const json_t *owners = json_object_get(reply, "owners");
    bool is_up = false;
    for (size_t i = 0; i < json_array_size(owners); i++) {
        is_up |= json_is_true(json_object_get(json_array_get(owners, i), "up"));
    }
    const bool works = is_up && json_array_size(owners) == OWNERS;
    json_decref(reply);
    return works;
}

static void *client_run(void *unused) {
    bool is_over = false;
    for (int at = 0; !is_over; at = (at + 1) % upgrade.count) {
        pthread_mutex_lock(&upgrade.lock);
        if (at != upgrade.away) {
            upgrade.failures += !lookup_works(&upgrade.daemons[at], upgrade.lookups++);
        }
        is_over = upgrade.is_over;
        pthread_mutex_unlock(&upgrade.lock);
        daemon_sleep_ms(1);
    }
    return unused;
}

static void client_tell(int away, bool is_over) {
    pthread_mutex_lock(&upgrade.lock);
    upgrade.away = away;
    upgrade.is_over = is_over;
    pthread_mutex_unlock(&upgrade.lock);
}

/* Waits until all members see each other, hold this one active, and name the same owners. */
static void wait_one_cluster(int at) {
    for (int i = 0; i < upgrade.count; i++) {
        const struct daemon *daemon = &upgrade.daemons[i];
        cr_assert(daemon_wait_info(daemon, "members_alive", (uint64_t)upgrade.count));
        cr_assert(daemon_wait_text(daemon, upgrade.sites[at].name, "ring_state", "active"));
        cr_assert(daemon_wait_info(daemon, "ring_pending", 0));
    }
    cr_assert(daemons_wait_agreement(upgrade.daemons, (size_t)upgrade.count));
}

/* Replaces a daemon as an upgrade does: the old process leaves the cluster, and the new one uses
 * its files. */
static void site_replace(int at, enum version version) {
    struct site *site = &upgrade.sites[at];
    const struct daemon *observer = &upgrade.daemons[(at + 1) % upgrade.count];
    const uint64_t before = daemon_number_of(observer, site->name, "generation");
    cr_assert_gt(before, 0);
    client_tell(at, false);
    upgrade.verdicts += daemon_info(&upgrade.daemons[at], "verdicts");
    cr_assert_eq(daemon_stop(&upgrade.daemons[at], SIGTERM), 0);
    site->version = version;
    site_start(&upgrade.daemons[at], upgrade.directory, site, observer->address);
    wait_one_cluster(at);
    client_tell(-1, false);
    cr_assert_gt(daemon_number_of(observer, site->name, "generation"), before);
}

/* Only imported rings and the tree wait for the members that run the release. */
static void expect_features(bool has_old_members) {
    use(PRESENT);
    json_t *status = daemon_ask(&upgrade.daemons[0], "status");
    const json_t *waiting = json_object_get(status, "features_waiting");
    cr_assert_eq(json_object_size(waiting), has_old_members ? 2 : 0);
    cr_assert_eq(json_object_get(waiting, "ring-spec") != NULL, has_old_members);
    cr_assert_eq(json_object_get(waiting, "update-tree") != NULL, has_old_members);
    cr_assert_gt(json_array_size(json_object_get(status, "features")), 0);
    json_decref(status);
}

static void upgrade_begin(void) {
    const char *count = getenv("HENGE_TEST_MEMBERS");
    const long wanted = count != NULL ? strtol(count, NULL, 10) : MEMBERS_FEWEST;
    cr_assert(wanted >= MEMBERS_FEWEST && wanted <= MEMBERS_MOST, "HENGE_TEST_MEMBERS: 4 to 100");
    upgrade.count = (int)wanted;
    use(RELEASED);
    daemons_begin(upgrade.directory);
    for (int i = 0; i < upgrade.count; i++) {
        struct site *site = &upgrade.sites[i];
        *site = site_make(upgrade.directory, i + 1, RELEASED);
        site->preset = "lan"; /* a machine that stalls makes no verdicts */
        site_start(&upgrade.daemons[i], upgrade.directory, site, upgrade.daemons[0].address);
        snprintf(site->address, sizeof(site->address), "%.63s", upgrade.daemons[i].address);
    }
    for (int i = 0; i < upgrade.count; i++) {
        wait_one_cluster(i);
    }
}

/* $HENGE_TEST_MEMBERS: so many daemons instead of four. */
Test(compat, a_cluster_is_upgraded_one_by_one_and_back, .timeout = 800) {
    pthread_t client;
    upgrade_begin();
    cr_assert_eq(pthread_create(&client, NULL, client_run, NULL), 0);
    for (int i = 0; i < upgrade.count; i++) {
        site_replace(i, PRESENT);
        expect_features(i + 1 < upgrade.count);
    }
    for (int i = 0; i < upgrade.count; i++) {
        site_replace(i, RELEASED);
    }
    client_tell(-1, true);
    cr_assert_eq(pthread_join(client, NULL), 0);
    for (int i = 0; i < upgrade.count; i++) {
        upgrade.verdicts += daemon_info(&upgrade.daemons[i], "verdicts");
    }
    fprintf(stderr, "%d daemons upgraded and back: %llu of %llu lookups failed, %llu verdicts\n",
            upgrade.count, (unsigned long long)upgrade.failures,
            (unsigned long long)upgrade.lookups, (unsigned long long)upgrade.verdicts);
    cr_assert(upgrade.lookups > 0 && upgrade.failures == 0 && upgrade.verdicts == 0);
    for (int i = 0; i < upgrade.count; i++) {
        daemon_stop(&upgrade.daemons[i], SIGKILL);
    }
    daemons_end(upgrade.directory);
}

Test(compat, a_released_daemon_follows_the_ring_of_an_ill_member, .timeout = 300) {
    char directory[128];
    struct daemon daemons[VERSIONS];
    pair_start(daemons, directory);
    run_ok(PRESENT, "-s $D/present.sock set-health slow");
    wait_number(&daemons[RELEASED], "present", "vnodes", 50);
    run_ok(PRESENT, "-s $D/present.sock set-health failing");
    wait_number(&daemons[RELEASED], "present", "weight", 0);
    cr_assert(daemons_wait_agreement(daemons, VERSIONS));
    cr_assert_eq(daemon_info(&daemons[RELEASED], "packets_malformed"), 0);
    cr_assert_str_eq(daemon_text_of(&daemons[PRESENT], "released", "health_state"), "healthy");
    pair_end(daemons, directory);
}

Test(compat, both_versions_skip_a_member_that_is_not_serving, .timeout = 300) {
    char directory[128];
    struct daemon daemons[VERSIONS];
    pair_start(daemons, directory);
    run_ok(PRESENT, "-s $D/present.sock set-serving no");
    run_ok(PRESENT, "-s $D/present.sock set-weight 2");
    wait_number(&daemons[RELEASED], "present", "weight", 2);
    run_ok(RELEASED, "-s $D/released.sock set-weight 2");
    wait_number(&daemons[PRESENT], "released", "weight", 2);
    cr_assert_eq(daemon_info(&daemons[PRESENT], "members_not_serving"), 1);
    run_ok(RELEASED, "-s $D/released.sock set-weight 3");
    wait_number(&daemons[PRESENT], "released", "weight", 3);
    cr_assert_eq(daemon_info(&daemons[PRESENT], "members_not_serving"), 1);
    cr_assert(daemons_wait_agreement(daemons, VERSIONS));
    cr_assert_eq(daemon_info(&daemons[RELEASED], "packets_malformed"), 0);
    run_ok(PRESENT, "-s $D/released.sock lookup key -n 2 | grep -q 'present .* skipped'");
    run_ok(PRESENT, "-s $D/present.sock lookup key -n 2 | grep -q 'present .* skipped'");
    pair_end(daemons, directory);
}

/* A whole cluster is killed and starts again in the new version, without seeds. It uses the
 * addresses, generations and tokens that the released version has saved. */
Test(compat, new_daemons_use_the_data_dir_of_released_ones, .timeout = 300) {
    enum { COUNT = 2 };
    char directory[128], choices[COUNT][64];
    uint64_t generations[COUNT];
    struct daemon daemons[COUNT];
    struct site sites[COUNT];
    use(RELEASED);
    daemons_begin(directory);
    for (int i = 0; i < COUNT; i++) {
        sites[i] = site_make(directory, i + 1, RELEASED);
        site_start(&daemons[i], directory, &sites[i], i == 0 ? "" : daemons[0].address);
        snprintf(sites[i].address, sizeof(sites[i].address), "%s", daemons[i].address);
    }
    /* The second shows itself active before it joins too, so only its choices tell that it has
     * chosen. The first had no ring to choose by. */
    for (uint64_t until_ms = daemon_now_ms() + DAEMON_WAIT_MS;
         daemon_text_of(&daemons[1], sites[1].name, "choices")[0] == '\0';) {
        cr_assert_lt(daemon_now_ms(), until_ms, "the second chooses no tokens");
        daemon_sleep_ms(20);
    }
    for (int i = 0; i < COUNT; i++) {
        cr_assert(daemon_wait_info(&daemons[i], "members_alive", COUNT));
        snprintf(choices[i], sizeof(choices[i]), "%s",
                 daemon_text_of(&daemons[i], sites[i].name, "choices"));
        generations[i] = daemon_number_of(&daemons[i], sites[i].name, "generation");
    }
    const char *is_all_saved = "cd $D && test -s n1.data/n1.peers && test -s n2.data/n2.peers && "
                               "test -s n1.data/n1.place && test -s n2.data/n2.place";
    setenv("D", directory, 1);
    for (uint64_t until_ms = daemon_now_ms() + DAEMON_WAIT_MS;
         daemon_run(is_all_saved, NULL, 0) != 0;) {
        cr_assert_lt(daemon_now_ms(), until_ms, "addresses or tokens are not saved");
        daemon_sleep_ms(50);
    }
    for (int i = 0; i < COUNT; i++) {
        daemon_stop(&daemons[i], SIGKILL);
    }
    for (int i = 0; i < COUNT; i++) {
        sites[i].version = PRESENT;
        site_start(&daemons[i], directory, &sites[i], "");
    }
    for (int i = 0; i < COUNT; i++) {
        cr_assert(daemon_wait_info(&daemons[i], "members_alive", COUNT));
        cr_assert(daemon_wait_text(&daemons[i], sites[i].name, "choices", choices[i]));
        cr_assert_gt(daemon_number_of(&daemons[i], sites[i].name, "generation"), generations[i]);
        daemon_stop(&daemons[i], SIGKILL);
    }
    daemons_end(directory);
}
