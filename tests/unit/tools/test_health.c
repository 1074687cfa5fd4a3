/* What the replies of a daemon say about its cluster, and how `henge` tells it. */
#include "admin/common/health.h"
#include "admin/common/json_tools.h"
#include "tools/henge/cli/show.h"
#include "tools/henge/cli/verbs.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

enum { LINES = 24, COLUMNS = 80 };

/* `severity` is that of its only condition, or NULL if it has none. */
static json_t *info_of(int agreement_permille, const char *severity) {
    json_t *info = json_pack(
        "{ss ss ss ss ss si sf sb si s[]}", "name", "n1", "address", "127.0.0.1:1", "status",
        "ALIVE", "ring_state", "active", "henge_version", "0.8.0", "members_alive", 3, "agreement",
        agreement_permille / 1000.0, "has_majority", true, "absences", 1, "conditions");
    if (severity != NULL) {
        json_put(info, "conditions",
                 json_pack("[{ss ss ss ss}]", "name", "some_name", "severity", severity, "cause",
                           "n1 has a problem with a cause that is too long to fit on one line of "
                           "a small terminal",
                           "remedy", "run 'henge explain n1'"));
    }
    return info;
}

static void member_add(json_t *list, int number, int zones, const char *status) {
    char name[16];
    char zone[16];
    snprintf(name, sizeof(name), "n%d", number);
    snprintf(zone, sizeof(zone), "z%d", number % zones);
    (void)json_array_append_new(list,
                                json_pack("{ss ss ss ss si sf si}", "name", name, "zone", zone,
                                          "status", status, "since", "2026-12-19T18:32:18.870Z",
                                          "weight", 1, "share", 0.25, "points", 100));
}

/* The document of a cluster in which members 1..alive are alive, the next `suspect` ones suspected
 * and the following ones dead. */
static json_t *document_of(json_t *info, int zones, int alive, int suspect, int dead) {
    json_t *present = json_array();
    json_t *former = json_array();
    int number = 1;
    for (int i = 0; i < alive + suspect; i++) {
        member_add(present, number++, zones, i < alive ? "ALIVE" : "SUSPECT");
    }
    for (int i = 0; i < dead; i++) {
        member_add(former, number++, zones, "DEAD");
    }
    json_put_u64(info, "members_down", (uint64_t)dead);
    json_t *members = json_pack("{sO so}", "members", present, "former", former);
    json_t *ring = json_pack("{so si ss}", "members", present, "ring_version", 4,
                             "ring_fingerprint", "0123456789abcdef");
    json_t *document = health_document(info, members, ring);
    json_decref(info);
    json_decref(members);
    json_decref(ring);
    return document;
}

static char *shown(void (*show)(const json_t *document, FILE *out), const json_t *document) {
    char *text = NULL;
    size_t bytes = 0;
    FILE *out = open_memstream(&text, &bytes);
    show(document, out);
    fclose(out);
    return text;
}

/* The level and the first line of `henge check`. */
static void expect_check(json_t *document, enum health_level level, const char *line) {
    char *text = shown(show_check, document);
    cr_expect_eq(health_level_of(document), level, "%s", text);
    cr_expect_not_null(strstr(text, line), "%s", text);
    cr_expect_eq(strchr(text, '\n'), text + strlen(text) - 1, "one line: %s", text);
    free(text);
    json_decref(document);
}

Test(health, the_level_follows_the_conditions_alone) {
    expect_check(document_of(info_of(1000, NULL), 3, 3, 0, 0), HEALTH_OK,
                 "HENGE OK - all 3 members are alive and agree | alive=3 suspect=0 dead=0 "
                 "agreement=100%\n");
    expect_check(document_of(info_of(0, NULL), 3, 3, 1, 1), HEALTH_OK, "suspect=1 dead=1");
    expect_check(document_of(info_of(1000, "warning"), 3, 3, 0, 0), HEALTH_WARNING,
                 "small terminal [some_name] |");
    expect_check(document_of(info_of(1000, "critical"), 3, 3, 0, 0), HEALTH_CRITICAL,
                 "HENGE CRITICAL - n1 has a problem");
}

Test(health, a_daemon_that_reports_no_conditions_is_not_healthy) {
    expect_check(document_of(json_pack("{ss}", "name", "n1"), 3, 3, 0, 0), HEALTH_CRITICAL,
                 "it may be too old [health_unknown]");
}

Test(health, status_shows_the_replica_load) {
    json_t *info = info_of(1000, NULL);
    json_t *ring = json_pack("{si sf ss ss}", "replicas", 3, "replica_balance", 2.33,
                             "replica_fullest", "n7", "replica_note", "zones are uneven");
    json_t *document = health_document(info, NULL, ring);
    char *text = shown(show_status, document);
    cr_expect_not_null(strstr(text, "max load 2.33x (n7) with 3 replicas per key: zones"), "%s",
                       text);
    free(text);
    json_decref(document);
    json_decref(ring);
    json_decref(info);
}

Test(health, status_does_not_call_the_data_complete_while_members_are_joining) {
    json_t *info = info_of(1000, NULL);
    json_put(info, "transfers_members", json_integer(3));
    json_put(info, "members_joining", json_integer(2));
    json_t *document = health_document(info, NULL, NULL);
    char *text = shown(show_status, document);
    cr_expect_not_null(strstr(text, "transfers  2 members are still joining\n"), "%s", text);
    free(text);
    json_decref(document);
    json_decref(info);
}

Test(health, status_shows_each_move_next_to_incomplete_owners) {
    json_t *info = info_of(1000, NULL);
    (void)json_object_update_new(
        info, json_pack("{si si si ss si si s[{ss}]}", "transfers_members", 3,
                        "transfers_members_incomplete", 1, "transfers_progress_percent", 40,
                        "transfers_waiting_for", "n3", "transfers_members_draining", 1,
                        "transfers_moves_omitted", 4, "transfers_moves", "text",
                        "n2 is draining: 5% done"));
    json_t *document = health_document(info, NULL, NULL);
    char *text = shown(show_status, document);
    cr_expect_not_null(strstr(text, "transfers  1 owner incomplete; 40% done; waiting for n3; 1 "
                                    "member is draining\n           n2 is draining: 5% done\n"
                                    "           and 4 more\n"),
                       "%s", text);
    free(text);
    json_decref(document);
    json_decref(info);
}

Test(health, a_check_claims_no_agreement_while_views_differ) {
    expect_check(document_of(info_of(0, NULL), 3, 3, 0, 0), HEALTH_OK, "all 3 members are alive |");
}

/* Three live members of which n1 is up to date and well, and one that has left. */
static json_t *document_with(const char *n2, const char *n3) {
    char text[1024];
    snprintf(text, sizeof(text),
             "{\"features\":[],\"members\":["
             "{\"name\":\"n1\",\"status\":\"ALIVE\",\"henge_version\":\"0.2.0\","
             "\"features\":[\"a\",\"b\"]},"
             "{\"name\":\"n2\",\"status\":\"ALIVE\",%s},{\"name\":\"n3\",\"status\":\"ALIVE\",%s},"
             "{\"name\":\"n4\",\"status\":\"LEFT\",\"health_state\":\"failing\"}]}",
             n2, n3);
    json_t *members = json_loads(text, 0, NULL);
    json_t *info = info_of(1000, NULL);
    json_put(info, "features", json_pack("[ss]", "a", "b"));
    json_t *document = health_document(info, members, NULL);
    json_decref(info);
    json_decref(members);
    return document;
}

Test(health, mixed_versions_are_shown_and_are_no_warning) {
    json_t *document = document_with("\"henge_version\":\"\",\"features\":[]",
                                     "\"henge_version\":\"0.1.0\",\"features\":[\"a\"]");
    char *text = shown(show_status, document);
    cr_expect_not_null(strstr(text, "versions   mixed: 1 on 0.2.0, 1 older, 1 on 0.1.0\n"
                                    "           a, b unavailable until you upgrade n2, n3\n"),
                       "%s", text);
    cr_expect_eq(
        json_array_size(json_object_get(json_object_get(document, "features_waiting"), "a")), 1);
    cr_expect_eq(health_level_of(document), HEALTH_OK);
    free(text);
    json_decref(document);
}

Test(health, too_few_members_are_critical) {
    json_t *document = document_of(info_of(1000, "warning"), 3, 3, 0, 1);
    health_require_alive(document, 3);
    cr_expect_eq(health_level_of(document), HEALTH_WARNING);
    health_require_alive(document, 4);
    expect_check(document, HEALTH_CRITICAL, "only 3 of the required 4 members are alive");
}

static void expect_fits(json_t *document) {
    char *text = shown(show_status, document);
    int lines = 0;
    for (char *rest = text, *line; (line = strsep(&rest, "\n")) != NULL && rest != NULL;) {
        lines++;
        cr_expect_leq(strlen(line), COLUMNS, "%s", line);
    }
    cr_expect_lt(lines, LINES, "the prompt has the last line, not %d", lines);
    free(text);
    json_decref(document);
}

Test(health, status_fits_a_small_terminal) {
    expect_fits(document_of(info_of(1000, NULL), 3, 3, 0, 0));
    expect_fits(document_of(info_of(500, NULL), 40, 900, 50, 50));
    expect_fits(document_of(info_of(500, "critical"), 7, 300, 50, 600));
}

Test(health, status_names_remedies_and_the_fullest_owner) {
    json_t *document = document_of(info_of(1000, "warning"), 2, 4, 0, 1);
    char *text = shown(show_status, document);
    json_decref(document);
    cr_expect_not_null(strstr(text, "members    4 alive, 1 dead; views in sync: 100%"), "%s", text);
    cr_expect_not_null(strstr(text, "4 owners; max load 1.00x (n1)"), "%s", text);
    cr_expect_not_null(strstr(text, "\nWARNING    n1 has a problem"), "%s", text);
    cr_expect_not_null(strstr(text, "[some_name]\n           run 'henge explain n1'\n"), "%s",
                       text);
    free(text);
}

Test(health, status_shows_the_majority) {
    json_t *document = document_of(info_of(1000, NULL), 1, 3, 0, 0);
    char *text = shown(show_status, document);
    cr_expect_not_null(strstr(text, "\nmajority   yes; 1 absence since"), "%s", text);
    free(text);
    json_decref(document);
}

Test(health, missing_keys_do_not_crash) {
    json_t *nothing = json_object();
    json_t *document = health_document(nothing, nothing, nothing);
    free(shown(show_status, document));
    free(shown(show_check, document));
    free(shown(show_status, nothing));
    free(shown(show_explain, nothing));
    free(shown(show_explain_key, nothing));
    json_decref(document);
    json_decref(nothing);
}

Test(members, in_trouble_come_first_where_not_all_have_room) {
    char *text = NULL;
    size_t bytes = 0;
    json_t *present = json_array();
    for (int number = 1; number <= 100; number++) {
        member_add(present, number, 3, number == 77 ? "SUSPECT" : "ALIVE");
    }
    json_t *document = json_pack("{so ss}", "members", present, "self", "n1");
    FILE *out = open_memstream(&text, &bytes);
    show_members_screen(document, 10, out);
    fclose(out);
    int lines = 0;
    for (const char *at = text; *at != '\0'; at++) {
        lines += *at == '\n';
    }
    cr_expect_eq(lines, 9, "%s", text);
    const char *second = strchr(text, '\n') + 1;
    cr_expect_eq(strncmp(second, "n77 ", 4), 0, "%s", text);
    cr_expect_not_null(strstr(text, "99 alive, 1 suspect in view 0 of n1; not all are shown"), "%s",
                       text);
    free(text);
    json_decref(document);
}

Test(completion, has_every_command_of_the_tables) {
    static const struct verb inner[] = {{"up", "", "it's up", NULL}};
    static const struct verb_table group = {.group = "cluster ", .verbs = inner, .count = 1};
    static const struct verb outer[] = {{"status", "", "show", NULL}, {"cluster", "", "run", NULL}};
    static const struct verb_table table = {
        .group = "", .verbs = outer, .count = 2, .groups = {&group}};
    static const struct {
        const char *shell, *outer, *inner;
    } scripts[] = {{"bash", "'') words='status cluster'", "'cluster ') words='up'"},
                   {"zsh", "status:'show'", "up:'it'\\''s up'"},
                   {"fish", "-a status -d 'show'", "= \"cluster \"' -a up"}};
    for (size_t i = 0; i < sizeof(scripts) / sizeof(scripts[0]); i++) {
        char *text = NULL;
        size_t bytes = 0;
        FILE *out = open_memstream(&text, &bytes);
        cr_expect(completion_print(&table, scripts[i].shell, out));
        fclose(out);
        cr_expect_not_null(strstr(text, scripts[i].outer), "%s", text);
        cr_expect_not_null(strstr(text, scripts[i].inner), "%s", text);
        free(text);
    }
    cr_expect_not(completion_print(&table, "csh", stdout));
}
