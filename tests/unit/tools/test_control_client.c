/* The client of the control socket, with valid and invalid replies. */
#include "admin/control/client.h"
#include "admin/common/json_tools.h"

#include <criterion/criterion.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

static char dir[64];
static char path[96];
static int listener;

static void setup(void) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    snprintf(dir, sizeof(dir), "%s", "/tmp/henge-client-XXXXXX");
    cr_assert_not_null(mkdtemp(dir));
    snprintf(path, sizeof(path), "%s/s", dir);
    memcpy(address.sun_path, path, strlen(path) + 1);
    listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    cr_assert_eq(bind(listener, (const struct sockaddr *)&address, sizeof(address)), 0);
    cr_assert_eq(listen(listener, 4), 0);
}

static void teardown(void) {
    close(listener);
    unlink(path);
    rmdir(dir);
}

TestSuite(control_client, .init = setup, .fini = teardown);

/* Another process that reads the request and replies with `answer`. */
static pid_t daemon_start(const char *answer, size_t bytes) {
    pid_t pid = fork();
    if (pid == 0) {
        char request[1024];
        int fd = accept(listener, NULL, NULL);
        if (recv(fd, request, sizeof(request), 0) > 0) {
            while (bytes > 0) {
                ssize_t sent = send(fd, answer, bytes, MSG_NOSIGNAL);
                if (sent <= 0) {
                    break;
                }
                answer += sent;
                bytes -= (size_t)sent;
            }
        }
        _exit(0);
    }
    return pid;
}

static json_t *ask(const char *answer, size_t bytes, struct reason *reason) {
    json_t *request = json_object();
    json_put_text(request, "verb", "info");
    pid_t pid = daemon_start(answer, bytes);
    reason->text[0] = '\0';
    json_t *reply = control_client_ask(path, request, 5000, reason);
    json_decref(request);
    waitpid(pid, NULL, 0);
    return reply;
}

Test(control_client, a_long_reply_is_read_whole) {
    struct reason reason;
    static char answer[1500000];
    memset(answer, 'x', sizeof(answer));
    memcpy(answer, "{\"text\":\"", 9);
    memcpy(answer + sizeof(answer) - 3, "\"}\n", 3);
    json_t *reply = ask(answer, sizeof(answer), &reason);
    cr_assert_not_null(reply, "%s", reason.text);
    cr_expect_eq(strlen(json_text(reply, "text", "")), sizeof(answer) - 12);
    json_decref(reply);
}

Test(control_client, an_invalid_reply_gives_a_reason) {
    static const struct {
        const char *answer, *reason;
    } cases[] = {{"", "closed the connection without replying"},
                 {"{\"ok\":tr", "truncated"},
                 {"nonsense\n", "not JSON"},
                 {"\n", "not JSON"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct reason reason;
        cr_expect_null(ask(cases[i].answer, strlen(cases[i].answer), &reason));
        cr_expect_not_null(strstr(reason.text, cases[i].reason), "got %s", reason.text);
    }
}

/* `henge events --follow | grep -m 1 joined` must end when grep ends, not at the next event. */
Test(control_client, following_ends_when_the_output_is_closed, .timeout = 60) {
    static const char hello[] = "{\"ok\":true}\n";
    struct reason reason;
    int output[2];
    cr_assert_eq(pipe(output), 0);
    (void)signal(SIGPIPE, SIG_IGN);
    json_t *request = json_object();
    struct control_client *client = control_client_open(path, request, 5000, &reason);
    json_decref(request);
    cr_assert_not_null(client, "%s", reason.text);
    int daemon = accept(listener, NULL, NULL);
    cr_assert_eq(send(daemon, hello, sizeof(hello) - 1, 0), sizeof(hello) - 1);
    control_client_follow(client, output[1]);
    json_t *line = control_client_next(client, &reason);
    cr_assert_not_null(line);
    json_decref(line);
    close(output[0]);
    cr_assert_null(control_client_next(client, &reason));
    cr_expect_not_null(strstr(reason.text, "Broken pipe"), "got %s", reason.text);
    control_client_close(client);
    close(daemon);
    close(output[1]);
}

Test(control_client, without_a_daemon_the_reason_names_the_path) {
    struct reason reason;
    json_t *request = json_object();
    cr_expect_null(control_client_ask("/nowhere/henge.sock", request, 100, &reason));
    cr_expect_not_null(strstr(reason.text, "/nowhere/henge.sock"), "got %s", reason.text);
    /* The kernel accepts the connection, but no reply comes before the deadline. */
    cr_expect_null(control_client_ask(path, request, 50, &reason));
    cr_expect_not_null(strstr(reason.text, "timed out"), "got %s", reason.text);
    cr_expect_not_null(strstr(reason.text, "kill -CONT"), "got %s", reason.text);
    char long_path[200];
    memset(long_path, 'p', sizeof(long_path) - 1);
    long_path[sizeof(long_path) - 1] = '\0';
    cr_expect_null(control_client_ask(long_path, request, 50, &reason));
    cr_expect_not_null(strstr(reason.text, "longer than"), "got %s", reason.text);
    json_decref(request);
}
