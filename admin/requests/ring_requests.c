/* ring_requests.c - see ring_requests.h. */
#include "admin/requests/ring_requests.h"
#include "admin/common/json_tools.h"
#include "admin/json/ring_plan.h"
#include "admin/requests/member_stores.h"
#include "admin/requests/node_changes.h"
#include "admin/requests/ring_check.h"
#include "admin/requests/state.h"
#include "admin/ring_file/ring_file.h"

#include <stdlib.h>
#include <string.h>

/* The ring's bytes take twice as many digits, which is three quarters of the longest reply. */
enum { SAVED_BYTES_MAX = 24 * 1024 * 1024 };

static const char is_managed[] =
    "the cluster has a managed topology; see 'henge topology show' and change it there";

/* --- What the view's rings are built from --- */

/* True for members that own a part of the present or the next ring, or would with a weight. */
static bool is_in_ring(const struct henge_view *view, const struct henge_member *member) {
    return member->status <= HENGE_SUSPECT ||
           henge_ring_name(henge_view_ring(view, HENGE_RING_CURRENT), member->slot) != NULL ||
           henge_ring_name(henge_view_ring(view, HENGE_RING_NEXT), member->slot) != NULL;
}

/* Whether a new and empty member with these settings chooses its tokens. It is assumed to have
 * transfers if the cluster does. */
static bool would_choose_tokens(const struct henge_config *config, const struct henge_view *view) {
    if (config->ring_token_choices != 0) {
        return config->ring_token_choices > 1;
    }
    return config->ring_policy == HENGE_RING_POLICY_STORAGE && config->ring_await_data != 0 &&
           config->topology_store[0] == '\0' && stores_replicas(view) > 0;
}

struct source {
    struct henge_ring_parameters parameters;
    struct henge_ring_member *members;
    struct henge_ring_spec advertised; /* of those members */
    struct henge_ring_spec *installed; /* or NULL */
};

/* Returns false if out of memory. Close the source in either case. */
static bool source_open(struct source *source, const struct henge_admin *admin,
                        const struct henge_view *view, struct reason *reason) {
    const struct henge_config *config = &admin->options->config;
    struct henge_ring_member *members = calloc(henge_members_count(view) + 1, sizeof(*members));
    struct henge_member member;
    *source = (struct source){
        .parameters = {.size_bytes = sizeof(source->parameters),
                       .even_zones = config->ring_even_zones},
        .members = members,
        .advertised = {.size_bytes = sizeof(source->advertised), .members = members}};
    memcpy(source->parameters.salt, config->ring_salt, sizeof(source->parameters.salt));
    if (members == NULL || henge_view_ring_spec(view, &source->installed) == HENGE_NO_MEMORY) {
        return reason_set(reason, "out of memory");
    }
    for (size_t i = 0; henge_members_at(view, i, &member) == HENGE_OK; i++) {
        if (is_in_ring(view, &member)) {
            henge_ring_member_of(&member, &members[source->advertised.members_count++]);
        }
    }
    return true;
}

static const struct henge_ring_spec *source_spec(const struct source *source) {
    return source->installed != NULL ? source->installed : &source->advertised;
}

/* Frees the source, and returns the document, or else the reason as an error. */
static json_t *source_close(struct source *source, json_t *document, const struct reason *reason) {
    free(source->members);
    henge_ring_spec_destroy(source->installed);
    return document != NULL ? document : control_error("invalid", "%s", reason->text);
}

/* --- plan --- */

json_t *ring_plan_request(struct henge_admin *admin, const struct henge_view *view,
                          const json_t *request) {
    const struct henge_config *config = &admin->options->config;
    struct reason reason = {""};
    struct source source;
    if (!source_open(&source, admin, view, &reason)) {
        return source_close(&source, NULL, &reason);
    }
    const struct henge_ring_spec *spec = source_spec(&source);
    const struct ring_plan plan = {.parameters = &source.parameters,
                                   .members = spec->members,
                                   .count = spec->members_count,
                                   .vnodes = (uint16_t)config->vnodes,
                                   .has_token_choices = would_choose_tokens(config, view),
                                   .source = henge_view_epoch(view) != 0 ? RING_PLAN_MANAGED
                                             : source.installed != NULL  ? RING_PLAN_INSTALLED
                                                                         : RING_PLAN_GOSSIP,
                                   .installed = source.installed,
                                   .advertised = &source.advertised,
                                   .stores_replicas = stores_replicas(view),
                                   .version = henge_view_installed_version(view)};
    return source_close(&source, ring_plan_json(&plan, request, &reason), &reason);
}

/* --- ring check --- */

json_t *ring_check_request(struct henge_admin *admin, const struct henge_view *view,
                           const json_t *request) {
    struct reason reason = {""};
    struct source source;
    struct ring_file file = {};
    if (henge_view_epoch(view) != 0) {
        return control_error(henge_status_text(HENGE_REFUSED), is_managed);
    }
    const bool is_read = source_open(&source, admin, view, &reason) &&
                         ring_file_read(json_text(request, "file", ""), &file, &reason);
    const struct ring_check check = {.view = view,
                                     .config = &admin->options->config,
                                     .parameters = &source.parameters,
                                     .old = source_spec(&source),
                                     .new = file.is_gossip ? &source.advertised : &file.spec,
                                     .file = &file};
    json_t *document = is_read ? ring_check_json(&check, &reason) : NULL;
    ring_file_release(&file);
    return source_close(&source, document, &reason);
}

/* --- ring install --- */

json_t *ring_install_request(struct worker_context *context, const json_t *request) {
    struct reason reason = {""};
    struct ring_file file;
    const enum henge_status status =
        ring_file_read(json_text(request, "file", ""), &file, &reason)
            ? henge_node_install_ring_spec(context->node, file.version, &file.spec, reason.text,
                                           sizeof(reason.text))
            : HENGE_INVALID;
    ring_file_release(&file);
    return status == HENGE_OK ? change_done(context->node)
                              : control_error(henge_status_text(status), "%s", reason.text);
}

/* --- ring export --- */

/* Offers the members that an installed ring does not list yet. */
static void put_unlisted(const struct source *source, FILE *out) {
    const char *heading =
        "\n# These members own nothing. To add one, remove the # from its line.\n";
    const struct henge_ring_spec *spec = source->installed;
    json_t *listed = json_object();
    for (size_t i = 0; i < spec->members_count; i++) {
        (void)json_object_set_new_nocheck(listed, spec->members[i].name, json_true());
    }
    for (size_t i = 0; i < source->advertised.members_count; i++) {
        struct henge_ring_member member = source->members[i];
        member.ring_state = HENGE_RING_JOINING;
        if (member.weight > 0 && json_object_get(listed, member.name) == NULL) {
            fprintf(out, "%s# ", heading);
            ring_file_write_member(spec, &member, out);
            heading = "";
        }
    }
    json_decref(listed);
}

json_t *ring_export_request(struct henge_admin *admin, const struct henge_view *view,
                            const json_t *request) {
    struct reason reason = {"out of memory"};
    struct source source;
    char *text = NULL;
    size_t bytes = 0;
    if (henge_view_epoch(view) != 0) {
        return control_error(henge_status_text(HENGE_REFUSED), is_managed);
    }
    const bool is_next = json_flag(request, "next");
    uint64_t version = henge_view_installed_version(view);
    if ((is_next || version == 0) && !ring_file_next_version(version, &version, &reason)) {
        return control_error("invalid", "%s", reason.text);
    }
    FILE *out = source_open(&source, admin, view, &reason) ? open_memstream(&text, &bytes) : NULL;
    json_t *document = NULL;
    if (out != NULL) {
        ring_file_write(source_spec(&source), version,
                        is_next ? HENGE_RING_NEXT : HENGE_RING_CURRENT, out);
        if (source.installed != NULL && source.installed->table == NULL &&
            source.installed->tokens_count == 0) {
            put_unlisted(&source, out);
        }
        document = fclose(out) == 0 ? json_pack("{ss}", "file", text) : NULL;
    }
    free(text);
    return source_close(&source, document, &reason);
}

/* --- ring download --- */

void ring_put_saved(json_t *document, const char *key, const struct henge_ring *ring) {
    const size_t bytes = henge_ring_saved_bytes(ring);
    uint8_t *saved = bytes <= SAVED_BYTES_MAX ? malloc(bytes) : NULL;
    if (saved != NULL && henge_ring_save(ring, NULL, saved, bytes) == HENGE_OK) {
        json_put_bytes(document, key, saved, bytes);
    }
    free(saved);
}

/* A saved ring has neither the salt nor any metadata. */
json_t *ring_download_request(struct henge_admin *admin, const struct henge_view *view,
                              const json_t *request) {
    const struct henge_ring *current = henge_view_ring(view, HENGE_RING_CURRENT);
    const struct henge_ring *next = henge_view_ring(view, HENGE_RING_NEXT);
    (void)request;
    if (!admin->options->http_ring) {
        return control_error(henge_status_text(HENGE_REFUSED),
                             "the ring is not offered for download, because HTTP has no "
                             "authentication; set 'http_ring = yes' to allow it");
    }
    json_t *document = json_object();
    json_put_u64(document, "installed_version", henge_view_installed_version(view));
    json_put_u64(document, "ring_version", henge_ring_version(current));
    json_put_hex(document, "ring_fingerprint", henge_ring_fingerprint(current));
    json_put_hex(document, "next_fingerprint", henge_ring_fingerprint(next));
    ring_put_saved(document, "saved", current);
    if (next != current) {
        ring_put_saved(document, "next_saved", next);
    }
    if (json_object_get(document, "saved") == NULL ||
        (next != current && json_object_get(document, "next_saved") == NULL)) {
        json_decref(document);
        return control_error(henge_status_text(HENGE_FULL), "the ring is too large for a reply");
    }
    return document;
}
