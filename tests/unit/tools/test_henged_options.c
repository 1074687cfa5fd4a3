/* henged's settings from file, environment and flags: their order of precedence, and a message for
 * each mistake. */
#include "tools/henged/options.h"

#include <criterion/criterion.h>
#include <criterion/redirect.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

static struct admin_options options;
static char file_path[64];

static void setup(void) {
    snprintf(file_path, sizeof(file_path), "/tmp/henge-options-%d.conf", (int)getpid());
    cr_redirect_stderr();
    cr_redirect_stdout();
}

static void teardown(void) {
    unlink(file_path);
}

TestSuite(henged_options, .init = setup, .fini = teardown);

/* NULL-ended arguments, without the program's name. */
static int parse(const char *const *arguments) {
    char *argv[32] = {(char *)(uintptr_t) "henged"};
    int argc = 1;
    for (; arguments[argc - 1] != NULL; argc++) {
        argv[argc] = strdup(arguments[argc - 1]);
    }
    return henged_options_parse(argc, argv, &options);
}
#define PARSE(...) parse((const char *const[]){__VA_ARGS__, NULL})

static void file_write(const char *text) {
    FILE *out = fopen(file_path, "w");
    fputs(text, out);
    fclose(out);
}

/* Everything said on standard error so far. */
static const char *complaints(void) {
    static char text[8192];
    fflush(stderr);
    FILE *in = cr_get_redirected_stderr();
    size_t bytes = fread(text, 1, sizeof(text) - 1, in);
    text[bytes] = '\0';
    return text;
}

Test(henged_options, flags_override_the_environment_which_overrides_the_file) {
    file_write("name = from-file\nzone = file\nregion = file\nrole = file\nlog_level = warn\n"
               "insecure = yes\n");
    setenv("HENGE_ZONE", "environment", 1);
    setenv("HENGE_ROLE", "environment", 1);
    cr_assert_eq(PARSE("--config", file_path, "--role", "flag", "--bind", "127.0.0.1:0"),
                 DAEMON_GO_ON);
    cr_expect_str_eq(options.config.name, "from-file");
    cr_expect_str_eq(options.config.region, "file");
    cr_expect_str_eq(options.config.zone, "environment");
    cr_expect_str_eq(options.config.role, "flag");
    cr_expect_eq(options.log_level, HENGE_LOG_WARN);
    cr_expect_eq(options.config.insecure, 1);
}

Test(henged_options, the_preset_is_applied_first_wherever_it_is_given) {
    file_write("probe.period_ms = 321\npreset = wan\ngossip.fanout = 7\ninsecure = yes\n");
    setenv("HENGE_PRESET", "lan", 1);
    cr_assert_eq(PARSE("--config", file_path, "--probe-timeout-max-ms", "150", "--preset", "local",
                       "--name", "n", "--bind", "127.0.0.1:0"),
                 DAEMON_GO_ON, "%s", complaints());
    struct henge_config local;
    henge_config_init(&local, HENGE_PRESET_LOCAL);
    cr_expect_eq(options.config.preset, HENGE_PRESET_LOCAL);
    cr_expect_eq(options.config.probe_period_ms, 321);
    cr_expect_eq(options.config.gossip_fanout, 7);
    cr_expect_eq(options.config.probe_timeout_max_ms, 150);
    cr_expect_eq(options.config.suspicion_max_factor, local.suspicion_max_factor);
    cr_expect_eq(options.config.publish_window_ms, local.publish_window_ms);
}

Test(henged_options, every_key_of_the_library_is_a_flag) {
    const struct henge_config_key *row;
    char *arguments[512] = {(char *)(uintptr_t) "henged"};
    int argc = 1;
    for (size_t i = 0; (row = henge_config_describe(i)) != NULL; i++) {
        static char names[128][64];
        cr_assert_lt(i, 128);
        snprintf(names[i], sizeof(names[i]), "--%s=?!", row->key);
        for (char *at = names[i] + 2; *at != '=' && *at != '\0'; at++) {
            *at = *at == '.' || *at == '_' ? '-' : *at;
        }
        arguments[argc++] = names[i];
    }
    cr_expect_gt(argc, 30);
    /* Most refuse this value; all are known: an unknown flag would have ended the process. */
    cr_expect_eq(henged_options_parse(argc, arguments, &options), DAEMON_EXIT_USAGE);
    cr_expect_not_null(strstr(complaints(), "--probe-period-ms: "));
}

Test(henged_options, insecure_with_and_without_a_value) {
    cr_assert_eq(PARSE("--name", "n", "--bind", "127.0.0.1:0", "--insecure", "--zone", "a"),
                 DAEMON_GO_ON, "%s", complaints());
    cr_expect_eq(options.config.insecure, 1);
    cr_expect_str_eq(options.config.zone, "a");
    cr_assert_eq(PARSE("--name", "n", "--insecure", "yes", "--bind", "127.0.0.1:0"), DAEMON_GO_ON);
    cr_expect_eq(options.config.insecure, 1);
    cr_expect_eq(PARSE("--name", "n", "--insecure=no", "--bind", "127.0.0.1:0"), DAEMON_EXIT_USAGE,
                 "no key and not insecure");
    cr_expect_eq(options.config.insecure, 0);
}

Test(henged_options, a_daemon_has_one_thread_unless_told_otherwise) {
    cr_assert_eq(PARSE("--name", "n", "--bind", "127.0.0.1:0", "--insecure"), DAEMON_GO_ON);
    cr_expect_eq(options.config.threads, 1);
    cr_assert_eq(PARSE("--name", "n", "--bind", "127.0.0.1:0", "--insecure", "--threads", "2"),
                 DAEMON_GO_ON);
    cr_expect_eq(options.config.threads, 2);
    /* A file of 0.1.0, whose default was three, may name a CPU for each. */
    file_write("affinity = 0,0,0\ninsecure = yes\nbind = 127.0.0.1:0\nname = n\n");
    cr_assert_eq(PARSE("--config", file_path), DAEMON_GO_ON, "%s", complaints());
    cr_expect_eq(options.config.threads, 3);
}

Test(henged_options, each_mistake_is_reported_with_its_place) {
    file_write("zone = a\nvnodes = many\n# weight = x\nlog_format = xml\nno_such_key = 1\n");
    setenv("HENGE_THREADS", "9", 1);
    setenv("HENGE_LOG_LEVEL", "loud", 1);
    cr_expect_eq(
        PARSE("--config", file_path, "--weight", "heavy", "--preset", "moon", "--name", "bad name"),
        DAEMON_EXIT_USAGE);
    const char *said = complaints();
    static const char *const wanted[] = {"vnodes",      "log_format", "line 4",
                                         "no_such_key", "threads",    "HENGE_LOG_LEVEL",
                                         "--weight",    "--preset",   "--name"};
    for (size_t i = 0; i < sizeof(wanted) / sizeof(wanted[0]); i++) {
        cr_expect_not_null(strstr(said, wanted[i]), "%s is not named in: %s", wanted[i], said);
    }
}

Test(henged_options, henged_s_own_settings_count_as_lines_of_the_file) {
    file_write("log_level = info\npreset = local\n\ncontrol = /tmp/x # ours\nvnodes = zero\n");
    cr_expect_eq(PARSE("--config", file_path, "--insecure", "--name", "n"), DAEMON_EXIT_USAGE);
    cr_expect_not_null(strstr(complaints(), "5"));
    cr_expect_str_eq(options.control, "/tmp/x");
}

Test(henged_options, a_missing_file_is_bad_usage) {
    cr_expect_eq(PARSE("--config", "/nowhere/henged.conf", "--insecure"), DAEMON_EXIT_USAGE);
    cr_expect_not_null(strstr(complaints(), "/nowhere/henged.conf"));
}

Test(henged_options, an_unknown_flag_is_bad_usage, .exit_code = 2) {
    (void)PARSE("--no-such-flag", "1");
}

Test(henged_options, a_flag_may_be_written_like_a_key_or_a_variable) {
    cr_assert_eq(PARSE("--NAME", "n", "--bind=127.0.0.1:0", "--insecure", "on", "--probe.period_ms",
                       "2s", "--HENGE_ZONE", "--Mixed_Case", "--log_level=Debug",
                       "--Probe_Indirect=2"),
                 DAEMON_GO_ON, "%s", complaints());
    cr_expect_eq(options.config.probe_period_ms, 2000);
    cr_expect_str_eq(options.config.zone, "--Mixed_Case", "a value may look like a flag");
    cr_expect_eq(options.config.probe_indirect, 2);
    cr_expect_eq(options.log_level, HENGE_LOG_DEBUG);
}

Test(henged_options, henged_s_own_settings_may_have_quotes_and_capitals) {
    file_write(
        "\xef\xbb\xbfLog-Level = \"Debug\"\r\ncontrol: '/tmp/a # b' # where\r\ninsecure = true\r\n");
    setenv("HENGE_LOG_FORMAT", "\"json\"", 1); /* as docker --env-file hands it on */
    cr_assert_eq(PARSE("--config", file_path, "--name", "n"), DAEMON_GO_ON, "%s", complaints());
    cr_expect_eq(options.log_level, HENGE_LOG_DEBUG);
    cr_expect_str_eq(options.control, "/tmp/a # b");
    cr_expect(options.log_as_json);
}

Test(henged_options, a_mistyped_own_setting_gets_a_suggestion) {
    file_write("log_levl = debug\n");
    cr_expect_eq(PARSE("--config", file_path, "--name", "n", "--insecure"), DAEMON_EXIT_USAGE);
    cr_expect_not_null(strstr(complaints(), "line 1: log_levl: unknown setting; did you "
                                            "mean 'log_level'?"));
}

Test(henged_options, a_mistyped_flag_is_bad_usage, .exit_code = 2) {
    (void)PARSE("--zoen", "a");
}

Test(henged_options, dash_h_prints_the_help, .exit_code = 0) {
    static char program[] = "henged", word[] = "-h";
    char *argv[] = {program, word, NULL};
    (void)henged_options_parse(2, argv, &options);
    abort();
}

/* argp of glibc prints help in front of its flag where its column is narrower than the flag. */
static unsigned count_settings_in(const char *help_flag) {
    char line[256];
    int ends[2];
    unsigned flags = 0;
    cr_assert_eq(pipe(ends), 0);
    const pid_t child = fork();
    if (child == 0) {
        dup2(ends[1], STDOUT_FILENO);
        (void)PARSE(help_flag); /* exits */
    }
    close(ends[1]);
    FILE *in = fdopen(ends[0], "r");
    while (fgets(line, sizeof(line), in) != NULL) {
        const char *flag = strstr(line, "--");
        const bool is_flag = flag != NULL && strstr(line, "=VALUE") != NULL;
        flags += is_flag;
        cr_expect(!is_flag || flag == line + 6, "%s", line);
        cr_expect(!is_flag || strlen(line) > 37, "no help beside %s", line);
    }
    fclose(in);
    cr_expect_eq(waitpid(child, NULL, 0), child);
    return flags;
}

Test(henged_options, the_help_of_each_flag_stands_beside_it) {
    unsigned settings = 0;
    while (admin_option_describe(settings) != NULL) {
        settings++;
    }
    cr_expect_eq(count_settings_in("--help-all"), settings);
    cr_expect_eq(count_settings_in("--help"), 10u, "a dozen options, with --config and --validate");
}

Test(henged_options, the_word_version_prints_the_version, .exit_code = 0) {
    static char program[] = "henged", word[] = "version";
    char *argv[] = {program, word, NULL};
    (void)henged_options_parse(2, argv, &options);
    abort();
}

Test(henged_options, an_argument_is_bad_usage, .exit_code = 2) {
    (void)PARSE("--insecure", "somewhere");
}

Test(henged_options, printed_settings_can_be_read_again) {
    cr_assert_eq(PARSE("--name", "n9", "--bind", "127.0.0.1:0", "--insecure", "--meta", "a=1",
                       "--meta", "b=x y", "--meta", "c=\"d, e=f\"", "--meta", "g=h # i", "--zone",
                       "'\"#1\"'", "--role", "r #2", "--join", "10.0.0.1:1,h:2", "--preset", "wan",
                       "--vnodes", "77", "--control", "/tmp/n9.sock"),
                 DAEMON_GO_ON, "%s", complaints());
    struct henge_config before = options.config;
    FILE *out = fopen(file_path, "w");
    admin_options_print(&options, out);
    fclose(out);
    cr_assert_eq(PARSE("--config", file_path), DAEMON_GO_ON, "%s", complaints());
    cr_expect_str_eq(options.config.name, "n9");
    cr_expect_str_eq(options.config.metadata, before.metadata);
    cr_expect_str_eq(options.config.metadata, "a=1\nb=x y\nc=d, e=f\ng=h # i");
    cr_expect_str_eq(options.config.zone, "\"#1\"");
    cr_expect_str_eq(options.config.role, "r #2");
    cr_expect_eq(options.config.seeds_count, 2);
    cr_expect_str_eq(options.config.seeds[1], "h:2");
    cr_expect_eq(options.config.vnodes, 77);
    cr_expect_eq(options.config.probe_period_ms, before.probe_period_ms);
    cr_expect_str_eq(options.control, "/tmp/n9.sock");
}

Test(henged_options, the_control_path_follows_the_name) {
    setenv("XDG_RUNTIME_DIR", "/run/user/77", 1);
    cr_assert_eq(PARSE("--name", "n5", "--insecure", "--bind", "127.0.0.1:0"), DAEMON_GO_ON);
    cr_expect_str_eq(options.control, "/run/user/77/henge-n5.sock");
    unsetenv("XDG_RUNTIME_DIR");
    char wanted[64];
    snprintf(wanted, sizeof(wanted), "/tmp/henge-%u/n5.sock", (unsigned)geteuid());
    cr_assert_eq(PARSE("--name", "n5", "--insecure", "--bind", "127.0.0.1:0"), DAEMON_GO_ON);
    cr_expect_str_eq(options.control, wanted);
}

/* A service has no $XDG_RUNTIME_DIR, and who asks it may have one. */
Test(henged_options, a_control_socket_is_found_if_the_daemon_had_another_environment) {
    char name[32], dir[64], login[64], there[CONTROL_PATH_BYTES], found[CONTROL_PATH_BYTES];
    struct reason reason;
    snprintf(name, sizeof(name), "test-%u", (unsigned)getpid());
    snprintf(dir, sizeof(dir), "/tmp/henge-%u", (unsigned)geteuid());
    unsetenv("XDG_RUNTIME_DIR");
    cr_assert(control_path_default(name, there));
    snprintf(login, sizeof(login), "/run/user/%u", (unsigned)geteuid());
    setenv("XDG_RUNTIME_DIR", login, 1);
    cr_assert(control_path_find(name, found));
    cr_expect_eq(strncmp(found, login, strlen(login)), 0, "nowhere yet: %s", found);
    cr_assert(private_dir_ensure(dir, &reason), "%s", reason.text);
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    memcpy(address.sun_path, there, sizeof(there));
    unlink(there); /* an earlier process of this number may have been killed */
    int daemon = socket(AF_UNIX, SOCK_STREAM, 0);
    cr_assert_eq(bind(daemon, (const struct sockaddr *)&address, sizeof(address)), 0);
    cr_assert_eq(listen(daemon, 8), 0);
    cr_assert(control_path_find(name, found));
    cr_expect_str_eq(found, there);
    cr_assert(control_path_default(name, found));
    cr_expect_neq(strcmp(found, there), 0);
    setenv("XDG_RUNTIME_DIR", "/chosen", 1);
    cr_assert(control_path_find(name, found));
    cr_expect_eq(strncmp(found, "/chosen/", 8), 0, "an explicit directory is not replaced: %s",
                 found);
    setenv("XDG_RUNTIME_DIR", login, 1);
    close(daemon);
    cr_assert(control_path_find(name, found));
    cr_expect_neq(strcmp(found, there), 0, "a socket that a killed daemon left");
    unlink(there);
}

Test(henged_options, an_own_setting_may_be_followed_by_a_comment) {
    FILE *out = fopen(file_path, "w");
    fputs("control = /run/a#1.sock # where else\n#control = /no\n", out);
    fclose(out);
    cr_assert_eq(PARSE("--config", file_path, "--name", "n", "--insecure", "--bind", "127.0.0.1:0"),
                 DAEMON_GO_ON, "%s", complaints());
    cr_expect_str_eq(options.control, "/run/a#1.sock");
}
