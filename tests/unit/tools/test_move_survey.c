/* What an operator reads about joins and drains, with a fake view and fake remote calls. */
#include "admin/common/json_tools.h"
#include "admin/common/transfers_words.h"
#include "admin/requests/member_stores.h"
#include "admin/requests/move_survey.h"
#include <criterion/criterion.h>
#include <henge/henge.h>
#include <stdio.h>
#include <string.h>

enum { MEMBERS_MAX = 12 };

/* All of them drain. The index is the slot. */
static struct {
    char name[8];
    enum henge_member_status status;
    int percent; /* negative: it answers with an error */
    bool is_asked, is_unlisted, is_evicted;
} members[MEMBERS_MAX];
static uint32_t members_count;
static struct move_survey survey;
static json_t *summary;

void henge_reader_begin(struct henge_reader *, const struct henge_view **view_out) {
    *view_out = NULL;
}

void henge_reader_end(struct henge_reader *) {
}

enum henge_status henge_members_at(const struct henge_view *, size_t index,
                                   struct henge_member *member_out) {
    if (index >= members_count) {
        return HENGE_NOT_FOUND;
    }
    *member_out = (struct henge_member){.name = members[index].name,
                                        .slot = (uint32_t)index,
                                        .status = members[index].status,
                                        .ring_state = HENGE_RING_DRAINING};
    return HENGE_OK;
}

enum henge_status henge_members_by_slot(const struct henge_view *view, uint32_t slot,
                                        struct henge_member *member_out) {
    return members[slot].is_unlisted ? HENGE_NOT_FOUND : henge_members_at(view, slot, member_out);
}

/* The next ring is empty, and NULL stands for it. */
const struct henge_ring *henge_view_ring(const struct henge_view *, enum henge_ring_which which) {
    return which == HENGE_RING_CURRENT ? (const void *)members : NULL;
}

const char *henge_ring_name(const struct henge_ring *ring, uint32_t slot) {
    return ring != NULL && slot < members_count && !members[slot].is_evicted ? members[slot].name
                                                                             : NULL;
}

size_t henge_ring_members_count(const struct henge_ring *ring) {
    size_t count = 0;
    for (uint32_t slot = 0; slot < members_count; slot++) {
        count += henge_ring_name(ring, slot) != NULL;
    }
    return count;
}

bool member_has_transfers(const struct henge_member *) {
    return true;
}

const char *henge_ring_state_text(enum henge_ring_state) {
    return "draining";
}

const char *henge_status_text(enum henge_status) {
    return "failed";
}

const char *henge_node_name(const struct henge_node *) {
    return "watcher";
}

enum henge_status henge_node_move_progress(struct henge_node *, uint32_t *, char *, size_t) {
    return HENGE_NOT_FOUND;
}

enum henge_status henge_stats_get(const struct henge_node *, struct henge_stats *) {
    return HENGE_STOPPED;
}

json_t *remote_call(struct remote *, uint64_t, const char *name, const json_t *, unsigned) {
    for (uint32_t i = 0; i < members_count; i++) {
        members[i].is_asked |= strcmp(members[i].name, name) == 0;
    }
    return NULL;
}

int remote_fd(const struct remote *) {
    for (uint32_t i = 0; i < members_count; i++) {
        if (members[i].is_asked) {
            return 0;
        }
    }
    return -1;
}

void remote_turn(struct remote *remote, uint64_t) {
    for (uint32_t i = 0; i < members_count; i++) {
        if (members[i].is_asked) {
            json_put(remote->replies, members[i].name,
                     members[i].percent >= 0 ? json_pack("{si ss}", "percent", members[i].percent,
                                                         "activity", "sending")
                                             : json_pack("{ss}", "error", "it timed out"));
        }
        members[i].is_asked = false;
    }
}

void remote_close(struct remote *) {
}

static void drains_start(uint32_t count, int percent) {
    members_count = count;
    for (uint32_t i = 0; i < count; i++) {
        snprintf(members[i].name, sizeof(members[i].name), "n%u", (uint8_t)i);
        members[i].percent = percent;
    }
}

/* Sets `summary`, and returns the text of its first move. */
static const char *ask(uint64_t now_ms) {
    json_t *request = json_pack("{sb}", "with_moves", true);
    json_t *info = json_pack("{si}", "transfers_members", 3);
    move_survey_amend(&survey, NULL, NULL, request, info, now_ms);
    json_decref(summary);
    summary = transfers_summary(info);
    json_decref(request);
    json_decref(info);
    return json_text(json_array_get(json_object_get(summary, "moves"), 0), "text", "");
}

/* Repeats the request while it is pending, as the command and the page do. */
static const char *ask_until_answered(uint64_t now_ms) {
    for (int polls = 0; polls < 10; polls++, now_ms += 200) {
        const char *text = ask(now_ms);
        if (!json_flag(summary, "is_pending")) {
            return text;
        }
        move_survey_turn(&survey, now_ms + 1);
    }
    return "still pending";
}

static void finish(void) {
    move_survey_close(&survey);
    json_decref(summary);
}

TestSuite(move_survey, .fini = finish);

Test(move_survey, unknown_progress_says_why) {
    drains_start(1, -1);
    cr_expect_str_eq(ask(0), "n0 is draining; its progress is unknown: it has not answered yet");
    cr_expect_str_eq(ask_until_answered(100),
                     "n0 is draining; its progress is unknown: it timed out");
}

Test(move_survey, a_slow_client_gets_the_previous_answer_unless_that_is_old) {
    drains_start(1, 10);
    (void)ask(0);
    move_survey_turn(&survey, 1);
    members[0].percent = 20;
    cr_expect_str_eq(ask(3000), "n0 is draining: 10% done; sending");
    cr_expect(json_flag(summary, "is_pending"));
    cr_expect_str_eq(ask_until_answered(3200), "n0 is draining: 20% done; sending");
    cr_expect_not_null(strstr(ask(60000), "its progress is unknown"));
}

Test(move_survey, finished_members_do_not_hide_a_stuck_one) {
    drains_start(MEMBERS_MAX, 100);
    members[11].percent = 40;
    cr_expect_str_eq(ask_until_answered(0), "n11 is draining: 40% done; sending");
    cr_expect_eq(json_array_size(json_object_get(summary, "moves")), 8);
    cr_expect_eq(json_number(summary, "moves_omitted", 0), 4);
}

Test(move_survey, a_drain_is_unfinished_while_its_member_is_down_and_owns_keys) {
    drains_start(1, 40);
    (void)ask_until_answered(0);
    members[0].status = HENGE_DEAD;
    for (int is_unlisted = 0; is_unlisted <= 1; is_unlisted++) {
        members[0].is_unlisted = is_unlisted;
        cr_expect_str_eq(ask(2000), "n0 is down, and its drain is not finished");
        cr_expect_str_eq(json_text(summary, "text", ""),
                         "1 member is down with an unfinished drain");
        cr_expect_str_eq(json_text(summary, "attention", ""), "warning");
        cr_expect_not(members[0].is_asked || json_flag(summary, "is_pending"));
    }
    members[0].is_evicted = true;
    cr_expect_str_eq(ask(3000), "");
    cr_expect_str_eq(json_text(summary, "attention", ""), "ok");
}
