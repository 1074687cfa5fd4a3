/* protocol.h - memcached's text protocol: get, set, delete, stats, version and quit. No I/O. */
#ifndef EXAMPLES_CACHE_PROTOCOL_H
#define EXAMPLES_CACHE_PROTOCOL_H

#include "record.h"

enum verb { VERB_TEXT, VERB_GET, VERB_SET, VERB_DELETE, VERB_STATS, VERB_QUIT };

/* What a client has asked for. A `get` of several keys is one of these for each. */
struct statement {
    enum verb verb;
    const char *text;       /* TEXT, QUIT: the reply */
    struct record *request; /* GET, SET, DELETE; the caller frees it */
    bool is_last;           /* GET: of its line */
    bool is_quiet;          /* noreply */
};

/* The state of one connection. A zeroed one is at its start. */
struct protocol {
    size_t keys_left;  /* the unparsed bytes of a `get` line */
    size_t skip_bytes; /* of a value that has been rejected */
    bool has_failed;   /* a key of the `get` that is being answered */
};

/* Parses the next statement, and advances *input past it. Returns false if more input is needed. */
bool protocol_parse(struct protocol *protocol, const char **input, const char *end,
                    struct statement *statement_out);

/* Appends the reply. `result` is that of the request, or NULL if that has failed. */
void protocol_reply(struct protocol *protocol, const struct statement *statement,
                    const struct record *result, struct buffer *output);

#endif
