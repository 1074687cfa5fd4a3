/* quorum_check.h - asks a random sample of the voters whether they can hear this node.
 *
 * A member counts as ALIVE until some probe of it has failed. The smaller a minority is, the fewer
 * probes it sends, so a single node would need minutes to suspect half of a large cluster. A quorum
 * check takes about two periods at any size, which is less than the shortest suspicion. A node
 * therefore knows its side of a partition before it declares the other side dead.
 *
 * A burst of answers can make an overloaded node miss its probes, which would start more checks. So
 * a large sample is screened first: if nearly all of its first few members answer, the check ends.
 *
 * A node that may wrongly claim a majority has to find out quickly, so a check never waits while it
 * could still show a worse side than the node assumes. After that, the zones' budgets
 * (repeat_budget.h) limit its questions. If they run out:
 *
 * - A check that already shows a majority ends, without the members that have had too few tries.
 * - A *repeat* of a check that showed none is *delayed* until the budget allows each question.
 *   Each answer pays for another question, so it runs as fast as the link allows. Answers that are
 *   collected over a long time prove nothing, so if they add up to a majority, a new sample has to
 *   *confirm* it within ANSWERS_VALID_PERIODS. That repeat is subject to the budget too.
 *
 * Only the deadline of an urgent check matters for safety, because a member that has not answered
 * by then counts as silent, however often it was asked. So in a congested zone, where retries would
 * crowd out the answers, only the first question is free. A retry that the budget cannot pay for is
 * omitted, which can make the result worse, but never better or later.
 *
 * An overloaded link loses most questions or their answers, and all nodes behind it check at the
 * same time. But it is also full of other messages, and their senders cannot be on the far side of
 * a partition. So while answers are late, a member that has been heard since the check started is
 * *excused*: it is not asked again, and counts as reached. In a complete partition, a check
 * therefore never shows a better side than it would without any loss.
 *
 * The question is an IDENTITY_QUERY. The result is local, and changes
 * no member's status. Gossip thread only. */
#ifndef MEMBERSHIP_OWNERS_QUORUM_CHECK_H
#define MEMBERSHIP_OWNERS_QUORUM_CHECK_H

#include "membership/protocol/exchange/identity_query.h"
#include "membership/state/node_state.h"

enum {
    QUORUM_CHECK_SAMPLE = 32,
    SCREENING_SAMPLE = 6,
    SCREENING_TRIES = 3,
    /* Time for a majority of the sample to answer a few at a time, if each round trip takes most of
     * a period. Answers from before a partition can restore a majority for this long. */
    ANSWERS_VALID_PERIODS = 4,
    QUORUM_CHECK_TRIES =
        6 /* at 10% packet loss, a member misses all of them once in 20,000 times */
};

struct sample {
    uint64_t started_ns; /* also the nonce */
    uint32_t count;
    bool is_unanimous; /* it has ended, and all that were asked and are still ALIVE have answered */
    struct sampled {
        uint64_t name_hash, generation;
        uint32_t slot;
        bool is_asked; /* in the current try */
        bool has_answered;
        bool is_heard; /* any message has come from it since the check started */
        bool is_excused;
    } members[QUORUM_CHECK_SAMPLE];
};

/* The samples are NULL while the cluster is healthy. */
struct quorum_check {
    struct sample *open;   /* the quorum check in progress */
    struct sample *result; /* the last one, until the caller discards it */
    uint64_t due_ns;       /* of the next try; afterwards, when the quorum check ended */
    enum group group;
    uint8_t tries;
    bool is_screening : 1, is_repeat : 1, is_delayed : 1, is_confirming : 1;
};

enum quorum_check_kind { QUORUM_CHECK_SCREENED, QUORUM_CHECK_WHOLE, QUORUM_CHECK_REPEAT };

/* Draws a sample of the group's ALIVE members, in place of any check in progress. Does nothing if
 * out of memory. O(members). */
void quorum_check_start(struct quorum_check *check, struct node_state *state, enum group group,
                        enum quorum_check_kind kind);
/* The member in `slot` has answered this node. Unless its zone is congested, a delayed check need
 * not wait for that budget any longer. */
void quorum_check_resume(struct quorum_check *check, struct node_state *state, uint32_t slot);
void quorum_check_answered(struct quorum_check *check, struct node_state *state,
                           const struct identity_answer *answer);
/* A message has arrived from the member with this name hash. */
void quorum_check_heard(struct quorum_check *check, uint64_t sender);
/* Excuses the members that have been heard, in the open check and in the result. */
void quorum_check_excuse(struct quorum_check *check);
/* Sends the queries that are due, and ends the quorum check once all have answered or timed out. */
void quorum_check_step(struct quorum_check *check, struct node_state *state,
                       const struct wire_claim *claim, uint64_t watermark_ns);
bool quorum_check_wants_watermark(const struct quorum_check *check, const struct node_state *state);
uint64_t quorum_check_deadline(const struct quorum_check *check, const struct node_state *state);
/* Drops the result, and any check in progress. */
void quorum_check_discard(struct quorum_check *check, const struct node_state *state);

/* Counts those sampled processes that are still ALIVE members of the group. NULL counts as
 * empty, and an excused member as having answered. */
struct sample_count sample_count_of(const struct sample *sample, const struct node_state *state,
                                    enum group group);
/* The number of those that really have answered, including this node. */
uint32_t sample_answers_of(const struct sample *sample, const struct node_state *state,
                           enum group group);
/* True if some other message has come from a member that has not answered. NULL counts as empty. */
bool sample_has_heard_silent(const struct sample *sample);

#endif
