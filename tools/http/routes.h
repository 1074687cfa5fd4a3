/* routes.h - what henge-http answers to which path.
 *
 *     /                       the page; its files are in page/
 *     /api/status, info, members, ring        as `henge status --json` and so on
 *     /api/overview                           info, with the conclusions of status
 *     /api/topology, topology/history         as `henge topology show --json` and `history --json`
 *     /api/topology/ok-to-stop?members=A,B&zones=Z&ticket=T   see admin/requests/stop_request.h
 *     /api/load                               with history: replication/admin/load/load_survey.h
 *     /api/events?count=N                     the last events; without a count, all that are kept
 *     /api/lookup?key=K&count=N               as `henge lookup K -n N --explain --json`
 *         &all_replicas=yes                   a topology's or a store's replicas replace N
 *     /api/circle                             the ring as a picture: circle.h
 *     /api/history                            the last hour: history.h
 *     /metrics                                Prometheus text
 *     /healthz                                200 if the daemon answers
 *     /readyz?include=A,B&exclude=C           200 if this node may serve, else 503: readiness.h
 *
 * All answers come from the daemon's control socket. Nothing can be changed here. */
#ifndef TOOLS_HTTP_ROUTES_H
#define TOOLS_HTTP_ROUTES_H

#include <stddef.h>

struct history;

struct site {
    const char *control; /* path of the daemon's control socket */
    const struct history *history;
};

struct query {
    const char *key;                      /* NULL: not given */
    const char *count, *all_replicas;     /* the same */
    const char *include, *exclude;        /* the same; conditions for /readyz */
    const char *members, *zones, *ticket; /* the same; for ok-to-stop */
};

struct answer {
    unsigned status; /* of HTTP */
    const char *type;
    const char *bytes;
    size_t count;
    bool is_static; /* else free `bytes` */
};

/* Answers a GET of the path. */
struct answer site_answer(const struct site *site, const char *path, const struct query *query);

#endif
