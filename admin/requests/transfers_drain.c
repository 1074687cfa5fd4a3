/* transfers_drain.c - see transfers_drain.h. */
#include "admin/requests/transfers_drain.h"
#include "admin/common/json_tools.h"
#include "admin/control/protocol.h"
#include "admin/requests/member_stores.h"
#include "admin/requests/node_changes.h"

#include <henge/henge.h>
#include <string.h>

struct drain_check {
    bool has_transfers;
    size_t remaining, replicas; /* of a store that would lack owners; both 0 if there is none */
};

static struct drain_check check_drain(const struct henge_view *view) {
    struct drain_check check = {.has_transfers = false};
    struct henge_member self;
    if (henge_view_epoch(view) != 0 ||
        henge_members_by_slot(view, henge_view_self(view), &self) != HENGE_OK) {
        return check;
    }
    check.has_transfers = member_has_transfers(&self);
    struct member_store stores[MEMBER_STORES_MAX];
    const size_t count = member_stores(&self, stores);
    for (size_t i = 0; i < count; i++) {
        const struct henge_ring *next =
            stores[i].has_role ? henge_view_ring_of_role(view, self.role, HENGE_RING_NEXT)
                               : henge_view_ring(view, HENGE_RING_NEXT);
        const size_t replicas = stores[i].replicas;
        if (next != NULL && henge_ring_name(next, self.slot) != NULL &&
            self.ring_state != HENGE_RING_JOINING && henge_ring_members_count(next) <= replicas) {
            check.remaining = henge_ring_members_count(next) - 1;
            check.replicas = replicas;
        }
    }
    return check;
}

/* Returns the reply if the ring cannot be read, and otherwise NULL. */
static json_t *read_check(struct henge_node *node, struct drain_check *check_out) {
    struct henge_reader *reader;
    const struct henge_view *view;
    const enum henge_status status = henge_reader_create(node, "drain", &reader);
    if (status != HENGE_OK) {
        return control_error(henge_status_text(status), "cannot read the ring; try again");
    }
    henge_reader_begin(reader, &view);
    *check_out = check_drain(view);
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return NULL;
}

static json_t *refusal(const char *verb, const struct drain_check *check) {
    return control_error(
        henge_status_text(HENGE_REFUSED),
        "%s: each key needs %zu owners, but only %zu would remain; add a member "
        "first%s",
        verb, check->replicas, check->remaining,
        check->remaining > 0 ? ", or run 'henge drain --force' to accept fewer copies" : "");
}

json_t *transfers_drain_refusal(struct worker_context *context, const json_t *request) {
    struct drain_check check = {.has_transfers = false};
    json_t *error = read_check(context->node, &check);
    if (check.replicas > 0 && (!json_flag(request, "force") || check.remaining == 0)) {
        return refusal(json_text(request, "verb", ""), &check);
    }
    return error;
}

json_t *transfers_drain_command(struct worker_context *context, const json_t *request) {
    struct drain_check check = {.has_transfers = false};
    json_t *error = read_check(context->node, &check);
    if (error != NULL || !check.has_transfers) {
        return error;
    }
    return strcmp(json_text(request, "verb", ""), "drain") == 0 ? change_drain(context, request)
                                                                : change_activate(context, request);
}

json_t *transfers_weight_command(struct worker_context *context, const json_t *request) {
    const bool is_zero = json_number(request, "weight", -1) == 0;
    json_t *error = is_zero ? transfers_drain_refusal(context, request) : NULL;
    return error != NULL ? error : change_set_weight(context, request);
}
