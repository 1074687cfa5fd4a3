/* former_members.c - see former_members.h. */
#include "admin/events/former_members.h"
#include "admin/common/json_tools.h"
#include "admin/support/log.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define KEPT_MS (FORMER_MEMBERS_DAYS * 24ull * 3600 * 1000)

/* A long list of down members is published only periodically, so it lags behind the events. */
enum { DOWN_LIST_LAG_MS = 5000 };
enum { COPY_TRIES = 8 };

/* The index of the member; `count` if it is not in the list. */
static size_t find(const struct former_members *former, const char *name) {
    size_t index = 0;
    while (index < former->count && strcmp(former->members[index].name, name) != 0) {
        index++;
    }
    return index;
}

static void remove_at(struct former_members *former, size_t index) {
    former->count--;
    former->is_changed = true;
    memmove(&former->members[index], &former->members[index + 1],
            (former->count - index) * sizeof(former->members[0]));
}

static bool is_dead(const struct former_member *member) {
    return strcmp(member->status, "DEAD") == 0;
}

static bool is_down(const struct former_member *member) {
    return is_dead(member) && !member->is_unlisted;
}

/* The oldest member that is not down, or else the oldest. */
static size_t least_important(const struct former_members *former) {
    for (size_t i = 0; i < former->count; i++) {
        if (!is_down(&former->members[i])) {
            return i;
        }
    }
    return 0;
}

void former_members_add(struct former_members *former, const struct former_member *member) {
    if (!former_members_remove(former, member->name, NULL) && former->count == FORMER_MEMBERS_MAX) {
        remove_at(former, least_important(former));
    }
    former->members[former->count++] = *member;
    former->is_changed = true;
}

bool former_members_remove(struct former_members *former, const char *name,
                           struct former_member *member_out) {
    size_t index = find(former, name);
    if (index == former->count) {
        return false;
    }
    if (member_out != NULL) {
        *member_out = former->members[index];
    }
    remove_at(former, index);
    return true;
}

void former_members_depart(struct former_members *former, const char *name, bool is_evicted,
                           uint64_t now_ms) {
    size_t index = find(former, name);
    if (index == former->count || !is_dead(&former->members[index])) {
        return;
    }
    struct former_member member = former->members[index];
    member.status = is_evicted ? "EVICTED" : "LEFT";
    member.cause = is_evicted ? HENGE_CAUSE_EVICTED : HENGE_CAUSE_LEFT;
    member.since_ms = now_ms;
    snprintf(member.reason, sizeof(member.reason), "%s after it was declared dead",
             henge_event_cause_text((enum henge_event_cause)member.cause));
    former_members_add(former, &member);
}

void former_members_clear(struct former_members *former) {
    former->count = 0;
    former->is_changed = true;
}

bool former_members_has(const struct former_members *former, const char *name) {
    return find(former, name) < former->count;
}

void former_members_restore(const struct former_members *former, struct henge_node *node) {
    struct henge_down_member *down = calloc(former->count + 1, sizeof(*down));
    size_t count = 0;
    for (size_t i = 0; down != NULL && i < former->count; i++) {
        const struct former_member *member = &former->members[i];
        if (is_dead(member)) {
            down[count] =
                (struct henge_down_member){.size_bytes = sizeof(*down),
                                           .address = member->address,
                                           .generation = member->generation,
                                           .since_ms = member->since_ms,
                                           .owns_nothing = member->owns_nothing,
                                           .cause = (enum henge_event_cause)member->cause};
            memcpy(down[count].name, member->name, sizeof(down->name));
            memcpy(down[count++].zone, member->zone, sizeof(down->zone));
        }
    }
    const enum henge_status status =
        down != NULL ? henge_down_members_restore(node, down, count) : HENGE_NO_MEMORY;
    if (status != HENGE_OK) {
        admin_log(HENGE_LOG_WARN, "cannot restore the list of dead members: %s",
                  henge_status_text(status));
    }
    free(down);
}

static json_t *member_json(const struct former_member *member) {
    char address[HENGE_ADDRESS_TEXT_BYTES];
    json_t *object = json_object();
    json_put_text(object, "name", member->name);
    json_put_text(object, "address", henge_address_format(&member->address, address));
    json_put_text(object, "zone", member->zone);
    json_put_text(object, "status", member->status);
    json_put_time(object, "since", member->since_ms);
    json_put_u64(object, "since_ms", member->since_ms);
    json_put_text(object, "reason", member->reason);
    if (member->generation != 0) {
        json_put_u64(object, "generation", member->generation);
    }
    if (member->cause != HENGE_CAUSE_UNKNOWN) {
        json_put_u64(object, "cause", member->cause);
    }
    if (member->owns_nothing) {
        json_put_bool(object, "owns_nothing", true);
    }
    return object;
}

json_t *former_members_json(const struct former_members *former, uint64_t now_ms) {
    json_t *list = json_array();
    for (size_t i = former->count; i-- > 0;) {
        const struct former_member *member = &former->members[i];
        if (is_dead(member) ? is_down(member) : member->since_ms + KEPT_MS > now_ms) {
            (void)json_array_append_new(list, member_json(member));
        }
    }
    return list;
}

/* ---- following the library's list ---- */

struct henge_down_member *down_members_copy(struct henge_node *node, size_t *count_out) {
    size_t capacity = 0;
    for (int i = 0; i < COPY_TRIES; i++) { /* the list may grow between two calls */
        struct henge_down_member *down = calloc(capacity + 1, sizeof(*down));
        if (down == NULL) {
            return NULL;
        }
        down[0].size_bytes = sizeof(*down);
        const enum henge_status status = henge_down_members_get(node, down, capacity, count_out);
        if (status == HENGE_OK && *count_out <= capacity) {
            return down;
        }
        free(down);
        if (status != HENGE_OK) {
            return NULL;
        }
        capacity = *count_out;
    }
    return NULL;
}

static struct former_member member_of(const struct henge_down_member *down) {
    struct former_member member = {.address = down->address,
                                   .status = "DEAD",
                                   .since_ms = down->since_ms,
                                   .generation = down->generation,
                                   .cause = (uint8_t)down->cause,
                                   .owns_nothing = down->owns_nothing != 0,
                                   .is_loaded = true};
    memcpy(member.name, down->name, sizeof(member.name));
    memcpy(member.zone, down->zone, sizeof(member.zone));
    snprintf(member.reason, sizeof(member.reason), "%s", henge_event_cause_text(down->cause));
    return member;
}

/* Inserts a member by its time of death. Returns false if the list is full of down members. */
static bool adopt(struct former_members *former, const struct former_member *member) {
    if (former->count == FORMER_MEMBERS_MAX && is_down(&former->members[least_important(former)])) {
        return false;
    }
    former_members_add(former, member);
    size_t index = former->count - 1;
    for (; index > 0 && former->members[index - 1].since_ms > member->since_ms; index--) {
        former->members[index] = former->members[index - 1];
    }
    former->members[index] = *member;
    return true;
}

/* Maps names to indexes of `down`, without the members that have since returned or left. Returns
 * NULL if out of memory. */
static json_t *index_by_name(const struct henge_down_member *down, size_t count,
                             const struct henge_view *view) {
    json_t *indexes = json_object();
    for (size_t i = 0; i < count; i++) {
        struct henge_member seen;
        if (henge_members_find(view, down[i].name, &seen) == HENGE_OK &&
            seen.status != HENGE_DEAD && seen.generation >= down[i].generation) {
            continue;
        }
        if (json_object_set_new_nocheck(indexes, down[i].name, json_integer((json_int_t)i)) != 0) {
            json_decref(indexes);
            return NULL;
        }
    }
    return indexes;
}

/* Updates an entry from the library's, which may be NULL. Returns false if the entry is about an
 * earlier departure, and must be replaced. */
static bool entry_sync(struct former_members *former, struct former_member *member,
                       const struct henge_down_member *down, const struct henge_view *view,
                       uint64_t now_ms) {
    if (!is_dead(member)) {
        return down == NULL || now_ms - member->since_ms < DOWN_LIST_LAG_MS;
    }
    struct henge_member seen;
    const bool is_unlisted =
        down == NULL &&
        (henge_members_find(view, member->name, &seen) != HENGE_OK || seen.status != HENGE_DEAD);
    former->is_changed |= member->is_unlisted != is_unlisted;
    member->is_unlisted = is_unlisted;
    if (down != NULL && down->generation == member->generation) {
        former->is_changed |= member->owns_nothing != (down->owns_nothing != 0);
        member->owns_nothing = down->owns_nothing != 0;
    }
    return down == NULL || down->generation <= member->generation;
}

/* Appends the down members that do not fit to `overflow`, unless that is NULL. */
static void sync_with(struct former_members *former, struct henge_node *node,
                      const struct henge_view *view, uint64_t now_ms, json_t *overflow) {
    size_t count = 0;
    struct henge_down_member *down = down_members_copy(node, &count);
    json_t *unmatched = down != NULL ? index_by_name(down, count, view) : NULL;
    if (unmatched == NULL) {
        free(down);
        return;
    }
    former->is_changed |= former->down_count != count;
    former->down_count = count;
    for (size_t i = former->count; i-- > 0;) {
        struct former_member *member = &former->members[i];
        const int64_t index = json_number(unmatched, member->name, -1);
        if (entry_sync(former, member, index >= 0 ? &down[index] : NULL, view, now_ms)) {
            (void)json_object_del(unmatched, member->name);
        } else {
            remove_at(former, i);
        }
    }
    bool fits = true;
    for (size_t i = count; i-- > 0 && (fits || overflow != NULL);) {
        if (json_object_get(unmatched, down[i].name) != NULL) {
            const struct former_member member = member_of(&down[i]);
            fits = fits && adopt(former, &member);
            if (!fits && overflow != NULL) {
                (void)json_array_append_new(overflow, member_json(&member));
            }
        }
    }
    json_decref(unmatched);
    free(down);
}

void former_members_sync(struct former_members *former, struct henge_node *node,
                         const struct henge_view *view, uint64_t now_ms) {
    sync_with(former, node, view, now_ms, NULL);
}

json_t *former_members_report(struct former_members *former, struct henge_node *node,
                              const struct henge_view *view, uint64_t now_ms) {
    json_t *overflow = json_array();
    sync_with(former, node, view, now_ms, overflow);
    json_t *list = former_members_json(former, now_ms);
    (void)json_array_extend(list, overflow);
    json_decref(overflow);
    return list;
}

/* ---- the saved list ---- */

/* The constant for this status: struct former_member does not own its text. NULL if unknown. */
static const char *status_word(const char *text) {
    static const char *const words[] = {"DEAD", "LEFT", "EVICTED"};
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        if (strcmp(words[i], text) == 0) {
            return words[i];
        }
    }
    return NULL;
}

static bool member_load(const json_t *object, struct former_member *member_out) {
    int64_t since_ms = json_number(object, "since_ms", 0);
    *member_out =
        (struct former_member){.status = status_word(json_text(object, "status", "")),
                               .since_ms = (uint64_t)since_ms,
                               .generation = (uint64_t)json_number(object, "generation", 0),
                               .cause = (uint8_t)json_number(object, "cause", 0),
                               .owns_nothing = json_flag(object, "owns_nothing"),
                               .is_loaded = true};
    snprintf(member_out->name, sizeof(member_out->name), "%s", json_text(object, "name", ""));
    snprintf(member_out->zone, sizeof(member_out->zone), "%s", json_text(object, "zone", ""));
    snprintf(member_out->reason, sizeof(member_out->reason), "%s", json_text(object, "reason", ""));
    return member_out->status != NULL && member_out->name[0] != '\0' && since_ms > 0 &&
           henge_address_parse(json_text(object, "address", ""), &member_out->address) == HENGE_OK;
}

bool former_members_load(struct former_members *former, const json_t *list) {
    for (size_t i = json_array_size(list); i-- > 0;) {
        struct former_member member;
        if (member_load(json_array_get(list, i), &member)) {
            former_members_add(former, &member);
        }
    }
    return json_is_array(list);
}

static void file_read(const char *path, struct former_members *former) {
    json_error_t error;
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        if (errno != ENOENT) {
            admin_log(HENGE_LOG_WARN, "%s: %s", path, strerror(errno));
        }
        return;
    }
    json_t *list = json_loadf(file, JSON_REJECT_DUPLICATES, &error);
    fclose(file);
    if (!former_members_load(former, list)) {
        admin_log(HENGE_LOG_WARN,
                  "%s is not a valid list of former members; it is ignored and will be replaced",
                  path);
    }
    json_decref(list);
}

void former_members_open(struct former_members *former, const struct henge_config *config) {
    former->path[0] = '\0';
    if (config->data_dir[0] != '\0') {
        snprintf(former->path, sizeof(former->path), "%s/%s.former", config->data_dir,
                 config->name);
        file_read(former->path, former);
        (void)former_members_remove(former, config->name, NULL);
    }
}
