/* move_survey.h - finds out how far the joins and drains of gossip mode are, by asking the members.
 *
 *     henge status, henge-http --"info"--> this node ==="move report"===> each moving member
 *
 * Gossip says who is moving, but only that member knows its progress (henge_node_move_progress). It
 * is asked only while someone is watching, and its answer is shared for a second. The server's
 * thread only, and outside any section. */
#ifndef ADMIN_REQUESTS_MOVE_SURVEY_H
#define ADMIN_REQUESTS_MOVE_SURVEY_H

#include "admin/requests/remote.h"

/* All zero is idle. */
struct move_survey {
    struct remote remote; /* its `replies` are those of the current round */
    uint64_t answered_ms; /* the time of those */
    json_t *earlier;      /* by name, {"reply","at_ms"} of the rounds of the last few seconds */
};

/* Adds "transfers_members_draining" and "transfers_members_draining_down" to the reply to `info`,
 * if any member uses transfers. For a request that has "with_moves", it also adds the first few of
 * the members that join or drain:
 *
 *     "transfers_moves":[{"name","movement","percent","text"}],
 *     "transfers_moves_omitted","transfers_is_pending"
 *
 * A draining member that is down comes first, has "is_down", and is not asked.
 * "percent" is missing if the member has not reported it, and "text" then says why. While members
 * are being asked, the reply is pending, and has their earlier answers, if any. A client that
 * repeats the request within a second gets the new ones. */
void move_survey_amend(struct move_survey *survey, struct henge_node *node,
                       struct henge_reader *reader, const json_t *request, json_t *reply,
                       uint64_t now_ms);

/* Answers "move report": {"percent","activity","bytes_per_s","is_paused"}. */
json_t *move_report_json(struct henge_node *node);

/* Due when remote_fd is readable, and at the remote's due_ms. */
void move_survey_turn(struct move_survey *survey, uint64_t now_ms);
void move_survey_close(struct move_survey *survey);

#endif
