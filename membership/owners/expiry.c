/* expiry.c - see expiry.h. */
#include "membership/owners/expiry.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "base/mutant.h"

/* The entry of a replaced owner corrects the peers that still count it (corrections.h), so it stays
 * for long enough to reach them, however old the death is. */
enum { CORRECTING_PERIODS = 100 };

static uint64_t time_left_ns(const struct node_state *state, uint64_t since_ns, uint64_t limit_ns) {
    return limit_ns - min_of(limit_ns, state->now_ns - since_ns);
}

bool expiry_forgets(struct owner_list *list, const struct node_state *state,
                    const struct missing_member *member) {
    const uint64_t limit_ns = node_state_forget_dead_ns(state);
    if (limit_ns == 0 || member->kind == MISSING_LEFT || MUTANT(NEVER_FORGETS) ||
        time_left_ns(state, member->since_ns, limit_ns) > 0) {
        return false;
    }
    list->version.forgotten_ms = max_of(list->version.forgotten_ms + 1, node_state_wall_ms(state));
    return true;
}

/* In a cluster without owners every entry counts, so there it has to go. */
static void forget(struct owner_list *list, struct node_state *state,
                   struct missing_member *entry) {
    static const char reason[] = "it has been dead for ring.forget_dead_ms";
    if (!entry->owns_keys) {
        owner_list_drop(list, state, entry, reason);
        return;
    }
    struct missing_member forgotten = *entry;
    forgotten.has_weight = forgotten.is_confirmed = false;
    owner_list_update(list, state, entry, &forgotten, reason);
}

/* Returns how long the entry can stay as it is, or TIME_NEVER. 0: it has changed. */
static uint64_t expire(struct owner_list *list, struct node_state *state,
                       struct missing_member *entry) {
    const struct membership_settings *settings = &state->settings;
    if (entry->owns_keys || owner_list_electorate(list) == GROUP_MEMBERS) {
        if (expiry_forgets(list, state, entry)) {
            forget(list, state, entry);
            return 0;
        }
        const uint64_t limit_ns = node_state_forget_dead_ns(state);
        return limit_ns != 0 ? time_left_ns(state, entry->since_ns, limit_ns) : TIME_NEVER;
    }
    if (settings->dead_warning_ns == 0 || entry->lacks_substitute ||
        MUTANT(UNCOUNTED_ENTRIES_KEPT)) {
        return TIME_NEVER;
    }
    const uint64_t shown_ns =
        max_of(max_of(settings->dead_warning_ns, settings->tombstone_ns), settings->dead_shown_ns);
    const uint64_t left_ns = max_of(
        time_left_ns(state, entry->since_ns, shown_ns),
        MUTANT(REPLACEMENT_EXPIRES_UNSENT)
            ? 0
            : time_left_ns(state, entry->noted_ns, CORRECTING_PERIODS * settings->probe_period_ns));
    if (left_ns == 0) {
        owner_list_drop(list, state, entry, "its warning has ended");
    }
    return left_ns;
}

static uint64_t inputs_of(const struct node_state *state) {
    const struct membership_settings *settings = &state->settings;
    const uint64_t limits = hash64_pair(node_state_forget_dead_ns(state),
                                        settings->dead_warning_ns + settings->tombstone_ns);
    return limits + 2 * (uint64_t)state->owners->changes +
           (owner_list_electorate(state->owners) == GROUP_MEMBERS);
}

void expiry_step(struct expiry *expiry, struct owner_list *list, struct node_state *state) {
    if (missing_count(&list->missing) == 0) {
        expiry->due_ns = TIME_NEVER;
        return;
    }
    /* A pass is O(missing members), so it follows a change only once per period. */
    const uint64_t inputs = inputs_of(state);
    if (inputs != expiry->inputs) {
        expiry->inputs = inputs;
        expiry->due_ns = min_of(expiry->due_ns, state->now_ns + state->settings.probe_period_ns);
    }
    if (expiry->due_ns > state->now_ns) {
        return;
    }
    uint64_t left_ns = TIME_NEVER;
    struct missing_member *entry;
    for (uint32_t index = 0; (entry = missing_next(&list->missing, &index)) != NULL;) {
        if (entry->kind != MISSING_LEFT) {
            const uint64_t entry_ns = expire(list, state, entry);
            left_ns = min_of(left_ns, entry_ns);
        }
    }
    expiry->due_ns = left_ns == TIME_NEVER
                         ? TIME_NEVER
                         : state->now_ns + max_of(left_ns, state->settings.probe_period_ns);
}

uint64_t expiry_deadline(const struct expiry *expiry, const struct node_state *state) {
    return missing_count(&state->owners->missing) > 0 ? expiry->due_ns : TIME_NEVER;
}
