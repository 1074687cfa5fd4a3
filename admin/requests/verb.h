/* verb.h - a row in a table of requests. requests.c has the runtime's table, and runs the rows. */
#ifndef ADMIN_REQUESTS_VERB_H
#define ADMIN_REQUESTS_VERB_H

#include "admin/support/worker.h"

#include <henge/henge.h>
#include <jansson.h>

struct henge_admin;

/* Answers a request inside a reader section: returns the reply, or a control_error. */
typedef json_t *read_function(struct henge_admin *admin, const struct henge_view *view,
                              const json_t *request);

/* Adds to a reply what must not be waited for inside a section. */
typedef void amend_function(struct henge_admin *admin, const json_t *request, json_t *reply);

/* Answers a request outside any section. Returns NULL if the reply follows later. */
typedef json_t *answer_function(struct henge_admin *admin, uint64_t client, const json_t *request);

struct request_verb {
    const char *name;
    read_function *read;
    amend_function *amend;
    worker_function *change; /* runs if there is no `read`, or if that returns NULL */
    answer_function *answer;
    bool with_hint; /* the answer depends on whether this node is in contact */
    bool acts;      /* its `read` or `answer` does more than read */
    bool is_local;  /* never for other members */
    bool needs_replicas;
    bool needs_weights;   /* of the roster, if the placement is by partitions */
    bool is_applications; /* an application's callback takes the place of `change` */
};

#endif
