/* move_survey.c - see move_survey.h. */
#include "admin/requests/move_survey.h"
#include "admin/common/json_tools.h"
#include "admin/common/quantities.h"
#include "admin/requests/member_stores.h"

#include <henge/henge.h>
#include <stdio.h>
#include <string.h>

enum { MOVES_MAX = 8, ANSWER_MS = 1500, SHARED_MS = 1000, KEPT_MS = 5000, TEXT_BYTES = 768 };

json_t *move_report_json(struct henge_node *node) {
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    char activity[HENGE_REASON_BYTES];
    uint32_t percent;
    enum henge_status status = henge_node_move_progress(node, &percent, activity, sizeof(activity));
    status = status == HENGE_OK ? henge_stats_get(node, &stats) : status;
    if (status != HENGE_OK) {
        return control_error(henge_status_text(status), "%s",
                             status == HENGE_NOT_FOUND ? "its store has not reported any"
                                                       : henge_status_text(status));
    }
    json_t *report = json_object();
    json_put_u64(report, "percent", percent);
    json_put_text(report, "activity", activity);
    json_put_u64(report, "bytes_per_s", stats.transfers_bytes_per_s);
    json_put_bool(report, "is_paused", stats.transfers_is_paused != 0);
    return report;
}

/* Returns NULL if the member has not answered recently. */
static const json_t *latest_reply(const struct move_survey *survey, const char *name) {
    const json_t *reply = json_object_get(survey->remote.replies, name);
    return reply != NULL ? reply : json_object_get(json_object_get(survey->earlier, name), "reply");
}

struct movers {
    json_t *moves; /* [{"name","movement"}] of the first MOVES_MAX, some with "is_down" */
    uint64_t count, draining, down;
};

static void mover_add(struct movers *movers, json_t *list, const char *name, const char *movement) {
    movers->count++;
    if (json_array_size(list) < MOVES_MAX) {
        json_t *move = json_object();
        json_put_text(move, "name", name);
        json_put_text(move, "movement", movement);
        (void)json_array_append_new(list, move);
    }
}

/* The rings decide, because a member that is down keeps its keys for longer than it is listed. */
static void down_drainers_add(struct movers *movers, const struct henge_view *view) {
    const struct henge_ring *ring = henge_view_ring(view, HENGE_RING_CURRENT);
    const struct henge_ring *next = henge_view_ring(view, HENGE_RING_NEXT);
    struct henge_member member;
    size_t left = henge_ring_members_count(ring);
    for (uint32_t slot = 0; left > 0 && slot < HENGE_NO_SLOT; slot++) {
        const char *name = henge_ring_name(ring, slot);
        if (name == NULL) {
            continue;
        }
        left--;
        if (henge_members_by_slot(view, slot, &member) == HENGE_OK
                ? member.status >= HENGE_DEAD && member.ring_state == HENGE_RING_DRAINING &&
                      member_has_transfers(&member)
                : henge_ring_name(next, slot) == NULL) {
            mover_add(movers, movers->moves, name, henge_ring_state_text(HENGE_RING_DRAINING));
            json_put_bool(json_array_get(movers->moves, movers->down++), "is_down", true);
        }
    }
}

/* A joiner counts even before it has opened its store. Members that have finished come last, so
 * that they cannot hide one that is stuck. */
static void movers_list(const struct move_survey *survey, struct henge_reader *reader,
                        struct movers *movers) {
    const struct henge_view *view;
    struct henge_member member;
    json_t *finished = json_array();
    *movers = (struct movers){.moves = json_array()};
    henge_reader_begin(reader, &view);
    down_drainers_add(movers, view);
    for (size_t i = 0; henge_members_at(view, i, &member) == HENGE_OK; i++) {
        const bool is_joining = member.ring_state == HENGE_RING_JOINING && member.weight > 0;
        const bool is_draining =
            member.ring_state == HENGE_RING_DRAINING && member_has_transfers(&member);
        if (member.status >= HENGE_DEAD || !(is_joining || is_draining)) {
            continue;
        }
        movers->draining += is_draining;
        const bool is_finished =
            json_number(latest_reply(survey, member.name), "percent", 0) == 100;
        mover_add(movers, is_finished ? finished : movers->moves, member.name,
                  henge_ring_state_text(member.ring_state));
    }
    henge_reader_end(reader);
    (void)json_array_extend(movers->moves, finished);
    json_decref(finished);
    while (json_array_size(movers->moves) > MOVES_MAX) {
        (void)json_array_remove(movers->moves, MOVES_MAX);
    }
}

static bool is_asking(const struct move_survey *survey) {
    return remote_fd(&survey->remote) >= 0;
}

static bool has_replies(const struct move_survey *survey, const json_t *moves) {
    size_t index;
    const json_t *move;
    json_array_foreach(moves, index, move) {
        if (!json_flag(move, "is_down") &&
            json_object_get(survey->remote.replies, json_text(move, "name", "")) == NULL) {
            return false;
        }
    }
    return true;
}

static void round_end(struct move_survey *survey) {
    const char *name;
    json_t *reply;
    survey->earlier = survey->earlier != NULL ? survey->earlier : json_object();
    json_object_foreach(survey->remote.replies, name, reply) {
        json_put(survey->earlier, name,
                 json_pack("{sO sI}", "reply", reply, "at_ms", (json_int_t)survey->answered_ms));
    }
    json_decref(survey->remote.replies);
    survey->remote.replies = NULL;
}

static void replies_expire(struct move_survey *survey, uint64_t now_ms) {
    const char *name;
    json_t *entry;
    void *next;
    if (!is_asking(survey) && now_ms >= survey->answered_ms + SHARED_MS) {
        round_end(survey);
    }
    json_object_foreach_safe(survey->earlier, next, name, entry) {
        if (now_ms >= (uint64_t)json_number(entry, "at_ms", 0) + KEPT_MS) {
            (void)json_object_del(survey->earlier, name);
        }
    }
}

static void round_begin(struct move_survey *survey, struct henge_node *node,
                        struct henge_reader *reader, const json_t *moves, uint64_t now_ms) {
    json_t *request = json_pack("{ss}", "verb", "move report");
    size_t index;
    const json_t *move;
    round_end(survey);
    survey->remote = (struct remote){.node = node, .reader = reader, .replies = json_object()};
    survey->answered_ms = now_ms;
    json_array_foreach(survey->remote.replies != NULL ? moves : NULL, index, move) {
        const char *name = json_text(move, "name", "");
        if (json_flag(move, "is_down")) {
            continue;
        }
        json_put(survey->remote.replies, name,
                 strcmp(name, henge_node_name(node)) == 0
                     ? move_report_json(node)
                     : remote_call(&survey->remote, REMOTE_CLIENT, name, request, ANSWER_MS));
    }
    json_decref(request);
}

/* `report` is the member's reply, which may be an error, or NULL. */
static void move_describe(json_t *move, const json_t *report) {
    const char *name = json_text(move, "name", ""), *movement = json_text(move, "movement", "");
    const int64_t percent = json_number(report, "percent", -1);
    const int64_t rate = json_number(report, "bytes_per_s", 0);
    char text[TEXT_BYTES], bytes[QUANTITY_BYTES], pace[2 * QUANTITY_BYTES] = "";
    if (json_flag(report, "is_paused")) {
        snprintf(pace, sizeof(pace), ", paused by its transfers.mb_per_s");
    } else if (rate > 0) {
        snprintf(pace, sizeof(pace), ", at %s/s", quantity_bytes((double)rate, bytes));
    }
    if (json_flag(move, "is_down")) {
        snprintf(text, sizeof(text), "%s is down, and its drain is not finished", name);
    } else if (percent >= 0 && percent <= 100) {
        json_put_u64(move, "percent", (uint64_t)percent);
        snprintf(text, sizeof(text), "%s is %s: %d%% done%s; %s", name, movement, (int)percent,
                 pace, json_text(report, "activity", "?"));
    } else {
        snprintf(text, sizeof(text), "%s is %s; its progress is unknown: %s", name, movement,
                 json_text(report, "error", "it has not answered yet"));
    }
    json_put_text(move, "text", text);
}

void move_survey_amend(struct move_survey *survey, struct henge_node *node,
                       struct henge_reader *reader, const json_t *request, json_t *reply,
                       uint64_t now_ms) {
    struct movers movers;
    size_t index;
    json_t *move;
    if (json_number(reply, "transfers_members", 0) == 0) {
        return;
    }
    replies_expire(survey, now_ms);
    movers_list(survey, reader, &movers);
    json_t *moves = movers.moves;
    json_put_u64(reply, "transfers_members_draining", movers.draining);
    json_put_u64(reply, "transfers_members_draining_down", movers.down);
    if (!json_flag(request, "with_moves")) {
        json_decref(moves);
        return;
    }
    if (!is_asking(survey) && !has_replies(survey, moves)) {
        round_begin(survey, node, reader, moves, now_ms);
    }
    json_array_foreach(moves, index, move) {
        move_describe(move, latest_reply(survey, json_text(move, "name", "")));
    }
    json_put_bool(reply, "transfers_is_pending", !has_replies(survey, moves));
    json_put_u64(reply, "transfers_moves_omitted", movers.count - json_array_size(moves));
    json_put(reply, "transfers_moves", moves);
}

void move_survey_turn(struct move_survey *survey, uint64_t now_ms) {
    if (is_asking(survey)) {
        remote_turn(&survey->remote, now_ms);
        survey->answered_ms = now_ms;
    }
}

void move_survey_close(struct move_survey *survey) {
    remote_close(&survey->remote);
    json_decref(survey->remote.replies);
    json_decref(survey->earlier);
    *survey = (struct move_survey){};
}
