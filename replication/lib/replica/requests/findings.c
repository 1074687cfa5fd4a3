/* findings.c - see findings.h. */
#include "replication/lib/replica/requests/findings.h"
#include "replication/lib/replica/recovery/receipts.h"

static bool is_newer(const struct henge_record *record, const struct byte_buffer *newest) {
    return henge_record_version_is_newer(record->version, record_in(newest).version);
}

/* Returns false if there is no memory for the answer's record. */
static bool keep_newest(struct henge_shard *shard, struct byte_buffer *newest,
                        const struct answer *answer) {
    struct bytes_reader reader = bytes_reader_of(answer->body, answer->body_bytes);
    struct henge_record record;
    struct byte_buffer newer = {0};
    if (answer->body_bytes == 0 || !wire_get_record(&reader, &record) ||
        !is_newer(&record, newest)) {
        return true;
    }
    if (!wire_put_record(&shard->blocks, &newer, &record)) {
        return false;
    }
    byte_buffer_move(&shard->blocks, newest, &newer);
    return true;
}

bool findings_add(struct henge_shard *shard, struct findings *findings,
                  const struct henge_quorum *quorum, uint32_t index, const struct answer *answer,
                  struct round_result *result) {
    const bool is_own = quorum->slots[index] == shard->self;
    if (answer->status != ANSWER_DONE) {
        findings->broken |= (uint32_t)(answer->status == ANSWER_STORAGE_ERROR) << index;
        return false;
    }
    const struct continuity *own = &shard->continuity;
    const bool is_unverified = is_own ? !continuity_is_verified(own) : answer->is_unverified;
    const bool may_be_outdated = is_own ? continuity_may_be_outdated(own) : answer->may_be_outdated;
    if (findings->is_background ? may_be_outdated : is_unverified) {
        findings->unverified |= 1U << index;
    }
    return keep_newest(shard, answer->is_unverified ? &findings->newer : &result->newer, answer);
}

bool findings_conclude(struct henge_shard *shard, struct findings *findings,
                       const struct henge_quorum *quorum, uint64_t hash, bool has_stalled,
                       struct round_result *result) {
    if (findings->unverified == 0) {
        return true;
    }
    struct votes votes = votes_in(shard, quorum, findings->unverified);
    if (findings->is_background) {
        const struct standing standing = standing_of(shard, quorum, hash, shard->epoch);
        votes.available = standing.running;
        result->is_inconclusive = !votes_are_conclusive(votes, standing.holders);
    }
    votes.available &= has_stalled && !MUTANT(READ_AWAITS_SLOW_OWNER) ? 0 : ~findings->broken;
    if (!votes_suffice(votes) && !MUTANT(UNVERIFIED_VOTE_COUNTS)) {
        return false;
    }
    if (!findings->is_background && !votes_are_verified(votes) &&
        votes.cast != quorum->voters[HENGE_RING_CURRENT]) {
        announcements_note_unverified_read(shard);
    }
    /* If a verified quorum lacks the record, it is an orphan or its tombstone has been
     * collected. */
    const struct henge_record unverified = record_in(&findings->newer);
    if ((!votes_are_verified(votes) || MUTANT(UNVERIFIED_RECORD_WINS)) &&
        is_newer(&unverified, &result->newer)) {
        byte_buffer_move(&shard->blocks, &result->newer, &findings->newer);
    }
    return true;
}
