/* core/config/addresses.c - types of the settings bind, advertise, networks and join. */
#include "core/base/networks.h"
#include "core/config/config.h"
#include "core/config/setting.h"
#include "henge/address.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PORT_MAX = 65535, PORT_DIGITS_MAX = 5 };

static bool is_port(const char *text, uint32_t min) {
    const size_t digits = strspn(text, "0123456789");
    const unsigned long port = strtoul(text, NULL, 10);
    return digits > 0 && digits <= PORT_DIGITS_MAX && text[digits] == '\0' && port >= min &&
           port <= PORT_MAX;
}

/* Says what is wrong with an ADDR:PORT, and what to write instead. `port_min` 0: the port may be 0.
 */
static void report_address(const char *key, const char *text, uint32_t port_min,
                           struct report *report) {
    const struct quoted shown = quote(text);
    const char *first = strchr(text, ':');
    const char *last = strrchr(text, ':');
    if (text[0] == '\0') {
        report_add(report, "%s: an address is missing, such as 127.0.0.1:7946", key);
    } else if (text[0] != '[' && first != last) {
        report_add(report, "%s: \"%s\" is not ADDR:PORT: IPv6 is written [::1]:7946", key,
                   shown.text);
    } else if (last == NULL || last[1] == '\0' || strchr(last, ']') != NULL) {
        report_add(report, "%s: \"%s\" has no port: write %s%s7946", key, shown.text, shown.text,
                   last != NULL && last[1] == '\0' ? "" : ":");
    } else if (strspn(last + 1, "0123456789") != strlen(last + 1)) {
        report_add(report, "%s: \"%s\" is no port in \"%s\"", key, quote(last + 1).text,
                   shown.text);
    } else if (!is_port(last + 1, port_min)) {
        report_add(report, "%s: port %s is not in 1..%d%s", key, quote(last + 1).text, PORT_MAX,
                   port_min == 0 ? ", or 0 for any" : "");
    } else {
        char host[QUOTED_BYTES + 1] = ""; /* one more than is shown, so that a cut is seen */
        const size_t host_bytes = (size_t)(last - text);
        memcpy(host, text, host_bytes < QUOTED_BYTES ? host_bytes : QUOTED_BYTES);
        report_add(report, "%s: \"%s\" is not %s in \"%s\"", key, quote(host).text,
                   strcmp(key, "join") == 0 ? "a host name or an address"
                                            : "a numeric address (names are for join)",
                   shown.text);
    }
}

/* ---- bind and advertise ---- */

enum henge_status henge_config_address(const struct henge_config *config, uint16_t port,
                                       struct henge_address *address_out) {
    const enum henge_status status = henge_address_parse(config->bind, address_out);
    if (status == HENGE_OK) {
        address_out->port = port;
    }
    return status;
}

bool address_is_unspecified(const struct henge_address *address) {
    static const uint8_t unspecified[sizeof(address->bytes)];
    return memcmp(address->bytes, unspecified, sizeof(unspecified)) == 0;
}

static bool check_bind(const struct setting *setting, const char *text, struct report *report) {
    struct henge_address address;
    if (henge_address_parse(text, &address) != HENGE_OK) {
        report_address(setting->shown.key, text, 0, report);
        return false;
    }
    return true;
}

const struct setting_type type_bind = {
    .parse = text_parse, .print = text_print, .check = text_check, .check_text = check_bind};

static bool check_advertise(const struct setting *setting, const char *text,
                            struct report *report) {
    struct henge_address address;
    if (text[0] == '\0') {
        return true;
    }
    if (henge_address_parse(text, &address) != HENGE_OK) {
        report_address(setting->shown.key, text, 1, report);
        return false;
    }
    if (address.port == 0 || address_is_unspecified(&address)) {
        report_add(report,
                   "%s: nobody can be reached at \"%s\": write the address and the port that "
                   "others send to",
                   setting->shown.key, quote(text).text);
        return false;
    }
    return true;
}

const struct setting_type type_advertise = {
    .parse = text_parse, .print = text_print, .check = text_check, .check_text = check_advertise};

/* ---- networks ---- */

static bool check_networks(const struct setting *setting, const char *text, struct report *report) {
    struct networks networks;
    const char *bad = networks_parse(text, &networks);
    if (bad != NULL && networks.count == NETWORKS_MAX) {
        report_add(report, "%s: more than %d; write larger ones", setting->shown.key, NETWORKS_MAX);
    } else if (bad != NULL) {
        report_add(report,
                   "%s: \"%s\" does not begin with a network such as 10.0.0.0/8 or fd00::/8",
                   setting->shown.key, quote(bad).text);
    }
    return bad == NULL;
}

const struct setting_type type_networks = {
    .parse = text_parse, .print = text_print, .check = text_check, .check_text = check_networks};

/* ---- join ---- */

bool config_is_endpoint(const char *endpoint) {
    struct henge_address address;
    if (strlen(endpoint) >= HENGE_ENDPOINT_BYTES) {
        return false;
    }
    if (endpoint[0] == '[') {
        return henge_address_parse(endpoint, &address) == HENGE_OK && address.port != 0;
    }
    const size_t host_bytes = strspn(endpoint, NAME_CHARACTERS);
    return host_bytes > 0 && endpoint[host_bytes] == ':' && is_port(endpoint + host_bytes + 1, 1);
}

bool config_is_seed_source(const char *seed) {
    if (strlen(seed) >= HENGE_ENDPOINT_BYTES ||
        config_is_endpoint(seed)) { /* a host named "file" */
        return false;
    }
    if (strncmp(seed, "srv:", 4) == 0) {
        return seed[4] != '\0' && seed[4 + strspn(seed + 4, NAME_CHARACTERS)] == '\0';
    }
    return strncmp(seed, "file:/", 6) == 0 || strncmp(seed, "exec:/", 6) == 0;
}

bool config_is_seed(const char *seed) {
    return config_is_endpoint(seed) || config_is_seed_source(seed);
}

static bool check_seed(const struct setting *setting, const char *seed, struct report *report) {
    if (config_is_seed(seed)) {
        return true;
    }
    if (strncmp(seed, "file:", 5) == 0 || strncmp(seed, "exec:", 5) == 0) {
        report_add(report, "%s: \"%s\" needs a path that begins with /", setting->shown.key,
                   quote(seed).text);
    } else {
        report_address(setting->shown.key, seed, 1, report);
    }
    return false;
}

/* A seed that is there already is not added again: file and environment may both name it. */
static bool add_seed(struct henge_config *config, const char *seed, struct report *report) {
    for (size_t i = 0; i < config->seeds_count; i++) {
        if (strcmp(config->seeds[i], seed) == 0) {
            return true;
        }
    }
    if (config->seeds_count >= HENGE_SEEDS_MAX) {
        report_add(report, "join: \"%s\" is one seed too many: %d fit", quote(seed).text,
                   HENGE_SEEDS_MAX);
        return false;
    }
    snprintf(config->seeds[config->seeds_count], HENGE_ENDPOINT_BYTES, "%s", seed);
    config->seeds_count++;
    return true;
}

static bool seeds_parse(struct henge_config *config, const struct setting *setting, char *text,
                        struct report *report) {
    /* None of these is part of a seed, so each may separate two. */
    static const char separators[] = " \t\r\n,;\"'";
    const size_t bytes = strlen(text);
    if (bytes > 1 && text[0] == '[' && text[bytes - 1] == ']') { /* a list of TOML or YAML */
        text[bytes - 1] = '\0';
        text++;
    }
    for (char *rest = text, *seed; (seed = strsep(&rest, separators)) != NULL;) {
        if (*seed != '\0' &&
            (!check_seed(setting, seed, report) || !add_seed(config, seed, report))) {
            return false;
        }
    }
    return true;
}

static int seeds_print(const struct henge_config *config, const struct setting *setting, char *out,
                       size_t bytes) {
    (void)setting;
    size_t used = 0;
    out[0] = '\0';
    for (size_t i = 0; i < config->seeds_count && i < HENGE_SEEDS_MAX && used < bytes; i++) {
        used +=
            (size_t)snprintf(out + used, bytes - used, "%s%s", i > 0 ? "," : "", config->seeds[i]);
    }
    return (int)used;
}

static void seeds_check(const struct henge_config *config, const struct setting *setting,
                        struct report *report) {
    if (config->seeds_count > HENGE_SEEDS_MAX) {
        report_add(report, "join: more than %d seeds", HENGE_SEEDS_MAX);
        return;
    }
    for (size_t i = 0; i < config->seeds_count; i++) {
        if (memchr(config->seeds[i], '\0', sizeof(config->seeds[i])) == NULL) {
            report_add(report, "join: seed %zu has no end", i + 1);
        } else {
            (void)check_seed(setting, config->seeds[i], report);
        }
    }
}

const struct setting_type type_seeds = {
    .parse = seeds_parse, .print = seeds_print, .check = seeds_check, .parses_quotes = true};
