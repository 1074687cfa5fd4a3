/* known_members.c - see known_members.h. */
#include "admin/events/known_members.h"
#include "admin/common/json_tools.h"
#include "admin/support/log.h"
#include "admin/common/clock.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    GRACE_MARGIN_MS = 1000,
    SAVE_PAUSE_MS_PER_MEMBER = 10 /* saving is O(members): at most every 50 s at 5,000 */
};

static bool member_parse(json_t *entry, struct henge_down_member *member_out) {
    const char *name, *address, *zone;
    json_int_t generation;
    if (json_unpack(entry, "[sssI]", &name, &address, &zone, &generation) != 0) {
        return false;
    }
    *member_out = (struct henge_down_member){.size_bytes = sizeof(*member_out),
                                             .generation = (uint64_t)generation,
                                             .owns_nothing = json_is_true(json_array_get(entry, 4)),
                                             .cause = HENGE_CAUSE_MISSING};
    snprintf(member_out->name, sizeof(member_out->name), "%s", name);
    snprintf(member_out->zone, sizeof(member_out->zone), "%s", zone);
    return name[0] != '\0' && generation >= 0 &&
           henge_address_parse(address, &member_out->address) == HENGE_OK;
}

static void members_restore(struct known_members *known, const json_t *list) {
    struct henge_down_member *members = calloc(json_array_size(list) + 1, sizeof(*members));
    size_t count = 0;
    for (size_t i = 0; members != NULL && i < json_array_size(list); i++) {
        count += member_parse(json_array_get(list, i), &members[count]) &&
                 !former_members_has(known->former, members[count].name);
    }
    const enum henge_status status =
        members != NULL ? henge_down_members_restore(known->node, members, count) : HENGE_NO_MEMORY;
    if (status != HENGE_OK) {
        admin_log(HENGE_LOG_WARN, "cannot restore the members in %s: %s", known->path,
                  henge_status_text(status));
    }
    if (count > 0) {
        known->missing_due_ms = clock_ms() + HENGE_MISSING_GRACE_MS + GRACE_MARGIN_MS;
    }
    free(members);
}

static bool is_own_label(const struct henge_config *config, const char *label) {
    return strcmp(label, config->label) == 0 ||
           strcmp(label[0] != '\0' ? label : "none", config->accept_label) == 0;
}

/* Returns NULL if there is no valid file. */
static json_t *file_read(const char *path) {
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        if (errno != ENOENT) {
            admin_log(HENGE_LOG_WARN, "cannot read %s: %s", path, strerror(errno));
        }
        return NULL;
    }
    json_t *document = json_loadf(file, JSON_REJECT_DUPLICATES, NULL);
    fclose(file);
    if (!json_is_array(json_object_get(document, "members"))) {
        admin_log(HENGE_LOG_WARN,
                  "%s is not a valid member list; it is ignored and will be replaced", path);
        json_decref(document);
        return NULL;
    }
    return document;
}

void known_members_open(struct known_members *known, const struct henge_config *config,
                        struct henge_node *node, struct former_members *former) {
    *known = (struct known_members){
        .node = node, .former = former, .is_changed = true, .missing_due_ms = UINT64_MAX};
    json_t *document = NULL;
    if (config->data_dir[0] != '\0') {
        memcpy(known->label, config->label, sizeof(known->label));
        snprintf(known->path, sizeof(known->path), "%s/%s.members", config->data_dir, config->name);
        document = file_read(known->path);
    }
    /* The former members name no label, but were saved in the same cluster. */
    const bool is_foreign =
        document != NULL && !is_own_label(config, json_text(document, "label", ""));
    if (is_foreign) {
        former_members_clear(former);
    }
    former_members_restore(former, node);
    if (document != NULL && !is_foreign) {
        members_restore(known, json_object_get(document, "members"));
    }
    json_decref(document);
}

void known_members_check(struct known_members *known, uint64_t now_ms) {
    if (now_ms < known->missing_due_ms) {
        return;
    }
    /* Restoring nothing makes the node bring its published lists up to date. */
    const bool is_current = henge_down_members_restore(known->node, NULL, 0) == HENGE_OK;
    known->missing_due_ms = is_current ? UINT64_MAX : now_ms + GRACE_MARGIN_MS;
}

static void member_append(json_t *list, const char *name, const struct henge_address *address,
                          const char *zone, uint64_t generation, bool owns_nothing) {
    char text[HENGE_ADDRESS_TEXT_BYTES];
    (void)json_array_append_new(list,
                                json_pack("[sssIb]", name, henge_address_format(address, text),
                                          zone, (json_int_t)generation, owns_nothing));
}

/* A member that has just died may be in both the view and the down list; restoring skips the
 * second entry. */
static json_t *members_json(struct known_members *known, struct henge_reader *reader) {
    const struct henge_view *view;
    struct henge_member member;
    size_t count = 0;
    struct henge_down_member *down = down_members_copy(known->node, &count);
    json_t *list = down != NULL ? json_array() : NULL;
    henge_reader_begin(reader, &view);
    for (size_t i = 0; list != NULL && henge_members_at(view, i, &member) == HENGE_OK; i++) {
        if (!member.is_self && member.status != HENGE_LEFT) {
            member_append(list, member.name, &member.address, member.zone, member.generation,
                          member_owns_nothing(&member));
        }
    }
    henge_reader_end(reader);
    for (size_t i = 0; list != NULL && i < count; i++) {
        member_append(list, down[i].name, &down[i].address, down[i].zone, down[i].generation,
                      down[i].owns_nothing != 0);
    }
    free(down);
    return list;
}

json_t *known_members_update(struct known_members *known, struct henge_reader *reader,
                             uint64_t now_ms, bool is_stopping) {
    /* During the grace period, the file is the only record of the members not yet seen. */
    if (known->path[0] == '\0' || known->missing_due_ms != UINT64_MAX ||
        !(is_stopping || (known->is_changed && now_ms >= known->save_due_ms))) {
        return NULL;
    }
    json_t *list = members_json(known, reader);
    known->save_due_ms = now_ms + SAVE_PAUSE_MS_PER_MEMBER * json_array_size(list);
    json_t *document = json_pack("{ssso}", "label", known->label, "members", list);
    known->is_changed = document == NULL;
    return document;
}
