/* ring_check.c - see ring_check.h. */
#include "admin/requests/ring_check.h"
#include "admin/common/json_tools.h"
#include "admin/json/ring_load.h"
#include "admin/requests/member_stores.h"

#include <henge/versions.h>

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static const char *label_of(const char *label) {
    return label != NULL ? label : "";
}

/* --- What would be refused. The node decides again when it installs the ring. --- */

/* Nodes would keep their previous ring instead of one with too many points. */
static bool check_points(const struct henge_ring_spec *spec, enum henge_ring_which which,
                         uint32_t points_max, struct reason *reason) {
    const enum henge_ring_state absent =
        which == HENGE_RING_CURRENT ? HENGE_RING_JOINING : HENGE_RING_DRAINING;
    const bool is_derived = spec->table == NULL && spec->tokens_count == 0;
    size_t points = 0;
    for (size_t i = 0; is_derived && i < spec->members_count; i++) {
        const struct henge_ring_member *member = &spec->members[i];
        points += member->ring_state != absent ? (size_t)member->vnodes * member->weight : 0;
    }
    for (size_t i = 0; i < spec->tokens_count; i++) {
        points += spec->members[spec->tokens[i].member].ring_state != absent;
    }
    return points <= points_max ||
           reason_set(reason, "the ring has %zu tokens, but ring.points_max is %u", points,
                      points_max);
}

static int compare_name(const void *name, const void *member) {
    return strcmp(name, ((const struct henge_ring_member *)member)->name);
}

/* Compares what the fingerprints omit: members that own nothing, and the weights for a table. */
static bool has_same_members(const struct henge_ring_spec *installed,
                             const struct henge_ring_spec *new) {
    bool is_same = installed->members_count == new->members_count;
    for (size_t i = 0; is_same && i < new->members_count; i++) {
        const struct henge_ring_member *member = &new->members[i];
        const struct henge_ring_member *old = bsearch(
            member->name, installed->members, installed->members_count, sizeof(*old), compare_name);
        is_same = old != NULL && (new->tokens_count > 0 || old->weight == member->weight) &&
                  strcmp(label_of(old->zone), label_of(member->zone)) == 0 &&
                  strcmp(label_of(old->region), label_of(member->region)) == 0 &&
                  strcmp(label_of(old->role), label_of(member->role)) == 0;
    }
    return is_same;
}

static bool check_version(const struct ring_check *check, struct henge_ring *const rings[2],
                          struct reason *reason) {
    const uint64_t installed = henge_view_installed_version(check->view);
    bool is_same = check->file->version == installed && !check->file->is_gossip &&
                   has_same_members(check->old, check->new);
    for (enum henge_ring_which which = 0; which <= HENGE_RING_NEXT; which++) {
        is_same &= henge_ring_fingerprint(rings[which]) ==
                   henge_ring_fingerprint(henge_view_ring(check->view, which));
    }
    return check->file->version > installed || is_same ||
           reason_set(reason,
                      "version %" PRIu64 ": another ring is installed, with version %" PRIu64
                      "; use a higher version",
                      check->file->version, installed);
}

static bool is_imported(const struct henge_ring_spec *spec) {
    return spec->table != NULL || spec->tokens_count > 0 || spec->has_own_hash;
}

/* As in gossip_node_find_outdated, a dead member blocks only the first imported ring. */
static bool check_releases(const struct ring_check *check, struct reason *reason) {
    struct henge_member member;
    struct henge_version version;
    if (!is_imported(check->new) ||
        check->file->version == henge_view_installed_version(check->view)) {
        return true;
    }
    for (size_t i = 0; henge_members_at(check->view, i, &member) == HENGE_OK; i++) {
        if (member.status <= (is_imported(check->old) ? HENGE_SUSPECT : HENGE_DEAD) &&
            (henge_member_version(&member, &version) != HENGE_OK ||
             (version.features & HENGE_FEATURE_RING_SPEC) == 0)) {
            return reason_set(reason,
                              "%s does not support this kind of ring; upgrade every member first, "
                              "including routers, and evict those that are gone",
                              member.name);
        }
    }
    return true;
}

/* --- What happens to the current owners of each ring --- */

/* Data is in place for the view's current ring, and is being copied for its next one. Any other
 * owners would be without it. In ascending order of risk. */
enum outcome { STAYS, COMPLETES, JUMPS };

static bool differ(const struct henge_ring *from, const struct henge_ring *to, size_t count) {
    struct henge_ring_diff_sum sum;
    return henge_ring_diff(from, to, count, NULL, 0, &sum) != HENGE_OK || sum.moves > 0;
}

static enum outcome outcome_of(const struct henge_ring *current, const struct henge_ring *next,
                               const struct henge_ring *new, size_t count) {
    return !differ(current, new, count) ? STAYS : !differ(next, new, count) ? COMPLETES : JUMPS;
}

static bool has_role(const struct henge_ring_spec *spec, size_t index, const char *role) {
    return strcmp(label_of(spec->members[index].role), role) == 0;
}

/* Builds the current ring that the role would have. Returns NULL if out of memory. */
static struct henge_ring *role_ring_build(const struct ring_check *check, const char *role) {
    const struct henge_ring_spec *whole = check->new;
    struct henge_ring_member *members = calloc(whole->members_count + 1, sizeof(*members));
    struct henge_ring_token *tokens = calloc(whole->tokens_count + 1, sizeof(*tokens));
    struct henge_ring_spec spec = {
        .size_bytes = sizeof(spec), .members = members, .tokens = tokens};
    struct henge_ring *ring = NULL;
    if (members != NULL && tokens != NULL) {
        /* Members keep their indexes, and own nothing without a weight or tokens. */
        for (size_t i = 0; i < whole->members_count; i++) {
            const bool is_derived = whole->table == NULL && whole->tokens_count == 0;
            members[spec.members_count++] = whole->members[i];
            members[i].weight = is_derived && has_role(whole, i, role) ? members[i].weight : 0;
        }
        for (size_t i = 0; i < whole->tokens_count; i++) {
            if (has_role(whole, whole->tokens[i].member, role)) {
                tokens[spec.tokens_count++] = whole->tokens[i];
            }
        }
        const bool has_table = whole->table != NULL && has_role(whole, whole->table[0], role);
        if (henge_ring_spec_build(check->parameters, has_table ? whole : &spec, &ring, NULL, 0) !=
            HENGE_OK) {
            ring = NULL;
        }
    }
    free(members);
    free(tokens);
    return ring;
}

/* Returns the worst outcome among the roles, and names those whose owners jump. */
static enum outcome put_roles(json_t *document, const struct ring_check *check, size_t count) {
    char roles[HENGE_RING_ROLES_BYTES];
    enum outcome worst = STAYS;
    json_t *names = json_array();
    snprintf(roles, sizeof(roles), "%s", check->config->ring_roles);
    for (char *rest = roles, *role; (role = strsep(&rest, ",")) != NULL;) {
        const struct henge_ring *current =
            henge_view_ring_of_role(check->view, role, HENGE_RING_CURRENT);
        const struct henge_ring *next = henge_view_ring_of_role(check->view, role, HENGE_RING_NEXT);
        if (current == NULL) {
            continue;
        }
        struct henge_ring *new = role_ring_build(check, role);
        const enum outcome outcome = new != NULL ? outcome_of(current, next, new, count) : JUMPS;
        henge_ring_destroy(new);
        if (outcome == JUMPS) {
            json_append_text(names, role);
        }
        worst = outcome > worst ? outcome : worst;
    }
    json_put(document, "changed_roles", names);
    return worst;
}

/* --- The preview --- */

static json_t *unknown_members(const struct henge_view *view, const struct henge_ring_spec *spec) {
    json_t *names = json_array();
    struct henge_member member;
    for (size_t i = 0; i < spec->members_count; i++) {
        if (henge_members_find(view, spec->members[i].name, &member) != HENGE_OK) {
            json_append_text(names, spec->members[i].name);
        }
    }
    return names;
}

/* A store with fewer replicas than `count` uses only the first owners of each list. */
static json_t *moves_json(const struct henge_ring *from, const struct henge_ring *to, size_t count,
                          size_t stored) {
    struct henge_ring_diff_sum sum;
    json_t *moves = json_object();
    ring_load_put_moves(moves, from, to, count);
    if (stored != 0 && stored < count &&
        henge_ring_diff(from, to, stored, NULL, 0, &sum) == HENGE_OK) {
        json_put(moves, "copies", json_real(sum.copies));
    }
    return moves;
}

/* Names some of the next owners that lack data. Returns false if there may be any. */
static bool put_waiting(json_t *document, const struct henge_view *view) {
    enum { NAMED = 100 };
    const struct henge_ring *next = henge_view_ring(view, HENGE_RING_NEXT);
    uint16_t slots[NAMED];
    size_t count = 0;
    if (henge_view_next_owners_waiting(view, slots, NAMED, &count) != HENGE_OK) {
        return false;
    }
    json_t *names = json_array();
    for (size_t i = 0; i < count && i < NAMED; i++) {
        json_append_text(names, henge_ring_name(next, slots[i]));
    }
    json_put(document, "waiting_for", names);
    return count == 0;
}

static json_t *compare(const struct ring_check *check, struct henge_ring *const rings[2]) {
    const struct henge_view *view = check->view;
    const struct henge_ring_spec *old = check->old, *new = check->new;
    const uint32_t listed = old->replicas > new->replicas ? old->replicas : new->replicas;
    const uint32_t stored = stores_replicas(view);
    const uint32_t most = listed > stored ? listed : stored;
    const size_t count = most != 0 ? most : RING_LOAD_REPLICAS;
    const struct henge_ring *before = henge_view_ring(view, HENGE_RING_CURRENT);
    const struct henge_ring *after = rings[HENGE_RING_CURRENT];
    json_t *document = json_object();
    const enum outcome of_all =
        outcome_of(before, henge_view_ring(view, HENGE_RING_NEXT), after, count);
    const enum outcome of_roles = put_roles(document, check, count);
    const enum outcome worst = of_all > of_roles ? of_all : of_roles;
    const bool has_data = worst == STAYS || (worst == COMPLETES && put_waiting(document, view));
    const bool has_other_hash = old->has_own_hash != new->has_own_hash;
    const bool lacks_owners = new->table != NULL &&new->replicas < stored;
    json_put_u64(document, "version", check->file->version);
    json_put_u64(document, "count", count);
    json_put_u64(document, "stores_replicas", stored);
    json_put(document, "now", moves_json(before, after, count, stored));
    json_put(document, "next", moves_json(after, rings[HENGE_RING_NEXT], count, stored));
    json_put_bool(document, "returns_to_gossip", check->file->is_gossip);
    json_put_bool(document, "changes_hash", has_other_hash);
    json_put_bool(document, "lacks_owners", lacks_owners);
    json_put_bool(document, "completes_change", of_all == COMPLETES);
    json_put_bool(document, "needs_confirmation", !has_data || has_other_hash || lacks_owners);
    json_put(document, "unknown_members", unknown_members(view, new));
    return document;
}

json_t *ring_check_json(const struct ring_check *check, struct reason *reason_out) {
    struct henge_ring_parameters parameters = *check->parameters;
    struct henge_ring *rings[2] = {};
    bool is_valid = true;
    for (enum henge_ring_which which = 0; is_valid && which <= HENGE_RING_NEXT; which++) {
        parameters.which = which;
        is_valid = check_points(check->new, which, check->config->ring_points_max, reason_out) &&
                   henge_ring_spec_build(&parameters, check->new, &rings[which], reason_out->text,
                                         sizeof(reason_out->text)) == HENGE_OK;
    }
    is_valid =
        is_valid && check_version(check, rings, reason_out) && check_releases(check, reason_out);
    json_t *document = is_valid ? compare(check, rings) : NULL;
    henge_ring_destroy(rings[HENGE_RING_CURRENT]);
    henge_ring_destroy(rings[HENGE_RING_NEXT]);
    return document;
}
