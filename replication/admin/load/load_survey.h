/* load_survey.h - answers the request "load", by asking every storage member for its report.
 *
 *     henge load, henge-http --"load"--> this node ==="load report"===> each member (recorder.h)
 *
 * Members are asked only while someone is watching, and the result is shared for "refresh_ms",
 * which grows with the cluster. So an idle cluster sends nothing, and a watcher costs at most 100
 * requests a second. The server's thread only.
 *
 * While they are being asked, the reply is {"is_pending":true}, and the client repeats the request.
 * The final reply is {"is_storage":false}, or that of load/summary.h with "is_storage" and
 * "refresh_ms". The request may ask for more:
 *
 *     [with_history true]   "history": see load/timeline.h
 *     [with_keys true]      "key" and "key_bytes" in "hot_keys"; http_keys adds them too */
#ifndef REPLICATION_ADMIN_LOAD_LOAD_SURVEY_H
#define REPLICATION_ADMIN_LOAD_LOAD_SURVEY_H

#include "replication/admin/load/timeline.h"
#include "replication/admin/topology/own_topology.h"

#include <henge/messenger.h>

struct load_survey {
    /* Set by the owner. */
    struct henge_node *node;
    struct henge_reader *reader;
    struct load_recorder *recorder;

    json_t *members; /* those that are being asked; NULL: none are */
    size_t asked, waiting;
    uint32_t replicas;
    /* It exists for one batch of members, which limits the connections that are open. */
    struct henge_messenger *caller;
    uint64_t due_ms; /* of the caller */

    json_t *result;
    uint64_t expires_ms;
    struct load_timeline *timeline;
};

/* Fills in the reply. Call it outside any section. */
void load_survey_answer(struct load_survey *survey, struct own_topology *topology,
                        const json_t *request, bool allows_keys, json_t *reply);

/* -1: no member is being asked. Otherwise load_survey_turn is due when this is readable, and at
 * due_ms. */
int load_survey_fd(const struct load_survey *survey);
void load_survey_turn(struct load_survey *survey, uint64_t now_ms);
/* Also destroys the recorder. */
void load_survey_close(struct load_survey *survey);

#endif
