/* membership/rules/repeat_budget.c - see repeat_budget.h. */
#include "membership/rules/repeat_budget.h"

#include "base/clock.h"
#include "base/mutant.h"

/* An answer earns this many questions, so the rate grows until a third of them are lost. */
enum { ANSWER_PERCENT = 150, LATE_ANSWER_PERCENT = 100 };
enum { HOLD_PERIODS_MIN = 2, HOLD_PERIODS_MAX = 20, SILENT_PERIODS_MAX = 3 };

static uint64_t earlier_by(uint64_t time_ns, uint64_t by_ns) {
    return time_ns - time_earlier(time_ns, by_ns);
}

uint32_t repeat_budgets_find(const struct repeat_budgets *budgets, uint32_t zone) {
    for (uint32_t i = 0; i < budgets->count; i++) {
        if (budgets->zones[i] == zone) {
            return i;
        }
    }
    return zone % BUDGET_ZONES;
}

uint32_t repeat_budgets_index(struct repeat_budgets *budgets, uint32_t zone) {
    const uint32_t index = repeat_budgets_find(budgets, zone);
    if (budgets->count == BUDGET_ZONES ||
        (index < budgets->count && budgets->zones[index] == zone)) {
        return index;
    }
    budgets->zones[budgets->count] = zone;
    return budgets->count++;
}

bool repeat_budget_was_congested(const struct repeat_budget *budget, uint64_t period_ns,
                                 uint64_t now_ns) {
    return budget->congested_until_ns != 0 &&
           now_ns <= budget->congested_until_ns + BUDGET_RESERVE_PERIODS * period_ns;
}

void repeat_budget_congested(struct repeat_budget *budget, uint64_t period_ns, uint64_t now_ns) {
    const uint64_t longest_ns = HOLD_PERIODS_MAX * period_ns;
    const uint64_t calm_ns = earlier_by(now_ns, budget->congested_until_ns);
    if (!repeat_budget_was_congested(budget, period_ns, now_ns)) {
        budget->congested_since_ns = now_ns;
    } else if (calm_ns > longest_ns) {
        budget->congested_since_ns += calm_ns; /* a relapse continues where the last one ended */
    }
    const uint64_t hold_ns =
        HOLD_PERIODS_MIN * period_ns + 2 * (now_ns - budget->congested_since_ns);
    const uint64_t until_ns = now_ns + time_earlier(hold_ns, longest_ns);
    budget->congested_until_ns = time_later(budget->congested_until_ns, until_ns);
    repeat_budget_heard(budget, period_ns, now_ns);
}

void repeat_budget_heard(struct repeat_budget *budget, uint64_t period_ns, uint64_t now_ns) {
    budget->queued_until_ns =
        time_earlier(budget->congested_until_ns, now_ns + SILENT_PERIODS_MAX * period_ns);
}

uint64_t repeat_budget_due_ns(const struct repeat_budget *budget, uint64_t period_ns) {
    return earlier_by(budget->window_ns, (BUDGET_WINDOW - 1) * period_ns);
}

void repeat_budget_asked(struct repeat_budget *budget, uint64_t period_ns, uint64_t now_ns) {
    const uint64_t empty_ns = now_ns + BUDGET_WINDOW * period_ns;
    if (budget->window_ns < empty_ns && !MUTANT(REPEATS_UNLIMITED)) {
        budget->window_ns =
            time_earlier(time_later(budget->window_ns, now_ns) + period_ns, empty_ns);
    }
}

void repeat_budget_answered(struct repeat_budget *budget, uint64_t period_ns, uint64_t now_ns) {
    const uint64_t percent =
        repeat_budget_is_congested(budget, now_ns) ? LATE_ANSWER_PERCENT : ANSWER_PERCENT;
    if (!MUTANT(ANSWERS_EARN_NOTHING)) {
        budget->window_ns = earlier_by(budget->window_ns, period_ns * percent / 100);
    }
}

bool repeat_budget_reopen(struct repeat_budget *budget, uint64_t now_ns) {
    if (repeat_budget_is_congested(budget, now_ns) || MUTANT(ANSWERS_EARN_NOTHING)) {
        return false;
    }
    budget->window_ns = 0;
    return true;
}

bool repeat_budget_try(struct repeat_budget *budget, uint32_t count, uint64_t period_ns,
                       uint64_t now_ns) {
    return repeat_budget_due_ns(budget, period_ns) <= now_ns &&
           repeat_budget_take(budget, count, period_ns, now_ns);
}

bool repeat_budget_take(struct repeat_budget *budget, uint32_t count, uint64_t period_ns,
                        uint64_t now_ns) {
    if (budget->window_ns > now_ns + BUDGET_WINDOW * period_ns && !MUTANT(REPEATS_UNLIMITED)) {
        return false;
    }
    repeat_budget_charge(budget, count, period_ns, now_ns);
    return true;
}

void repeat_budget_charge(struct repeat_budget *budget, uint32_t count, uint64_t period_ns,
                          uint64_t now_ns) {
    budget->window_ns = time_later(budget->window_ns, now_ns) + count * period_ns;
}

bool repeat_budget_allows(struct repeat_budget *budget, uint32_t count, uint64_t period_ns,
                          uint64_t now_ns) {
    return !repeat_budget_is_congested(budget, now_ns) ||
           repeat_budget_take(budget, count, period_ns, now_ns);
}

static uint64_t refill_ns(uint32_t count, uint32_t size, uint64_t period_ns) {
    return BUDGET_RESERVE_PERIODS * period_ns / size * count;
}

bool repeat_budget_draw(struct repeat_budget *budget, uint32_t count, uint32_t size,
                        uint64_t period_ns, uint64_t now_ns) {
    const uint64_t full_ns =
        time_later(budget->reserve_ns, now_ns) + refill_ns(count, size, period_ns);
    if (full_ns > now_ns + BUDGET_RESERVE_PERIODS * period_ns && !MUTANT(REPEATS_UNLIMITED)) {
        return false;
    }
    budget->reserve_ns = full_ns;
    return true;
}

void repeat_budget_refund(struct repeat_budget *budget, uint32_t count, uint32_t size,
                          uint64_t period_ns) {
    budget->reserve_ns = earlier_by(budget->reserve_ns, refill_ns(count, size, period_ns));
}
