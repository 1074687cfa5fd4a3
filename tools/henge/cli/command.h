/* command.h - what the commands of `henge` share: the common options, the request to the daemon,
 * and the output. `henge` has one thread.
 *
 * A command parses its options with command_parse, sends a request with command_ask, and prints the
 * reply with command_show. A new command needs a new file, a row in the table of henge.c with its
 * declaration in verbs.h, and a handler in admin/requests/requests.c. */
#ifndef TOOLS_HENGE_CLI_COMMAND_H
#define TOOLS_HENGE_CLI_COMMAND_H

#include "admin/control/path.h"

#include <argp.h>
#include <jansson.h>
#include <limits.h>
#include <stdio.h>

enum { COMMAND_OK = 0, COMMAND_FAILURE = 1, COMMAND_USAGE = 2, COMMAND_EXISTS = 3 };

/* The options that stand before or after any command. */
extern struct common_options {
    char control[CONTROL_PATH_BYTES]; /* the daemon's socket; command_find_daemon fills it in */
    bool is_control_given;            /* by -s or $HENGE_CONTROL */
    bool as_json;
    const char *member; /* of --on; NULL: the daemon itself */
} common_options;

/* ---- options ---- */

/* The argp children of every command: they read the common options into common_options, and refuse
 * arguments that the command itself does not take. */
extern const struct argp_child common_options_child[2];

/* Parses the options of a command; `input` goes to its parser. Usage lines begin with "henge" and
 * argv[0]. Wrong usage ends the program with COMMAND_USAGE. */
void command_parse(const struct argp *argp, int argc, char **argv, void *input);

/* A whole number in [min, max], or a usage error that names `what`. */
long command_parse_number(struct argp_state *state, const char *what, const char *text, long min,
                          long max);
/* Parses a number of seconds ("90") or a duration ("1m30s") from 1 to max_s seconds. Anything else
 * is a usage error that names `what`. */
long command_parse_seconds(struct argp_state *state, const char *what, const char *text,
                           long max_s);

/* ---- the daemon ---- */

/* find_daemon.c: fills in common_options.control. That is the given socket; else the one of the
 * daemon named after this host, or of the only daemon that this user runs. Waits for a daemon that
 * is just starting. False after an error message that lists the daemons there are. */
bool command_find_daemon(void);

/* The request {"verb": verb}, to add arguments to. */
json_t *command_request(const char *verb);

/* What to send for a request, which it takes over: with --on, one that has it inside. A daemon that
 * does not know --on refuses that, instead of acting on itself. */
json_t *command_addressed(json_t *request, unsigned timeout_ms);

enum { COMMAND_ASK_MS = 10000 }; /* for requests that the daemon answers immediately */

/* A join may take 60 s, and requests of others may be before it in the daemon's queue. */
enum { COMMAND_CHANGE_MS = 90000 };

/* Sends the request, which it takes over, and returns the reply without its "ok". NULL after an
 * error message. */
json_t *command_ask(json_t *request, unsigned timeout_ms);

/* Like command_ask, but leaves the line breaks of the reply's "file" unescaped. */
json_t *command_ask_verbatim(json_t *request, unsigned timeout_ms);

/* command_ask for a request that creates a store or a topology. If there is no reply to show, it
 * has printed the outcome, returns NULL, and sets the exit code. That is COMMAND_EXISTS if the
 * object already exists, or COMMAND_OK if it also `may_exist`. */
json_t *command_ask_to_create(json_t *request, unsigned timeout_ms, bool may_exist, int *code_out);

/* For the help of such a command. */
#define COMMAND_EXISTS_DOC                                                                         \
    "Exit codes: 0 initialized, 3 it already exists (0 with --if-not-exists), 1 failure, 2 usage " \
    "error. With --json, the field \"already_exists\" tells the first two apart."

/* status.c: asks for all that admin/common/health.h judges, and returns its document. The
 * details are the ring and the progress of joins and drains. NULL after an error message. */
json_t *health_ask(bool with_details, unsigned timeout_ms);

/* ok_to_stop.c: repeats a "topology ok-to-stop" request until the members have been asked, and
 * returns the final reply. NULL after an error message. */
json_t *stop_check_ask(json_t *request);

/* ---- output; these return an exit code ---- */

/* Prints "henge: ..." on standard error; returns COMMAND_FAILURE. */
__attribute__((format(printf, 1, 2))) int command_fail(const char *format, ...);
/* Asks a yes-or-no question on the terminal. Returns true without asking if there is none. */
__attribute__((format(printf, 1, 2))) bool command_confirm(const char *format, ...);
/* The text of the last command_fail; "" without one. */
const char *command_failure(void);
/* command_fail for a failed write to standard output, with the text of errno. */
int command_fail_output(void);

/* Prints JSON on one line, except that each element of "members" gets a separate line. */
int command_print_json(const json_t *document);

/* Prints the daemon's warning and hint on standard error. Call it last, so that they appear below a
 * long table. */
void command_print_remarks(const json_t *document);

/* Prints a document as JSON or, without --json, as text by `show`. The daemon's hint and warning,
 * if there are any, go to standard error. */
int command_show(const json_t *document, void (*show)(const json_t *document, FILE *out));

/* command_ask, then command_show. */
int command_ask_and_show(json_t *request, unsigned timeout_ms,
                         void (*show)(const json_t *document, FILE *out));

/* The same for a request that changes the node. Prints "n1 has left; 4 alive", where `done` is "has
 * left". */
int command_ask_for_change(json_t *request, const char *done);

#endif
