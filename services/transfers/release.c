/* services/transfers/release.c - see release.h. */
#include "services/transfers/release.h"
#include "base/assert.h"

struct release release_of(uint64_t keep_ns) {
    return (struct release){.keep_ns = keep_ns, .calm_ns = TIME_NEVER};
}

void release_outdate_views(struct release *release) {
    release->is_quiesced = false;
    release->view = 0;
}

void release_scanned(struct release *release, uint64_t view_number) {
    if (release->view == 0) {
        release->view = view_number;
    }
}

void release_quiesce(struct release *release) {
    release->is_quiesced = true;
}

void release_disturb(struct release *release) {
    release->calm_ns = TIME_NEVER;
}

void release_announce_clear(struct release *release, uint64_t now_ns) {
    release->clear_ns = now_ns;
    release->is_clear_known = false;
}

void release_confirm_clear(struct release *release, bool is_clear) {
    release->is_clear_known = is_clear;
}

static void decide_drain(struct release *release, const struct release_facts *facts,
                         uint64_t now_ns) {
    release->clear_ns = facts->is_informed ? release->clear_ns : now_ns;
    const bool is_drained = facts->has_handed_off && !facts->lacks_successors &&
                            release->is_clear_known &&
                            now_ns - release->clear_ns >= CLEAR_SPREADS_NS;
    if (!facts->is_draining) {
        release->drain = DRAIN_NONE;
    } else if (release->drain != DRAIN_REPORTED) {
        release->drain = is_drained ? DRAIN_DONE : DRAIN_NONE;
    }
}

bool release_decide(struct release *release, const struct release_facts *facts, uint64_t now_ns) {
    const bool is_calm = facts->is_informed && facts->is_calm;
    release->calm_ns = is_calm ? time_earlier(release->calm_ns, now_ns) : TIME_NEVER;
    release->may_delete = facts->is_informed && release->is_quiesced && facts->has_released &&
                          !facts->lacks_successors;
    decide_drain(release, facts, now_ns);
    return is_calm && now_ns - release->calm_ns >= release->keep_ns;
}

void release_stop_deleting(struct release *release) {
    release->may_delete = false;
}

void release_cancel_drain(struct release *release) {
    release->drain = DRAIN_NONE;
}

void release_report_drained(struct release *release) {
    ASSERT(release->drain == DRAIN_DONE);
    release->drain = DRAIN_REPORTED;
}

void release_verify(const struct release *release) {
    ASSERT(!release->is_quiesced || release->view != 0);
    ASSERT(!release->may_delete || release->is_quiesced);
    ASSERT(!release->may_delete || release->drain == DRAIN_NONE);
}
