/* membership/rules/repeat_budget.h - limits the questions that a fault makes a node repeat.
 *
 * Missing answers prompt more questions, but on a congested link the questions are why the answers
 * are missing. So every repeated question is paid for from the budget of the zone that it goes to,
 * and every answer pays back more than its question has cost. As with TCP's congestion window
 * (Jacobson, SIGCOMM 1988), the rate grows while few questions are lost, and otherwise falls to a
 * floor, at which time alone refills the budget.
 *
 * A newly partitioned zone answers nothing either, and a node must still find all of its
 * unreachable members quickly. A budget therefore has two accounts:
 *
 *                 pays for                          holds                   refills in
 *     window      asking a silent member again      BUDGET_WINDOW           as many periods
 *     reserve     finding out that it is silent     a check of each member  BUDGET_RESERVE_PERIODS
 *
 * A member that stays silent draws only on the window, so the reserve is full again for the next
 * fault.
 *
 * A zone whose answers are late is *congested* (zone_delay.h). An answer then pays back
 * only its question, and the window also has to pay for what is otherwise free: verifications,
 * redundant gossip, deferred challenges and return notices. The reserve is locked too, but only
 * while packets keep arriving, because a congested link may fail completely. Work that is merely
 * postponed must not all start when the congestion ends, so it is dropped or stays on the budget.
 *
 * The detector and gossip threads share no state, so each keeps the accounts for its own messages,
 * and the detector reports congestion to gossip. */
#ifndef MEMBERSHIP_RULES_REPEAT_BUDGET_H
#define MEMBERSHIP_RULES_REPEAT_BUDGET_H

#include <stdint.h>

enum {
    BUDGET_ZONES = 8, /* further zones share these budgets, which bounds the sum of the floors */
    BUDGET_OF_LATE_PEERS = BUDGET_ZONES, /* an index: see detector/congestion.c */
    BUDGETS,
    BUDGET_WINDOW = 16,
    BUDGET_QUESTION_BYTES = 160, /* a ping with all headers; a larger message counts as several */
    BUDGET_RESERVE_PERIODS = 200
};

/* An account is kept as the time at which it will be full again. */
struct repeat_budget {
    uint64_t window_ns, reserve_ns;
    uint64_t congested_since_ns, congested_until_ns;
    uint64_t queued_until_ns; /* the same, unless the zone goes silent first */
};

/* Start with all zero. */
struct repeat_budgets {
    struct repeat_budget of[BUDGETS];
    uint32_t zones[BUDGET_ZONES];
    uint32_t count;
};

/* Returns the index of this zone's budget, which never changes. */
uint32_t repeat_budgets_index(struct repeat_budgets *budgets, uint32_t zone);

/* The same, but a zone that has no budget yet gets one that it shares. */
uint32_t repeat_budgets_find(const struct repeat_budgets *budgets, uint32_t zone);

/* The zone's answers are late. It is then congested for two periods at first, and for up to 20 if
 * that goes on or recurs, so that the traffic can subside. */
void repeat_budget_congested(struct repeat_budget *budget, uint64_t period_ns, uint64_t now_ns);
/* Returns whether the zone is congested, or was within BUDGET_RESERVE_PERIODS. */
bool repeat_budget_was_congested(const struct repeat_budget *budget, uint64_t period_ns,
                                 uint64_t now_ns);
/* A packet has arrived from the zone, so its link has not failed. */
void repeat_budget_heard(struct repeat_budget *budget, uint64_t period_ns, uint64_t now_ns);
static inline bool repeat_budget_is_congested(const struct repeat_budget *budget, uint64_t now_ns) {
    return now_ns < budget->congested_until_ns;
}

/* When the window allows the next question. */
uint64_t repeat_budget_due_ns(const struct repeat_budget *budget, uint64_t period_ns);
/* A question that could not wait for that time empties the window, but leaves no debt. */
void repeat_budget_asked(struct repeat_budget *budget, uint64_t period_ns, uint64_t now_ns);
void repeat_budget_answered(struct repeat_budget *budget, uint64_t period_ns, uint64_t now_ns);
/* The zone answers again, so its window is refilled. Returns false if congestion forbids that. */
bool repeat_budget_reopen(struct repeat_budget *budget, uint64_t now_ns);
/* Takes `count` questions from the window, if one is due. */
bool repeat_budget_try(struct repeat_budget *budget, uint32_t count, uint64_t period_ns,
                       uint64_t now_ns);
/* Takes `count` questions from the window, ahead of those that wait for repeat_budget_due_ns, and
 * on credit if need be. Returns false while the window is in debt. */
bool repeat_budget_take(struct repeat_budget *budget, uint32_t count, uint64_t period_ns,
                        uint64_t now_ns);
/* The same for questions that are free unless the zone is congested. */
bool repeat_budget_allows(struct repeat_budget *budget, uint32_t count, uint64_t period_ns,
                          uint64_t now_ns);
/* Takes them even from a window that is in debt. The caller has to limit its own rate. */
void repeat_budget_charge(struct repeat_budget *budget, uint32_t count, uint64_t period_ns,
                          uint64_t now_ns);

/* Takes `count` of the `size` questions in a full reserve. Returns false if too few are left. */
bool repeat_budget_draw(struct repeat_budget *budget, uint32_t count, uint32_t size,
                        uint64_t period_ns, uint64_t now_ns);
void repeat_budget_refund(struct repeat_budget *budget, uint32_t count, uint32_t size,
                          uint64_t period_ns);

#endif
