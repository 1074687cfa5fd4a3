/* survey.c - see survey.h. */
#include "replication/lib/replica/scans/survey.h"
#include "base/min_max.h"
#include "replication/lib/replica/recovery/recovery.h"

enum { TIMEOUT_MS = 2000 };

/* --- The primary --- */

/* One shard of an owner. */
struct question {
    struct survey *survey;
    struct call *call;
    uint32_t owner; /* an index into quorum.slots */
};

struct survey {
    struct survey_options options;
    struct henge_quorum quorum;
    uint32_t awaited[HENGE_QUORUM_SLOTS_MAX]; /* answers; it stays above 0 after a failure */
    /* A bit for each owner. One that has timed out, or whose storage has failed, is `broken`. */
    uint32_t unverified, broken;
    bool has_quorum;
    uint32_t count, capacity;
    struct question questions[];
};

static size_t survey_bytes(uint32_t capacity) {
    return sizeof(struct survey) + capacity * sizeof(struct question);
}

static void abandon_calls(struct survey *survey) {
    for (uint32_t i = 0; i < survey->count; i++) {
        call_abandon(&survey->questions[i].call);
    }
}

void survey_free(struct henge_shard *shard, struct survey *survey) {
    if (survey != NULL) {
        abandon_calls(survey);
        blocks_release(&shard->blocks, survey, survey_bytes(survey->capacity));
    }
}

static bool ends_earlier(const struct listing *listing, uint64_t covered, struct key rest) {
    const int order = key_compare(rest, key_in(&listing->rest));
    return covered != listing->covered
               ? covered < listing->covered
               : rest.size > 0 && (listing->rest.size == 0 ||
                                   (listing->scan.is_reverse ? order > 0 : order < 0));
}

static bool take_answer(struct henge_shard *shard, const struct survey_options *options,
                        const struct answer *answer) {
    struct bytes_reader reader = bytes_reader_of(answer->body, answer->body_bytes);
    struct listing *listing = options->listing;
    const struct key rest = wire_get_key(&reader);
    struct byte_buffer copy = {0};
    if (answer->status != ANSWER_DONE || reader.failed || answer->next < listing->scan.first ||
        !byte_buffer_append(&shard->blocks, options->keys, reader.at, bytes_left(&reader))) {
        return false;
    }
    if (!ends_earlier(listing, answer->next, rest)) {
        return true;
    }
    if (!byte_buffer_append(&shard->blocks, &copy, rest.bytes, rest.size)) {
        return false;
    }
    byte_buffer_move(&shard->blocks, &listing->rest, &copy);
    listing->covered = answer->next;
    return true;
}

static bool is_complete(struct henge_shard *shard, const struct survey *survey) {
    struct votes votes = votes_in(shard, &survey->quorum, survey->unverified);
    votes.available &= MUTANT(SURVEY_AWAITS_BROKEN_OWNER) ? UINT32_MAX : ~survey->broken;
    return survey->has_quorum && (votes_suffice(votes) || MUTANT(UNVERIFIED_SURVEY_COUNTS));
}

static bool has_calls(const struct survey *survey) {
    bool has_any = false;
    for (uint32_t i = 0; i < survey->count; i++) {
        has_any |= survey->questions[i].call != NULL;
    }
    return has_any;
}

static void answered(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct question *question = owner;
    struct survey *survey = question->survey;
    const uint32_t slot = survey->quorum.slots[question->owner];
    const bool is_ok = MUTANT(SURVEY_IGNORES_KEYS) || take_answer(shard, &survey->options, answer);
    question->call = NULL;
    survey->unverified |= (uint32_t)answer->is_unverified << question->owner;
    if (answer->status == ANSWER_NONE || answer->status == ANSWER_STORAGE_ERROR) {
        survey->broken |= 1U << question->owner;
    }
    if (is_ok && --survey->awaited[question->owner] == 0) {
        survey->has_quorum = henge_quorum_add(&survey->quorum, slot);
    }
    const bool has_succeeded = is_complete(shard, survey);
    if (has_succeeded || (!is_ok && henge_quorum_fail(&survey->quorum, slot)) ||
        !has_calls(survey)) {
        abandon_calls(survey);
        survey->options.ended(shard, survey->options.owner, has_succeeded);
    }
}

/* Asks each of the owner's shards that has a hash of the part. */
static bool ask_owner(struct henge_shard *shard, struct survey *survey, uint32_t owner) {
    const struct part_request *whole = &survey->options.request;
    const uint32_t slot = survey->quorum.slots[owner], shards = peer_at(shard, slot)->shards;
    bool is_ok = shards > 0;
    const struct shard_span span = lane_span(whole->lane, shards);
    for (uint32_t index = span.first; is_ok && index <= span.last; index++) {
        struct part_request part = *whole;
        part.flags &= ~(uint32_t)PART_WANTS_VALUES;
        part.last = survey->options.listing->covered;
        part.lane = lane_part(whole->lane, index, shards);
        if (!first_in_lane(part.lane, whole->hash, part.last, &part.hash)) {
            continue;
        }
        struct byte_buffer body = {0};
        struct question *question = &survey->questions[survey->count++];
        *question = (struct question){.survey = survey, .owner = owner};
        if (part_put_request(&shard->blocks, &body, &part)) {
            const struct request request = {.kind = REQUEST_SURVEY,
                                            .token = survey->quorum.since_epoch,
                                            .body = body.bytes,
                                            .body_bytes = body.size,
                                            .timeout_ms = TIMEOUT_MS};
            question->call =
                call_send(shard, link_at(shard, slot, index), &request, answered, question);
        }
        byte_buffer_free(&shard->blocks, &body);
        survey->awaited[owner]++;
        is_ok = question->call != NULL;
    }
    return is_ok;
}

struct survey *survey_begin(struct henge_shard *shard, const struct survey_options *options) {
    uint32_t capacity = 0;
    for (uint32_t i = 0; i < options->quorum->count; i++) {
        capacity += peer_at(shard, options->quorum->slots[i])->shards;
    }
    struct survey *survey = blocks_alloc(&shard->blocks, survey_bytes(capacity));
    if (survey == NULL) {
        return NULL;
    }
    *survey =
        (struct survey){.options = *options, .quorum = *options->quorum, .capacity = capacity};
    bool has_failed = false;
    for (uint32_t i = 0; i < survey->quorum.count && !has_failed; i++) {
        const uint32_t slot = survey->quorum.slots[i];
        if (slot == shard->self && options->has_own_vote) {
            survey->unverified |= (uint32_t)!continuity_is_verified(&shard->continuity) << i;
            /* An owner that is a quorum by itself is ready. */
            has_failed = henge_quorum_add(&survey->quorum, slot);
        } else if (slot == shard->self || !ask_owner(shard, survey, i)) {
            has_failed = henge_quorum_fail(&survey->quorum, slot);
        }
    }
    if (has_failed) {
        survey_free(shard, survey);
    }
    return has_failed ? NULL : survey;
}

/* --- An owner --- */

struct surveyed {
    struct list_link link;
    struct respondent respondent;
};

static void surveyed_end(struct henge_shard *shard, struct surveyed *surveyed) {
    list_remove(&surveyed->link);
    blocks_release(&shard->blocks, surveyed, sizeof(*surveyed));
}

static void scanned(struct henge_shard *shard, struct henge_storage_call *call) {
    struct surveyed *surveyed = call->owner;
    struct byte_buffer body = {0};
    if (call->status == HENGE_OK && !call->is_incomplete &&
        wire_put_key(&shard->blocks, &body, key_in(&call->listing->rest)) &&
        byte_buffer_append(&shard->blocks, &body, call->output.bytes, call->output.size)) {
        respond(shard, surveyed->respondent,
                &(struct answer){.next = call->listing->covered,
                                 .body = body.bytes,
                                 .body_bytes = body.size,
                                 .is_repeatable = true});
    } else {
        respond_with(shard, surveyed->respondent,
                     call->is_incomplete || call->status == HENGE_SYSTEM ? ANSWER_STORAGE_ERROR
                                                                         : ANSWER_REJECTED);
    }
    byte_buffer_free(&shard->blocks, &body);
    surveyed_end(shard, surveyed);
}

/* Returns the epoch under which it is admitted, or 0. */
static uint64_t admit(struct henge_shard *shard, uint32_t sender, const struct request *request,
                      struct part_request *part_out) {
    return part_get_request((struct key){request->body, request->body_bytes}, part_out) &&
                   max_of(part_out->from.size, part_out->until.size) <=
                       shard->replica->options.key_bytes_max &&
                   shard_has(shard, part_out->lane.first) && shard_has(shard, part_out->lane.last)
               ? fence_admit(shard, part_out->hash, sender, request->token, false)
               : 0;
}

void survey_receive(struct henge_shard *shard, uint32_t sender, const struct request *request,
                    uint64_t id) {
    struct respondent respondent = {.id = id, .deadline_ns = deadline_of(shard, request)};
    struct part_request part = {.hash = 0};
    const uint64_t epoch = admit(shard, sender, request, &part);
    const struct charge charge = charge_of(BUDGET_SERVED, sender_id(id), part.bytes_max);
    struct surveyed *surveyed = epoch != 0 && budget_admits(&shard->budgets, charge)
                                    ? blocks_alloc(&shard->blocks, sizeof(*surveyed))
                                    : NULL;
    if (surveyed != NULL) {
        const struct scan scan =
            part_scan(&part, pieces_last(fenced_pieces(shard->view), part.hash));
        respondent.charge = budget_take(&shard->budgets, charge);
        surveyed->respondent = respondent;
        list_insert_last(&shard->scans.surveyed, &surveyed->link);
        if (storage_scan(shard, &scan, epoch, scanned, surveyed) != NULL) {
            return;
        }
        surveyed_end(shard, surveyed);
    }
    respond_with(shard, respondent, ANSWER_REJECTED);
}

void surveyed_init(struct henge_shard *shard) {
    list_init(&shard->scans.surveyed);
}

void surveyed_free(struct henge_shard *shard) {
    LIST_FOR_EACH(link, &shard->scans.surveyed) {
        surveyed_end(shard, LIST_ITEM(link, struct surveyed, link));
    }
}
