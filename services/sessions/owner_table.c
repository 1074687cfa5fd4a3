/* services/sessions/owner_table.c - see owner_table.h. */
#include "services/sessions/owner_table.h"
#include "henge/ring.h"

#define ALL_BYTES (HENGE_NO_SLOT * sizeof(struct owner))

/* The array is not zeroed, so only the pages of the slots in use become resident. */
bool owner_table_init(struct owner_table *owners, struct memory *memory, uint64_t calm_ns) {
    *owners = (struct owner_table){.memory = memory, .calm_ns = calm_ns};
    owners->all = memory_alloc(memory, ALL_BYTES, HENGE_MEMORY_CORE);
    return owners->all != NULL;
}

void owner_table_deinit(struct owner_table *owners) {
    memory_release(owners->memory, owners->all, ALL_BYTES, HENGE_MEMORY_CORE);
}

void owner_table_scan_begin(struct owner_table *owners) {
    owners->scan++;
    owners->count = 0;
}

static uint64_t calm_after_return(const struct owner_table *owners, const struct owner *owner,
                                  uint64_t now_ns) {
    const uint64_t longest_ns = OWNERS_CALM_TIMES * owners->calm_ns;
    if (now_ns - owner->entered_ns >= OWNERS_CALM_FORGOTTEN * owner->calm_ns) {
        return owners->calm_ns;
    }
    return 2 * owner->calm_ns < longest_ns ? 2 * owner->calm_ns : longest_ns;
}

/* A suspicion moves no sessions. */
static enum henge_member_status without_suspicion(enum henge_member_status status) {
    return status == HENGE_SUSPECT ? HENGE_ALIVE : status;
}

static struct owner *owner_at(struct owner_table *owners, uint32_t slot) {
    while (slot >= owners->used) {
        owners->all[owners->used++] = (struct owner){0};
    }
    return &owners->all[slot];
}

void owner_table_note_leave(struct owner_table *owners, uint32_t slot, struct process process) {
    owner_at(owners, slot)->left = process;
}

bool owner_table_has_left(const struct owner_table *owners, uint32_t slot, struct process process) {
    return slot < owners->used && process_equals(owners->all[slot].left, process);
}

bool owner_table_observe(struct owner_table *owners, const struct owner_observation *observed,
                         uint64_t now_ns) {
    struct owner *owner = owner_at(owners, observed->slot);
    if (owner->process.name != observed->process.name) {
        *owner = (struct owner){.process = observed->process, .left = owner->left};
    }
    if (observed->status == HENGE_LEFT) {
        owner->left = observed->process;
    }
    const bool is_same = owner->scan != 0 && owner->scan == owners->scan - 1 &&
                         (observed->is_absent || process_equals(owner->process, observed->process));
    const bool is_unchanged =
        is_same && owner->is_in_ring == observed->is_in_ring &&
        owner->is_absent == observed->is_absent &&
        without_suspicion(owner->status) == without_suspicion(observed->status);
    if (observed->is_in_ring && !(is_same && owner->is_in_ring) && owners->scan > 1) {
        owner->calm_ns = calm_after_return(owners, owner, now_ns);
        owner->entered_ns = now_ns;
    }
    owner->process = observed->process;
    owner->status = observed->status;
    owner->is_in_ring = observed->is_in_ring;
    owner->is_absent = observed->is_absent;
    owner->scan = owners->scan;
    owners->count++;
    return !is_unchanged;
}

const struct owner *owner_table_find(const struct owner_table *owners, uint32_t slot) {
    return slot < owners->used && owners->all[slot].scan == owners->scan ? &owners->all[slot]
                                                                         : NULL;
}

uint64_t owner_table_calm_since(const struct owner_table *owners, uint32_t slot) {
    const struct owner *owner = owner_table_find(owners, slot);
    return owner == NULL ? 0 : owner->entered_ns + owner->calm_ns;
}
