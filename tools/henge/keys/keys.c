/* keys.c - `henge keys`: the steps that replace the key of a running cluster. */
#include "admin/common/json_tools.h"
#include "tools/henge/cli/command.h"
#include "tools/henge/keys/keygen.h"
#include "tools/henge/cli/verbs.h"

#include <henge/keys.h>
#include <inttypes.h>
#include <string.h>

enum { TIMEOUT_S = 30, ANSWER_MS = 90000, FINGERPRINT_DIGITS = 16 };

static void keys_show(const json_t *reply, FILE *out) {
    size_t index;
    json_t *key;
    json_array_foreach(json_object_get(reply, "keys"), index, key) {
        fprintf(out, "%s  %s\n", json_text(key, "fingerprint", "?"),
                json_flag(key, "in_use") ? "in use" : "accepted");
    }
}

static void step_show(const json_t *reply, FILE *out) {
    fprintf(out, "all %" PRId64 " live members have these keys:\n",
            json_number(reply, "members_alive", 0));
    keys_show(reply, out);
}

static int keys_list(int argc, char **argv) {
    static const struct argp argp = {
        .doc = "Lists the fingerprints of the cluster keys that this node accepts.",
        .children = common_options_child};
    command_parse(&argp, argc, argv, NULL);
    return command_ask_and_show(command_request("keys"), COMMAND_ASK_MS, keys_show);
}

struct step {
    const char *file;
    long timeout_s;
};

/* argp's type. NOLINTNEXTLINE(readability-non-const-parameter) */
static error_t step_parse(int key, char *argument, struct argp_state *state) {
    struct step *step = state->input;
    if (key == 't') {
        step->timeout_s = command_parse_seconds(state, "--timeout", argument, 60);
    } else if (key == ARGP_KEY_ARG && step->file == NULL) {
        step->file = argument;
    } else {
        return ARGP_ERR_UNKNOWN;
    }
    return 0;
}

/* Only a key that is to be installed is sent. False after an error message. */
static bool key_put(json_t *request, const char *file) {
    struct henge_config config;
    const char *verb = json_text(request, "verb", "");
    const bool is_install = strcmp(verb, "keys install") == 0;
    const bool is_remove = strcmp(verb, "keys remove") == 0;
    if (!is_install && strlen(file) == FINGERPRINT_DIGITS &&
        strspn(file, "0123456789abcdef") == FINGERPRINT_DIGITS) {
        json_put_text(request, "fingerprint", file);
        return true;
    }
    if (!(is_remove ? keygen_read_old(file, &config) : keygen_read(file, &config))) {
        return false;
    }
    json_put_hex(request, "fingerprint", henge_key_fingerprint(config.key));
    if (is_install) {
        json_t *secret = json_object();
        json_put_bytes(secret, "key", config.key, sizeof(config.key));
        json_put_bytes(secret, "ring_salt", config.ring_salt, sizeof(config.ring_salt));
        json_put(request, "secret", secret);
    }
    return true;
}

#define STEP_NOTE " Blocks until all live members have confirmed the step, which is safe to repeat."

static int keys_step(int argc, char **argv, const char *doc) {
    static const struct argp_option options[] = {
        {"timeout", 't', "SECONDS", 0, "Give up after this long (1 to 60; default 30)", 0}, {0}};
    const struct argp argp = {.options = options,
                              .parser = step_parse,
                              .args_doc = "FILE",
                              .doc = doc,
                              .children = common_options_child};
    const char *verb = argv[0];
    struct step step = {.timeout_s = TIMEOUT_S};
    command_parse(&argp, argc, argv, &step);
    if (step.file == NULL) {
        (void)command_fail("missing key file: henge %s FILE", verb);
        return COMMAND_USAGE;
    }
    if (common_options.member != NULL) {
        (void)command_fail("%s applies to all members, so it does not support --on", verb);
        return COMMAND_USAGE;
    }
    json_t *request = command_request(verb);
    json_put_u64(request, "timeout_ms", (uint64_t)step.timeout_s * 1000);
    if (!key_put(request, step.file)) {
        json_decref(request);
        return COMMAND_FAILURE;
    }
    return command_ask_and_show(request, ANSWER_MS, step_show);
}

static int keys_install(int argc, char **argv) {
    return keys_step(argc, argv,
                     "Step 1 of a key rotation: distributes the cluster key in FILE. Members then "
                     "accept traffic that is encrypted with it, but keep sending with the old "
                     "key." STEP_NOTE);
}

static int keys_use(int argc, char **argv) {
    return keys_step(argc, argv,
                     "Step 2 of a key rotation: makes all members encrypt with a key that has been "
                     "installed. They still accept the old one. FILE is the new key file, or its "
                     "fingerprint from 'henge keys list'." STEP_NOTE);
}

static int keys_remove(int argc, char **argv) {
    return keys_step(argc, argv,
                     "Step 3 of a key rotation: makes all members reject a key that is no longer "
                     "in use. Postpone it while members are down, because one that has only that "
                     "key cannot rejoin. FILE is the old key file, or its fingerprint from 'henge "
                     "keys list'." STEP_NOTE);
}

static const struct verb verbs[] = {
    {"list", "", "list the keys that this node accepts", keys_list},
    {"install", "FILE", "step 1: make all members accept the new key", keys_install},
    {"use", "FILE", "step 2: make all members encrypt with the new key", keys_use},
    {"remove", "FILE", "step 3: make all members reject the old key", keys_remove},
};
const struct verb_table keys_verbs = {
    .group = "keys ",
    .introduction =
        "Usage: henge keys COMMAND [OPTIONS]\n\n"
        "Rotates the cluster key without downtime. Run the steps on any one member.\n\n",
    .notes = "\nGenerate the new key with 'henge keygen --like OLD NEW'. Before step 3, make\n"
             "NEW the key_file of every member, or one that loses its data_dir cannot rejoin.\n",
    .verbs = verbs,
    .count = sizeof(verbs) / sizeof(verbs[0])};

int verb_keys(int argc, char **argv) {
    return verb_table_run_group(&keys_verbs, argc, argv);
}
