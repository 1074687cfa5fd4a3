/* topology_words.c - see topology_words.h. */
#include "admin/common/topology_words.h"
#include "admin/common/json_tools.h"
#include "admin/common/member_words.h"

#include <henge/config.h>

#include <stdio.h>
#include <string.h>

#define COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))

enum { NAMES_SHOWN = 5 };

/* Appends a part, after the separator unless it is the first. Truncates what does not fit. */
static void append(char *text, size_t bytes, const char *separator, const char *part) {
    const size_t used = strlen(text);
    snprintf(text + used, bytes - used, "%s%s", used > 0 ? separator : "", part);
}

/* --- Quantities --- */

/* 0.29 * 100 is just below 29. */
int topology_percent(const json_t *object) {
    const double progress = json_fraction(object, "progress", 0);
    return progress >= 1 ? 100 : progress > 0 ? (int)(progress * 100 + 1e-9) : 0;
}

/* An estimate is coarse, so seconds are rounded up to a multiple of five. */
static const char *estimate_text(int64_t ms, char text_out[QUANTITY_BYTES]) {
    const double seconds = (double)ms / 1000;
    if (seconds <= 90) {
        snprintf(text_out, QUANTITY_BYTES, "%d s", (int)((ms + 4999) / 5000 * 5));
    } else if (seconds <= 90 * 60) {
        snprintf(text_out, QUANTITY_BYTES, "%.0f min", seconds / 60);
    } else {
        snprintf(text_out, QUANTITY_BYTES, "%.0f h", seconds / 3600);
    }
    return text_out;
}

/* --- Members --- */

const char *topology_member_movement(const json_t *member) {
    const int64_t weight = json_number(member, "weight", 0);
    const int64_t next = json_number(member, "next_weight", 0);
    if (weight == next) {
        return weight == 0 ? "out" : NULL;
    }
    return weight == 0 ? "joining" : next == 0 ? "leaving" : "changing weight";
}

/* A joiner's weight stays 0 until its join has ended, which would suggest that it can be
 * stopped. */
static bool is_joiner_with_data(const json_t *member) {
    return json_number(member, "weight", 0) == 0 && json_flag(member, "owns_keys");
}

const char *topology_member_discrepancy(const json_t *member) {
    static const struct {
        const char *presence, *note;
        bool is_implied_by_down;
    } all[] = {{"suspect", "suspected", true},
               {"gone", "unreachable (not recorded)", true},
               {"silent", "not reporting", false},
               {"restarted", "restarted (not recorded)", false},
               {"other_disk", "on another disk (not recorded)", false}};
    const bool is_down = strcmp(json_text(member, "status", ""), "DOWN") == 0;
    for (size_t i = 0; i < COUNT_OF(all); i++) {
        if (strcmp(json_text(member, "presence", ""), all[i].presence) == 0) {
            return is_down && all[i].is_implied_by_down ? NULL : all[i].note;
        }
    }
    return NULL;
}

/* Returns NULL unless the member is behind. */
static const char *lag_note(const json_t *member, char text_out[NOTES_BYTES]) {
    const long long seconds = json_number(member, "lag_seconds", 0);
    const long long keys = json_number(member, "lag_keys", 0);
    snprintf(text_out, NOTES_BYTES, "%lld s behind (%lld+ keys)", seconds, keys > 0 ? keys : 1);
    return seconds > 0 ? text_out : NULL;
}

const char *topology_member_notes(const json_t *member, char text_out[NOTES_BYTES]) {
    const char *tokens_of = json_text(member, "tokens_of", "");
    const bool has_own_tokens =
        tokens_of[0] == '\0' || strcmp(tokens_of, json_text(member, "name", "")) == 0;
    const int64_t bytes = json_number(member, "fetched_bytes", 0);
    char size[QUANTITY_BYTES], fetching[2 * QUANTITY_BYTES], tokens[96], lag[NOTES_BYTES];
    if (bytes > 0) {
        snprintf(fetching, sizeof(fetching), "fetching %d%% (%s)", topology_percent(member),
                 quantity_bytes((double)bytes, size));
    } else {
        snprintf(fetching, sizeof(fetching), "fetching %d%%", topology_percent(member));
    }
    snprintf(tokens, sizeof(tokens), "tokens of %.63s", tokens_of);
    const char *const notes[] = {topology_member_movement(member),
                                 is_joiner_with_data(member) ? "already holds data" : NULL,
                                 topology_member_discrepancy(member),
                                 json_flag(member, "is_in_other_zone") ? "in another zone" : NULL,
                                 json_flag(member, "is_fetching") ? fetching : NULL,
                                 lag_note(member, lag),
                                 json_flag(member, "is_empty") ? "empty disk" : NULL,
                                 json_flag(member, "is_lost") ? "declared lost" : NULL,
                                 has_own_tokens ? NULL : tokens};
    text_out[0] = '\0';
    for (size_t i = 0; i < COUNT_OF(notes); i++) {
        if (notes[i] != NULL) {
            append(text_out, NOTES_BYTES, ", ", notes[i]);
        }
    }
    return text_out;
}

/* The record is frozen without its store, so "UP" alone does not prove much. */
void topology_member_put_state(json_t *member) {
    const char *status = json_text(member, "status", "");
    const char *presence = json_text(member, "presence", "");
    const int64_t weight = json_number(member, "weight", 0);
    const int64_t next = json_number(member, "next_weight", 0);
    const struct {
        bool holds;
        const char *state, *attention;
    } states[] = {{weight == 0 && next == 0, "out", ATTENTION_NONE},
                  {strcmp(status, "DOWN") == 0, "down", ATTENTION_CRITICAL},
                  {strcmp(presence, "gone") == 0, "unreachable", ATTENTION_CRITICAL},
                  {strcmp(presence, "suspect") == 0, "suspected", ATTENTION_WARNING},
                  {strcmp(presence, "recorded") != 0, "not serving", ATTENTION_CRITICAL},
                  {strcmp(status, "CATCHING_UP") == 0,
                   json_flag(member, "is_empty") ? "refilling" : "catching up", ATTENTION_WARNING},
                  {json_number(member, "lag_seconds", 0) > 0, "behind", ATTENTION_WARNING},
                  {weight == 0, "joining", ATTENTION_MOVING},
                  {next == 0, "leaving", ATTENTION_MOVING},
                  {true, "up", ATTENTION_OK}};
    size_t first = 0;
    while (!states[first].holds) {
        first++;
    }
    json_put_text(member, "state", states[first].state);
    json_put_text(member, "attention", states[first].attention);
}

/* --- The change in progress --- */

/* The members that share a clause of the description. */
static const struct movers {
    const char *movement;
    bool are_joiners_with_data;
    const char *singular, *plural;
} movers[] = {
    {"joining", true, "is joining and already holds data", "are joining and already hold data"},
    {"joining", false, "is joining", "are joining"},
    {"leaving", false, "is leaving", "are leaving"},
    {"changing weight", false, "is changing weight", "are changing weight"},
};

static bool is_among(const json_t *member, const struct movers *group) {
    const char *movement = topology_member_movement(member);
    return movement != NULL && strcmp(movement, group->movement) == 0 &&
           is_joiner_with_data(member) == group->are_joiners_with_data;
}

void topology_describe_change(const json_t *members, char text_out[DESCRIPTION_BYTES]) {
    text_out[0] = '\0';
    for (const struct movers *group = movers; group < movers + COUNT_OF(movers); group++) {
        char more[QUANTITY_BYTES];
        size_t index, count = 0;
        const json_t *member;
        json_array_foreach(members, index, member) {
            if (is_among(member, group) && count++ < NAMES_SHOWN) {
                append(text_out, DESCRIPTION_BYTES, count == 1 ? "; " : ", ",
                       json_text(member, "name", "?"));
            }
        }
        if (count > NAMES_SHOWN) {
            snprintf(more, sizeof(more), "%zu more", count - NAMES_SHOWN);
            append(text_out, DESCRIPTION_BYTES, " and ", more);
        }
        if (count > 0) {
            append(text_out, DESCRIPTION_BYTES, " ", count == 1 ? group->singular : group->plural);
        }
    }
}

const char *topology_describe_transfer(const json_t *change, char text_out[NOTES_BYTES]) {
    const int64_t bytes = json_number(change, "moved_bytes", 0);
    const int64_t remaining_ms = json_number(change, "remaining_ms", 0);
    char quantity[QUANTITY_BYTES], part[2 * QUANTITY_BYTES];
    text_out[0] = '\0';
    if (bytes > 0) {
        snprintf(text_out, NOTES_BYTES, "%s moved", quantity_bytes((double)bytes, quantity));
    }
    if (remaining_ms > 0) {
        snprintf(part, sizeof(part), "about %s left", estimate_text(remaining_ms, quantity));
        append(text_out, NOTES_BYTES, ", ", part);
    }
    return text_out;
}

/* --- History --- */

#define FAILED_OVER "; {its|their} primaries moved"

/* The topics of draft_note in replication/lib/topology/coordinator. In a text, % stands for the
 * names, and {a|b} for a singular and its plural. */
static const struct phrase {
    const char *topic, *text;
    const char *for_owners; /* follows if one of the members owns ranges */
} phrases[] = {
    {"init", "the topology was initialized with %", ""},
    {"down", "% {was|were} marked down", FAILED_OVER},
    {"failing", "% reported failing and {was|were} marked down", FAILED_OVER},
    {"stalled", "% stalled and {was|were} marked down", FAILED_OVER},
    {"disk hung", "% {was|were} marked down for a hung disk", FAILED_OVER},
    {"view pinned", "% {was|were} marked down for pinning an old view", FAILED_OVER},
    {"lagging", "% {was|were} marked down for answering too slowly", FAILED_OVER},
    {"unreachable", "% {was|were} marked down for failing links", FAILED_OVER},
    {"started", "% started", ""},
    {"restarted", "% restarted and began catching up", ""},
    {"returned", "% returned and began catching up", ""},
    {"empty", "% restarted with an empty disk and began refilling", ""},
    {"last copy", "the old records on % became the last copy", ""},
    {"disk returned", "% restarted with {its|their} original data and began catching up", ""},
    {"up", "% caught up", " and took {its|their} primaries back"},
    {"join", "% began joining", ""},
    {"drain", "% began draining", ""},
    {"out", "% {was|were} taken out", "; re-replication began"},
    {"weight", "% began changing weight", ""},
    {"replace", "% {is|are} being replaced", ""},
    {"with", "by %", ""},
    {"joined", "% joined", ""},
    {"removed", "% left the ring", ""},
    {"reweighted", "% finished changing weight", ""},
    {"reinstated", "% came back and {keeps its|keep their} ranges", ""},
    {"already a member", "% had already joined", ""},
    {"queued", "a change of % was queued", ""},
    {"dropped from the queue", "the queued change of % was dropped", ""},
    {"suspended", "the change of % was suspended to keep a quorum", ""},
    {"abort", "the change of % was aborted", ""},
    {"forgotten", "% {was|were} removed from the roster", ""},
    {"lost", "% {was|were} declared lost", ""},
    {"all data lost", "all data was lost, because %", ""},
    {"partition", "the placement was set to partitions", ""},
    {"partitioned", "the conversion to partitions completed", ""},
    {"rebalance requested", "a rebalance was requested", ""},
    {"rebalance unneeded", "a rebalance was requested, but had nothing to move", ""},
    {"rebalance aborted", "the rebalance was aborted", ""},
    {"rebalance", "moves that even out the partitions began", ""},
    {"pause", "a hold was set, and the change was paused until its release", ""},
    {"hold", "a hold was set, so no member is taken out automatically", ""},
    {"release", "the hold was released", ""},
    {"recover", "the record in the topology store was recovered", ""},
    {"checkpoint", "checkpoint; nothing changed", ""},
};

static void expand(const char *pattern, const char *names, char text[DESCRIPTION_BYTES]) {
    const bool is_plural = strchr(names, ',') != NULL;
    bool is_skipping = false;
    for (; *pattern != '\0'; pattern++) {
        if (strchr("{|}", *pattern) != NULL) {
            is_skipping = *pattern == (is_plural ? '{' : '|');
        } else if (!is_skipping) {
            append(text, DESCRIPTION_BYTES, "", *pattern == '%' ? names : (char[]){*pattern, 0});
        }
    }
}

/* Returns whether one of the members is an owner, and undoes the topic's effect on `owners`. */
static bool owners_rewind(json_t *owners, const char *topic, const char *names) {
    bool has_owner = false;
    while (*names != '\0') {
        const size_t length = strcspn(names, ", ");
        char name[HENGE_NAME_BYTES];
        snprintf(name, sizeof(name), "%.*s", (int)length, names);
        has_owner |= json_object_get(owners, name) != NULL;
        if (strcmp(topic, "joined") == 0) {
            (void)json_object_del(owners, name);
        } else if (strcmp(topic, "removed") == 0) {
            (void)json_object_set_new(owners, name, json_true());
        }
        names += length + strspn(names + length, ", ");
    }
    return has_owner;
}

/* `clause` is "TOPIC" or "TOPIC: NAME, NAME". */
static void clause_describe(const char *clause, json_t *owners, char text[DESCRIPTION_BYTES]) {
    const size_t length = strcspn(clause, ":");
    const char *names = clause + length + strspn(clause + length, ": ");
    for (size_t i = 0; i < COUNT_OF(phrases); i++) {
        const struct phrase *phrase = &phrases[i];
        if (strlen(phrase->topic) == length && strncmp(phrase->topic, clause, length) == 0) {
            append(text, DESCRIPTION_BYTES, strcmp(phrase->topic, "with") == 0 ? " " : "; ", "");
            expand(phrase->text, names, text);
            expand(owners_rewind(owners, phrase->topic, names) ? phrase->for_owners : "", names,
                   text);
            return;
        }
    }
    if (strcmp(clause, "switch") != 0) { /* the clauses after it say what has switched */
        append(text, DESCRIPTION_BYTES, "; ", clause);
    }
}

/* A summary that was cut short ends in " and N more", which counts notes on any topic. Removes
 * that, and returns "N more" or NULL. */
static const char *omission_cut(char *summary) {
    char *mark = strstr(summary, " and ");
    if (mark == NULL || strcmp(mark + 5 + strspn(mark + 5, "0123456789"), " more") != 0) {
        return NULL;
    }
    *mark = '\0';
    return mark + 5;
}

void topology_describe_epoch(const char *summary, json_t *owners,
                             char text_out[DESCRIPTION_BYTES]) {
    char copy[DESCRIPTION_BYTES];
    snprintf(copy, sizeof(copy), "%s", summary);
    const char *omission = omission_cut(copy);
    text_out[0] = '\0';
    for (char *rest = copy, *clause; (clause = strsep(&rest, ";")) != NULL;) {
        clause_describe(clause + strspn(clause, " "), owners, text_out);
    }
    if (omission != NULL) {
        append(text_out, DESCRIPTION_BYTES, "; and ", omission);
    }
    if (text_out[0] == '\0') {
        snprintf(text_out, DESCRIPTION_BYTES, "the details were dropped to keep the record small");
    }
}
