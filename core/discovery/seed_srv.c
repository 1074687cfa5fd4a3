/* core/discovery/seed_srv.c - see seed_srv.h.
 *
 * Each join attempt resolves a random sample of the targets. While no member is dead and the
 * records are unchanged, the periodic refresh repeats only the SRV query, and resolves the targets
 * every 30 minutes. */
#include "core/discovery/seed_srv.h"
#include "base/hash.h"
#include "core/config/host_port.h"
#include <arpa/nameser.h>
#include <netdb.h>
#include <netinet/in.h>
#include <resolv.h>
#include <stdio.h>
#include <stdlib.h>

/* A resource record is a name, type u16, class u16, TTL u32, data length u16 and data (RFC 1035,
 * section 4.1.3). SRV data is priority, weight and port, each u16, and the target's name. */
enum {
    MESSAGE_BYTES_MAX = 65535, /* DNS over TCP has a 16-bit length prefix */
    RECORD_HEADER_BYTES = 10,
    RECORD_DATA_BYTES_AT = 8,
    SRV_PORT_AT = 4,
    SRV_TARGET_AT = 6
};

struct answer {
    const uint8_t *begin, *end;
    const uint8_t *at; /* the next record */
    unsigned records_left;
};

static unsigned get_u16(const uint8_t *at) {
    return (unsigned)at[0] << 8 | at[1];
}

/* Skips the header and the questions. A malformed message yields no records. */
static struct answer answer_open(const uint8_t *message, size_t size) {
    struct answer answer = {.begin = message, .end = message + size, .at = message + HFIXEDSZ};
    for (unsigned questions = get_u16(message + 4); questions > 0; questions--) {
        const int bytes = dn_skipname(answer.at, answer.end);
        if (bytes < 0 || answer.end - answer.at < bytes + QFIXEDSZ) {
            return answer;
        }
        answer.at += bytes + QFIXEDSZ;
    }
    answer.records_left = get_u16(message + 6);
    return answer;
}

/* Advances to the next usable SRV record. This skips the target ".", which means "no service". */
static bool answer_next(struct answer *answer, struct host_port *target_out) {
    while (answer->records_left > 0) {
        char host[MAXDNAME];
        char text[HENGE_ENDPOINT_BYTES];
        answer->records_left--;
        const int bytes = dn_skipname(answer->at, answer->end);
        if (bytes < 0 || answer->end - answer->at < bytes + RECORD_HEADER_BYTES) {
            return false;
        }
        const uint8_t *header = answer->at + bytes;
        const uint8_t *data = header + RECORD_HEADER_BYTES;
        const unsigned data_bytes = get_u16(header + RECORD_DATA_BYTES_AT);
        if ((size_t)(answer->end - data) < data_bytes) {
            return false;
        }
        answer->at = data + data_bytes;
        if (get_u16(header) == T_SRV && data_bytes > SRV_TARGET_AT &&
            dn_expand(answer->begin, answer->end, data + SRV_TARGET_AT, host, sizeof(host)) > 0 &&
            snprintf(text, sizeof(text), "%s:%u", host, get_u16(data + SRV_PORT_AT)) <
                (int)sizeof(text) &&
            host_port_parse(text, target_out) == NULL && target_out->port != 0) {
            return true;
        }
    }
    return false;
}

/* Returns the number of targets. Name servers shuffle records, so the digest is a sum. */
static size_t answer_summarize(struct answer answer, uint64_t *digest_out) {
    struct host_port target;
    size_t count = 0;
    *digest_out = 0;
    for (; answer_next(&answer, &target); count++) {
        *digest_out += hash64_pair(hash64_text(target.host), target.port);
    }
    return count;
}

static size_t targets_resolve(struct answer first, struct henge_address *addresses, size_t capacity,
                              struct seed_query *query) {
    struct host_port target;
    struct answer answer = first;
    size_t count = 0;
    size_t resolved = 0;
    const size_t targets = answer_summarize(first, &query->digest);
    if (targets == 0) {
        seed_query_problem(query, "the DNS answer contains no usable SRV record");
    }
    if (targets == 0 || seed_query_is_unchanged(query)) {
        return 0;
    }
    /* Each attempt starts at a different target and wraps around, so all of them are eventually
     * tried. */
    for (size_t skip = hash64_pair(query->attempt, 0) % targets; skip > 0; skip--) {
        (void)answer_next(&answer, &target);
    }
    for (size_t i = 0; i < targets && resolved < HENGE_SEEDS_MAX && count < capacity; i++) {
        const char *error;
        if (!answer_next(&answer, &target)) {
            answer = first;
            (void)answer_next(&answer, &target);
        }
        const size_t found =
            host_port_resolve(&target, addresses + count, capacity - count, &error);
        if (found == 0) {
            seed_query_problem(query, "target %s cannot be resolved: %s", target.host, error);
        }
        count += found;
        resolved += found > 0;
    }
    return count;
}

static const char *resolver_error(void) {
    switch (h_errno) {
    case HOST_NOT_FOUND:
        return "DNS has no such name; check its spelling and the search domains";
    case NO_DATA:
        return "the name exists in DNS but has no SRV records";
    default:
        return "the name server failed or did not answer; check /etc/resolv.conf";
    }
}

/* Uses plain malloc because the lookup may outlive the runtime's allocator (resolve.h). */
size_t seed_srv_resolve(const char *name, struct henge_address *addresses_out, size_t capacity,
                        struct seed_query *query) {
    size_t count = 0;
    uint8_t *message = malloc(MESSAGE_BYTES_MAX);
    if (message == NULL) {
        seed_query_problem(query, "out of memory");
        return 0;
    }
    const int size = res_search(name, C_IN, T_SRV, message, MESSAGE_BYTES_MAX);
    if (size < HFIXEDSZ || size > MESSAGE_BYTES_MAX) {
        seed_query_problem(query, "%s", resolver_error());
    } else {
        count = targets_resolve(answer_open(message, (size_t)size), addresses_out, capacity, query);
    }
    free(message);
    return count;
}
