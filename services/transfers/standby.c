/* services/transfers/standby.c - lets a blank founder ignore the rings while tokens are being
 * chosen.
 *
 * Each choice changes the ring, and a thousand founders go through about 70 rounds of them. A blank
 * disk does not serve before the last (creation.c), so it would forget whatever it learned from the
 * earlier ones. It therefore *stands by*: its polls take no ring, scan no view and save nothing.
 *
 * That is safe, because it is no different from an application that polls late, on a network that
 * loses its datagrams. The rings that it skips are a gap, as if the link's queue had been full: it
 * abstains as a witness, and knows at least the holders that a member which starts now would know.
 *
 * A JOINING member without choices may be configured to make none, so standby also ends once the
 * ring has stopped changing, and no newer one is pending. */
#include "core/node/views/view.h"
#include "services/transfers/transfers_internal.h"

/* The longest pause that is expected between two choices. */
#define PATIENCE_NS (1 * NS_PER_S)
#define PATIENCE_NS_PER_MEMBER (10 * NS_PER_MS)

static bool has_yet_to_choose(const struct view_member *member) {
    return member->status <= HENGE_SUSPECT && member->record->ring_state == HENGE_RING_JOINING &&
           member->record->choices_bytes == 0;
}

/* JOINING members are in the current ring only while there is no other owner. A founder that makes
 * no choice itself expects none from the others. */
static bool is_choosing_founder(const struct henge_transfers *transfers,
                                const struct henge_view *view, bool has_tentative_tokens) {
    const struct view_member *self = view_member_in_slot(view, view->self_slot);
    return self != NULL && self->record->ring_state == HENGE_RING_JOINING &&
           (has_tentative_tokens || self->record->choices_bytes > 0) &&
           henge_ring_name(ring_of(transfers, view, HENGE_RING_CURRENT), view->self_slot) != NULL;
}

static bool expects_ring(const struct henge_transfers *transfers, const struct henge_view *view) {
    if (transfers->now_ns - transfers->standby.rings_ns >=
        PATIENCE_NS + view->count * PATIENCE_NS_PER_MEMBER) {
        return false;
    }
    for (uint32_t i = 0; i < view->count; i++) {
        if (has_yet_to_choose(view_member_at(view, i))) {
            return true;
        }
    }
    return view->is_ring_pending;
}

/* The node reports these only once, or a caller is waiting for the outcome. */
static bool has_work(const struct henge_transfers *transfers, const struct store_call *input) {
    return input->changes.count > 0 || input->has_lost_changes || input->must_initialize ||
           transfers->creation.must_answer || transfers->progress.must_retake ||
           transfers->creation.origin != transfers->self->marker.origin ||
           !ownership_has_begun(transfers);
}

bool standby_decide(struct henge_transfers *transfers, const struct store_call *input) {
    struct standby *standby = &transfers->standby;
    if (input->rings_count > 0 &&
        input->rings[input->rings_count - 1].number != standby->rings_number) {
        standby->rings_number = input->rings[input->rings_count - 1].number;
        standby->rings_ns = transfers->now_ns;
    }
    standby->is_on = false;
    if (transfers->creation.is_blank && !has_work(transfers, input)) {
        const struct henge_view *view;
        henge_reader_begin(transfers->reader, &view);
        standby->rings_ns = view->is_ring_pending ? transfers->now_ns : standby->rings_ns;
        standby->is_on = is_choosing_founder(transfers, view, input->has_tentative_tokens) &&
                         expects_ring(transfers, view);
        henge_reader_end(transfers->reader);
    }
    return standby->is_on;
}
