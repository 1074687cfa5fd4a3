/* hooks.h - what the replication layer adds to the operator interface: access to a managed
 * topology, and the load of its replicas. The layer defines the table in replication/admin/hooks.c.
 * A build without it has hooks_absent.c instead, so no hook is NULL. The server's thread only, and
 * outside any section. */
#ifndef ADMIN_REQUESTS_HOOKS_H
#define ADMIN_REQUESTS_HOOKS_H

#include "admin/requests/verb.h"

#include <stdio.h>

struct henge_topology;

/* What `lookup` and `ring` need from the topology's roster. */
struct roster_facts {
    uint32_t replicas; /* 0: not known */
    json_t *weights;   /* {name: weight}, or NULL; valid until the next call of a hook */
    /* Unless it is NULL, the roster cannot be read, and this returns the error that says why. */
    answer_function *refuse;
};

/* Whether an application's topology lets it serve. */
struct topology_standing {
    const char *problem; /* NULL: it does */
    const char *remedy;
    bool awaits_owners; /* other owners may have to start first */
};

/* What the loop has to wait for. A descriptor may be -1. */
struct hook_waits {
    int topology_fd, load_fd;
    uint64_t due_ms;
};

extern const struct admin_hooks {
    /* Sets admin->replication. Takes over `topology`, unless it is an application's. It may be
     * NULL. Returns false if memory has run out. */
    bool (*open)(struct henge_admin *admin, struct henge_topology *topology);
    /* May be called without `open`. */
    void (*close)(struct henge_admin *admin);

    struct hook_waits (*waits)(const struct henge_admin *admin);
    /* Runs in every loop iteration. Returns a reply that was promised to *client_out, or NULL. */
    json_t *(*turn)(struct henge_admin *admin, bool is_topology_readable, uint64_t now_ms,
                    uint64_t *client_out);
    /* Runs every ADMIN_CHECKS_PERIOD_MS. */
    void (*record_load)(struct henge_admin *admin);

    /* The layer's own requests, terminated by an empty entry. */
    const struct request_verb *verbs;
    /* Answers "topology ok-to-stop" under a managed topology. */
    answer_function *ok_to_stop;
    /* These add to the replies of the runtime's requests. */
    amend_function *amend_info, *amend_ring;
    void (*print_metrics)(struct henge_admin *admin, FILE *out);
    struct roster_facts (*roster)(struct henge_admin *admin, bool needs_weights);
    /* As of the last amend_info or print_metrics. */
    struct topology_standing (*standing)(const struct henge_admin *admin);
} admin_hooks;

#endif
